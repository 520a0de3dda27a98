package main

import (
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/clewtrace/clew/cmd/internal/browserguard"
	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/gateway/authn"
)

// noLogin is the reason for refusing a request that would go around the gateway.
const noLogin = "no_login"

// portGuards decides who may use the HTTP ports of a process.
type portGuards struct {
	c       *config.Config
	log     *slog.Logger
	refused *prometheus.CounterVec
	// logged is the Unix minute of the last refusal in the log. Any web page can cause them without end.
	logged atomic.Int64
}

func newPortGuards(c *config.Config, log *slog.Logger, reg prometheus.Registerer) *portGuards {
	g := &portGuards{c: c, log: log, refused: promauto.With(reg).NewCounterVec(prometheus.CounterOpts{
		Name: "clew_http_refused_requests_total",
		Help: "Requests that a port refused, by reason: from a page of another site (other_origin), from a browser under a name that is not in allowed_hosts (unknown_host), or around the gateway (no_login).",
	}, []string{"reason"})}
	for _, reason := range []string{browserguard.OtherOrigin, browserguard.UnknownHost, noLogin} {
		g.refused.WithLabelValues(reason)
	}
	return g
}

// protect guards the handler of the port with a key such as ports.tempo.
func (g *portGuards) protect(key string, h http.Handler) http.Handler {
	if g.c.RestrictsRoutes(key) {
		h = g.requireLogin(key, h)
	}
	return browserguard.Guard{Hosts: g.c.BrowserHosts(), Gateway: key == "ports.gateway", Shares: g.shares(key), Refuse: g.refuse}.Handler(h)
}

// shares returns what the configuration lets the pages of other origins do on a port.
func (g *portGuards) shares(key string) []browserguard.Share {
	post := []string{http.MethodPost}
	anyHeader := []string{"*"}
	otlp := browserguard.Share{Key: "distributor.cors_allowed_origins", Allows: allowsOrigin(g.c.Distributor.CORSAllowedOrigins), Methods: post, Headers: anyHeader}
	mcp := browserguard.Share{Key: "frontend.mcp_allowed_origins", Allows: frontend.Origins(g.c.Frontend.MCPAllowedOrigins).Has, Paths: []string{"/api/mcp"}, Methods: post, Headers: anyHeader}
	switch key {
	case "ports.otlp_http":
		// navigator.sendBeacon always sends credentials. Unless they are allowed, the browser drops the spans and
		// reports success to the page. Only a gateway would use them.
		otlp.Credentials = true
		return []browserguard.Share{otlp}
	case "ports.zipkin": // without the tenant's header, a page reads nothing under multitenancy
		return []browserguard.Share{{
			Key: "frontend.zipkin_cors_allowed_origins", Allows: allowsOrigin(g.c.Frontend.ZipkinCORSAllowedOrigins),
			Methods: []string{http.MethodGet, http.MethodHead, http.MethodPost}, Headers: []string{"Content-Type"},
		}}
	case "ports.tempo", "ports.jaeger":
		return []browserguard.Share{mcp}
	case "ports.gateway":
		otlp.Paths = []string{"/v1/traces", "/v1/logs"}
		return []browserguard.Share{otlp, mcp}
	}
	return nil
}

// allowsOrigin is frontend.Origins.Has, except that * or null also allows the origin of pages in files.
func allowsOrigin(list frontend.Origins) func(string) bool {
	return func(origin string) bool {
		return list.Has(origin) || slices.Contains(list, "*") || slices.Contains(list, origin)
	}
}

// requireLogin leaves other machines only the public routes of a port.
func (g *portGuards) requireLogin(key string, h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !isPublicRoute(key, r) && !g.fromThisMachine(r) {
			g.refuse(w, r, noLogin, "this route needs a login: use the gateway (ports.gateway), or call it on Clew's own machine. "+
				"To open it to everybody who reaches the port, set unauthenticated_access: all")
			return
		}
		h.ServeHTTP(w, r)
	})
}

// isPublicRoute reports whether a request is of a probe, a scraper, another gateway, or a sender of Zipkin spans.
func isPublicRoute(key string, r *http.Request) bool {
	path := r.URL.Path
	switch {
	case key == "ports.zipkin":
		return r.Method == http.MethodPost || path == "/health"
	case key == "ports.gateway_internal" && strings.HasPrefix(path, authn.RenewalPath):
		return true
	}
	return path == "/ready" || path == "/api/echo" || path == "/metrics" || path == "/usage_metrics"
}

// fromThisMachine judges a request by the address that it was sent to. Its source says less: a mesh's sidecar passes
// on the requests of other pods from a loopback address, or from the pod's own. The source counts only for a port
// that listens on one address, and so cannot be reached on loopback.
func (g *portGuards) fromThisMachine(r *http.Request) bool {
	local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	if !ok {
		return false
	}
	remote, _ := netip.ParseAddrPort(r.RemoteAddr) // an invalid one equals no address
	return local.IP.IsLoopback() || !net.ParseIP(g.c.ListenHost).IsUnspecified() && local.IP.Equal(remote.Addr().AsSlice())
}

// refuse answers 403. It tells the operator too, who does not see what a sender or a visitor gets.
func (g *portGuards) refuse(w http.ResponseWriter, r *http.Request, reason, message string) {
	g.refused.WithLabelValues(reason).Inc()
	if minute := time.Now().Unix() / 60; g.logged.Swap(minute) != minute {
		g.log.Warn("a port refused a request", "reason", reason, "client", r.RemoteAddr, "err", message)
	}
	http.Error(w, message, http.StatusForbidden)
}
