package gateway

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/tenant"
)

func TestWhoMayArchive(t *testing.T) { inBothModes(t, testWhoMayArchive) }

func testWhoMayArchive(t *testing.T, m mode) {
	permissions := map[string]string{"reader": "read", "saver": "read, save", "writer": "read, write", "collector": "write", "sre": "read, alert"}
	var tokens, roles, bindings []string
	for name, list := range permissions {
		tokens = append(tokens, "{subject: "+name+", sha256: "+token(name)+"}")
		roles = append(roles, "{name: "+name+", resources: [traces], tenants: [a], permissions: ["+list+"]}")
		bindings = append(bindings, "{name: "+name+", roles: ["+name+"], subjects: [{kind: user, name: "+name+"}]}")
	}
	known := "tokens: [" + strings.Join(tokens, ", ") + "]"
	s := &seen{}
	g, err := New(m.config(t, known, "roles: ["+strings.Join(roles, ", ")+"]\nroleBindings: ["+strings.Join(bindings, ", ")+"]"),
		Options{Upstreams: &Upstreams{Jaeger: s, JaegerGRPC: s}})
	if err != nil {
		t.Fatal(err)
	}
	// account returns what the frontend learns about the user, or "refused".
	account := func(method, path, who string, headers ...string) string {
		s.last = nil
		r := request(method, path, who, append(headers, tenant.AccountHeader, `{"user":"forged"}`)...)
		r.ProtoMajor = 2
		if g.ServeHTTP(httptest.NewRecorder(), r); s.last == nil {
			return "refused"
		}
		return s.last.Header.Get(tenant.AccountHeader)
	}
	for who := range permissions {
		want := "refused"
		if who == "saver" || who == "writer" {
			want = `{"user":"` + who + `"}`
		}
		for _, c := range [][2]string{{"POST", "/api/archive/7"}, {"PUT", archivePath + "/7"}, {"DELETE", archivePath + "/7"}} {
			if got := account(c[0], tenantPrefix+"a"+c[1], who); got != want {
				t.Errorf("%s %s: %s, want %s", who, c, got, want)
			}
			for _, got := range []string{account(c[0], tenantPrefix+"b"+c[1], who), account(c[0], tenantPrefix+"a|b"+c[1], who)} {
				if got != "refused" {
					t.Errorf("%s %s is allowed for another tenant", who, c)
				}
			}
		}
		if got := account("POST", "/jaeger.api_v2.QueryService/ArchiveTrace", who, "Content-Type", "application/grpc", "X-Scope-Orgid", "a"); got != want {
			t.Errorf("%s over gRPC: %s, want %s", who, got, want)
		}
	}
	if got := account("GET", tenantPrefix+"a"+archivePath, "reader"); !strings.Contains(got, "the permission read, and save or write") {
		t.Errorf("a reader lists the archive as %s", got)
	}
}
