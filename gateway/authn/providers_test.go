package authn

import (
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"golang.org/x/oauth2"

	"github.com/clewtrace/clew/gateway/tenants"
)

// answers has an issuer answer some paths in another way.
func (i *testIssuer) answers(paths map[string]http.HandlerFunc) {
	old := i.Config.Handler
	i.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if h := paths[r.URL.Path]; h != nil {
			h(w, r)
			return
		}
		old.ServeHTTP(w, r)
	})
}

func says(v any) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(v)
	}
}

// metadata are what the issuer says of itself, with changes.
func (i *testIssuer) metadata(change map[string]any) map[string]any {
	m := map[string]any{"issuer": i.URL, "jwks_uri": i.URL + "/keys", "authorization_endpoint": i.URL + "/auth", "token_endpoint": i.URL + "/token"}
	maps.Copy(m, change)
	return m
}

const discovery = "/.well-known/openid-configuration"

func (i *testIssuer) login(t *testing.T, cfg tenants.OIDC) *OIDC {
	t.Helper()
	cfg.ClientID, cfg.ClientSecret, cfg.IssuerURL, cfg.RedirectURL = "clew", "s", i.URL, "http://localhost/oidc/shop/callback"
	o, err := NewOIDC("shop", cfg, LoginOptions{Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	return o
}

// TestOtherKeys has an issuer with keys of types that Clew does not know, before and after
// the one that counts.
func TestOtherKeys(t *testing.T) {
	i := newTestIssuer(t)
	good := jose.JSONWebKey{Key: i.key.Public(), KeyID: "one"}
	set := []any{
		map[string]any{"kty": "AKP", "alg": "ML-DSA-65", "kid": "pq", "pub": "AAAA"},
		map[string]any{"kty": "OKP", "crv": "Ed448", "kid": "448", "x": "AAAA"}, good,
		map[string]any{"kty": "EC", "crv": "P-000", "kid": "ec"}, map[string]any{"kty": 7}, "text",
	}
	i.answers(map[string]http.HandlerFunc{"/keys": says(map[string]any{"keys": set})})
	if _, err := i.login(t, tenants.OIDC{}).Authenticate(t.Context(), bearer(i.token(t, nil))); err != nil {
		t.Error(err)
	}
	set[2] = "text"
	var no *Refused
	if _, err := i.login(t, tenants.OIDC{}).Authenticate(t.Context(), bearer(i.token(t, nil))); err == nil || errors.As(err, &no) {
		t.Errorf("no key can be used: %v, want an error that blames no token", err)
	}
}

// TestIssuerChanges has an issuer sign in another way, with keys that lie elsewhere, and move
// its login.
func TestIssuerChanges(t *testing.T) {
	clock := time.Now()
	now = func() time.Time { return clock }
	defer func() { now = time.Now }()
	i := newTestIssuer(t)
	var mu sync.Mutex
	said := i.metadata(map[string]any{"id_token_signing_alg_values_supported": []string{"RS256"}})
	i.answers(map[string]http.HandlerFunc{
		discovery: func(w http.ResponseWriter, r *http.Request) {
			mu.Lock()
			defer mu.Unlock()
			says(said)(w, r)
		},
		"/new-keys": says(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: i.key.Public(), KeyID: "new"}}}),
	})
	o := i.login(t, tenants.OIDC{})
	if _, err := o.Authenticate(t.Context(), bearer(i.token(t, nil))); err != nil {
		t.Fatal(err)
	}
	mu.Lock()
	said = i.metadata(map[string]any{"jwks_uri": i.URL + "/new-keys", "authorization_endpoint": i.URL + "/new-auth", "id_token_signing_alg_values_supported": []string{"PS512"}})
	mu.Unlock()
	clock = clock.Add(minRefetch)
	token := sign(t, jose.PS512, jose.JSONWebKey{Key: i.key, KeyID: "new"}, map[string]any{"iss": i.URL, "aud": "clew", "sub": "u1", "exp": clock.Add(time.Hour).Unix()})
	if _, err := o.Authenticate(t.Context(), bearer(token)); err != nil {
		t.Errorf("after a change of keys: %v", err)
	}
	w := httptest.NewRecorder()
	o.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/login", nil))
	if to := w.Header().Get("Location"); !strings.HasPrefix(to, i.URL+"/new-auth?") {
		t.Errorf("people log in at %s", to)
	}
}

