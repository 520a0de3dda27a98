// Package access authenticates and authorizes the gateway's requests, as configured in tenants.yaml and
// rbac.yaml. It knows nothing about routes or pages. Package gateway calls it for each request and
// translates the result for the client.
//
// Authorize runs these steps. The first that fails returns a Refusal:
//
//	tenant       does the tenant exist?                            404
//	credentials  who is the caller? (package authn; a session of   401
//	             another tenant counts if the provider is the same)
//	rate limits  are there too many requests to this path?         429
//	decision     may the caller do this? (package authz)           403
//
// If the identity provider or the authorizer is unreachable, the status is 503 and clients retry.
package access

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/gateway/authn"
	"github.com/clewtrace/clew/gateway/authz"
	"github.com/clewtrace/clew/internal/cluster/logouts"
	"github.com/clewtrace/clew/internal/loglimit"
	"github.com/clewtrace/clew/internal/reload"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// Control decides on requests. It is safe for concurrent use.
type Control struct {
	cfg      Config
	log      *slog.Logger
	logLimit loglimit.Limiter
	metrics  *metrics
	logins   authn.LoginOptions
	current  reload.Value[snapshot]
	watcher  reload.Watcher
}

// New returns a Control, or an error if the files are invalid. Run reloads them when they change.
func New(cfg Config, log *slog.Logger, reg prometheus.Registerer, peers *authn.Peers, ended *logouts.Cache) (*Control, error) {
	c := &Control{cfg: cfg, log: log, metrics: newMetrics(reg)}
	c.logins = authn.LoginOptions{
		Log: log, Base: cfg.BasePath, Peers: peers, Renewals: c.metrics.renewals, Logins: c.metrics.logins,
		Logouts: ended, Shelf: new(authn.Shelf), NamedGroups: func() authn.NamedGroups { return c.current.Load().namedGroups },
	}
	c.watcher = reload.Watcher{Interval: reloadInterval, Load: c.reload, Failed: c.reloadFailed, Stale: c.metrics.stale}
	_, err := c.load()
	return c, err
}

// Request is what Authorize decides on.
type Request struct {
	Tenant      string // its name, or several with | between them
	Route       string // in metrics
	Permission  authz.Permission
	Path        string
	Query       string // the parameters as text, for the audit log
	Credentials authn.Credentials
	// Account is the AccountID that the caller must have, or empty. A page sends that of the user who opened it.
	Account string
}

// Grant is a request that is allowed.
type Grant struct {
	Tenant *TenantAuth
	Caller *authn.Caller
	authz.Decision
	// OneOfSeveral is true if the gateway has other tenants too.
	OneOfSeveral bool
}

// Refusal is the error for a request that is not allowed.
type Refusal struct {
	Code       int    // HTTP status
	Reason     string // in metrics
	Msg        string // for the client
	RetryAfter int    // seconds; 0: another try would not help
	// Login is the login to redirect a browser to. It may be nil.
	Login authn.Login
	// BasicAuth and ClientCerts report which alternatives to a token the tenant accepts.
	BasicAuth, ClientCerts bool
	// Denied identifies the caller, if the caller is authenticated but lacks the permission.
	Denied *Grant
	// Renewed holds session cookies that must be set despite the refusal. See authn.Caller.
	Renewed []*http.Cookie
}

func (r *Refusal) Error() string { return r.Msg }

