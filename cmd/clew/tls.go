package main

import (
	"crypto/tls"
	"fmt"
	"net/http"

	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/internal/cluster/certs"
)

// openCerts reads the certificates of the process.
func (p *process) openCerts() (err error) {
	c := &p.c.TLS
	if !c.Enabled() {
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
	if p.certs == nil || config.Loopback(p.c.ListenHost) {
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
