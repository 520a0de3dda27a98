package authn

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"net/http"
	"strings"
	"time"
)

// pendingLogin is the state of a login between redirectToProvider and callback. Gateways do not store it.
// It is encrypted in the state parameter, which the provider returns, and in a cookie, which proves that
// the browser is the same. Each login has its own cookie, so that several tabs can log in at once.
type pendingLogin struct {
	ID     string `json:"i"`
	Return string `json:"r,omitempty"` // the address to come back to
}

const (
	// loginTimeout is how long people may take to log in.
	loginTimeout = 15 * time.Minute
	// maxReturnInState limits the length of Return in the state parameter, because providers limit that
	// parameter. A longer URL goes into the cookie.
	maxReturnInState = 1500
	// maxPendingLogins limits the cookies left by unfinished logins, because proxies limit header sizes.
	maxPendingLogins = 30
)

// derive derives a secret from the login's ID.
func (l *pendingLogin) derive(what string) string {
	sum := sha256.Sum256([]byte(what + " " + l.ID))
	return base64.RawURLEncoding.EncodeToString(sum[:])
}

// verifier is the code_verifier of PKCE.
func (l *pendingLogin) verifier() string { return l.derive("verifier") }

// nonce must be in the ID token.
func (l *pendingLogin) nonce() string { return l.derive("nonce") }

// forLogin returns the sealer for the cookie of one login.
func (j *cookieSealer) forLogin(l *pendingLogin) *cookieSealer {
	one := *j
	one.name += "_" + l.ID[:8]
	return &one
}

// startLogin sets the cookie of a new login, and returns the parameter state.
func (b *browserLogin) startLogin(w http.ResponseWriter, r *http.Request, to string) (l *pendingLogin, state string, err error) {
	l = &pendingLogin{ID: rand.Text(), Return: to}
	kept := pendingLogin{ID: l.ID}
	if len(to) > maxReturnInState {
		l.Return, kept.Return = "", to
	}
	if state, err = b.logins.sealText(l); err != nil {
		return nil, "", err
	}
	cookies, err := b.logins.forLogin(l).seal(&kept, loginTimeout)
	if err != nil { // the address does not fit into cookies
		kept.Return = ""
		if cookies, err = b.logins.forLogin(l).seal(&kept, loginTimeout); err != nil {
			return nil, "", err
		}
	}
	if old := b.logins.expiredWithPrefix(r, b.logins.name+"_"); len(old) >= maxPendingLogins {
		SetCookies(w, r, old)
	}
	SetCookies(w, r, cookies)
	return l, state, nil
}

// expiredWithPrefix returns cookies that delete those of a request whose names have a prefix.
func (j *cookieSealer) expiredWithPrefix(r *http.Request, prefix string) (out []*http.Cookie) {
	for _, c := range r.Cookies() {
		if strings.HasPrefix(c.Name, prefix) {
			out = append(out, j.expiredCookie(c.Name))
		}
	}
	return out
}

// finishLogin returns the pending login for a callback and deletes its cookie. It returns errUnknownLogin
// if the cookie is missing or belongs to another login. Only Return is then usable in the result.
func (b *browserLogin) finishLogin(w http.ResponseWriter, r *http.Request) (*pendingLogin, error) {
	l, kept := &pendingLogin{}, pendingLogin{}
	if b.logins.openText(r.URL.Query().Get("state"), l) != nil || len(l.ID) < 8 {
		return &pendingLogin{}, errUnknownLogin
	}
	own := b.logins.forLogin(l)
	if own.open(r.Header, &kept) != nil || subtle.ConstantTimeCompare([]byte(kept.ID), []byte(l.ID)) != 1 {
		return l, errUnknownLogin
	}
	SetCookies(w, r, own.expiredWithPrefix(r, own.name))
	l.Return += kept.Return
	return l, nil
}

// newMark returns a short random ID that links an error page to its log line.
func newMark() string { return rand.Text()[:8] }