// TestSlowIssuer has an issuer that does not answer when it is asked for another key, while
// somebody comes whose key is known.
func TestSlowIssuer(t *testing.T) {
	clock := time.Now()
	now = func() time.Time { return clock }
	defer func() { now = time.Now }()
	i := newTestIssuer(t)
	o := i.login(t, tenants.OIDC{})
	known := i.token(t, nil)
	if _, err := o.Authenticate(t.Context(), bearer(known)); err != nil {
		t.Fatal(err)
	}
	asked, answer := make(chan struct{}), make(chan struct{})
	i.answers(map[string]http.HandlerFunc{"/keys": func(http.ResponseWriter, *http.Request) {
		close(asked)
		<-answer
	}})
	i.id.Store("two")
	clock = clock.Add(minRefetch)
	unknown := i.token(t, nil)
	over := make(chan struct{})
	go func() {
		defer close(over)
		_, _ = o.Authenticate(t.Context(), bearer(unknown))
	}()
	<-asked
	if _, err := o.Authenticate(t.Context(), bearer(known)); err != nil {
		t.Error(err)
	}
	select {
	case <-over:
		t.Error("who is known waited for the keys of others")
	default:
	}
	close(answer)
	<-over
}

// TestScopes begins logins at issuers that say they know different scopes.
func TestScopes(t *testing.T) {
	for name, c := range map[string]struct {
		known, configured []string
		want, access      string
	}{
		"Google":             {known: []string{"openid", "email", "profile"}, want: "openid email profile", access: "offline"},
		"Keycloak":           {known: []string{"openid", "offline_access", "profile", "email", "roles", "web-origins"}, want: "openid email profile offline_access"},
		"Keycloak, by hand":  {known: []string{"openid", "offline_access", "profile"}, configured: []string{"profile"}, want: "openid profile"},
		"Entra":              {known: []string{"openid", "profile", "email", "offline_access"}, want: "openid email profile offline_access"},
		"Okta":               {known: []string{"openid", "email", "profile", "address", "phone", "offline_access", "groups"}, want: "openid email profile groups offline_access"},
		"one that is silent": {want: "openid email profile groups offline_access"},
		"openid alone":       {configured: []string{}, want: "openid"},
		"openid is there":    {configured: []string{"openid", "x"}, want: "openid x"},
	} {
		i := newTestIssuer(t)
		more := map[string]any{}
		if c.known != nil {
			more["scopes_supported"] = c.known
		}
		i.answers(map[string]http.HandlerFunc{discovery: says(i.metadata(more))})
		w := httptest.NewRecorder()
		i.login(t, tenants.OIDC{Scopes: c.configured}).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/login", nil))
		to, err := url.Parse(w.Header().Get("Location"))
		if err != nil {
			t.Fatal(err)
		}
		if q := to.Query(); q.Get("scope") != c.want || q.Get("access_type") != c.access {
			t.Errorf("%s: asked for %q, access_type %q", name, q.Get("scope"), q.Get("access_type"))
		}
	}
}

// TestRenewals has an issuer answer in the ways that it may when a session is renewed.
func TestRenewals(t *testing.T) {
	info := says(map[string]any{"sub": "u1", "email": "new@example.test", "roles": []string{"c"}})
	for name, c := range map[string]struct {
		id   map[string]any // changes to the claims of the ID token; nil: there is none
		info http.HandlerFunc
		want string // the user and the groups; empty: the session has ended
	}{
		"all in the ID token":      {id: map[string]any{}, info: info, want: "ann@example.test a b"},
		"of another user":          {id: map[string]any{"sub": "u2"}, info: info},
		"no ID token":              {info: info, want: "new@example.test c"},
		"no ID token, no more":     {info: http.NotFound, want: "old old"},
		"groups in UserInfo":       {id: map[string]any{"roles": nil}, info: info, want: "ann@example.test c"},
		"all in UserInfo":          {id: map[string]any{"roles": nil, "email": nil}, info: info, want: "new@example.test c"},
		"verified":                 {id: map[string]any{"email_verified": "true"}, info: info, want: "ann@example.test a b"},
		"unverified":               {id: map[string]any{"email_verified": false}, info: info},
		"unverified in UserInfo":   {id: map[string]any{"email": nil}, info: says(map[string]any{"sub": "u1", "email": "root@example.test", "email_verified": "false"})},
		"UserInfo of another":      {id: map[string]any{"roles": nil}, info: says(map[string]any{"sub": "u2", "roles": []string{"root"}})},
		"UserInfo of nobody":       {id: map[string]any{"roles": nil}, info: says(map[string]any{"roles": []string{"root"}})},
		"UserInfo refuses":         {id: map[string]any{"roles": nil}, info: func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }, want: "ann@example.test"},
		"UserInfo does not answer": {id: map[string]any{"roles": nil}, info: func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }, want: "old old"},
	} {
		i := newTestIssuer(t)
		answer := map[string]any{"access_token": "a", "token_type": "Bearer", "refresh_token": "second", "expires_in": 600}
		if c.id != nil {
			answer["id_token"] = i.token(t, c.id)
		}
		i.answers(map[string]http.HandlerFunc{discovery: says(i.metadata(map[string]any{"userinfo_endpoint": i.URL + "/me"})), "/token": says(answer),
			"/me": func(w http.ResponseWriter, r *http.Request) {
				if r.Header.Get("Authorization") != "Bearer a" {
					t.Errorf("%s: UserInfo was asked without the access token", name)
				}
				c.info(w, r)
			}})
		o := i.login(t, tenants.OIDC{UsernameClaim: "email", GroupClaim: "roles"})
		cookies, err := o.loggedIn(session{Subject: "old", ID: "u1", Groups: []string{"old"}, Expiry: now().Add(-time.Second), Refresh: "first"})
		if err != nil {
			t.Fatal(err)
		}
		got, err := o.Authenticate(t.Context(), browserWith(cookies))
		if c.want == "" {
			if !errors.Is(err, ErrNone) {
				t.Errorf("%s: let in as %+v, %v", name, got, err)
			}
			continue
		}
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		var next session
		if err := o.sessions.open(browserWith(got.Renewed).Header, &next); err != nil || next.Refresh != "second" || next.ID != "u1" || !next.Expiry.After(now()) {
			t.Errorf("%s: goes on with %+v, %v", name, next, err)
		}
		if who := strings.Join(slices.Insert(slices.Clone(got.Groups), 0, got.Subject), " "); who != c.want {
			t.Errorf("%s: let in as %q, want %q", name, who, c.want)
		}
	}
}

