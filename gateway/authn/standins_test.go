package authn

import (
	"encoding/json"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/gateway/tenants"
)

// standIn behaves at a login as the documentation of a provider says, with what
// docs/gateway.md tells people to set there. The browser tests read them too
// (integration/ui/providers.test.mjs).
type standIn struct {
	Note   string   `json:"note"`
	Scopes []string `json:"scopes"` // of its discovery document
	// Refresh names what a login must ask for to bring a refresh token: see refreshes.
	Refresh      string `json:"refresh"`
	Refuses      string `json:"refuses"`              // a scope with which there is no login
	SecretInBody bool   `json:"secretInBody"`         // it takes the client's secret there alone
	NoNewIDToken bool   `json:"renewsWithoutIDToken"` // renewals come without one
	// StrictLogout is where its session ends, below the issuer, if that takes an ID token that
	// has not expired.
	StrictLogout string `json:"strictLogout"`
	// IDToken and UserInfo are the claims of each.
	IDToken  map[string]any `json:"idToken"`
	UserInfo map[string]any `json:"userInfo"`
	// User and Groups are who comes out.
	User   string   `json:"user"`
	Groups []string `json:"groups"`
}

// readStandIns returns the stand-ins by the names that docs/gateway.md has.
func readStandIns(t *testing.T) (out map[string]standIn) {
	t.Helper()
	f, err := os.Open("testdata/providers.json")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	d := json.NewDecoder(f)
	d.DisallowUnknownFields()
	if err := d.Decode(&out); err != nil {
		t.Fatal(err)
	}
	return out
}

func hasScope(asked url.Values, scope string) bool {
	return slices.Contains(strings.Fields(asked.Get("scope")), scope)
}

// refreshes reports whether a login that asked for something brings a refresh token.
func (s *standIn) refreshes(t *testing.T, asked url.Values) bool {
	switch s.Refresh {
	case "always":
		return true
	case "scope":
		return hasScope(asked, "offline_access")
	case "offline and consent":
		return asked.Get("access_type") == "offline" && asked.Get("prompt") == "consent"
	}
	t.Errorf("there is no rule %q for refresh tokens", s.Refresh)
	return false
}

// documented are the lines of docs/gateway.md for each provider.
func documented(t *testing.T) map[string]tenants.OIDC {
	t.Helper()
	page, err := os.ReadFile("../../docs/gateway.md")
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]tenants.OIDC{}
	code := regexp.MustCompile("`([^`]+)`")
	for _, row := range regexp.MustCompile("(?m)^\\| ([^|]+) \\| (`issuerURL: [^|]+) \\|").FindAllStringSubmatch(string(page), -1) {
		doc := "tenants:\n- name: shop\n  oidc:\n    clientID: clew\n    clientSecret: s+/ %\n    redirectURL: http://localhost/oidc/shop/callback\n"
		for _, line := range code.FindAllStringSubmatch(row[2], -1) {
			doc += "    " + line[1] + "\n"
		}
		f, err := tenants.Parse([]byte(doc), false)
		if err != nil {
			t.Fatalf("%s: %v\n%s", row[1], err, doc)
		}
		out[row[1]] = *f.Tenants[0].OIDC
	}
	return out
}

