package authn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"time"

	"golang.org/x/oauth2"
)

// identityProvider is a server at which people log in, by the authorization code flow of OAuth 2 (RFC
// 6749) with PKCE (RFC 7636).
type identityProvider interface {
	// oauthConfig returns the endpoints and this client's credentials, and a context with the HTTP
	// client to use.
	oauthConfig(ctx context.Context) (*oauth2.Config, context.Context, error)
	// newSession makes a session from a token: that of a login, which has a nonce, or that of a
	// renewal, which has an old session.
	newSession(ctx context.Context, t *oauth2.Token, nonce string, old *session) (*session, error)
	// name returns the provider's display name.
	name() string
}

// browserLogin is a Login by an identityProvider. Sessions are kept in cookies.
type browserLogin struct {
	kind, tenant string
	opts         LoginOptions
	provider     identityProvider
	log          *slog.Logger
	sessions     *cookieSealer
	logins       *cookieSealer // of pendingLogin

	renewals
}

func newBrowserLogin(kind, tenant, secret, redirect string, at identityProvider, with LoginOptions) (*browserLogin, error) {
	secure := strings.HasPrefix(redirect, "https:")
	if u, err := url.Parse(redirect); err != nil || redirect != "" && !strings.HasPrefix(u.Path, with.Base+"/") {
		return nil, fmt.Errorf("%s.redirectURL: is not under %s, which gateway.base_path sets, so the browser would not send its cookies", kind, with.Base)
	}
	sessions, err := with.newSealer(kind, tenant, secret, secure)
	if err != nil {
		return nil, err
	}
	logins, err := with.newSealer("login", tenant, secret, secure)
	return &browserLogin{kind: kind, tenant: tenant, opts: with, provider: at, log: with.Log, sessions: sessions, logins: logins, renewals: renewals{peers: with.Peers, count: with.Renewals}}, err
}

// newSealer returns the cookieSealer of a tenant for cookies of some kind. The base path is part of the
// name, since other gateways may be on the same host.
func (c *LoginOptions) newSealer(kind, tenant, secret string, secure bool) (*cookieSealer, error) {
	name := strings.NewReplacer("(", "%28", ")", "%29", "/", "%2F").Replace(tenant + c.Base) // cookie names do not allow these
	j, err := newCookieSealer("clew_"+kind+"_"+name, secret, secure)
	if err == nil {
		j.path = c.Base + "/"
	}
	return j, err
}

// Kind implements Login.
func (b *browserLogin) Kind() string { return b.kind }

// sessionTime is how long a browser keeps a session that can be renewed.
const sessionTime = 7 * 24 * time.Hour

// ServeHTTP implements Login.
func (b *browserLogin) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("Referrer-Policy", "no-referrer") // the URLs contain authorization codes
	switch r.URL.Path {
	case "/login":
		b.redirectToProvider(w, r)
	case "/callback":
		b.callback(w, r)
	default:
		http.NotFound(w, r)
	}
}

// redirectToProvider starts a login. The query parameter "again" makes the provider prompt the user even
// if it has a session.
func (b *browserLogin) redirectToProvider(w http.ResponseWriter, r *http.Request) {
	to := localURL(r.URL.Query().Get("rd"))
	cfg, _, err := b.provider.oauthConfig(r.Context())
	if err != nil {
		b.writeFailure(w, &unavailable{err}, to)
		return
	}
	l, state, err := b.startLogin(w, r, to)
	if err != nil {
		b.writeFailure(w, err, to)
		return
	}
	at := cfg.AuthCodeURL(state, oauth2.S256ChallengeOption(l.verifier()), oauth2.SetAuthURLParam("nonce", l.nonce()))
	if r.URL.Query().Has("again") {
		at = b.withPrompt(at)
	}
	http.Redirect(w, r, at, http.StatusFound)
}

// withPrompt adds the parameter that forces a login prompt to an authorization URL.
func (b *browserLogin) withPrompt(at string) string {
	u, err := url.Parse(at)
	if err != nil { // the provider decides whether it asks
		return at
	}
	prompt := "login"
	if b.provider.name() == "accounts.google.com" { // Google does not support prompt=login
		prompt = "select_account"
	}
	q := u.Query()
	q.Set("prompt", strings.TrimSpace(q.Get("prompt")+" "+prompt)) // merge with a configured prompt, so the parameter appears once
	u.RawQuery = q.Encode()
	return u.String()
}

