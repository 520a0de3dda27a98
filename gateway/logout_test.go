package gateway

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/internal/cluster/logouts"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/tenant"
)

const services = "/api/traces/v1/a/api/services"

// copyAt returns a copy of the visitor's cookies, in a browser that asks g.
func (v *visitor) copyAt(g *Gateway) *visitor { return &visitor{v.T, g, maps.Clone(v.cookies)} }

// wants asks for data as the web app does.
func (v *visitor) wants(code int, what string, headers ...string) {
	v.Helper()
	if w := v.ask("GET", services, nil, append(headers, "Accept", "application/json")...); w.Code != code {
		v.Errorf("%s: %d %s, want %d", what, w.Code, w.Body, code)
	}
}

func (v *visitor) logInWithPassword(user string) *visitor {
	v.Helper()
	if w := v.ask("POST", "/password/a/login", url.Values{"user": {user}, "password": {"pass"}}); w.Code != http.StatusSeeOther {
		v.Fatalf("the login of %s: %d", user, w.Code)
	}
	return v
}

func withPasswords(t *testing.T) string {
	hash := hashOf(t, "pass")
	return "tenants: [{name: a, cookieSecret: s, users: [{name: ann, bcrypt: '" + hash + "'}, {name: some, bcrypt: '" + hash + "'}]}]"
}

// start returns a gateway that keeps logouts in a source.
func start(t *testing.T, c Config, source logouts.Source) *Gateway {
	t.Helper()
	g, err := New(c, Options{Upstreams: &Upstreams{Jaeger: &seen{}}, Logouts: source})
	if err != nil {
		t.Fatal(err)
	}
	return g
}

// follow runs a gateway until the test ends.
func follow(t *testing.T, g *Gateway) {
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		g.Run(t.Context())
	}()
	t.Cleanup(func() { <-stopped })
}

func TestLogoutEndsEveryCopy(t *testing.T) {
	c := write(t, t.TempDir(), withPasswords(t), roles)
	synctest.Test(t, func(t *testing.T) {
		source := logouts.InStore(new(backendtest.Memory), nil)
		first := start(t, c, source)
		second := start(t, c, source)
		ann := newVisitor(t, first).logInWithPassword("ann")
		otherBrowser := newVisitor(t, first).logInWithPassword("ann")
		early := ann.copyAt(first)
		renewed := ann.copyAt(second)
		time.Sleep(48 * time.Hour)
		follow(t, second)
		renewed.wants(200, "a copy before the logout")
		if maps.Equal(renewed.cookies, early.cookies) {
			t.Fatal("the copy was not renewed")
		}
		ann.logInWithPassword("ann").ask("POST", "/password/a/logout", nil)
		early.wants(401, "at the gateway of the logout")
		renewed.copyAt(first).wants(401, "a renewed copy")
		renewed.copyAt(start(t, c, source)).wants(401, "at a new gateway")
		time.Sleep(30 * time.Second)
		renewed.wants(401, "at another gateway")
		otherBrowser.wants(200, "another session of the user")
		ann.logInWithPassword("ann").wants(200, "the next login")

		before := ann.copyAt(first)
		ann.logInWithPassword("some")
		before.wants(401, "a session that another user's login has replaced")
	})
}

func TestLogoutDuringAnOutage(t *testing.T) {
	c := write(t, t.TempDir(), withPasswords(t), roles)
	synctest.Test(t, func(t *testing.T) {
		var away atomic.Bool
		stored := logouts.InStore(new(backendtest.Memory), nil)
		source := func(ctx context.Context, add logouts.List) (logouts.List, error) {
			if away.Load() {
				return nil, errors.New("no frontend")
			}
			return stored(ctx, add)
		}
		first := start(t, c, source)
		earlier := newVisitor(t, first).logInWithPassword("ann")
		const pending = "The logout is not stored yet"
		if page := earlier.copyAt(first).ask("POST", "/password/a/logout", nil).Body.String(); strings.Contains(page, pending) {
			t.Errorf("before the outage: %s", page)
		}

		away.Store(true)
		second := start(t, c, source)
		ann := newVisitor(t, second).logInWithPassword("ann")
		ann.wants(200, "a login during the outage")
		if page := ann.copyAt(first).ask("POST", "/password/a/logout", nil).Body.String(); !strings.Contains(page, pending) {
			t.Errorf("during the outage: %s", page)
		}
		ann.copyAt(first).wants(401, "at the gateway of the logout")
		follow(t, first)
		follow(t, second)
		time.Sleep(time.Minute + time.Second)

		away.Store(false)
		earlier.copyAt(second).wants(401, "as soon as a new gateway can read the list")
		time.Sleep(30 * time.Second)
		ann.wants(401, "after the outage")
	})
}

