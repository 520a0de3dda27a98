package certs

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/cluster/certs/certstest"
)

// filesOf writes the files of a member.
func filesOf(t *testing.T, by *certstest.Authority, dir, name string) Files {
	t.Helper()
	cert, key, ca := by.Write(t, dir, by.Issue(t, x509.Certificate{DNSNames: []string{name}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}}))
	return Files{cert, key, ca}
}

// TestKeeper checks that members can connect and renew their certificates, and that others are rejected.
func TestKeeper(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	open := func(f Files) *Reloader {
		k, err := Open(f, log)
		if err != nil {
			t.Fatal(err)
		}
		k.watcher.Interval = 0 // each handshake reads the files
		return k
	}
	ours, theirs := certstest.New(t), certstest.New(t)
	serverDir := t.TempDir()
	server := open(filesOf(t, ours, serverDir, "clew.internal"))
	l, err := tls.Listen("tcp", "127.0.0.1:0", server.Server(tls.VersionTLS12, tls.RequireAndVerifyClientCert))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() { _, _ = io.Copy(c, c); c.Close() }()
		}
	}()
	try := func(c *tls.Config) error {
		conn, err := (&tls.Dialer{Config: c, NetDialer: &net.Dialer{Timeout: time.Minute}}).DialContext(t.Context(), "tcp", l.Addr().String())
		if err != nil {
			return err
		}
		defer conn.Close()
		if _, err := conn.Write([]byte("x")); err != nil {
			return err
		}
		_, err = io.ReadFull(conn, make([]byte, 1))
		return err
	}
	client, stranger := open(filesOf(t, ours, t.TempDir(), "client")), open(filesOf(t, theirs, t.TempDir(), "clew.internal"))
	if err := try(client.Client("clew.internal")); err != nil {
		t.Errorf("a member: %v", err)
	}
	for name, c := range map[string]*tls.Config{"another name": client.Client("other"), "another authority": stranger.Client("")} {
		if try(c) == nil {
			t.Errorf("%s: speaks to the server", name)
		}
	}
	blind := stranger.Client("")
	blind.VerifyConnection = nil
	if try(blind) == nil {
		t.Error("the server speaks to a stranger")
	}
	if try(&tls.Config{InsecureSkipVerify: true}) == nil {
		t.Error("the server speaks to somebody without a certificate")
	}

	// A new authority: half of the files first.
	next := certstest.New(t)
	later := open(filesOf(t, next, t.TempDir(), "client"))
	if err := os.WriteFile(filepath.Join(serverDir, "tls.crt"), []byte("half"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := try(client.Client("")); err != nil {
		t.Errorf("while a file is bad: %v", err)
	}
	filesOf(t, next, serverDir, "clew.internal")
	if err := try(later.Client("clew.internal")); err != nil {
		t.Errorf("with new certificates: %v", err)
	}
	if try(client.Client("")) == nil {
		t.Error("the old authority is still good")
	}
}
