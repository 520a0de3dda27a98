package gateway

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
)

func guids(n int) (out []string) {
	for range n {
		b := make([]byte, 16)
		_, _ = rand.Read(b)
		out = append(out, fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:]))
	}
	return out
}

// readers returns roles that let some groups read the tenant a.
func readers(groups ...string) string {
	return "roles: [{name: r, resources: [traces], tenants: [a], permissions: [read]}]\n" +
		"roleBindings: [{name: r, roles: [r], subjects: [{kind: group, name: " + strings.Join(groups, "}, {kind: group, name: ") + "}]}]"
}

// hook returns the key opa of a tenant whose policy is a function.
func hook(t *testing.T, policy func(permission string, groups []string) any) string {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var asked struct {
			Input struct {
				Permission string
				Groups     []string
			}
		}
		_ = json.NewDecoder(r.Body).Decode(&asked)
		_ = json.NewEncoder(w).Encode(map[string]any{"result": policy(asked.Input.Permission, asked.Input.Groups)})
	}))
	t.Cleanup(s.Close)
	return "opa: {url: '" + s.URL + "'}"
}

func checkHead(t *testing.T, w *httptest.ResponseRecorder) {
	t.Helper()
	var head strings.Builder
	if err := w.Header().Write(&head); err != nil || head.Len() > 3900 { // the server adds the status and the date
		t.Errorf("a head of %d bytes, %v", head.Len(), err)
	}
}

// TestManyGroups logs in with more than fits into a cookie, and then restarts the gateway.
func TestManyGroups(t *testing.T) {
	groups := guids(200)
	needsAll := ", " + hook(t, func(_ string, got []string) any { return slices.Equal(got, groups) })
	for name, c := range map[string]struct {
		hook, roles  string
		refreshBytes int
		afterRestart int // the status
		renewals     int
	}{
		"one is named":                    {"", readers(groups[199]), 1500, 200, 0},
		"one is named, no refresh token":  {"", readers(groups[199]), 0, 200, 0},
		"one is named, a very long token": {"", readers(groups[199]), 6000, 200, 0},
		"all are named":                   {"", readers(groups...), 1500, 200, 1},
		"a hook":                          {needsAll, readers(groups[0]), 1500, 200, 1},
		"a hook, no refresh token":        {needsAll, readers(groups[0]), 0, 401, 0},
	} {
		t.Run(name, func(t *testing.T) {
			i := newIssuer(t)
			i.change(func() {
				i.groups = groups
				i.refreshBytes = c.refreshBytes
			})
			files := write(t, t.TempDir(), "tenants: [{name: a, "+i.section("a")+c.hook+"}]", c.roles)
			ann := newVisitor(t, start(t, files, nil))
			for _, page := range []string{"/" + strings.Repeat("q", 2000), "/"} {
				_, w := ann.logInAtIssuer("ann", page)
				checkHead(t, w)
				ann.wants(200, "after the login")
			}
			ann.g = start(t, files, nil)
			for range 2 {
				w := ann.ask("GET", services, nil, "Accept", "application/json")
				checkHead(t, w)
				if w.Code != c.afterRestart {
					t.Errorf("after a restart: %d %s, want %d", w.Code, w.Body, c.afterRestart)
				}
			}
			i.change(func() {
				if i.renewals != c.renewals {
					t.Errorf("%d renewals, want %d", i.renewals, c.renewals)
				}
			})
		})
	}
}

// TestManyGroupsAndNewRoles names another of a user's groups, at a gateway that has all of them and at one that has not.
func TestManyGroupsAndNewRoles(t *testing.T) {
	i := newIssuer(t)
	groups := guids(200)
	i.change(func() { i.groups = groups })
	dir := t.TempDir()
	tenants := "tenants: [{name: a, " + i.section("a") + "}]"
	first, _ := newGateway(t, write(t, dir, tenants, readers(groups[0])))
	ann := newVisitor(t, first)
	ann.logInAtIssuer("ann", "/")
	for group, want := range map[string]int{groups[150]: 200, "others": 403} {
		second, _ := newGateway(t, write(t, dir, tenants, readers(group)))
		if err := first.access.Reload(); err != nil {
			t.Fatal(err)
		}
		ann.copyAt(first).wants(want, "after a reload with "+group)
		ann.copyAt(second).wants(want, "at another gateway with "+group)
	}

	i.change(func() { i.away = true })
	withRoles, _ := newGateway(t, write(t, dir, tenants, readers(groups[0], groups[1])))
	ann.copyAt(withRoles).wants(200, "roles, while the issuer is away")
	deniesOne := hook(t, func(_ string, got []string) any { return !slices.Contains(got, groups[7]) })
	withHook, _ := newGateway(t, write(t, dir, "tenants: [{name: a, "+i.section("a")+", "+deniesOne+"}]", readers(groups[0])))
	ann.copyAt(withHook).wants(503, "a hook, while the issuer is away")
}

func TestManyGroupsComeFromPeers(t *testing.T) {
	i := newIssuer(t)
	groups := guids(200)
	i.change(func() {
		i.groups = groups
		i.refreshBytes = 0
	})
	needsAll := hook(t, func(_ string, got []string) any { return slices.Equal(got, groups) })
	c := write(t, t.TempDir(), "tenants: [{name: a, "+i.section("a")+", "+needsAll+"}]", roles)
	first, _ := newGateway(t, c)
	for _, peer := range []http.Handler{http.NotFoundHandler(), first.RenewalHandler()} {
		s := httptest.NewServer(peer)
		defer s.Close()
		c.Peers = append(c.Peers, s.Listener.Addr().String())
	}
	second, _ := newGateway(t, c)
	ann := newVisitor(t, first)
	ann.logInAtIssuer("ann", "/")
	ann.copyAt(second).wants(200, "at another gateway")
}