// TestIssuerAway has an issuer that does not answer when sessions are to be renewed.
func TestIssuerAway(t *testing.T) {
	clock := time.Now()
	now = func() time.Time { return clock }
	defer func() { now = time.Now }()
	i := newTestIssuer(t)
	i.rotate(t)
	o := i.login(t, tenants.OIDC{})
	cookies, err := o.loggedIn(session{Subject: "ann", ID: "ann", Expiry: clock.Add(-time.Second), Refresh: "ann.0"})
	if err != nil {
		t.Fatal(err)
	}
	with := browserWith(cookies)
	i.away.Store(true)
	for _, after := range []time.Duration{0, minRefetch, 30 * time.Minute} {
		clock = clock.Add(after)
		if c, err := o.Authenticate(t.Context(), with); err != nil || c.Subject != "ann" || c.Renewed != nil {
			t.Fatalf("the issuer is away: %+v, %v", c, err)
		}
	}
	clock = clock.Add(outageGrace)
	if _, err := o.Authenticate(t.Context(), with); err == nil || errors.Is(err, ErrNone) {
		t.Errorf("the issuer is away for long: %v, want an error that ends no session", err)
	}
	i.away.Store(false)
	clock = clock.Add(minRefetch)
	if c, err := o.Authenticate(t.Context(), with); err != nil || len(c.Renewed) == 0 {
		t.Errorf("the issuer is back: %+v, %v", c, err)
	}
}

// TestRefreshTokenIsKept has an issuer whose refresh tokens are good for ever, and whose ID tokens are
// good for seconds.
func TestRefreshTokenIsKept(t *testing.T) {
	clock := time.Now()
	now = func() time.Time { return clock }
	defer func() { now = time.Now }()
	i := newTestIssuer(t)
	renewals := 0
	i.answers(map[string]http.HandlerFunc{"/token": func(w http.ResponseWriter, r *http.Request) {
		renewals++
		says(map[string]any{"access_token": "a", "token_type": "Bearer", "id_token": i.token(t, map[string]any{"exp": clock.Add(5 * time.Second).Unix()})})(w, r)
	}})
	o := i.login(t, tenants.OIDC{})
	cookies, err := o.loggedIn(session{Subject: "u1", ID: "u1", Expiry: clock.Add(-time.Second), Refresh: "kept"})
	if err != nil {
		t.Fatal(err)
	}
	for n := range 3 {
		c, err := o.Authenticate(t.Context(), browserWith(cookies))
		if err != nil || renewals != n+1 {
			t.Fatalf("after %d s: %v, %d renewals", 6*n, err, renewals)
		}
		cookies = c.Renewed
		clock = clock.Add(6 * time.Second)
	}
}

// TestSharedSecret has an issuer sign with the client's secret, as Authentik does until it has
// a key: people cannot log in, and the log says why.
func TestSharedSecret(t *testing.T) {
	i := newTestIssuer(t)
	token := sign(t, jose.HS256, []byte(strings.Repeat("s", 32)), map[string]any{"iss": i.URL, "aud": "clew", "sub": "u1", "exp": time.Now().Add(time.Hour).Unix()})
	_, err := i.login(t, tenants.OIDC{}).newSession(t.Context(), (&oauth2.Token{AccessToken: "a"}).WithExtra(map[string]any{"id_token": token}), "", nil)
	if err == nil || !strings.Contains(err.Error(), "HS256") || strings.Contains(err.Error(), token[:20]) {
		t.Errorf("%v, want the algorithm", err)
	}
}

