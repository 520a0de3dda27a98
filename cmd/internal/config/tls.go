package config

import (
	"errors"
	"net"

	"github.com/clewtrace/clew/internal/cluster/ring"
)

// TLS configures mutual TLS between the components.
type TLS struct {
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

// Enabled reports whether the components use TLS.
func (c *TLS) Enabled() bool { return c.CertFile != "" }

// checkTLS reports incomplete TLS settings, and connections that would stay unencrypted although TLS is
// enabled.
func (c *Config) checkTLS(roles ring.Roles) (errs []error) {
	t := &c.TLS
	if (t.CertFile == "") != (t.KeyFile == "") || (t.CertFile == "") != (t.CAFile == "") {
		return []error{c.Named("tls.cert_file", errors.New("tls.cert_file: must be set together with tls.key_file and tls.ca_file"))}
	}
	if !t.Enabled() {
		return nil
	}
	if !Loopback(c.ListenHost) && c.Ring.Enabled && len(c.Ring.Keys) == 0 {
		errs = append(errs, c.Named("ring.keys", errors.New("ring.keys: with tls, gossip must be encrypted too, and it uses its own keys: create one with openssl rand -base64 32")))
	}
	if c.Gateway.Enabled() && roles&ring.Gateway != 0 && !Loopback(c.GatewayHost()) && c.Gateway.TLS.CertFile == "" {
		errs = append(errs, c.Named("gateway.tls.cert_file", errors.New("gateway.tls.cert_file: the gateway's clients need TLS too: give it a certificate that they trust")))
	}
	return errs
}

// Loopback reports whether host is localhost or a loopback address.
func Loopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}
