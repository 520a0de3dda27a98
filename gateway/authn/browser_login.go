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
	// hasWithdrawn reports whether the provider is known to have withdrawn the key or token that a session rests on.
	hasWithdrawn(ctx context.Context, s *session) bool
	// release gives up the tokens of a session that has ended, and returns the hint of Login.EndSession.
	release(ctx context.Context, s *session) (hint string)
	// name returns the provider's display name.
	name() string
}

// browserLogin is a Login by an identityProvider. Sessions are kept in cookies.
type browserLogin struct {
	kind, tenant string
	opts         LoginOptions
	provider     identityProvider
	log          *slog.Logger
	sessions     *sessionCookies
	logins       *cookieSealer // of pendingLogin

	renewals
}

// newBrowserLogin takes a hash of the settings that say who a user is. Their change ends all sessions.
func newBrowserLogin(kind, tenant, secret, redirect, settings string, at identityProvider, with LoginOptions) (*browserLogin, error) {
	secure := strings.HasPrefix(redirect, "https:")
	if u, err := url.Parse(redirect); err != nil || redirect != "" && !strings.HasPrefix(u.Path, with.Base+"/") {
		return nil, fmt.Errorf("%s.redirectURL: is not under %s, which gateway.base_path sets, so the browser would not send its cookies", kind, with.Base)
	}
	with.setDefaults()
	sealer, err := with.newSealer(kind, tenant, secret, secure)
	if err != nil {
		return nil, err
	}
	sessions := &sessionCookies{sealer, hashOf(with.CookieSecret, settings), with.Logouts}
	logins, err := with.newSealer("login", tenant, secret, secure)
	return &browserLogin{kind: kind, tenant: tenant, opts: with, provider: at, log: with.Log, sessions: sessions, logins: logins, peers: with.Peers, count: with.Renewals}, err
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
// if it has a session, and so does an earlier logout. Otherwise Back would log the user in again.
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
	if _, err := r.Cookie(b.loggedOutName()); err == nil || r.URL.Query().Has("again") {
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
	if err != nil && b.SessionCaller(r) != nil { // the page was loaded again
		http.Redirect(w, r, to, http.StatusFound)
		return
	}
	var s *session
	if err == nil {
		s, err = b.exchangeCode(r, l)
	}
	var cookies []*http.Cookie
	if err == nil {
		s.Login = b.sessions.begin(r, cmp.Or(s.ID, s.Subject))
		cookies, err = b.cookies(s, min(maxSessionBytes, max(maxCallbackBytes-len(to), minSessionBytes)))
	}
	if err != nil {
		b.writeFailure(w, err, to)
		return
	}
	SetCookies(w, r, append(cookies, b.sessions.expiredCookie(b.loggedOutName())))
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

// SessionCaller implements Login.
func (b *browserLogin) SessionCaller(r *http.Request) *Caller {
	s := b.sessions.current(r.Context(), r.Header)
	if s == nil || s.Refresh == "" && s.Shelved.Tokens == "" && !now().Before(s.Expiry) {
		return nil
	}
	b.restoreTokens(r.Context(), s)
	b.restoreGroups(r.Context(), s, false)
	return s.caller(b.kind)
}

// EndSession implements Login.
func (b *browserLogin) EndSession(w http.ResponseWriter, r *http.Request) string {
	s := b.sessions.end(w, r)
	if s == nil {
		return ""
	}
	mark := b.sessions.expiredCookie(b.loggedOutName())
	mark.Value = "1"
	mark.MaxAge = int(sessionTime.Seconds())
	SetCookies(w, r, []*http.Cookie{mark})
	ctx := context.WithoutCancel(r.Context())
	b.restoreTokens(ctx, s)
	return b.provider.release(ctx, s)
}

// loggedOutName names the cookie that a browser has from a logout until its next login at the same provider.
func (b *browserLogin) loggedOutName() string {
	return "clew_logout_" + hashOf(b.opts.Base, b.provider.name())
}

// Provider implements Login.
func (b *browserLogin) Provider() string { return b.provider.name() }

// Authenticate implements Authenticator: it knows the sessions of browsers. ErrNone leads to a new login.
func (b *browserLogin) Authenticate(ctx context.Context, c *Credentials) (*Caller, error) {
	s := b.sessions.current(ctx, c.Header)
	if s == nil {
		return nil, ErrNone
	}
	b.restoreTokens(ctx, s)
	hasGroups := b.restoreGroups(ctx, s, c.AllGroups)
	withdrawn := b.provider.hasWithdrawn(ctx, s)
	if now().Before(s.Expiry) && hasGroups && !withdrawn {
		return s.caller(b.kind), nil
	}
	if s.Refresh == "" {
		return nil, ErrNone
	}
	next, err := b.renew(ctx, s)
	outage := errors.As(err, new(*unavailable))
	usable := !withdrawn && (hasGroups || !c.AllGroups && len(s.Groups) > 0) // with fewer groups, roles only allow less
	switch {
	case outage && usable && now().Sub(s.Expiry) < outageGrace:
		return s.caller(b.kind), nil
	case outage:
		return nil, err
	case err != nil:
		return nil, ErrNone
	}
	renewed := *next // other requests share it
	renewed.Login = s.Login
	if !b.restoreGroups(ctx, &renewed, c.AllGroups) { // the issuer did not repeat them
		return nil, ErrNone
	}
	caller := renewed.caller(b.kind)
	caller.Renewed, err = b.cookies(&renewed, maxSessionBytes)
	return caller, err
}

func (s *session) caller(by string) *Caller {
	return &Caller{Subject: s.Subject, Groups: s.Groups, MoreGroups: s.Shelved.Groups != "", Token: s.Token, By: by}
}