// serve has an issuer at a path behave as the stand-in, and returns its address. asked is
// what the login page was asked last.
func (s *standIn) serve(t *testing.T, i *testIssuer, path string, asked *url.Values) (issuer string) {
	issuer = i.URL + path
	metadata := i.metadata(map[string]any{"issuer": issuer, "userinfo_endpoint": i.URL + "/me", "scopes_supported": s.Scopes, "end_session_endpoint": issuer + s.StrictLogout})
	token := func(w http.ResponseWriter, r *http.Request) {
		id, secret, basic := r.BasicAuth()
		if basic && s.SecretInBody || !basic && r.PostFormValue("client_secret") != "s+/ %" || basic && (id != "clew" || secret != url.QueryEscape("s+/ %")) {
			w.WriteHeader(http.StatusUnauthorized)
			says(map[string]any{"error": "invalid_client"})(w, r)
			return
		}
		answer := map[string]any{"access_token": "a", "token_type": "Bearer", "expires_in": 3600}
		claims := map[string]any{"iss": issuer, "aud": "clew", "exp": now().Add(time.Hour).Unix(), "email": nil, "roles": nil}
		maps.Copy(claims, s.IDToken)
		first := r.PostFormValue("grant_type") == "authorization_code"
		if first {
			claims["nonce"] = asked.Get("nonce")
		}
		if first || !s.NoNewIDToken {
			answer["id_token"] = i.token(t, claims)
		}
		if first && s.refreshes(t, *asked) {
			answer["refresh_token"] = "r"
		}
		says(answer)(w, r)
	}
	info := map[string]any{"sub": "u1"}
	maps.Copy(info, s.UserInfo)
	i.answers(map[string]http.HandlerFunc{strings.TrimSuffix(path, "/") + discovery: says(metadata), "/token": token, "/me": says(info)})
	return issuer
}

// TestProviders logs somebody in at each provider of docs/gateway.md, with the lines that
// stand there, and has the session outlive its tokens.
func TestProviders(t *testing.T) {
	clock := time.Now()
	now = func() time.Time { return clock }
	defer func() { now = time.Now }()
	rows, standIns := documented(t), readStandIns(t)
	for name := range standIns {
		if _, ok := rows[name]; !ok {
			t.Errorf("docs/gateway.md has no lines for %s", name)
		}
	}
	for name, cfg := range rows {
		s, ok := standIns[name]
		if !ok {
			t.Errorf("%s has no stand-in", name)
			continue
		}
		at, err := url.Parse(cfg.IssuerURL)
		if err != nil {
			t.Fatal(err)
		}
		var asked url.Values
		cfg.IssuerURL = s.serve(t, newTestIssuer(t), at.Path, &asked)
		o, err := NewOIDC("shop", cfg, LoginOptions{Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		w := httptest.NewRecorder()
		o.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/login?rd=/back", nil))
		to, err := url.Parse(w.Header().Get("Location"))
		if err != nil || w.Code != http.StatusFound {
			t.Fatalf("%s: %d %s, %v", name, w.Code, w.Body, err)
		}
		asked = to.Query()
		if !hasScope(asked, "openid") || s.Refuses != "" && hasScope(asked, s.Refuses) {
			t.Errorf("%s: refuses the scopes %s", name, asked.Get("scope"))
		}
		r := httptest.NewRequest(http.MethodGet, "/callback?code=c&state="+asked.Get("state"), nil)
		r.Header = browserWith(w.Result().Cookies()).Header
		w = httptest.NewRecorder()
		if o.ServeHTTP(w, r); w.Header().Get("Location") != "/back" {
			t.Errorf("%s: no login: %d %s", name, w.Code, w.Body)
			continue
		}
		cookies := w.Result().Cookies()
		for _, after := range []time.Duration{0, 2 * time.Hour, 2 * time.Hour} {
			clock = clock.Add(after)
			c, err := o.Authenticate(t.Context(), browserWith(cookies))
			if err != nil {
				t.Errorf("%s: after %s: %v", name, after, err)
				break
			}
			if c.Subject != s.User || !slices.Equal(c.Groups, s.Groups) || (c.Renewed != nil) != (after > 0) {
				t.Errorf("%s: after %s: %s %q, want %s %q; renewed: %t", name, after, c.Subject, c.Groups, s.User, s.Groups, c.Renewed != nil)
			}
			if c.Renewed != nil {
				cookies = c.Renewed
			}
		}
		if end := o.ProviderLogout(t.Context(), o.logOut(cookies)); s.StrictLogout != "" && !strings.Contains(end, "id_token_hint=ey") {
			t.Errorf("%s: the session ends at %q, want an ID token there", name, end)
		}
	}
}
