package authn

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/gateway/tenants"
	"github.com/clewtrace/clew/internal/cluster/certs/certstest"
)

// TestMTLS sends real certificates over a real connection.
func TestMTLS(t *testing.T) {
	client := []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	ours, theirs := certstest.New(t), certstest.New(t) // of the same name
	way, err := MTLS(tenants.MTLS{CA: base64.StdEncoding.EncodeToString(ours.PEM())})
	if err != nil {
		t.Fatal(err)
	}
	var got *Caller
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		got, err = way.Authenticate(r.Context(), &Credentials{Header: r.Header, Certificates: r.TLS.PeerCertificates})
	}))
	s.TLS = &tls.Config{ClientAuth: tls.RequestClientCert}
	s.StartTLS()
	defer s.Close()
	for _, c := range []struct {
		name string
		by   *certstest.Authority
		cert x509.Certificate
		want string // empty: refused
	}{
		{"email", ours, x509.Certificate{Subject: pkix.Name{OrganizationalUnit: []string{"writers"}}, EmailAddresses: []string{"a@example.test"}, DNSNames: []string{"b"}, ExtKeyUsage: client}, "a@example.test writers"},
		{"name", ours, x509.Certificate{DNSNames: []string{"collector.shop"}, ExtKeyUsage: client}, "collector.shop "},
		{"nobody", ours, x509.Certificate{Subject: pkix.Name{CommonName: "root"}, ExtKeyUsage: client}, ""},
		{"another authority of that name", theirs, x509.Certificate{DNSNames: []string{"b"}, ExtKeyUsage: client}, ""},
		{"expired", ours, x509.Certificate{DNSNames: []string{"b"}, ExtKeyUsage: client, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(-time.Minute)}, ""},
		{"of a server", ours, x509.Certificate{DNSNames: []string{"b"}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}, ""},
	} {
		h := s.Client()
		h.Transport.(*http.Transport).TLSClientConfig.Certificates = []tls.Certificate{c.by.Issue(t, c.cert)}
		h.CloseIdleConnections()
		resp, rerr := h.Get(s.URL)
		if rerr != nil {
			t.Fatal(rerr)
		}
		resp.Body.Close()
		if c.want == "" {
			if !errors.As(err, new(*Refused)) {
				t.Errorf("%s: %+v, %v", c.name, got, err)
			}
		} else if err != nil || got.Subject+" "+strings.Join(got.Groups, " ") != c.want {
			t.Errorf("%s: %+v, %v, want %s", c.name, got, err, c.want)
		}
	}
	if _, err := MTLS(tenants.MTLS{}); err == nil {
		t.Error("without an authority, anybody's certificate would do")
	}
}
