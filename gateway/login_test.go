package gateway

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"golang.org/x/crypto/bcrypt"

	"github.com/clewtrace/clew/gateway/authn"
)

// hashOf is that of a password, as quick to check as any can be.
func hashOf(t *testing.T, password string) string {
	t.Helper()
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	return string(hash)
}

// visitor is a browser that keeps cookies, and goes where it is sent only when it is told.
type visitor struct {
	*testing.T
	g       *Gateway
	cookies map[string]*http.Cookie
}

func newVisitor(t *testing.T, g *Gateway) *visitor {
	return &visitor{t, g, map[string]*http.Cookie{}}
}

// ask sends a request, with a form unless it is nil.
func (v *visitor) ask(method, address string, form url.Values, headers ...string) *httptest.ResponseRecorder {
	v.Helper()
	r := request(method, address, "", headers...)
	r.Header.Set("User-Agent", "Mozilla/5.0")
	if r.Header.Get("Accept") == "" {
		r.Header.Set("Accept", "text/html,*/*")
	}
	if form != nil {
		body := httptest.NewRequest(method, address, strings.NewReader(form.Encode()))
		r.Body, r.ContentLength = body.Body, body.ContentLength
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	for _, c := range v.cookies {
		r.AddCookie(c)
	}
	w := httptest.NewRecorder()
	v.g.ServeHTTP(w, r)
	for _, c := range w.Result().Cookies() {
		if c.MaxAge < 0 {
			delete(v.cookies, c.Name)
		} else {
			v.cookies[c.Name] = c
		}
	}
	return w
}

// TestPasswordsOfPeople has people with a password log in with a browser, and lose their
// sessions when they get another one.
func TestPasswordsOfPeople(t *testing.T) {
	dir := t.TempDir()
	files := func(password string) string {
		return "tenants: [{name: a, id: id-a, users: [{name: ann, bcrypt: '" + hashOf(t, password) + "'}]}]"
	}
	s, reg := &seen{}, prometheus.NewRegistry()
	g, err := New(write(t, dir, files("first"), roles), Options{Upstreams: &Upstreams{Jaeger: s}, Registerer: reg})
	if err != nil {
		t.Fatal(err)
	}
	const wanted = "/api/traces/v1/a/search?service=x&limit=7"
	ann := newVisitor(t, g)
	sent := ann.ask("GET", wanted, nil)
	form := sent.Header().Get("Location")
	if sent.Code != http.StatusFound || !strings.HasPrefix(form, "/password/a/login?") {
		t.Fatalf("without a session: %d, leads to %q", sent.Code, form)
	}
	if w := ann.ask("GET", form, nil); w.Code != 200 || !strings.Contains(w.Body.String(), `type="password"`) {
		t.Errorf("the form: %d %s", w.Code, w.Body)
	}
	for _, wrong := range []url.Values{{"user": {"ann"}, "password": {"second"}}, {"user": {"bob"}, "password": {"first"}}, {"user": {"ann"}}, {}} {
		w := ann.ask("POST", form, wrong)
		if w.Code != http.StatusForbidden || !strings.Contains(w.Body.String(), "is wrong") || strings.Contains(w.Body.String(), "second") || len(ann.cookies) > 0 {
			t.Errorf("with %v: %d, cookies %v, %s", wrong, w.Code, ann.cookies, w.Body)
		}
	}
	right := url.Values{"user": {"ann"}, "password": {"first"}}
	if w := ann.ask("POST", form, right, "X-Forwarded-Proto", "https"); w.Code != http.StatusSeeOther || w.Header().Get("Location") != wanted {
		t.Fatalf("with the right password: %d, leads to %q", w.Code, w.Header().Get("Location"))
	}
	for _, c := range ann.cookies {
		if !c.Secure || !c.HttpOnly || strings.Contains(c.Value, "first") {
			t.Errorf("cookie %v", c)
		}
	}
	if w := ann.ask("GET", wanted, nil); w.Code != 200 || s.last == nil || !strings.Contains(s.last.Header.Get("Clew-Account"), `"logout":"/password/a/logout"`) {
		t.Fatalf("with a session: %d, the web app gets %v", w.Code, s.last)
	}

	if err := testutil.GatherAndCompare(reg, strings.NewReader(`# HELP clew_gateway_logins_total Browser logins, by tenant, authentication method and outcome: ok, failed.
# TYPE clew_gateway_logins_total counter
clew_gateway_logins_total{by="password",outcome="failed",tenant="a"} 4
clew_gateway_logins_total{by="password",outcome="ok",tenant="a"} 1
`), "clew_gateway_logins_total"); err != nil {
		t.Error(err)
	}

	write(t, dir, strings.Replace(files("first"), "id: id-a", "id: id-b", 1), roles)
	if err := g.access.Reload(); err != nil {
		t.Fatal(err)
	}
	if w := ann.ask("GET", wanted, nil); w.Code != http.StatusFound {
		t.Errorf("with another hash: %d", w.Code)
	}
	if w := newVisitor(t, g).ask("GET", "/api/traces/v1/a/api/services", nil, "Accept", "application/json"); w.Code != 401 || strings.Contains(strings.Join(w.Header().Values("WWW-Authenticate"), ","), "Basic") {
		t.Errorf("the web app asks without a session: %d, %q, at which browsers open a dialog", w.Code, w.Header().Values("WWW-Authenticate"))
	}
	w := httptest.NewRecorder()
	if g.ServeHTTP(w, request("GET", "/api/traces/v1/a/api/services", "")); !strings.Contains(strings.Join(w.Header().Values("WWW-Authenticate"), ","), "Basic") {
		t.Errorf("a program is not told that it may send a password: %q", w.Header())
	}
}

// TestSessionsOfPasswords has several gateways see the session of one.
func TestSessionsOfPasswords(t *testing.T) {
	users := "users: [{name: ann, bcrypt: '" + hashOf(t, "pass") + "'}]"
	for secret, want := range map[string]int{"": http.StatusOK, ", cookieSecret: s": http.StatusOK, ", cookieSecret: t": http.StatusFound} { // all of one process have one secret
		c := write(t, t.TempDir(), "tenants: [{name: a, "+users+strings.Replace(secret, "t: t", "t: s", 1)+"}]", roles)
		first, _ := newGateway(t, c)
		other, _ := newGateway(t, write(t, t.TempDir(), "tenants: [{name: a, "+users+secret+"}]", roles))
		ann := newVisitor(t, first)
		ann.ask("POST", "/password/a/login", url.Values{"user": {"ann"}, "password": {"pass"}})
		ann.g = other
		if w := ann.ask("GET", "/api/traces/v1/a/search", nil); w.Code != want {
			t.Errorf("with %q: %d, want %d", secret, w.Code, want)
		}
	}
}

// TestLogoutIsAskedForHere has pages elsewhere try to end a session.
func TestLogoutIsAskedForHere(t *testing.T) {
	c := write(t, t.TempDir(), "tenants: [{name: a, users: [{name: ann, bcrypt: '"+hashOf(t, "pass")+"'}]}]", roles)
	var log strings.Builder
	g, err := New(c, Options{Upstreams: &Upstreams{}, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	ann := newVisitor(t, g)
	ann.ask("POST", "/password/a/login", url.Values{"user": {"ann"}, "password": {"pass"}})
	for _, c := range []struct {
		method, header, value string
		code                  int
	}{
		{http.MethodGet, "Accept", "text/html", 405},
		{http.MethodPost, "Sec-Fetch-Site", "same-origin", 200},
	} {
		if w := ann.ask(c.method, "/password/a/logout", nil, c.header, c.value); w.Code != c.code || (len(ann.cookies) == 0) != (c.code == 200) {
			t.Errorf("%s with %s %q: %d, cookies %v, want %d", c.method, c.header, c.value, w.Code, ann.cookies, c.code)
		}
	}
	if !strings.Contains(log.String(), "outcome=logout subject=ann by=password") || strings.Contains(log.String(), "pass ") {
		t.Errorf("the log says\n%s", log.String())
	}
}

// TestDeniedPeople has people without a role come with a browser, and with the web app.
func TestDeniedPeople(t *testing.T) {
	user := func(name string) string {
		return "{name: " + name + ", groups: [<i>x</i>], bcrypt: '" + hashOf(t, "pass") + "'}"
	}
	g, _ := newGateway(t, write(t, t.TempDir(), "tenants: [{name: a, users: ["+user("bob")+", "+user("ann")+"]}, {name: t, tokens: [{subject: x, sha256: "+token("x")+"}]}]", roles))
	bob := newVisitor(t, g)
	bob.ask("POST", "/password/a/login", url.Values{"user": {"bob"}, "password": {"pass"}})
	const wanted = "/api/traces/v1/a/search?limit=7"
	w := bob.ask("GET", wanted, nil)
	body := w.Body.String()
	for _, want := range []string{"You may not read the traces of a", "“bob”, whom no role allows", "&lt;i&gt;x&lt;/i&gt;", `href="/password/a/login?rd=%2Fapi%2Ftraces%2Fv1%2Fa%2Fsearch%3Flimit%3D7&amp;again=1"`} {
		if w.Code != http.StatusForbidden || !strings.Contains(body, want) {
			t.Errorf("%d, without %q:\n%s", w.Code, want, body[strings.Index(body, "<main>"):])
		}
	}
	if w := bob.ask("GET", "/api/traces/v1/a/api/services", nil, "Accept", "application/json"); w.Code != 403 || !strings.Contains(w.Body.String(), `"error":"no role allows \"bob\" to read here"`) {
		t.Errorf("the web app gets %d %s", w.Code, w.Body)
	}
	if w := bob.ask("GET", "/password/a/login", nil); w.Code != http.StatusSeeOther {
		t.Errorf("who is logged in is asked for a password: %d", w.Code)
	}
	if w := bob.ask("GET", "/password/a/login?again=1", nil); w.Code != http.StatusOK {
		t.Errorf("who wants to be somebody else is not asked: %d", w.Code)
	}
	if w := bob.ask("POST", "/password/a/login?again=1&rd="+url.QueryEscape(wanted), url.Values{"user": {"ann"}, "password": {"pass"}}); w.Header().Get("Location") != wanted {
		t.Errorf("as somebody else: %d, leads to %q", w.Code, w.Header().Get("Location"))
	}
	if w := bob.ask("GET", wanted, nil); w.Code != http.StatusOK {
		t.Errorf("ann gets %d", w.Code)
	}
	for path, says := range map[string]string{
		"/api/traces/v1/t/search": "Browser login is not enabled", "/api/traces/v1/none/search": "There is no such tenant", "/elsewhere": "Not found", "/api/traces/v1/a/../search": "This page cannot be shown",
	} {
		if w := bob.ask("GET", path, nil); w.Code < 400 || !strings.Contains(w.Body.String(), says) || w.Header().Get("Location") != "" {
			t.Errorf("%s: %d %s, want %q", path, w.Code, w.Body, says)
		}
	}
}

// TestLogoutEverywhere has somebody with sessions at two tenants log out of one, and then of
// all.
func TestLogoutEverywhere(t *testing.T) {
	users := "users: [{name: ann, bcrypt: '" + hashOf(t, "pass") + "'}]"
	g, _ := newGateway(t, write(t, t.TempDir(), "tenants: [{name: a, "+users+"}, {name: b, "+users+"}, {name: c, "+users+"}]", roles))
	ann := newVisitor(t, g)
	for _, name := range []string{"a", "b", "c"} {
		ann.ask("POST", "/password/"+name+"/login", url.Values{"user": {"ann"}, "password": {"pass"}})
	}
	w := ann.ask("POST", "/password/b/logout", nil)
	if body := w.Body.String(); len(ann.cookies) != 2 || !strings.Contains(body, "Ended: b (as ann).") || !strings.Contains(body, "still logged in to a (as ann), c (as ann).") || !strings.Contains(body, `action="/password/b/logout?all=1"`) {
		t.Errorf("out of one: cookies %v, %s", ann.cookies, body)
	}
	w = ann.ask("POST", "/password/b/logout?all=1", nil)
	if body := w.Body.String(); len(ann.cookies) != 0 || !strings.Contains(body, "Ended: a (as ann), c (as ann).") || strings.Contains(body, "still") {
		t.Errorf("out of all: cookies %v, %s", ann.cookies, body)
	}
}

// renewing knows somebody whose session it has just renewed.
type renewing struct{ subject, cookie string }

func (r renewing) Authenticate(context.Context, *authn.Credentials) (*authn.Caller, error) {
	return &authn.Caller{Subject: r.subject, Renewed: []*http.Cookie{{Name: r.cookie, Value: "new"}}}, nil
}

// TestRenewedCookiesAreSet has sessions renewed by requests that are allowed, and by others: the old one
// may be worth nothing any more.
func TestRenewedCookiesAreSet(t *testing.T) {
	g, _ := newGateway(t, write(t, t.TempDir(), twoTenants, roles+"- {name: both, roles: [b], subjects: [{kind: user, name: ann}]}"))
	for path, want := range map[string]string{"a/api/services": "200 ca", "b/api/traces/1": "200 cb", "a%7Cb/api/traces/1": "200 ca cb"} {
		for _, who := range []string{"ann", "zoe"} {
			for _, name := range []string{"a", "b"} {
				g.access.Tenant(name).Authenticator = renewing{who, "c" + name}
			}
			if who == "zoe" {
				want = strings.Replace(strings.Replace(want, "200", "403", 1), " ca cb", " ca", 1) // the second is not asked then
			}
			w := httptest.NewRecorder()
			g.ServeHTTP(w, request("GET", "/api/traces/v1/"+path, ""))
			got := strconv.Itoa(w.Code)
			for _, c := range w.Result().Cookies() {
				got += " " + c.Name
			}
			if got != want {
				t.Errorf("%s as %s: %s, want %s", path, who, got, want)
			}
		}
	}
}
