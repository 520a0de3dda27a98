// Package certs loads the TLS certificates of a process. It reloads them when their files change, so
// renewal needs no restart. If the new files are invalid, the old certificates stay in use.
package certs

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/clewtrace/clew/internal/reload"
)

// Files holds the paths of PEM files.
type Files struct {
	Cert, Key string // the process's own certificate chain and key
	CA        string // the CAs that must have signed peers' certificates; if empty, none are requested
}

// Reloader holds the current certificates. It is safe for concurrent use.
type Reloader struct {
	files   Files
	log     *slog.Logger
	watcher reload.Watcher
	parsed  reload.Value[credentialSet]
}

type credentialSet struct {
	own  tls.Certificate
	pool *x509.CertPool // nil without Files.CA
}

// checkInterval is how often the files are checked for changes.
const checkInterval = 10 * time.Second

// Open reads the files.
func Open(f Files, log *slog.Logger) (*Reloader, error) {
	k := &Reloader{files: f, log: log}
	k.watcher = reload.Watcher{Interval: checkInterval, Load: k.reload, Failed: func(err error) {
		log.Error("changed certificates cannot be used; the old ones stay in use", "err", err)
	}}
	_, err := k.read()
	return k, err
}

func (k *Reloader) reload() error {
	changed, err := k.read()
	if changed {
		k.log.Info("certificates reloaded", "cert", k.files.Cert)
	}
	return err
}

func (k *Reloader) read() (changed bool, err error) {
	cert, certErr := os.ReadFile(k.files.Cert)
	key, keyErr := os.ReadFile(k.files.Key)
	if err := cmp.Or(certErr, keyErr); err != nil {
		return false, k.pairError(err)
	}
	var ca []byte
	if k.files.CA != "" {
		ca, err = os.ReadFile(k.files.CA)
		if err != nil {
			return false, err
		}
	}
	return k.parsed.Update(func() (*credentialSet, error) { return k.parse(cert, key, ca) }, cert, key, ca)
}

func (k *Reloader) parse(cert, key, ca []byte) (*credentialSet, error) {
	own, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, k.pairError(err)
	}
	if k.files.CA == "" {
		return &credentialSet{own: own}, nil
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(ca) {
		return nil, fmt.Errorf("%s: there is no certificate in it", k.files.CA)
	}
	return &credentialSet{own, pool}, nil
}

func (k *Reloader) pairError(err error) error {
	return fmt.Errorf("certificate %s with key %s: %w", k.files.Cert, k.files.Key, err)
}

// current returns the most recent valid certificate and CA pool, after reloading the files if they have
// changed.
func (k *Reloader) current() (*tls.Certificate, *x509.CertPool) {
	_ = k.watcher.ReloadIfDue() // the watcher has logged the error
	c := k.parsed.Load()
	return &c.own, c.pool
}

// Server returns the TLS configuration of a server. If CAs are configured, auth sets the policy for client
// certificates, which are verified against the CAs that are current at the handshake.
func (k *Reloader) Server(least uint16, auth tls.ClientAuthType) *tls.Config {
	c := &tls.Config{MinVersion: least, NextProtos: []string{"h2", "http/1.1"}, ClientAuth: auth}
	c.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		own, pool := k.current()
		next := c.Clone()
		next.GetConfigForClient, next.Certificates, next.ClientCAs = nil, []tls.Certificate{*own}, pool
		return next, nil
	}
	return c
}

// Client returns the TLS configuration of a client that presents the process's own certificate and accepts
// only servers that one of the CAs has signed. Cluster members are dialled by addresses that their
// certificates do not contain, so the address is not verified. If name is not empty, the server's
// certificate must be valid for that name.
func (k *Reloader) Client(name string) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS12,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			own, _ := k.current()
			return own, nil
		},
		InsecureSkipVerify: true, // VerifyConnection verifies instead, because the CAs may change
		VerifyConnection: func(s tls.ConnectionState) error {
			_, pool := k.current()
			if pool == nil || len(s.PeerCertificates) == 0 {
				return errors.New("no CA is configured, or the server sent no certificate")
			}
			between := x509.NewCertPool()
			for _, c := range s.PeerCertificates[1:] {
				between.AddCert(c)
			}
			_, err := s.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: pool, Intermediates: between, DNSName: name})
			return err
		},
	}
}
