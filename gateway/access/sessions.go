package access

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/clewtrace/clew/gateway/authn"
	"github.com/clewtrace/clew/gateway/authz"
	"github.com/clewtrace/clew/gateway/tenants"
)

// realmOf returns a key that identifies the provider, client and claims of a tenant's login. Tenants in
// the same realm would give every user the same name and groups, so they accept each other's sessions. An
// empty key means that sessions are valid only for this tenant.
func realmOf(t *tenants.Tenant, kind string) string {
	switch {
	case kind == "oidc" && t.OIDC != nil:
		c, secret := *t.OIDC, string(t.OIDC.ClientSecret)
		c.ClientSecret, c.RedirectURL = "", ""
		return fmt.Sprintf("oidc %q %#v", secret, c) // %#v has all fields, so that new ones count too
	case kind == "openshift" && t.OpenShift != nil:
		c, secret := *t.OpenShift, string(t.OpenShift.CookieSecret)
		c.CookieSecret, c.RedirectURL = "", ""
		return fmt.Sprintf("openshift %q %#v", secret, c)
	}
	return ""
}

// indexRealms collects the logins of each realm.
func (s *snapshot) indexRealms() {
	s.realms = map[string][]authn.Login{}
	for _, name := range slices.Sorted(maps.Keys(s.tenants)) {
		t := s.tenants[name]
		t.realms = make([]string, len(t.Logins))
		for i, l := range t.Logins {
			if realm := realmOf(&t.Tenant, l.Kind()); realm != "" {
				t.realms[i] = realm
				s.realms[realm] = append(s.realms[realm], l)
			}
		}
	}
}

// authenticate identifies the sender of a request. If the request has no credentials for this tenant, it
// accepts a session of another tenant in the same realm.
func (s *snapshot) authenticate(ctx context.Context, t *TenantAuth, c *authn.Credentials) (*authn.Caller, error) {
	caller, err := t.Authenticator.Authenticate(ctx, c)
	if !errors.Is(err, authn.ErrNone) || c.Header.Get("Cookie") == "" || c.Header.Get("Authorization") != "" || c.Bearer() != "" {
		return caller, err
	}
	for i, realm := range t.realms {
		for _, l := range s.realms[realm] {
			if l == t.Logins[i] {
				continue
			}
			if caller, other := l.Authenticate(ctx, c); other == nil {
				return caller, nil
			} else if !errors.Is(other, authn.ErrNone) {
				err = other
			}
		}
	}
	return nil, err
}

// AccountID returns a value for Request.Account.
func AccountID(who *authn.Caller) string {
	sum := sha256.Sum256([]byte(who.By + " " + who.Subject))
	return hex.EncodeToString(sum[:12])
}

// Session is a browser's session with a tenant.
type Session struct {
	Tenant string
	Login  authn.Login
	Realm  string // tenants of the same realm share it, see realmOf
	Caller *authn.Caller
}

// Sessions returns all sessions of a browser.
func (c *Control) Sessions(r *http.Request) []Session { return c.current.Load().sessionsOf(r) }

func (s *snapshot) sessionsOf(r *http.Request) (out []Session) {
	for _, name := range slices.Sorted(maps.Keys(s.tenants)) {
		t := s.tenants[name]
		for i, l := range t.Logins {
			if who := l.SessionCaller(r); who != nil {
				out = append(out, Session{name, l, t.realms[i], who})
			}
		}
	}
	return out
}

// callerIn returns the caller for this tenant from a browser's sessions, or nil if the browser must log
// in.
func (t *TenantAuth) callerIn(sessions []Session) *authn.Caller {
	for _, s := range sessions {
		if s.Tenant == t.Name {
			return s.Caller
		}
	}
	for _, s := range sessions {
		if s.Realm != "" && slices.Contains(t.realms, s.Realm) {
			return s.Caller
		}
	}
	return nil
}

// Readable returns the names of the tenants that a browser may read without logging in again, including
// the tenant of g.
func (c *Control) Readable(r *http.Request, g *Grant) (names []string) {
	now := c.current.Load()
	sessions := now.sessionsOf(r)
	for _, name := range slices.Sorted(maps.Keys(now.tenants)) {
		t := now.tenants[name]
		who := t.callerIn(sessions)
		if who != nil && who.By == g.Caller.By && who.Subject == g.Caller.Subject {
			who = g.Caller // with the token of the renewed session
		}
		if t.Name == g.Tenant.Name || who != nil && t.mayRead(r.Context(), who) {
			names = append(names, name)
		}
	}
	return names
}

func (t *TenantAuth) mayRead(ctx context.Context, who *authn.Caller) bool {
	d, err := t.authorizer.Authorize(ctx, &authz.Request{Caller: who, Permission: authz.Read, Tenant: t.Name, TenantID: t.ID})
	return err == nil && d.Allowed
}

// Realm returns the Session.Realm for this tenant's login of the given kind.
func (t *TenantAuth) Realm(kind string) string { return realmOf(&t.Tenant, kind) }
