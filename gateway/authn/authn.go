// Package authn authenticates requests. Package access passes it a request's credentials and gets back a
// Caller.
//
// A tenant has one Authenticator for each method in tenants.yaml: static tokens, static users, OpenID
// Connect, client certificates, Kubernetes and OpenShift. Any tries them in turn. Some are also a Login,
// which serves the browser login pages and stores sessions in encrypted (sealed) cookies:
//
//	/{kind}/{tenant}/login ─ provider ─ /{kind}/{tenant}/callback ─ cookies ─ Authenticate
//
// An expired session is renewed while the request waits. One gateway renews it on behalf of all replicas
// (see Peers). A logout ends all copies of a cookie (lifetime.go).
package authn

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/internal/cluster/logouts"
)

// Caller is the authenticated sender of a request.
type Caller struct {
	Subject string
	Groups  []string
	// MoreGroups says that the caller is in other groups too. It is false if Credentials.AllGroups was set.
	MoreGroups bool
	// Token is the caller's bearer token, for authorizers that need it. It is never logged or sent
	// anywhere else.
	Token string
	// By is the authentication method, such as oidc.
	By string
	// Renewed are cookies with a renewed session, which the response must set.
	Renewed []*http.Cookie
}

// Credentials are the credentials of an HTTP or gRPC request.
type Credentials struct {
	// Header holds Authorization, Cookie and X-Forwarded-Access-Token. It must not be modified.
	Header http.Header
	// Certificates is the client's chain, leaf first. TLS has verified only that the client holds the key.
	Certificates []*x509.Certificate
	// AllGroups asks for all groups of the caller, and not only for those that roles name.
	AllGroups bool
}

// Authenticator is one authentication method. It is safe for concurrent use.
type Authenticator interface {
	// Authenticate identifies the sender of a request. It returns ErrNone if the request has no
	// credentials of this kind, *Refused if they are invalid, and another error if they cannot be checked
	// at the moment.
	Authenticate(ctx context.Context, c *Credentials) (*Caller, error)
}

// ErrNone says that a request has no credentials of a kind.
var ErrNone = errors.New("no credentials")

// Refused is the error for invalid credentials.
type Refused struct {
	By     string // the kind of credentials
	Reason string // shown to the client, so it contains no secret
	Cause  error  // may be nil
}

func (r *Refused) Error() string { return r.By + ": " + r.Reason }

func (r *Refused) Unwrap() error { return r.Cause }

func refuse(by, format string, args ...any) error {
	return &Refused{By: by, Reason: fmt.Sprintf(format, args...)}
}

// Any tries several Authenticators until one succeeds. A token does not reveal its kind, so a token that
// one method refuses may be valid for the next.
type Any []Authenticator

// Authenticate implements Authenticator. If all methods fail, a temporary error takes precedence over a
// refusal.
func (a Any) Authenticate(ctx context.Context, c *Credentials) (*Caller, error) {
	no := ErrNone
	for _, way := range a {
		caller, err := way.Authenticate(ctx, c)
		if err == nil {
			return caller, nil
		}
		if errors.Is(no, ErrNone) || !errors.As(err, new(*Refused)) && !errors.Is(err, ErrNone) {
			no = err
		}
	}
	if n := len(c.bearer()); n > maxToken && errors.Is(no, ErrNone) {
		no = refuse("bearer", "the token has %d bytes, but at most %d are accepted: configure its issuer to omit groups that Clew does not need", n, maxToken)
	}
	return nil, no
}

// Login is an Authenticator at which people can log in with a browser.
type Login interface {
	Authenticator
	// ServeHTTP serves the login pages under /{kind}/{tenant}/, with that prefix stripped.
	http.Handler
	// Kind is the first element of the login pages' path, such as oidc.
	Kind() string
	// SessionCaller returns the user of the request's session, or nil if there is none. The session may need
	// renewal.
	SessionCaller(*http.Request) *Caller
	// EndSession ends the browser's session, and every copy of it. It returns a hint for ProviderLogout, which is
	// encrypted for tenants with the same provider and client, and may be empty.
	EndSession(http.ResponseWriter, *http.Request) (hint string)
	// Provider returns the name of the identity provider, which keeps its own session, or "" if there is
	// none.
	Provider() string
	// ProviderLogout returns the URL that ends the provider's session, or "" if there is none.
	ProviderLogout(ctx context.Context, hint string) string
}

// Renewer is a Login whose provider renews sessions.
type Renewer interface {
	Login
	// ServeRenewal renews the session in the request body on behalf of another gateway, and responds with
	// the new session.
	ServeRenewal(http.ResponseWriter, *http.Request)
	// ServePart gives another gateway a part of a session from the Shelf.
	ServePart(http.ResponseWriter, *http.Request)
}

const (
	// RenewalPath is where gateways renew sessions for others; kind and tenant follow.
	RenewalPath = "/sessions/"
	// PartPath follows those in a request for Renewer.ServePart.
	PartPath = "/part"
)

// LoginOptions are common to all logins of a gateway.
type LoginOptions struct {
	Log *slog.Logger
	// Base is the gateway's path prefix as browsers see it, such as /clew. It may be empty.
	Base string
	// Peers are the gateways behind the same load balancer, or nil if this is the only one.
	Peers *Peers
	// Renewals counts renewed sessions by outcome: renewed, refused, away. It may be nil.
	Renewals *prometheus.CounterVec
	// Logins counts browser logins by tenant, method and outcome (ok, failed). It may be nil.
	Logins *prometheus.CounterVec
	// Logouts and Shelf outlast a reload. If they are nil, the login has its own.
	Logouts *logouts.Cache
	Shelf   *Shelf
	// NamedGroups returns the groups of the current roles. It may be nil.
	NamedGroups func() NamedGroups
	// CookieSecret is the tenant's own secret, or empty. Its change ends the sessions of all kinds.
	CookieSecret string
}

func (c *LoginOptions) setDefaults() {
	c.Logouts = cmp.Or(c.Logouts, logouts.NewCache(nil, c.Log))
	c.Shelf = cmp.Or(c.Shelf, new(Shelf))
	if c.NamedGroups == nil {
		c.NamedGroups = func() NamedGroups { return NewNamedGroups(nil) }
	}
}

func (c *LoginOptions) countLogin(tenant, by, outcome string) {
	if c.Logins != nil {
		c.Logins.WithLabelValues(tenant, by, outcome).Inc()
	}
}

// maxToken is the maximum token size, enough for 500 groups of 60 characters. It must fit in the 64 KiB
// header limit of the gRPC ports.
const maxToken = 48 << 10

// Bearer returns the request's token, from Authorization or from the header that OpenShift's proxy sets.
// It returns "" if the token is missing or too long.
func (c *Credentials) Bearer() string {
	if token := c.bearer(); len(token) <= maxToken {
		return token
	}
	return ""
}

func (c *Credentials) bearer() string {
	kind, token, _ := strings.Cut(c.Header.Get("Authorization"), " ")
	if !strings.EqualFold(kind, "Bearer") {
		if kind != "" {
			return ""
		}
		token = c.Header.Get("X-Forwarded-Access-Token")
	}
	return strings.TrimSpace(token)
}

// now is replaced in tests.
var now = time.Now