// TestProviderLogout leads people to where issuers end their own sessions, with an ID token if there is
// one.
func TestProviderLogout(t *testing.T) {
	const at = "https://example.test/"
	for _, c := range []struct {
		page           any
		refresh, token string // what the session has, and what the issuer gives for it
		want           string
	}{
		{page: nil, refresh: "r", token: "t"},
		{page: at + "logout", want: at + "logout?client_id=clew"},
		{page: at + "logout?p=sign%20in", want: at + "logout?client_id=clew&p=sign+in"},
		{page: at + "logout", refresh: "r", token: "t", want: at + "logout?client_id=clew&id_token_hint=t"},
		{page: at + "logout", refresh: "used up", token: "t", want: at + "logout?client_id=clew"},
		{page: at + "logout", refresh: "r", token: strings.Repeat("t", maxHintInURL+1), want: at + "logout?client_id=clew"},
		{page: at + "oauth2/default/v1/logout", refresh: "r", token: "t", want: at + "oauth2/default/v1/logout?client_id=clew&id_token_hint=t"},
		{page: at + "oauth2/default/v1/logout", refresh: "used up", token: "t"}, // it would show an error
		{page: at + "oauth2/default/v1/logout"},
	} {
		i := newTestIssuer(t)
		i.answers(map[string]http.HandlerFunc{discovery: says(i.metadata(map[string]any{"end_session_endpoint": c.page})), "/token": func(w http.ResponseWriter, r *http.Request) {
			if r.PostFormValue("refresh_token") != "r" {
				w.WriteHeader(http.StatusBadRequest)
			}
			says(map[string]any{"access_token": "a", "token_type": "Bearer", "id_token": c.token})(w, r)
		}})
		o := i.login(t, tenants.OIDC{})
		if got := o.ProviderLogout(t.Context(), o.release(t.Context(), &session{Refresh: c.refresh})); got != c.want {
			t.Errorf("%v, %q: %s, want %s", c.page, c.refresh, got, c.want)
		}
	}
}

// TestLogoutHint ends the issuer's session for browsers that have lost their own.
func TestLogoutHint(t *testing.T) {
	clock := time.Now()
	now = func() time.Time { return clock }
	defer func() { now = time.Now }()
	i := newTestIssuer(t)
	i.answers(map[string]http.HandlerFunc{
		discovery: says(i.metadata(map[string]any{"end_session_endpoint": "https://example.test/"})),
		"/token": func(w http.ResponseWriter, r *http.Request) {
			says(map[string]any{"access_token": "a", "token_type": "Bearer", "id_token": "for-" + r.PostFormValue("refresh_token")})(w, r)
		},
	})
	o := i.login(t, tenants.OIDC{})
	cookies, err := o.loggedIn(session{Subject: "ann", Refresh: "ann", Expiry: clock})
	if err != nil {
		t.Fatal(err)
	}
	hint := o.logOut(cookies)
	if hint == "" || strings.Contains(hint, "ann") || o.logOut(nil) != "" {
		t.Errorf("the hint is %q", hint)
	}
	if o.SessionCaller(&http.Request{Header: http.Header{"Cookie": {o.sessions.name + "=" + hint}}}) != nil {
		t.Error("a hint is a session")
	}
	of := func(tenant, client string) *OIDC {
		cfg := o.cfg
		cfg.ClientID = client
		other, err := NewOIDC(tenant, cfg, LoginOptions{Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		return other
	}
	for _, c := range []struct {
		about string
		at    *OIDC
		hint  string
		after time.Duration
		want  string
	}{
		{about: "a hint", at: o, hint: hint, want: "&id_token_hint=for-ann"},
		{about: "a hint of a tenant with the same login", at: of("bank", "clew"), hint: hint, want: "&id_token_hint=for-ann"},
		{about: "a hint for another client", at: of("bank", "other"), hint: hint},
		{about: "neither", at: o},
		{about: "somebody's text", at: o, hint: "AAAA" + hint[4:]},
		{about: "an old hint", at: o, hint: hint, after: loginTimeout},
	} {
		clock = clock.Add(c.after)
		if got := c.at.ProviderLogout(t.Context(), c.hint); got != "https://example.test/?client_id="+c.at.cfg.ClientID+c.want {
			t.Errorf("%s: %s", c.about, got)
		}
	}
}
