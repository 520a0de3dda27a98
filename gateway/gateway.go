package gateway

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/clewtrace/clew/gateway/access"
	"github.com/clewtrace/clew/gateway/authn"
	"github.com/clewtrace/clew/internal/cluster/logouts"
	"github.com/clewtrace/clew/storage/tenant"
)

// Options are the dependencies of a Gateway.
type Options struct {
	Logger     *slog.Logger
	Registerer prometheus.Registerer // may be nil
	// Upstreams answer the requests that are allowed.
	Upstreams *Upstreams
	// PeerTLS is for requests to Config.Peers; nil: without TLS.
	PeerTLS *tls.Config
	// Logouts keeps the ended sessions for all gateways; nil: they last until this process exits.
	Logouts logouts.Source
}

// Gateway is safe for concurrent use.
type Gateway struct {
	cfg       Config
	base      string // the path prefix that browsers see
	log       *slog.Logger
	access    *access.Control
	logouts   *logouts.Cache
	upstreams *Upstreams
	http      http.Handler
	seconds   *prometheus.HistogramVec // by route
}

// New returns a Gateway, or an error if the tenants or RBAC file is invalid. Run reloads them when they
// change.
func New(cfg Config, o Options) (*Gateway, error) {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	g := &Gateway{cfg: cfg, base: cfg.base(), log: o.Logger, upstreams: o.Upstreams, logouts: logouts.NewCache(o.Logouts, o.Logger)}
	g.seconds = promauto.With(o.Registerer).NewHistogramVec(prometheus.HistogramOpts{
		Name: "clew_gateway_request_seconds", Help: "Time that upstream components took to answer authorized HTTP requests, by route.",
		Buckets: prometheus.ExponentialBuckets(0.001, 2, 16),
	}, []string{"route"})
	var err error
	if g.access, err = access.New(cfg.access(), o.Logger, o.Registerer, authn.NewPeers(cfg.Peers, o.PeerTLS, o.Logger), g.logouts); err != nil {
		return nil, err
	}
	g.http = g.handler()
	return g, nil
}

// Run follows the files of tenants and roles, and the logouts at other gateways, until ctx ends.
func (g *Gateway) Run(ctx context.Context) {
	var all sync.WaitGroup
	all.Go(func() { g.access.Run(ctx) })
	all.Go(func() { g.logouts.Run(ctx) })
	all.Wait()
}

// identityHeaders lists the headers that are removed from client requests. Components trust them, except
// for Connection, which a client could use to make the reverse proxy drop the others.
var identityHeaders = []string{tenant.Header, tenant.NamespacesHeader, tenant.AccountHeader, severalTenantsHeader, "X-Forwarded-Prefix", "X-Tenant", "Connection"}

func isIdentityHeader(name string) bool {
	return slices.ContainsFunc(identityHeaders, func(t string) bool { return strings.EqualFold(t, name) })
}

// setIdentityHeaders replaces client-supplied identity headers with the verified identity. It also removes
// the credentials, which no component needs.
func setIdentityHeaders(h http.Header, g *access.Grant) {
	for name := range h { // non-canonical spellings are separate map keys, and components accept them too
		if isIdentityHeader(name) {
			delete(h, name)
		}
	}
	h.Del("Authorization")
	h.Del("X-Forwarded-Access-Token")
	h.Del("Cookie")
	h.Set(tenant.Header, string(g.Tenant.ID))
	if g.OneOfSeveral {
		h.Set(severalTenantsHeader, "true")
	}
	if g.Namespaces != nil {
		h.Set(tenant.NamespacesHeader, strings.Join(g.Namespaces, ","))
	}
}

// credentialsOf returns the credentials of an HTTP request.
func credentialsOf(r *http.Request) authn.Credentials {
	var certs []*x509.Certificate
	if r.TLS != nil {
		certs = r.TLS.PeerCertificates
	}
	return authn.Credentials{Header: r.Header, Certificates: certs}
}
