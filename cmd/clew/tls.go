package main

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"

	"github.com/clewtrace/clew/cluster/certs"
	"github.com/clewtrace/clew/cluster/ring"
)

// tlsConfig configures mutual TLS between the components.
type tlsConfig struct {
	// CertFile is this process's certificate chain in PEM. It must be valid for both servers and clients.
	// When it is set, every port that other machines can reach uses TLS, and a client without a
	// certificate signed by ca_file can use only the gateway, /ready and /metrics. The files are reloaded
	// when they change.
	CertFile string `yaml:"cert_file" path:"file"`
	// KeyFile is the private key of cert_file.
	KeyFile string `yaml:"key_file" path:"file"`
	// CAFile contains the certificate authorities that sign the components' certificates. They must not
	// sign certificates for anyone else.
	CAFile string `yaml:"ca_file" path:"file"`
	// ServerName is a DNS name that every component's certificate must contain. Empty: any certificate
	// signed by ca_file is accepted.
	ServerName string `yaml:"server_name"`
}

func (c *tlsConfig) enabled() bool { return c.CertFile != "" }

// checkTLS reports incomplete TLS settings, and connections that would stay unencrypted although TLS is
// enabled.
func (c *config) checkTLS(roles ring.Roles) (errs []error) {
	t := &c.TLS
	if (t.CertFile == "") != (t.KeyFile == "") || (t.CertFile == "") != (t.CAFile == "") {
		return []error{c.named("tls.cert_file", errors.New("tls.cert_file: must be set together with tls.key_file and tls.ca_file"))}
	}
	if !t.enabled() {
		return nil
	}
	if !loopback(c.ListenHost) && c.Ring.Enabled && len(c.Ring.Keys) == 0 {
		errs = append(errs, c.named("ring.keys", errors.New("ring.keys: with tls, gossip must be encrypted too, and it uses its own keys: create one with openssl rand -base64 32")))
	}
	if c.Gateway.Enabled() && roles&ring.Gateway != 0 && !loopback(c.gatewayHost()) && c.Gateway.TLS.CertFile == "" {
		errs = append(errs, c.named("gateway.tls.cert_file", errors.New("gateway.tls.cert_file: the gateway's clients need TLS too: give it a certificate that they trust")))
	}
	return errs
}

// loopback reports whether host is localhost or a loopback address.
func loopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

// openCerts reads the certificates of the process.
func (p *process) openCerts() (err error) {
	c := &p.c.TLS
	if !c.enabled() {
		return nil
	}
	p.certs, err = certs.Open(certs.Files{Cert: c.CertFile, Key: c.KeyFile, CA: c.CAFile}, p.component("tls"))
	if err != nil {
		return fmt.Errorf("tls: %w", err)
	}
	return nil
}

// secure returns the TLS configuration for the ports that other components use, or nil if they need no
// TLS.
func (p *process) secure(auth tls.ClientAuthType) *tls.Config {
	if p.certs == nil || loopback(p.c.ListenHost) {
		return nil
	}
	return p.certs.Server(tls.VersionTLS12, auth)
}

// clientTLS returns the TLS configuration for connections to other components, or nil without TLS.
func (p *process) clientTLS() *tls.Config {
	if p.certs == nil {
		return nil
	}
	return p.certs.Client(p.c.TLS.ServerName)
}

// requireClientCert requires a verified client certificate, except for /ready and /metrics. Probes and Prometheus
// have no certificate, and these two routes expose no span data.
func requireClientCert(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.TLS != nil && len(r.TLS.VerifiedChains) == 0 && r.URL.Path != "/ready" && r.URL.Path != "/metrics" {
			http.Error(w, "this port is for other components: present a client certificate signed by tls.ca_file, or use the gateway", http.StatusForbidden)
			return
		}
		h.ServeHTTP(w, r)
	})
}