// localURL returns an address if it is a path on this server, else an empty string.
func localURL(address string) string {
	if !strings.HasPrefix(address, "/") || strings.HasPrefix(address, "//") || strings.ContainsAny(address, "\\\r\n\t") {
		return ""
	}
	return address
}

// callback ends a login: the provider has sent the browser back with a code.
func (b *browserLogin) callback(w http.ResponseWriter, r *http.Request) {
	l, err := b.finishLogin(w, r)
	to := cmp.Or(l.Return, b.opts.Base+"/"+url.PathEscape(b.tenant))
	if err != nil && b.SessionCaller(r.Header) != nil { // the page was loaded again
		http.Redirect(w, r, to, http.StatusFound)
		return
	}
	var s *session
	if err == nil {
		s, err = b.exchangeCode(r, l)
	}
	var cookies []*http.Cookie
	if err == nil {
		cookies, err = b.sessions.seal(s, sessionTime)
	}
	if err != nil {
		b.writeFailure(w, err, to)
		return
	}
	setCookies(w, r, cookies)
	b.opts.countLogin(b.tenant, b.kind, "ok")
	b.log.Info("audit", "outcome", "login", "subject", s.Subject, "by", b.kind, "tenant", b.tenant)
	http.Redirect(w, r, to, http.StatusFound)
}

// exchangeCode gets a token for the code, and makes a session from it.
func (b *browserLogin) exchangeCode(r *http.Request, l *pendingLogin) (*session, error) {
	q := r.URL.Query()
	if code := q.Get("error"); code != "" {
		return nil, &oauthError{code, q.Get("error_description")}
	}
	cfg, ctx, err := b.provider.oauthConfig(r.Context())
	if err != nil {
		return nil, &unavailable{err}
	}
	t, err := cfg.Exchange(ctx, q.Get("code"), oauth2.VerifierOption(l.verifier()))
	if err != nil {
		return nil, err
	}
	return b.provider.newSession(ctx, t, l.nonce(), nil)
}

// CheckSameOrigin reports whether a form was submitted from this server's origin. If not, it writes an
// error response.
func CheckSameOrigin(w http.ResponseWriter, r *http.Request) bool {
	err := http.NewCrossOriginProtection().Check(r)
	if err != nil {
		http.Error(w, "this form was not sent by a page of this server; a proxy in front of it must forward the Host header", http.StatusForbidden)
	}
	return err == nil
}

// SessionCaller implements Login.
func (b *browserLogin) SessionCaller(h http.Header) *Caller {
	var s session
	if b.sessions.open(h, &s) != nil || s.Refresh == "" && !now().Before(s.Expiry) {
		return nil
	}
	return s.caller(b.kind)
}

// EndSession implements Login.
func (b *browserLogin) EndSession(w http.ResponseWriter, r *http.Request) {
	setCookies(w, r, b.sessions.expired())
}

// Provider implements Login.
func (b *browserLogin) Provider() string { return b.provider.name() }

// OverTLS reports whether the browser uses TLS, either to this server or to a proxy in front of it.
func OverTLS(r *http.Request) bool {
	return r.TLS != nil || r.Header.Get("X-Forwarded-Proto") == "https" // a client that forges it only affects its own cookies
}

func setCookies(w http.ResponseWriter, r *http.Request, all []*http.Cookie) {
	for _, c := range all {
		c.Secure = c.Secure || OverTLS(r)
		http.SetCookie(w, c)
	}
}

// Authenticate implements Authenticator: it knows the sessions of browsers.
func (b *browserLogin) Authenticate(ctx context.Context, c *Credentials) (*Caller, error) {
	var s session
	if c.Header.Get("Cookie") == "" || b.sessions.open(c.Header, &s) != nil {
		return nil, ErrNone
	}
	if now().Before(s.Expiry) {
		return s.caller(b.kind), nil
	}
	if s.Refresh == "" {
		return nil, ErrNone // log in again
	}
	next, err := b.renew(ctx, &s)
	var outage *unavailable
	switch {
	case errors.As(err, &outage) && now().Sub(s.Expiry) < outageGrace:
		return s.caller(b.kind), nil
	case errors.As(err, &outage):
		return nil, err
	case err != nil:
		return nil, ErrNone
	}
	caller := next.caller(b.kind)
	caller.Renewed, err = b.sessions.seal(next, sessionTime)
	return caller, err
}

func (s *session) caller(by string) *Caller {
	return &Caller{Subject: s.Subject, Groups: s.Groups, Token: s.Token, By: by}
}
