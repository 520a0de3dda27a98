package authn

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/clewtrace/clew/gateway/tenants"
)

// testIssuer is an issuer whose keys tests know.
type testIssuer struct {
	*httptest.Server
	key     *rsa.PrivateKey
	id      atomic.Value // string, of the key
	fetched atomic.Int64 // requests for keys
	away    atomic.Bool
}

// issuerKey is that of all test issuers: making one takes long.
var issuerKey = sync.OnceValues(func() (*rsa.PrivateKey, error) { return rsa.GenerateKey(rand.Reader, 2048) })

func newTestIssuer(t *testing.T) *testIssuer {
	t.Helper()
	key, err := issuerKey()
	if err != nil {
		t.Fatal(err)
	}
	i := &testIssuer{key: key}
	i.id.Store("one")
	i.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if i.away.Load() {
			http.Error(w, "away", http.StatusBadGateway)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		switch r.URL.Path {
		case "/.well-known/openid-configuration":
			_ = json.NewEncoder(w).Encode(map[string]any{
				"issuer": i.URL, "jwks_uri": i.URL + "/keys", "authorization_endpoint": i.URL + "/auth", "token_endpoint": i.URL + "/token",
				"id_token_signing_alg_values_supported": []string{"RS256", "HS256", "none"},
			})
		case "/keys":
			i.fetched.Add(1)
			_ = json.NewEncoder(w).Encode(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: i.key.Public(), KeyID: i.id.Load().(string), Algorithm: "RS256"}}})
		}
	}))
	t.Cleanup(i.Close)
	return i
}

func sign(t *testing.T, alg jose.SignatureAlgorithm, key any, claims map[string]any) string {
	t.Helper()
	s, err := jose.NewSigner(jose.SigningKey{Algorithm: alg, Key: key}, nil)
	if err != nil {
		t.Fatal(err)
	}
	b, err := json.Marshal(claims)
	if err != nil {
		t.Fatal(err)
	}
	jws, err := s.Sign(b)
	if err != nil {
		t.Fatal(err)
	}
	token, err := jws.CompactSerialize()
	if err != nil {
		t.Fatal(err)
	}
	return token
}

func (i *testIssuer) token(t *testing.T, change map[string]any) string {
	t.Helper()
	claims := map[string]any{"iss": i.URL, "sub": "u1", "aud": []string{"clew"}, "exp": time.Now().Add(time.Hour).Unix(), "iat": time.Now().Unix(), "email": "ann@example.test", "roles": []string{"a", "b"}}
	maps.Copy(claims, change)
	return sign(t, jose.RS256, jose.JSONWebKey{Key: i.key, KeyID: i.id.Load().(string)}, claims)
}

func bearer(token string) *Credentials {
	return &Credentials{Header: http.Header{"Authorization": {"Bearer " + token}}}
}

