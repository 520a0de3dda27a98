package bucket

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"time"
)

// CheckFiles checks the files that the configuration refers to. It contacts no server.
func (c *Config) CheckFiles() error {
	_, err := newTransport(c)
	return err
}

// newTransport returns the HTTP transport for a bucket.
func newTransport(cfg *Config) (*http.Transport, error) {
	t := &http.Transport{
		Proxy:                 http.ProxyFromEnvironment,
		DialContext:           (&net.Dialer{Timeout: cfg.ConnectTimeout}).DialContext,
		TLSHandshakeTimeout:   cfg.ConnectTimeout,
		ResponseHeaderTimeout: cfg.ResponseTimeout,
		MaxConnsPerHost:       cfg.MaxConnections,
		MaxIdleConnsPerHost:   cfg.MaxConnections,
		IdleConnTimeout:       30 * time.Second,
		DisableCompression:    true, // ranges refer to the stored bytes
		TLSClientConfig:       &tls.Config{MinVersion: tls.VersionTLS12},
	}
	if cfg.ProxyURL != "" {
		u, err := url.Parse(cfg.ProxyURL)
		if err != nil {
			return nil, fmt.Errorf("proxy_url: %w", err)
		}
		t.Proxy = http.ProxyURL(u)
	}
	if cfg.CAFile != "" {
		pem, err := os.ReadFile(cfg.CAFile)
		if err != nil {
			return nil, fmt.Errorf("ca_file: %w", err)
		}
		pool, err := x509.SystemCertPool()
		if err != nil {
			pool = x509.NewCertPool()
		}
		if !pool.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("ca_file: %s: no certificate in it; want PEM", cfg.CAFile)
		}
		t.TLSClientConfig.RootCAs = pool
	}
	return t, nil
}

// RoleTransport returns a copy of the transport that bypasses the proxy for link-local and loopback addresses, where
// the metadata service provides role credentials.
func (c *Client) RoleTransport() *http.Transport {
	t := c.Transport.Clone()
	proxy := t.Proxy
	t.Proxy = func(r *http.Request) (*url.URL, error) {
		ip := net.ParseIP(r.URL.Hostname())
		toGoogle := r.Header.Get("Metadata-Flavor") != "" // its metadata service also has a host name
		if toGoogle || ip.IsLinkLocalUnicast() || ip.IsLoopback() {
			return nil, nil
		}
		return proxy(r)
	}
	return t
}
