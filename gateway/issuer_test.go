package gateway

import (
	"crypto/ed25519"
	"crypto/rand"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
)

// issuer is an OpenID provider. The authorization code is the user's name and the nonce. Change its fields only
// between requests.
type issuer struct {
	*httptest.Server
	key ed25519.PrivateKey

	mu           sync.Mutex
	groups       []string
	lifetime     time.Duration     // of ID tokens
	refreshBytes int               // 0: there are no refresh tokens
	users        map[string]string // by valid refresh token
	renewals     int
	away         bool
}

func newIssuer(t *testing.T) *issuer {
	i := &issuer{key: ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), lifetime: time.Hour, refreshBytes: 30, users: map[string]string{}}
	i.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		i.mu.Lock()
		defer i.mu.Unlock()
		w.Header().Set("Content-Type", "application/json")
		var answer any
		switch {
		case i.away:
			w.WriteHeader(http.StatusBadGateway)
		case r.URL.Path == "/keys":
			answer = jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: i.key.Public()}}}
		case r.URL.Path == "/token":
			answer = i.tokens(t, w, r)
		case r.URL.Path == "/revoke" && r.PostFormValue("client_secret") != "s": // it takes no secret in the header
			w.WriteHeader(http.StatusUnauthorized)
		case r.URL.Path == "/revoke":
			delete(i.users, r.PostFormValue("token"))
		default:
			answer = map[string]string{"issuer": i.URL, "jwks_uri": i.URL + "/keys", "authorization_endpoint": i.URL + "/auth",
				"token_endpoint": i.URL + "/token", "revocation_endpoint": i.URL + "/revoke", "end_session_endpoint": i.URL + "/end"}
		}
		_ = json.NewEncoder(w).Encode(answer)
	}))
	t.Cleanup(i.Close)
	return i
}

func (i *issuer) change(how func()) {
	i.mu.Lock()
	defer i.mu.Unlock()
	how()
}

// tokens answers at the token endpoint. Refresh tokens stay valid until they are revoked.
func (i *issuer) tokens(t *testing.T, w http.ResponseWriter, r *http.Request) map[string]any {
	user, nonce, _ := strings.Cut(r.PostFormValue("code"), " ")
	refresh := r.PostFormValue("refresh_token")
	if refresh != "" {
		user = i.users[refresh]
		i.renewals++
	} else if i.refreshBytes > 0 {
		refresh = strings.Repeat(rand.Text(), i.refreshBytes)[:i.refreshBytes]
		i.users[refresh] = user
	}
	if user == "" {
		w.WriteHeader(http.StatusBadRequest)
		return map[string]any{"error": "invalid_grant"}
	}
	claims, _ := json.Marshal(map[string]any{"iss": i.URL, "aud": "clew", "sub": user, "nonce": nonce, "groups": i.groups, "exp": time.Now().Add(i.lifetime).Unix()})
	signer, _ := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: i.key}, nil)
	signed, err := signer.Sign(claims)
	if err != nil {
		t.Error(err)
		return nil
	}
	id, _ := signed.CompactSerialize()
	return map[string]any{"token_type": "Bearer", "access_token": strings.Repeat("a", 3000), "id_token": id, "refresh_token": refresh}
}

// section returns the key oidc of a tenant.
func (i *issuer) section(tenant string) string {
	return "oidc: {clientID: clew, clientSecret: s, groupClaim: groups, issuerURL: '" + i.URL + "', redirectURL: 'http://localhost/oidc/" + tenant + "/callback'}"
}

// logInAtIssuer logs a user in to the tenant a. It returns what the issuer was asked, and the callback's response.
func (v *visitor) logInAtIssuer(user, returnTo string) (url.Values, *httptest.ResponseRecorder) {
	v.Helper()
	to, err := url.Parse(v.ask("GET", "/oidc/a/login?rd="+url.QueryEscape(returnTo), nil).Header().Get("Location"))
	if err != nil {
		v.Fatal(err)
	}
	asked := to.Query()
	w := v.ask("GET", "/oidc/a/callback?"+url.Values{"code": {user + " " + asked.Get("nonce")}, "state": {asked.Get("state")}}.Encode(), nil)
	if w.Code != http.StatusFound {
		v.Fatalf("the login of %s: %d %s", user, w.Code, w.Body)
	}
	return asked, w
}