func TestLogoutWithOIDC(t *testing.T) {
	i := newIssuer(t)
	c := write(t, t.TempDir(), "tenants: [{name: a, "+i.section("a")+"}]", roles)
	source := logouts.InStore(new(backendtest.Memory), nil)
	ann := newVisitor(t, start(t, c, source))
	if asked, _ := ann.logInAtIssuer("ann", "/"); asked.Has("prompt") {
		t.Errorf("the first login asks for %v", asked)
	}
	kept := ann.copyAt(ann.g)
	kept.wants(200, "before the logout")
	ann.ask("POST", "/oidc/a/logout", nil)
	kept.wants(401, "after the logout")
	kept.copyAt(start(t, c, source)).wants(401, "after a restart")
	i.change(func() {
		if len(i.users) > 0 {
			t.Error("the refresh token is still valid")
		}
	})
	for _, want := range []string{"login", ""} { // Back must not log in through the issuer's own session
		if asked, _ := ann.logInAtIssuer("ann", "/"); asked.Get("prompt") != want {
			t.Errorf("prompt=%s, want %q", asked.Get("prompt"), want)
		}
	}
	kept = ann.copyAt(ann.g)
	i.change(func() { i.away = true })
	ann.ask("POST", "/oidc/a/logout", nil)
	kept.wants(401, "after a logout while the issuer is away")
}

func TestUsersCannotReachTheLogouts(t *testing.T) {
	g, s := newGateway(t, write(t, t.TempDir(), twoTenants, roles))
	for _, prefix := range []string{"", "/api/traces/v1/a", "/api/traces/v1/a/tempo", "/api/traces/v1/a/tempo/api/.."} {
		g.ServeHTTP(httptest.NewRecorder(), request("POST", prefix+logouts.Path, "ann", "Content-Type", "application/json"))
		if s.last != nil {
			t.Fatalf("%s reaches %s", prefix, s.last.URL)
		}
	}
}

func TestNothingBehindALoginIsCached(t *testing.T) {
	component := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", r.FormValue("says"))
		_, _ = io.WriteString(w, "data")
	})
	server := httptest.NewServer(component)
	defer server.Close()
	remote := UpstreamsConfig{Jaeger: server.Listener.Addr().String()}
	local, _ := newGateway(t, write(t, t.TempDir(), twoTenants, roles))
	for _, up := range []*Upstreams{{Jaeger: component}, remote.Remote(nil, local.log)} {
		local.upstreams = up
		for path, want := range map[string]string{
			"/search?says=no-cache": "no-store", "/api/services": "no-store", "/zipkin/config.json?says=max-age=600": "no-store",
			"/assets/index-1.js?says=max-age=9": "max-age=9",
		} {
			w := httptest.NewRecorder()
			local.ServeHTTP(w, request("GET", "/api/traces/v1/a"+path, "ann"))
			if got := strings.Join(w.Result().Header.Values("Cache-Control"), ","); got != want || w.Body.String() != "data" {
				t.Errorf("%s: %q with %q, want %q", path, w.Body, got, want)
			}
		}
	}
}

func TestPageKeepsItsUser(t *testing.T) {
	g, s := newGateway(t, write(t, t.TempDir(), withPasswords(t), roles))
	browser := newVisitor(t, g).logInWithPassword("ann")
	browser.ask("GET", "/api/traces/v1/a/search", nil)
	var page struct{ ID string }
	if err := json.Unmarshal([]byte(s.last.Header.Get(tenant.AccountHeader)), &page); err != nil {
		t.Fatal(err)
	}
	browser.wants(200, "the page's own user", pageAccountHeader, page.ID)
	browser.logInWithPassword("some").wants(401, "another user", pageAccountHeader, page.ID)
}

func TestVaultBelongsToOneUser(t *testing.T) {
	i := newIssuer(t)
	for _, tenants := range []string{withPasswords(t), strings.Replace(withPasswords(t), "cookieSecret: s, ", "", 1), "tenants: [{name: a, " + i.section("a") + "}]"} {
		keyOf := func(user string) string {
			g, s := newGateway(t, write(t, t.TempDir(), tenants, roles))
			browser := newVisitor(t, g)
			if strings.Contains(tenants, "users:") {
				browser.logInWithPassword(user)
			} else {
				browser.logInAtIssuer(user, "/")
			}
			browser.ask("GET", "/api/traces/v1/a/search", nil)
			var page struct{ Vault struct{ Key string } }
			if err := json.Unmarshal([]byte(s.last.Header.Get(tenant.AccountHeader)), &page); err != nil {
				t.Fatal(err)
			}
			return page.Vault.Key
		}
		if key := keyOf("ann"); len(key) != 64 || key != keyOf("ann") || key == keyOf("some") {
			t.Errorf("%s: ann has %q, %q at another gateway, and another user %q", tenants, key, keyOf("ann"), keyOf("some"))
		}
	}
}
