package gateway

import (
	"net/http/httptest"
	"testing"

	"github.com/clewtrace/clew/storage/tenant"
)

func withHook(t *testing.T, policy func(permission string) any) (*Gateway, *seen) {
	opa := hook(t, func(permission string, _ []string) any { return policy(permission) })
	return newGateway(t, write(t, t.TempDir(), "tenants: [{name: a, tokens: [{subject: ann, sha256: "+token("ann")+"}], "+opa+"}]", roles))
}

func TestRestrictionOfAHookApplies(t *testing.T) {
	g, s := withHook(t, func(string) any {
		return map[string]any{"allowed": "true", "data": `{"matchers":[{"Type":2,"Name":"kubernetes_namespace_name","Value":"cart|checkout"}]}`}
	})
	g.ServeHTTP(httptest.NewRecorder(), request("GET", services, "ann"))
	if s.last == nil || s.last.Header.Get(tenant.NamespacesHeader) != "cart,checkout" {
		t.Errorf("the component gets %v", s.last)
	}
}

func TestAnswerWithoutNamespaces(t *testing.T) {
	for _, answer := range []any{true, map[string]any{"allowed": "true", "data": ""}} {
		opa := hook(t, func(string, []string) any { return answer })
		c := write(t, t.TempDir(), "tenants: [{name: a, tokens: [{subject: ann, sha256: "+token("ann")+"}], "+opa+"}]", roles)
		for _, c.QueryRBAC = range []bool{false, true} {
			g, s := newGateway(t, c)
			g.ServeHTTP(httptest.NewRecorder(), request("GET", services, "ann"))
			if restricted := len(s.last.Header.Values(tenant.NamespacesHeader)) > 0; restricted != c.QueryRBAC {
				t.Errorf("%v with query_rbac: %t is restricted: %t", answer, c.QueryRBAC, restricted)
			}
		}
	}
}

func TestChangesNeedAnExplicitGrant(t *testing.T) {
	for name, c := range map[string]struct {
		policy func(permission string) any
		want   int
	}{
		"ignores the permission": {func(string) any { return true }, 403},
		"denies only write":      {func(p string) any { return p != "write" }, 403},
		"names the permissions":  {func(p string) any { return p == "read" || p == "delete" || p == "save" || p == "alert" }, 200},
	} {
		g, _ := withHook(t, c.policy)
		for _, r := range []struct {
			method, path string
			want         int
		}{
			{"GET", "/api/services", 200}, {"POST", deletionsPath, c.want}, {"POST", "/tempo" + deletionsPath, c.want},
			{"DELETE", queriesPath + "/1", c.want}, {"DELETE", rulesPath + "/1", c.want}, {"DELETE", archivePath + "/1", c.want},
		} {
			w := httptest.NewRecorder()
			g.ServeHTTP(w, request(r.method, "/api/traces/v1/a"+r.path, "ann"))
			if w.Code != r.want {
				t.Errorf("a hook that %s: %s %s: %d %s, want %d", name, r.method, r.path, w.Code, w.Body, r.want)
			}
		}
	}
}
