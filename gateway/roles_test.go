package gateway

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/tenant"
)

// TestRolesNeverWidenEachOther gives a user each permission not at all, for one namespace, for all, or both, in
// every combination. A change must reach the frontend without a restriction only if unrestricted roles allow it.
func TestRolesNeverWidenEachOther(t *testing.T) { inBothModes(t, testRolesNeverWidenEachOther) }

func testRolesNeverWidenEachOther(t *testing.T, m mode) {
	const restricted, unrestricted = 1, 2
	permissions := []string{"read", "write", "save", "alert", "delete"}
	users := 1 << (2 * len(permissions))
	has := func(user, permission, how int) bool { return user>>(2*permission)&how != 0 }
	var tokens, roles, bindings []string
	for user := range users {
		tokens = append(tokens, fmt.Sprintf("{subject: u%d, sha256: '%s'}", user, token(fmt.Sprint("u", user))))
	}
	for i, p := range permissions {
		for how, namespaces := range map[int]string{restricted: ", namespaces: [x]", unrestricted: ""} {
			var subjects []string
			for user := range users {
				if has(user, i, how) {
					subjects = append(subjects, fmt.Sprintf("{kind: user, name: u%d}", user))
				}
			}
			name := fmt.Sprint(p, how)
			roles = append(roles, "{name: "+name+", resources: [traces], tenants: [a], permissions: ["+p+"]"+namespaces+"}")
			bindings = append(bindings, "{name: "+name+", roles: ["+name+"], subjects: ["+strings.Join(subjects, ", ")+"]}")
		}
	}
	g, s := newGateway(t, m.config(t, "tokens: ["+strings.Join(tokens, ", ")+"]",
		"roles: ["+strings.Join(roles, ", ")+"]\nroleBindings: ["+strings.Join(bindings, ", ")+"]"))
	unlimited := func(user int, method, path string) bool {
		s.last = nil
		g.ServeHTTP(httptest.NewRecorder(), request(method, tenantPrefix+"a"+path, fmt.Sprint("u", user)))
		return s.last != nil && len(s.last.Header.Values(tenant.NamespacesHeader)) == 0
	}
	for user := range users {
		may := func(permission int) bool { return has(user, 0, unrestricted) && has(user, permission, unrestricted) }
		for _, c := range []struct {
			method, path, list string
			want               bool
		}{
			{"PUT", queriesPath, queriesPath, may(2)},
			{"DELETE", rulesPath + "/7", rulesPath, may(3)},
			{"DELETE", archivePath + "/7", archivePath, may(1) || may(2)},
			{"POST", deletionsPath, deletionsPath, may(4)},
		} {
			if got := unlimited(user, c.method, c.path); got != c.want {
				t.Fatalf("roles %010b: %s %s is allowed: %t", user, c.method, c.path, got)
			}
			if unlimited(user, "GET", c.list) && strings.Contains(s.last.Header.Get(tenant.AccountHeader), "readOnly") == c.want {
				t.Fatalf("roles %010b: %s tells the web app %s", user, c.list, s.last.Header.Get(tenant.AccountHeader))
			}
		}
	}
	w := httptest.NewRecorder()
	g.ServeHTTP(w, request("POST", tenantPrefix+"a"+rulesPath, fmt.Sprint("u", unrestricted|restricted<<6)))
	if w.Code != 403 || !strings.Contains(w.Body.String(), "read and alert, without a restriction to namespaces") {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}