// TestOIDCTokens tries tokens that are good, and all the ways in which one is not.
func TestOIDCTokens(t *testing.T) {
	i := newTestIssuer(t)
	o, err := NewOIDC("shop", tenants.OIDC{ClientID: "clew", IssuerURL: i.URL, UsernameClaim: "email", GroupClaim: "roles"}, LoginOptions{Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	c, err := o.Authenticate(t.Context(), bearer(i.token(t, nil)))
	if err != nil || c.Subject != "ann@example.test" || strings.Join(c.Groups, " ") != "a b" || c.By != "oidc" {
		t.Fatalf("a good token: %+v, %v", c, err)
	}
	other, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	public := pem.EncodeToMemory(&pem.Block{Type: "RSA PUBLIC KEY", Bytes: x509.MarshalPKCS1PublicKey(&i.key.PublicKey)})
	good := strings.Split(i.token(t, nil), ".")
	part := func(s string) string { return base64.RawURLEncoding.EncodeToString([]byte(s)) }
	claims := map[string]any{"iss": i.URL, "sub": "u1", "email": "ann@example.test", "aud": "clew", "exp": time.Now().Add(time.Hour).Unix()}
	for name, token := range map[string]string{
		"expired":              i.token(t, map[string]any{"exp": time.Now().Add(-time.Minute).Unix()}),
		"not yet":              i.token(t, map[string]any{"nbf": time.Now().Add(time.Hour).Unix()}),
		"for others":           i.token(t, map[string]any{"aud": "other"}),
		"of another issuer":    i.token(t, map[string]any{"iss": "https://example.test"}),
		"without user":         i.token(t, map[string]any{"email": ""}),
		"unverified":           i.token(t, map[string]any{"email_verified": false}),
		"unverified, as text":  i.token(t, map[string]any{"email_verified": "False"}),
		"wrong key":            sign(t, jose.RS256, jose.JSONWebKey{Key: other, KeyID: "one"}, claims),
		"unknown key":          sign(t, jose.RS256, jose.JSONWebKey{Key: other, KeyID: "two"}, claims),
		"public key as secret": sign(t, jose.HS256, public, claims),
		"no signature":         part(`{"alg":"none"}`) + "." + good[1] + ".",
		"odd alg":              part(`{"alg":"nOnE"}`) + "." + good[1] + "." + good[2],
		"changed":              good[0] + "." + part(`{"iss":"`+i.URL+`","aud":"clew","email":"root","exp":9999999999}`) + "." + good[2],
		"cut":                  good[0] + "." + good[1],
		"nothing of the kind":  "x",
		"deep":                 part(`{"alg":"RS256"}`) + "." + part(strings.Repeat("[", 10_000)) + "." + good[2],
	} {
		var no *Refused
		if c, err := o.Authenticate(t.Context(), bearer(token)); !errors.As(err, &no) {
			t.Errorf("%s: let in as %+v, %v", name, c, err)
		} else if strings.Contains(err.Error(), good[1][:20]) {
			t.Errorf("%s: the error quotes the token: %v", name, err)
		}
	}
	if n := i.fetched.Load(); n > 2 {
		t.Errorf("forged tokens had the keys fetched %d times", n)
	}
}

// TestKeysChange has the issuer change its keys, and go away.
func TestKeysChange(t *testing.T) {
	clock := time.Now()
	now = func() time.Time { return clock }
	defer func() { now = time.Now }()
	i := newTestIssuer(t)
	o, err := NewOIDC("shop", tenants.OIDC{ClientID: "clew", IssuerURL: i.URL}, LoginOptions{Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	i.away.Store(true)
	var no *Refused
	if _, err := o.Authenticate(t.Context(), bearer(i.token(t, nil))); err == nil || errors.As(err, &no) {
		t.Errorf("the issuer is away: %v, want an error that is no refusal", err)
	}
	i.away.Store(false)
	clock = clock.Add(minRefetch)
	old := i.token(t, nil)
	if _, err := o.Authenticate(t.Context(), bearer(old)); err != nil {
		t.Errorf("the issuer is back: %v", err)
	}
	i.id.Store("two")
	clock = clock.Add(minRefetch)
	if _, err := o.Authenticate(t.Context(), bearer(i.token(t, nil))); err != nil {
		t.Errorf("a new key: %v", err)
	}
	i.away.Store(true)
	if _, err := o.Authenticate(t.Context(), bearer(i.token(t, nil))); err != nil {
		t.Errorf("a known key while the issuer is away: %v", err)
	}
	clock = clock.Add(minRefetch)
	i.id.Store("three")
	if _, err := o.Authenticate(t.Context(), bearer(i.token(t, nil))); err == nil || errors.As(err, &no) {
		t.Errorf("an unknown key while the issuer is away: %v, want an error that is no refusal", err)
	}
}

// TestSessions seals sessions of many sizes, and opens them.
func TestSessions(t *testing.T) {
	j, err := newCookieSealer("clew_shop", "secret", true)
	if err != nil {
		t.Fatal(err)
	}
	other, err := newCookieSealer("clew_bank", "secret", true)
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range []int{0, 100, 5000, 12000} {
		in := session{Subject: "ann", Refresh: strings.Repeat("r", n)}
		cookies, err := j.seal(in, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		h := http.Header{}
		for _, c := range cookies {
			if !c.HttpOnly || !c.Secure || c.SameSite != http.SameSiteLaxMode || len(c.String()) > 4096 {
				t.Errorf("cookie %.60s… of %d bytes", c, len(c.String()))
			}
			if c.MaxAge > 0 {
				h.Add("Cookie", c.Name+"="+c.Value)
			}
		}
		var out session
		if err := j.open(h, &out); err != nil || out.Subject != in.Subject || out.Refresh != in.Refresh {
			t.Errorf("%d bytes: %v, %+v", n, err, out.Subject)
		}
		if err := other.open(http.Header{"Cookie": {strings.ReplaceAll(strings.Join(h["Cookie"], "; "), "clew_shop", "clew_bank")}}, &out); err == nil {
			t.Error("a session of one tenant is good for another")
		}
	}
	if _, err := j.seal(session{Refresh: strings.Repeat("r", 50_000)}, time.Hour); err == nil {
		t.Error("a session that no browser keeps was sealed")
	}
}

// TestRenewal has a session expire while a browser sends several requests.
func TestRenewal(t *testing.T) {
	i := newTestIssuer(t)
	var renewals atomic.Int64
	old := i.Config.Handler
	i.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/token" {
			old.ServeHTTP(w, r)
			return
		}
		if r.FormValue("refresh_token") != "first" || renewals.Add(1) > 1 { // each is good once
			http.Error(w, `{"error":"invalid_grant"}`, http.StatusBadRequest)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(map[string]any{"access_token": "a", "token_type": "Bearer", "refresh_token": "second", "id_token": i.token(t, nil)})
	})
	o, err := NewOIDC("shop", tenants.OIDC{ClientID: "clew", ClientSecret: "s", IssuerURL: i.URL, RedirectURL: "http://localhost/oidc/shop/callback"}, LoginOptions{Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	cookies, err := o.loggedIn(session{Subject: "u1", Expiry: time.Now().Add(-time.Second), Refresh: "first"})
	if err != nil {
		t.Fatal(err)
	}
	with := &Credentials{Header: http.Header{"Cookie": {cookies[0].Name + "=" + cookies[0].Value}}}
	results := make(chan error, 8)
	for range cap(results) {
		go func() {
			c, err := o.Authenticate(context.Background(), with)
			if err == nil && (c.Subject != "u1" || len(c.Renewed) == 0) {
				err = errors.New("no new cookies")
			}
			results <- err
		}()
	}
	for range cap(results) {
		if err := <-results; err != nil {
			t.Error(err)
		}
	}
}

// TestLocalURL looks at where people may be sent after a login.
func TestLocalURL(t *testing.T) {
	for in, ok := range map[string]bool{"/a?b=c": true, "//example.test": false, `/\example.test`: false, "https://example.test": false, "": false, "a": false, "/\texample": false} {
		if (localURL(in) == in && in != "") != ok {
			t.Errorf("%q: %q", in, localURL(in))
		}
	}
}
