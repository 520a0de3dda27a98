package authn

import (
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/gateway/tenants"
)

// tab is one of a browser, whose cookies it shares.
type tab struct {
	o       *OIDC
	cookies map[string]*http.Cookie
}

func (b *tab) ask(path string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(http.MethodGet, path, nil)
	for _, c := range b.cookies {
		r.AddCookie(c)
	}
	w := httptest.NewRecorder()
	b.o.ServeHTTP(w, r)
	for _, c := range w.Result().Cookies() {
		if c.MaxAge < 0 {
			delete(b.cookies, c.Name)
		} else {
			b.cookies[c.Name] = c
		}
	}
	return w
}

// gives has the issuer answer the next login with a token. Its nonce is that of the state.
func (i *testIssuer) gives(t *testing.T, o *OIDC, change map[string]any) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var l pendingLogin
		if err := o.logins.openText(r.FormValue("code"), &l); err != nil {
			t.Errorf("the code: %v", err)
		}
		if r.FormValue("code_verifier") != l.verifier() {
			t.Error("the verifier is another")
		}
		claims := map[string]any{"nonce": l.nonce()}
		maps.Copy(claims, change)
		says(map[string]any{"access_token": "a", "token_type": "bearer", "refresh_token": "r", "id_token": i.token(t, claims)})(w, r)
	}
}

// TestFailedLogins has logins fail in the ways in which they do, and reads what people are told.
func TestFailedLogins(t *testing.T) {
	refuses := func(code int, body string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(code)
			fmt.Fprint(w, body)
		}
	}
	for name, c := range map[string]struct {
		back   string         // what the issuer sends back in place of a code
		claims map[string]any // of the token that it gives
		token  http.HandlerFunc
		code   int
		says   string
	}{
		"refused":        {back: "error=access_denied&error_description=ann+is+<b>not</b>+assigned%0A", code: 403, says: "did not let you in|ann is &lt;b&gt;not&lt;/b&gt; assigned|whether your account may use Clew"},
		"scope":          {back: "error=invalid_scope", code: 403, says: "invalid_scope|oidc.scopes"},
		"busy":           {back: "error=temporarily_unavailable", code: 503, says: "cannot log you in now|Try again"},
		"clock ahead":    {claims: map[string]any{"exp": time.Now().Add(-time.Hour).Unix()}, code: 403, says: "out of sync|expired at"},
		"clock behind":   {claims: map[string]any{"nbf": time.Now().Add(time.Hour).Unix()}, code: 403, says: "out of sync|not valid yet"},
		"claim":          {claims: map[string]any{"email": ""}, code: 403, says: "did not send your user name|“email”|usernameClaim"},
		"unverified":     {claims: map[string]any{"email_verified": false}, code: 403, says: "has not verified your user name|email_verified is false"},
		"audience":       {claims: map[string]any{"aud": "other"}, code: 403, says: "failed|the token is for [&#34;other&#34;], not for [&#34;clew&#34;]"},
		"another login":  {claims: map[string]any{"nonce": "x"}, code: 403, says: "failed|another login"},
		"secret":         {token: refuses(401, `{"error": "invalid_client"}`), code: 403, says: "does not accept Clew|clientSecret"},
		"late":           {token: refuses(400, `{"error": "invalid_grant"}`), code: 403, says: "took too long"},
		"away":           {token: refuses(502, "bad gateway"), code: 503, says: "does not answer|Try again"},
		"without reason": {token: refuses(403, "<html>"), code: 403, says: "did not log you in|your Clew administrator"},
	} {
		t.Run(name, func(t *testing.T) {
			i := newTestIssuer(t)
			o := i.login(t, tenants.OIDC{UsernameClaim: "email", GroupClaim: "roles"})
			var log strings.Builder
			o.log = slog.New(slog.NewTextHandler(&log, nil))
			if c.token == nil {
				c.token = i.gives(t, o, c.claims)
			}
			i.answers(map[string]http.HandlerFunc{"/token": c.token})
			ann := &tab{o, map[string]*http.Cookie{}}
			state := stateOf(t, ann.ask("/login?rd=/wanted"))
			if c.back == "" {
				c.back = "code=" + state
			}
			w := ann.ask("/callback?state=" + state + "&" + c.back)
			body := w.Body.String()
			for _, want := range append(strings.Split(c.says, "|"), `href="/wanted"`) {
				if !strings.Contains(body, want) {
					t.Errorf("%q is not in\n%s", want, body[strings.Index(body, "<main>"):])
				}
			}
			if w.Code != c.code || len(ann.cookies) > 0 || strings.Contains(body+log.String(), state) {
				t.Errorf("%d, want %d; cookies %v; log %s", w.Code, c.code, ann.cookies, log.String())
			}
			_, mark, _ := strings.Cut(log.String(), "mark=")
			if mark, _, _ = strings.Cut(mark, " "); len(mark) != 8 || !strings.Contains(body, mark) {
				t.Errorf("the page and the log have no mark in common: %s", log.String())
			}
		})
	}
}

// TestConcurrentLogins has several tabs of one browser log in at a time, and one come back twice.
func TestConcurrentLogins(t *testing.T) {
	i := newTestIssuer(t)
	o := i.login(t, tenants.OIDC{})
	i.answers(map[string]http.HandlerFunc{"/token": i.gives(t, o, nil)})
	ann := &tab{o, map[string]*http.Cookie{}}
	pages := []string{"/one?a=b&c=d", "/two", "/" + strings.Repeat("long", 1000), "/four"}
	var states []string
	for _, p := range pages {
		to := stateOf(t, ann.ask("/login?rd="+url.QueryEscape(p)))
		if len(to) > 2500 {
			t.Errorf("a state of %d bytes", len(to))
		}
		states = append(states, to)
	}
	other := &tab{o, map[string]*http.Cookie{}}
	if w := other.ask("/callback?code=" + states[0] + "&state=" + states[0]); w.Code != http.StatusBadRequest || len(other.cookies) > 0 || !strings.Contains(w.Body.String(), `href="/one?a=b&amp;c=d"`) {
		t.Errorf("a login of another browser: %d, cookies %v, %s", w.Code, other.cookies, w.Body)
	}
	for _, k := range []int{2, 0, 3, 1, 1} {
		if w := ann.ask("/callback?code=" + states[k] + "&state=" + states[k]); w.Header().Get("Location") != pages[k] {
			t.Errorf("%.20s: %d, leads to %.50q, %s", pages[k], w.Code, w.Header().Get("Location"), w.Body)
		}
	}
	if len(ann.cookies) != 1 {
		t.Errorf("in the end there are the cookies %v", ann.cookies)
	}
	for range 3 * maxPendingLogins {
		ann.ask("/login")
	}
	if len(ann.cookies) > maxPendingLogins+1 {
		t.Errorf("%d logins that never end", len(ann.cookies))
	}
}

// TestLoginPrompt has a person log in again, at a provider that knows the last one.
func TestLoginPrompt(t *testing.T) {
	i := newTestIssuer(t)
	for configured, want := range map[string]string{"": "login", "consent": "consent login"} {
		w := (&tab{i.login(t, tenants.OIDC{Prompt: configured}), map[string]*http.Cookie{}}).ask("/login?again=1")
		to, err := url.Parse(w.Header().Get("Location"))
		if err != nil || len(to.Query()["prompt"]) != 1 || to.Query().Get("prompt") != want {
			t.Errorf("with %q: %s, %v", configured, to, err)
		}
	}
}
