package gateway

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/tenant"
)

func TestWhoMayDelete(t *testing.T) { inBothModes(t, testWhoMayDelete) }

func testWhoMayDelete(t *testing.T, m mode) {
	roles := map[string]string{"admin": "read, delete", "everything-else": "read, others", "blind": "delete", "reads-some": "read-some, delete", "deletes-some": "read, delete-some"}
	var tokens, bindings []string
	for name, of := range roles {
		tokens = append(tokens, "{subject: "+name+", sha256: "+token(name)+"}")
		bindings = append(bindings, "- {name: "+name+", roles: ["+of+"], subjects: [{kind: user, name: "+name+"}]}")
	}
	known := "tokens: [" + strings.Join(tokens, ", ") + "]"
	g, s := newGateway(t, m.config(t, known, `
roles:
- {name: read, resources: [traces], tenants: [a, b], permissions: [read]}
- {name: others, resources: [traces], tenants: [a], permissions: [write, save, alert]}
- {name: delete, resources: [traces], tenants: [a], permissions: [delete]}
- {name: read-some, resources: [traces], tenants: [a], permissions: [read], namespaces: [x]}
- {name: delete-some, resources: [traces], tenants: [a], permissions: [delete], namespaces: [x]}
roleBindings:
`+strings.Join(bindings, "\n")))
	reaches := func(method, path, who string, headers ...string) bool {
		s.last = nil
		g.ServeHTTP(httptest.NewRecorder(), request(method, path, who, headers...))
		return s.last != nil
	}
	const at = "/api/clew/deletions"
	grpc := []string{"Content-Type", "application/grpc", http.CanonicalHeaderKey(tenant.Header), "a"}
	for who := range roles {
		for _, c := range []struct {
			method, path string
			headers      []string
		}{
			{"POST", tenantPrefix + "a" + at, nil},
			{"GET", tenantPrefix + "a" + at, nil},
			{"GET", tenantPrefix + "a/api/clew/%64eletions/7", nil},
			{"POST", tenantPrefix + "a" + at + "/7/cancel", nil},
			{"POST", tenantPrefix + "a/tempo" + at, nil},
			{"GET", tenantPrefix + "a/tempo" + at, nil},
			{"POST", "/tempopb.BackendScheduler/SubmitRedaction", grpc},
		} {
			got := reaches(c.method, c.path, who, append(c.headers, tenant.AccountHeader, `{"user":"forged"}`)...)
			if got != (who == "admin") || got && s.last.Header.Get(tenant.AccountHeader) != `{"user":"admin"}` {
				t.Errorf("%s: %s %s reaches the frontend: %v", who, c.method, c.path, got)
			}
		}
		if reaches("GET", tenantPrefix+"a/base-path"+at, who) {
			t.Errorf("%s reaches the deletions below a prefix", who)
		}
	}
	if reaches("POST", tenantPrefix+"b"+at, "admin") || reaches("POST", tenantPrefix+"a|b"+at, "admin") {
		t.Error("a deletion for another tenant reaches the frontend")
	}
}
