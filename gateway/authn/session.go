package authn

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

// session is a logged-in user. It is stored in the browser's cookies, so that any gateway replica can
// serve the user.
type session struct {
	Subject string    `json:"s"`
	Groups  []string  `json:"g,omitempty"`
	Expiry  time.Time `json:"e"`
	// ID is the sub claim, which stays the same when the user name changes.
	ID string `json:"i,omitempty"`
	// Refresh is the refresh token. Without one, the user must log in again when the session expires.
	Refresh string `json:"r,omitempty"`
	// Token is the access token, for authorizers that need it.
	Token string `json:"t,omitempty"`
	// Key is the ID of the issuer's key that signed the ID token, if the token names one.
	Key   string `json:"k,omitempty"`
	Login login  `json:"l"`
	// Sealed is when the cookie was issued, in Unix seconds.
	Sealed int64 `json:"a"`
	// Shelved names what did not fit into the cookie. A gateway of 0.6.0 takes its key for that of Groups, and so
	// refuses the session instead of passing some of the groups to a hook.
	Shelved shelved `json:"G,omitzero"`
}

// cookieSealer encrypts values into cookies of one name, in several if they are long. A cookie that it
// cannot decrypt counts as missing.
type cookieSealer struct {
	name   string
	aead   cipher.AEAD
	secure bool // browsers send the cookies over TLS only
	path   string
}

// newCookieSealer derives the key from the secret and the name. Without a secret the key is random, so the
// cookies become invalid when the process exits.
func newCookieSealer(name, secret string, secure bool) (*cookieSealer, error) {
	if secret == "" {
		secret = rand.Text()
	}
	key, err := hkdf.Key(sha256.New, []byte(secret), nil, "clew cookie "+name, 32)
	if err != nil {
		return nil, err
	}
	b, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	aead, err := cipher.NewGCMWithRandomNonce(b)
	return &cookieSealer{name, aead, secure, "/"}, err
}

// Browsers keep at least 4096 bytes of a cookie, with its name and attributes.
const (
	cookieBytes = 3800
	maxCookies  = 6
)

// maxSealed bounds the length of a value in all of its cookies.
const maxSealed = cookieBytes * maxCookies

// sealText returns v as encrypted text.
func (j *cookieSealer) sealText(v any) (string, error) {
	plain, err := json.Marshal(v)
	if err != nil {
		return "", err
	}
	return base64.RawURLEncoding.EncodeToString(j.aead.Seal(nil, nil, plain, []byte(j.name))), nil
}

// seal returns cookies that hold v and expire after age. It also returns cookies that delete the leftover
// chunks of a longer value.
func (j *cookieSealer) seal(v any, age time.Duration) ([]*http.Cookie, error) {
	text, err := j.sealText(v)
	if err != nil {
		return nil, err
	}
	if len(text) > maxSealed {
		return nil, fmt.Errorf("a value of %d bytes does not fit into cookies, which hold %d", len(text), maxSealed)
	}
	out := j.expired()
	for i := 0; text != ""; i++ {
		n := min(len(text), cookieBytes)
		out[i].Value, out[i].MaxAge = text[:n], int(age.Seconds())
		text = text[n:]
	}
	return out, nil
}

// expired returns cookies that delete all of a value.
func (j *cookieSealer) expired() (out []*http.Cookie) {
	for i := range maxCookies {
		out = append(out, j.expiredCookie(j.chunkName(i)))
	}
	return out
}

// expiredCookie returns a cookie that deletes the one of that name.
func (j *cookieSealer) expiredCookie(name string) *http.Cookie {
	return &http.Cookie{Name: name, Path: j.path, MaxAge: -1, HttpOnly: true, Secure: j.secure, SameSite: http.SameSiteLaxMode}
}

func (j *cookieSealer) chunkName(i int) string {
	if i == 0 {
		return j.name
	}
	return fmt.Sprint(j.name, ".", i)
}

// SetCookies adds cookies to a response. It deletes only those that the browser has, to keep the response's head small.
func SetCookies(w http.ResponseWriter, r *http.Request, all []*http.Cookie) {
	for _, c := range all {
		if _, err := r.Cookie(c.Name); err != nil && c.MaxAge < 0 {
			continue
		}
		c.Secure = c.Secure || overTLS(r)
		http.SetCookie(w, c)
	}
}

// overTLS reports whether the browser uses TLS, either to this server or to a proxy in front of it.
func overTLS(r *http.Request) bool {
	return r.TLS != nil || r.Header.Get("X-Forwarded-Proto") == "https" // a client that forges it only affects its own cookies
}

// AddRenewed returns the cookies that one response sets for two renewals. It leaves out the second if the response would
// get too large. A later request then receives the same renewal.
func AddRenewed(first, second []*http.Cookie) []*http.Cookie {
	both := slices.Concat(first, second)
	bytes := 0
	for _, c := range both {
		bytes += len(c.Value)
	}
	if len(first) > 0 && bytes > maxSessionBytes {
		return first
	}
	return both
}

var errNoCookie = errors.New("no cookie")

// open decrypts the request's cookies, as written by seal, into v.
func (j *cookieSealer) open(h http.Header, v any) error {
	if !slices.ContainsFunc(h["Cookie"], func(all string) bool { return strings.Contains(all, j.name+"=") }) { // fast path, because this runs for every tenant
		return errNoCookie
	}
	var text strings.Builder
	r := http.Request{Header: h}
	for i := range maxCookies {
		c, err := r.Cookie(j.chunkName(i))
		if err != nil {
			break
		}
		text.WriteString(c.Value)
	}
	return j.openText(text.String(), v)
}

// openText decrypts the output of sealText into v.
func (j *cookieSealer) openText(text string, v any) error {
	sealed, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(sealed) == 0 {
		return errNoCookie
	}
	plain, err := j.aead.Open(nil, nil, sealed, []byte(j.name))
	if err != nil {
		return errNoCookie
	}
	return json.Unmarshal(plain, v)
}
