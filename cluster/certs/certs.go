// Package certs loads the TLS certificates of a process. It reloads them when their files change, so
// renewal needs no restart. If the new files are invalid, the old certificates stay in use.
package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"
)

// Files holds the paths of PEM files.
type Files struct {
	Cert, Key string // the process's own certificate chain and key
	CA        string // the CAs that must have signed peers' certificates; if empty, none are requested
}

// Reloader holds the current certificates. It is safe for concurrent use.
type Reloader struct {
	files Files
	log   *slog.Logger

	mu      sync.Mutex
	looked  time.Time
	changed [3]time.Time // modification times of the files
	own     *tls.Certificate
	pool    *x509.CertPool
}

// checkInterval is how often the files are checked for changes.
const checkInterval = 10 * time.Second

// now can be changed by tests.
var now = time.Now

// Open reads the files.
func Open(f Files, log *slog.Logger) (*Reloader, error) {
	k := &Reloader{files: f, log: log, looked: now()}
	k.changed = k.times()
	return k, k.read()
}

func (k *Reloader) times() (out [3]time.Time) {
	for i, name := range []string{k.files.Cert, k.files.Key, k.files.CA} {
		if st, err := os.Stat(name); err == nil {
			out[i] = st.ModTime()
		}
	}
	return out
}

func (k *Reloader) read() error {
	own, err := tls.LoadX509KeyPair(k.files.Cert, k.files.Key)
	if err != nil {
		return fmt.Errorf("certificate %s with key %s: %w", k.files.Cert, k.files.Key, err)
	}
	var pool *x509.CertPool
	if k.files.CA != "" {
		pem, err := os.ReadFile(k.files.CA)
		if err != nil {
			return err
		}
		if pool = x509.NewCertPool(); !pool.AppendCertsFromPEM(pem) {
			return fmt.Errorf("%s: there is no certificate in it", k.files.CA)
		}
	}
	k.own, k.pool = &own, pool
	return nil
}

// current returns the most recent valid certificate and CA pool, after reloading the files if they have
// changed.
func (k *Reloader) current() (*tls.Certificate, *x509.CertPool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if now().Sub(k.looked) < checkInterval {
		return k.own, k.pool
	}
	k.looked = now()
	at := k.times()
	if at == k.changed {
		return k.own, k.pool
	}
	if err := k.read(); err != nil {
		k.log.Error("changed certificates cannot be used; the old ones stay in use", "err", err) // retried at the next check: the other file may be written later
		return k.own, k.pool
	}
	k.changed = at
	k.log.Info("certificates reloaded", "cert", k.files.Cert)
	return k.own, k.pool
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
			_, err := s.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: pool, Intermediates: between, DNSName: name, CurrentTime: now()})
			return err
		},
	}
}