// Authorize decides on a request. The error is a *Refusal.
func (c *Control) Authorize(ctx context.Context, a *Request) (*Grant, error) {
	if strings.Contains(a.Tenant, "|") {
		return c.authorizeMany(ctx, a)
	}
	now := c.current.Load()
	t := now.tenants[a.Tenant]
	if t == nil {
		return nil, c.Refuse("", a, &Refusal{Code: http.StatusNotFound, Reason: reasons.GatewayTenant, Msg: "unknown tenant"})
	}
	a.Credentials.AllGroups = t.OPA != nil // a hook may deny by any of them
	caller, err := now.authenticate(ctx, t, &a.Credentials)
	if err != nil {
		return nil, c.refuseCredentials(t, a, err)
	}
	refuse := func(r *Refusal) error {
		r.Renewed = caller.Renewed
		return c.Refuse(t.Name, a, r)
	}
	if a.Account != "" && a.Account != AccountID(caller) {
		return nil, refuse(&Refusal{Code: http.StatusUnauthorized, Reason: reasons.GatewayLogin, Msg: "another user has logged in since this page was opened: reload it"})
	}
	if wait := t.rateLimits.take(a.Path); wait > 0 {
		return nil, refuse(&Refusal{Code: http.StatusTooManyRequests, Reason: reasons.GatewayRate, Msg: "too many requests to this address (rateLimits of the tenant)", RetryAfter: wait})
	}
	g := &Grant{Tenant: t, Caller: caller, OneOfSeveral: now.only == ""}
	g.Decision, err = t.decide(ctx, caller, a.Permission, a.Path)
	if err != nil {
		if c.logLimit.Allow(t.Name + " authorize") {
			c.log.Warn("authorization check failed", "tenant", t.Name, "err", err)
		}
		msg := "the authorizer is unavailable: try again"
		if errors.Is(err, authz.ErrUnknownRestriction) {
			msg = authz.ErrUnknownRestriction.Error() + ": the gateway's log has the details"
		}
		return nil, refuse(&Refusal{Code: http.StatusServiceUnavailable, Reason: reasons.GatewayUnavailable, Msg: msg, RetryAfter: 5})
	}
	if !g.Allowed {
		c.Audit("denied", a, caller)
		return nil, refuse(&Refusal{Code: http.StatusForbidden, Reason: reasons.GatewayDenied, Msg: t.denied(caller, a.Permission, g.Decision), Denied: g})
	}
	c.metrics.requests.WithLabelValues(t.Name, a.Route, caller.By).Inc()
	return g, nil
}

// refuseCredentials is the refusal for an error of an authenticator.
func (c *Control) refuseCredentials(t *TenantAuth, a *Request, err error) error {
	r := &Refusal{Code: http.StatusUnauthorized, Reason: reasons.GatewayLogin, Msg: "log in first: no valid credentials", BasicAuth: len(t.Users) > 0, ClientCerts: t.MTLS != nil}
	if len(t.Logins) > 0 {
		r.Login = t.Logins[0]
	}
	switch {
	case errors.Is(err, authn.ErrNone):
		return c.Refuse(t.Name, a, r)
	case errors.As(err, new(*authn.Refused)):
		r.Reason, r.Msg = reasons.GatewayCredentials, err.Error()
		return c.Refuse(t.Name, a, r)
	}
	if c.logLimit.Allow(t.Name + " authenticate") {
		c.log.Warn("credentials cannot be checked", "tenant", t.Name, "err", err)
	}
	return c.Refuse(t.Name, a, &Refusal{Code: http.StatusServiceUnavailable, Reason: reasons.GatewayUnavailable, Msg: "the identity provider is unavailable: try again", RetryAfter: 5})
}

// Refuse counts, logs and returns a refusal. tenant is the metric label, which is empty if the requested
// tenant does not exist.
func (c *Control) Refuse(tenant string, a *Request, r *Refusal) *Refusal {
	c.metrics.refused.WithLabelValues(tenant, r.Reason).Inc()
	level := slog.LevelDebug // denied requests are in the audit log, and one without credentials is normal
	if (r.Reason == reasons.GatewayRate || r.Reason == reasons.GatewayCredentials) && c.logLimit.Allow(tenant+" "+r.Reason) {
		level = slog.LevelWarn
	}
	c.log.Log(context.Background(), level, "request refused", "tenant", a.Tenant, "route", a.Route, "reason", r.Reason, "path", a.Path, "detail", r.Msg)
	return r
}

// Audit logs who asked for what.
func (c *Control) Audit(outcome string, a *Request, who *authn.Caller) {
	c.log.Info("audit", "outcome", outcome, "subject", who.Subject, "by", who.By, "tenant", a.Tenant, "permission", a.Permission, "path", a.Path, "query", a.Query)
}

// Tenant returns the tenant of a name, nil if there is none.
func (c *Control) Tenant(name string) *TenantAuth { return c.current.Load().tenants[name] }

// OnlyTenant returns the name of the tenant, or "" if there are several.
func (c *Control) OnlyTenant() string { return c.current.Load().only }

// TakesClientCerts reports whether any tenant accepts client certificates.
func (c *Control) TakesClientCerts() bool { return c.current.Load().clientCerts }
