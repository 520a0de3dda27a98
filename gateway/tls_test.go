package gateway

import (
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/clewtrace/clew/internal/cluster/certs/certstest"
)

// TestTLS asks over TLS as browsers and programs do, with certificates whose authority changes.
func TestTLS(t *testing.T) {
	dir, own := t.TempDir(), certstest.New(t)
	theirs := filepath.Join(dir, "clients.crt")
	c := write(t, dir, "tenants: [{name: a, mTLS: {caPath: '"+theirs+"'}}]", strings.ReplaceAll(roles, "name: ann", "name: collector"))
	c.TLS.CertFile, c.TLS.KeyFile, _ = own.Write(t, dir, own.Issue(t, x509.Certificate{IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}))
	c.MaxBodyBytes = 1000
	trust := func(pem []byte) {
		t.Helper()
		if err := os.WriteFile(theirs, pem, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	old, next := certstest.New(t), certstest.New(t)
	trust(old.PEM())

	component := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer component.Close()
	at := component.Listener.Addr().String()
	up := UpstreamsConfig{Jaeger: at, OTLPHTTP: at}
	log := slog.New(slog.DiscardHandler)
	g, err := New(c, Options{Upstreams: up.Remote(nil, log)})
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewUnstartedServer(g)
	if s.TLS, err = c.TLS.ServerTLS(log); err != nil {
		t.Fatal(err)
	}
	s.EnableHTTP2 = true
	s.StartTLS()
	defer s.Close()

	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(own.PEM())
	ask := func(by *certstest.Authority, method, path, body string) *http.Response {
		t.Helper()
		pair := by.Issue(t, x509.Certificate{DNSNames: []string{"collector"}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
		client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool, Certificates: []tls.Certificate{pair}}, ForceAttemptHTTP2: true}}
		defer client.CloseIdleConnections()
		r, err := http.NewRequestWithContext(t.Context(), method, s.URL+"/api/traces/v1/a"+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		resp, err := client.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		return resp
	}
	resp := ask(old, "GET", "/api/services", "")
	if resp.StatusCode != 200 || resp.ProtoMajor != 2 || resp.Header.Get("Strict-Transport-Security") == "" || resp.Header.Get("X-Content-Type-Options") != "nosniff" {
		t.Errorf("%s %s, %v", resp.Proto, resp.Status, resp.Header)
	}
	for n, want := range map[int]int{1000: 200, 1001: 413} {
		if resp := ask(old, "POST", "/v1/traces", strings.Repeat("x", n)); resp.StatusCode != want {
			t.Errorf("%d bytes: %s, want %d", n, resp.Status, want)
		}
	}
	if resp := ask(next, "GET", "/api/services", ""); resp.StatusCode != 401 {
		t.Errorf("of an authority that nobody trusts yet: %s", resp.Status)
	}

	trust([]byte("half"))
	if err := g.access.Reload(); err == nil || !strings.Contains(err.Error(), "mTLS") {
		t.Errorf("a bad file: %v", err)
	}
	if resp := ask(old, "GET", "/api/services", ""); resp.StatusCode != 200 {
		t.Errorf("while the file is bad: %s", resp.Status)
	}
	trust(next.PEM())
	if err := g.access.Reload(); err != nil {
		t.Error(err)
	}
	for by, want := range map[*certstest.Authority]int{next: 200, old: 401} {
		if resp := ask(by, "GET", "/api/services", ""); resp.StatusCode != want {
			t.Errorf("after the change: %s, want %d", resp.Status, want)
		}
	}
}

// TestAsksForCertificates has clients with a certificate come while no tenant takes one, while
// one does, and after that. They keep what they need to resume a session.
func TestAsksForCertificates(t *testing.T) {
	dir, own := t.TempDir(), certstest.New(t)
	ca := filepath.Join(dir, "ca.crt")
	if err := os.WriteFile(ca, own.PEM(), 0o600); err != nil {
		t.Fatal(err)
	}
	mTLS := "tenants: [{name: a, mTLS: {caPath: '" + ca + "'}}]"
	c := write(t, dir, twoTenants, strings.ReplaceAll(roles, "name: ann", "name: collector"))
	c.TLS.CertFile, c.TLS.KeyFile, _ = own.Write(t, dir, own.Issue(t, x509.Certificate{IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}))
	g, _ := newGateway(t, c)
	s := httptest.NewUnstartedServer(g)
	var err error
	if s.TLS, err = g.ServerTLS(); err != nil {
		t.Fatal(err)
	}
	s.EnableHTTP2 = true
	s.StartTLS()
	defer s.Close()
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(own.PEM())
	pair := own.Issue(t, x509.Certificate{DNSNames: []string{"collector"}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
	asked := false
	client := &http.Client{Transport: &http.Transport{ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{
		RootCAs: pool, ClientSessionCache: tls.NewLRUClientSessionCache(0),
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { asked = true; return &pair, nil },
	}}}
	defer client.CloseIdleConnections()
	get := func() int {
		t.Helper()
		asked = false
		resp, err := client.Get(s.URL + "/api/traces/v1/a/api/services")
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		return resp.StatusCode
	}
	reload := func(tenants string) {
		t.Helper()
		write(t, dir, tenants, strings.ReplaceAll(roles, "name: ann", "name: collector"))
		if err := g.access.Reload(); err != nil {
			t.Fatal(err)
		}
	}
	for i, c := range []struct {
		tenants string
		asked   bool
		code    int
	}{{twoTenants, false, 401}, {mTLS, true, 200}, {twoTenants, false, 401}, {mTLS, true, 200}} {
		reload(c.tenants)
		client.CloseIdleConnections()
		if code := get(); code != c.code || asked != c.asked && i < 3 { // the last one may resume the second
			t.Errorf("%d: %d, asked %t, want %d, %t", i, code, asked, c.code, c.asked)
		}
	}
	reload(twoTenants)
	client.CloseIdleConnections()
	get()
	reload(mTLS) // while the client is connected
	for range 50 {
		if get() == http.StatusOK {
			return
		}
	}
	t.Error("who is connected when a tenant takes certificates is never asked for one")
}
