package authn

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/clewtrace/clew/gateway/loginpage"
	"github.com/clewtrace/clew/gateway/tenants"
	"github.com/clewtrace/clew/internal/loglimit"
)

// Passwords authenticates a static list of users. Programs use Basic authentication, and browsers use a
// login form and a session.
type Passwords struct {
	*users
	tenant   string
	sessions *sessionCookies
	others   []Login // the form links to them
	with     LoginOptions
	logLimit loglimit.Limiter
}

// ownSecret encrypts the sessions of tenants that have no secret. These sessions survive a reload of
// tenants.yaml, but not a restart.
var ownSecret = sync.OnceValue(rand.Text)

// NewPasswords returns the Login of one tenant. Gateways with the same secret accept each other's
// sessions.
func NewPasswords(tenant string, list []tenants.User, secret string, others []Login, with LoginOptions) (*Passwords, error) {
	u, err := newUsers(list)
	if err != nil {
		return nil, err
	}
	with.setDefaults()
	sealer, err := with.newSealer("password", tenant, cmp.Or(secret, ownSecret()), false)
	sessions := &sessionCookies{sealer, hashOf(with.CookieSecret), with.Logouts}
	return &Passwords{users: u, tenant: tenant, sessions: sessions, others: others, with: with}, err
}

// Kind implements Login.
func (p *Passwords) Kind() string { return "password" }

// ServeHTTP implements Login.
func (p *Passwords) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.URL.Path != "/login":
		http.NotFound(w, r)
	case r.Method == http.MethodPost:
		p.submit(w, r)
	case p.SessionCaller(r) != nil && !r.URL.Query().Has("again"): // logged in meanwhile, in another tab
		http.Redirect(w, r, p.returnURL(r), http.StatusSeeOther)
	default:
		if p.with.Peers != nil && p.unreadable(r) && p.logLimit.Allow("session") {
			p.with.Log.Warn("a browser has a session that this gateway cannot read: if there are several gateways, a tenant with users needs a cookieSecret", "tenant", p.tenant)
		}
		p.form(r, "", "").Write(w, http.StatusOK)
	}
}

// unreadable reports whether a request has a session that was sealed with another secret.
func (p *Passwords) unreadable(r *http.Request) bool {
	_, err := r.Cookie(p.sessions.name)
	return err == nil && p.sessions.open(r.Header, new(session)) != nil
}

// form returns the login form. Its URL carries the page to return to.
func (p *Passwords) form(r *http.Request, user, wrong string) *loginpage.Page {
	q := url.Values{"rd": {p.returnURL(r)}}
	if r.URL.Query().Has("again") {
		q.Set("again", "1")
	}
	to := func(kind string) string {
		return p.with.Base + "/" + kind + "/" + url.PathEscape(p.tenant) + "/login?" + q.Encode()
	}
	out := &loginpage.Page{Title: "Log in to " + p.tenant, Password: &loginpage.Password{URL: to(p.Kind()), User: user, Error: wrong}}
	for _, other := range p.others {
		out.Actions = append(out.Actions, loginpage.Action{Label: "Log in with " + other.Provider(), URL: to(other.Kind())})
	}
	return out
}

// maxForm bounds the body of a submitted form.
const maxForm = 16 << 10

// submit checks the password of a submitted form, and sets the session.
func (p *Passwords) submit(w http.ResponseWriter, r *http.Request) {
	r.Body = http.MaxBytesReader(w, r.Body, maxForm)
	name := r.PostFormValue("user")
	user, err := p.check(r.Context(), name, r.PostFormValue("password"))
	var cookies []*http.Cookie
	if err == nil {
		cookies, err = p.seal(user, p.sessions.begin(r, user.Name))
	}
	if err != nil {
		known := "" // an unknown name is not logged: it may be a password in the wrong field
		if p.byName[name] != nil {
			known = name
		}
		p.with.countLogin(p.tenant, p.Kind(), "failed")
		if p.logLimit.Allow("failed " + known) { // rate-limited, because anyone can attempt a login
			p.with.Log.Warn("login failed", "by", p.Kind(), "tenant", p.tenant, "subject", known, "err", err)
		}
		wrong, code := "The name or the password is wrong.", http.StatusForbidden
		if !errors.As(err, new(*Refused)) {
			wrong, code = "The password could not be checked. Try again.", http.StatusServiceUnavailable
		}
		p.form(r, name, wrong).Write(w, code)
		return
	}
	for _, other := range p.others { // otherwise their sessions would remain valid
		other.EndSession(w, r)
	}
	SetCookies(w, r, cookies)
	p.with.countLogin(p.tenant, p.Kind(), "ok")
	p.with.Log.Info("audit", "outcome", "login", "subject", user.Name, "by", p.Kind(), "tenant", p.tenant)
	w.Header().Set("Cache-Control", "no-store")
	http.Redirect(w, r, p.returnURL(r), http.StatusSeeOther)
}

// returnURL returns where a person goes after the login.
func (p *Passwords) returnURL(r *http.Request) string {
	return cmp.Or(localURL(r.URL.Query().Get("rd")), p.with.Base+"/"+url.PathEscape(p.tenant))
}

// seal returns the session cookies for a user. The session becomes invalid if the password changes.
func (p *Passwords) seal(u *tenants.User, l login) ([]*http.Cookie, error) {
	return p.sessions.seal(&session{Subject: u.Name, ID: passwordID(u), Login: l, Sealed: now().Unix(), Expiry: now().Add(sessionTime)}, sessionTime)
}

func passwordID(u *tenants.User) string {
	sum := sha256.Sum256([]byte(u.Bcrypt))
	return base64.RawStdEncoding.EncodeToString(sum[:12])
}

// renewAfter is the age from which a session is extended when it is used.
const renewAfter = 24 * time.Hour

// Authenticate implements Authenticator.
func (p *Passwords) Authenticate(ctx context.Context, c *Credentials) (*Caller, error) {
	if c.Header.Get("Authorization") != "" {
		return p.users.Authenticate(ctx, c)
	}
	user, s := p.sessionUser(ctx, c.Header)
	if user == nil {
		return nil, ErrNone
	}
	caller := p.caller(user)
	if s.age() > renewAfter {
		var err error
		if caller.Renewed, err = p.seal(user, s.Login); err != nil {
			return nil, err
		}
	}
	return caller, nil
}

// sessionUser returns the logged-in user and the session, or nil if there is no valid session.
func (p *Passwords) sessionUser(ctx context.Context, h http.Header) (*tenants.User, *session) {
	s := p.sessions.current(ctx, h)
	if s == nil {
		return nil, nil
	}
	user := p.byName[s.Subject]
	if user == nil || s.ID != passwordID(user) {
		return nil, nil
	}
	return user, s
}

// SessionCaller implements Login.
func (p *Passwords) SessionCaller(r *http.Request) *Caller {
	user, _ := p.sessionUser(r.Context(), r.Header)
	if user == nil {
		return nil
	}
	return p.caller(user)
}

func (p *Passwords) caller(u *tenants.User) *Caller {
	return &Caller{Subject: u.Name, Groups: u.Groups, By: p.Kind()}
}

// EndSession implements Login.
func (p *Passwords) EndSession(w http.ResponseWriter, r *http.Request) string {
	p.sessions.end(w, r)
	return ""
}

// Provider implements Login.
func (p *Passwords) Provider() string { return "" }

// ProviderLogout implements Login.
func (p *Passwords) ProviderLogout(context.Context, string) string { return "" }
