package gateway

import (
	"crypto/tls"
	"fmt"
	"log/slog"

	"github.com/clewtrace/clew/internal/cluster/certs"
)

// ServerTLS returns the TLS configuration of the ports for clients, nil if there is none. It requests
// client certificates only while a tenant accepts them: browsers ask people which one to send.
func (g *Gateway) ServerTLS() (*tls.Config, error) {
	c, err := g.cfg.TLS.ServerTLS(g.log)
	if c == nil || err != nil {
		return nil, err
	}
	forClient := c.GetConfigForClient
	c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		next, err := forClient(hello)
		if err == nil && !g.access.TakesClientCerts() {
			next.ClientAuth = tls.NoClientCert
			next.SessionTicketsDisabled = true // a resumed session would not be asked for a certificate later
		}
		return next, err
	}
	return c, nil
}

// ServerTLS returns the TLS configuration of ports for clients, nil if there is none. Certificates of
// clients are requested, and verified by each tenant (authn.MTLS).
func (c *TLSConfig) ServerTLS(log *slog.Logger) (*tls.Config, error) {
	if c.CertFile == "" {
		return nil, nil
	}
	k, err := certs.Open(certs.Files{Cert: c.CertFile, Key: c.KeyFile}, log)
	if err != nil {
		return nil, fmt.Errorf("gateway.tls: %w", err)
	}
	least := uint16(tls.VersionTLS12)
	if c.MinVersion == "1.3" {
		least = tls.VersionTLS13
	}
	return k.Server(least, tls.RequestClientCert), nil
}
