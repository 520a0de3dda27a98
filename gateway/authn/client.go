package authn

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/clewtrace/clew/gateway/kube"
)

// ErrNoCertificate is the error for an empty list of authorities.
var ErrNoCertificate = errors.New("there is no certificate: the PEM is empty")

// certPool returns the CA certificates from base64-encoded PEM or from a PEM file. If neither is given it
// returns nil, which means the system roots.
func certPool(text, file string) (*x509.CertPool, error) {
	var pem []byte
	var err error
	switch {
	case text != "" && file != "":
		return nil, errors.New("both a certificate and a certificate file are set: remove one")
	case text != "":
		if pem, err = base64.StdEncoding.DecodeString(text); err != nil {
			return nil, fmt.Errorf("certificate: want PEM in base64: %w", err)
		}
	case file != "":
		if pem, err = os.ReadFile(file); err != nil {
			return nil, err
		}
	default:
		return nil, nil
	}
	if len(bytes.TrimSpace(pem)) == 0 {
		return nil, ErrNoCertificate
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		return nil, errors.New("there is no certificate in the PEM")
	}
	return pool, nil
}

// newHTTPClient returns a client that trusts the authorities of certPool.
func newHTTPClient(ca, caFile string) (*http.Client, error) {
	pool, err := certPool(ca, caFile)
	if err != nil {
		return nil, err
	}
	return &http.Client{
		Timeout:       callTimeout,
		CheckRedirect: kube.NoRedirect,
		Transport: &http.Transport{
			Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12},
			DialContext: (&net.Dialer{Timeout: callTimeout}).DialContext, IdleConnTimeout: time.Minute, MaxIdleConnsPerHost: 8, ForceAttemptHTTP2: true,
		},
	}, nil
}
