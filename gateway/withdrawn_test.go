package gateway

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/clewtrace/clew/internal/cluster/certs/certstest"
)

// TestChangedFilesEndSessions changes one setting under a browser's session.
func TestChangedFilesEndSessions(t *testing.T) {
	i := newIssuer(t)
	hash := hashOf(t, "pass")
	users := "users: [{name: ann, bcrypt: '" + hash + "'}]"
	password := "tenants: [{name: a, cookieSecret: old, " + users + "}]"
	oidc := "tenants: [{name: a, cookieSecret: old, " + i.section("a") + "}]"
	for _, c := range []struct {
		tenants, from, to string
		want              int
	}{
		{password, "name: a,", "name: a, id: other,", 200},
		{password, "old", "new", 401},
		{password, hash, hashOf(t, "pass"), 401},
		{password, "name: ann, bcrypt", "name: bob, bcrypt", 401},
		{password, users, "users: []", 401},
		{password, "user, name: ann", "user, name: bob", 403},
		{password, "- {name: a, resources: [traces], tenants: [a], permissions: [read, write]}\n", "", 403},
		{oidc, "name: a, cookie", "name: a, id: other, cookie", 200},
		{oidc, "old", "new", 401},
		{oidc, "clientSecret: s", "clientSecret: t", 401},
		{oidc, "clientID: clew", "clientID: other", 401},
		{oidc, "issuerURL: '" + i.URL, "issuerURL: '" + i.URL + "/other", 401},
	} {
		dir := t.TempDir()
		g, _ := newGateway(t, write(t, dir, c.tenants, roles))
		ann := newVisitor(t, g)
		if c.tenants == oidc {
			ann.logInAtIssuer("ann", "/")
		} else {
			ann.logInWithPassword("ann")
		}
		ann.wants(200, "at first")
		if c.want == 403 {
			write(t, dir, c.tenants, strings.Replace(roles, c.from, c.to, 1))
		} else {
			write(t, dir, strings.Replace(c.tenants, c.from, c.to, 1), roles)
		}
		if err := g.access.Reload(); err != nil {
			t.Error(err)
		}
		ann.wants(c.want, c.from+" becomes "+c.to)
	}
}

func TestMissingRoleStopsTheStart(t *testing.T) {
	c := write(t, t.TempDir(), twoTenants, "roleBindings: [{name: b, roles: [a]}]")
	_, started := New(c, Options{})
	for _, err := range []error{started, c.CheckFiles()} {
		if err == nil || !strings.Contains(err.Error(), `no role "a"`) {
			t.Errorf("%v, want the missing role", err)
		}
	}
}

// TestWithdrawnCredentialsEndPushes goes on pushing over a gRPC connection whose handshake came before the change.
func TestWithdrawnCredentialsEndPushes(t *testing.T) {
	ca := certstest.New(t)
	leaf, err := x509.ParseCertificate(ca.Issue(t, x509.Certificate{DNSNames: []string{"ann"}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}).Certificate[0])
	if err != nil {
		t.Fatal(err)
	}
	ctx := peer.NewContext(t.Context(), &peer.Peer{AuthInfo: credentials.TLSInfo{State: tls.ConnectionState{PeerCertificates: []*x509.Certificate{leaf}}}})
	ctx = metadata.NewIncomingContext(ctx, metadata.Pairs("x-scope-orgid", "a", "authorization", "Bearer ann"))
	const mTLS = "mTLS: {caPath: ca.pem}"
	for name, c := range map[string]struct {
		method, file string
		content      []byte // nil: the file is removed
	}{
		"the last token": {"tokens: [{subject: ann, sha256: " + token("ann") + "}]", "tenants.yaml", []byte("tenants: [{name: a, tokens: []}]")},
		"another CA":     {mTLS, "ca.pem", certstest.New(t).PEM()},
		"an empty file":  {mTLS, "ca.pem", []byte{}},
		"no file":        {mTLS, "ca.pem", nil},
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "ca.pem"), ca.PEM(), 0o600); err != nil {
			t.Fatal(err)
		}
		files := write(t, dir, "tenants: [{name: a, "+c.method+"}]", roles)
		g, _ := newGateway(t, files)
		if _, err := g.AuthorizeExport(ctx); err != nil {
			t.Fatalf("%s, at first: %v", name, err)
		}
		err := os.Remove(filepath.Join(dir, c.file))
		if c.content != nil {
			err = os.WriteFile(filepath.Join(dir, c.file), c.content, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		reloaded := g.access.Reload()
		if _, err := g.AuthorizeExport(ctx); err == nil || reloaded != nil {
			t.Errorf("%s: the push gets %v, the reload %v", name, err, reloaded)
		}
		if err := files.CheckFiles(); (err == nil) != (name == "another CA") {
			t.Errorf("%s: the next start: %v", name, err)
		}
	}
}
