package gateway

import (
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/clewtrace/clew/gateway/access"
	"github.com/clewtrace/clew/gateway/authn"
	"github.com/clewtrace/clew/gateway/authz"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// ServeHTTP answers on the port for clients. The caller must refuse the requests of other sites' pages, to which a
// browser attaches its session.
func (g *Gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) { g.http.ServeHTTP(w, r) }

func (g *Gateway) handler() http.Handler {
	return stripBase(g.base, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// The server must find its own Body in the original. Otherwise it resets a connection with unread bytes at
		// once, and the client loses the end of the response.
		r = r.WithContext(r.Context())
		r.Body = http.MaxBytesReader(w, r.Body, int64(g.cfg.MaxBodyBytes))
		if r.TLS != nil {
			w.Header().Set("Strict-Transport-Security", "max-age=31536000")
		}
		switch {
		case isGRPC(r):
			g.serveGRPC(w, withJaegerToken(r))
		case strings.HasPrefix(r.URL.Path, tenantPrefix):
			g.serveTenant(w, r)
		default:
			g.serveRoot(w, r)
		}
	}))
}

// stripBase removes the base path, unless a proxy has done so.
func stripBase(base string, h http.Handler) http.Handler {
	stripped := http.StripPrefix(base, h)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, base+"/") {
			stripped.ServeHTTP(w, r)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// serveTenant answers the paths below /api/traces/v1/{tenant}: it finds the route, has the request
// authorized, and forwards it.
func (g *Gateway) serveTenant(w http.ResponseWriter, r *http.Request) {
	name, rest, _ := strings.Cut(r.URL.Path[len(tenantPrefix):], "/")
	at := tenantPrefix + name
	if name == "" || strings.HasPrefix(rest, "/") || !isCleanPath(r.URL) || !strings.HasPrefix(normalizedPath(r.URL)+"/", normalizedPath(&url.URL{Path: at})+"/") {
		g.refusePath(w, r, name, http.StatusBadRequest, "the path names no tenant, or leads through . or ..")
		return
	}
	if r.Method == http.MethodGet && r.URL.Path == at {
		g.redirectToPage(w, r, name, "", http.StatusFound)
		return
	}
	to, ok := routeOf(r.Method, "/"+rest)
	if !ok {
		g.refusePath(w, r, name, http.StatusNotFound, "there is nothing here for this method")
		return
	}
	a := &access.Request{Tenant: name, Route: to.name, Permission: to.permission, Path: r.URL.Path, Query: queryText(r), Credentials: credentialsOf(r), Account: r.Header.Get(pageAccountHeader)}
	if to.permission == authz.Delete {
		a.Query = ""
	}
	p, err := g.access.Authorize(r.Context(), a)
	if err != nil {
		g.writeRefusal(w, r, err)
		return
	}
	if to.permission == authz.Delete {
		g.access.Audit("allowed", a, p.Caller)
	} else if to.permission != authz.Write && to.name != "ui" {
		if r.Method == http.MethodPost && (to.name == "tempo" || to.name == "clew" || isJaegerSearch("/"+rest) || to.permission.Changes() != "") || r.Method == http.MethodPut {
			a.Query = bodyText(r)
		} else if r.Method == http.MethodPost && to.name == "prometheus" {
			a.Query = formText(r)
		}
		g.access.Audit("allowed", a, p.Caller)
	}
	authn.SetCookies(w, r, p.Caller.Renewed)
	account := ""
	switch to.name {
	case "ui":
		account = g.accountJSON(r, p)
	case queriesRoute:
		account = authorJSON(r, p, to.permission, authz.Save)
	case archiveRoute:
		account = authorJSON(r, p, to.permission, authz.Archive)
	case deletionsRoute:
		account = authorJSON(r, p, to.permission, authz.Delete)
	case rulesRoute:
		account = authorJSON(r, p, to.permission, authz.Alert)
	case "clew":
		if "/"+rest == incidentsPath { // the answer says whether the caller may review them
			account = authorJSON(r, p, to.permission, authz.Alert)
		}
	}
	g.forward(w, r, p, to, at, account)
}

// refusePath refuses a request that belongs to no route.
func (g *Gateway) refusePath(w http.ResponseWriter, r *http.Request, tenant string, code int, msg string) {
	g.writeRefusal(w, r, g.access.Refuse("", &access.Request{Tenant: tenant, Path: r.URL.Path}, &access.Refusal{Code: code, Reason: reasons.GatewayRoute, Msg: msg}))
}

// forward proxies an authorized request to its component. at is the tenant's path prefix, which is
// stripped. account is the value of tenant.AccountHeader, for the web app and saved queries.
func (g *Gateway) forward(w http.ResponseWriter, r *http.Request, p *access.Grant, to route, at, account string) {
	h := to.upstream(g.upstreams)
	if h == nil {
		writeError(w, r, http.StatusNotFound, "this gateway has no component for that (gateway.upstreams)")
		return
	}
	out := r.Clone(r.Context())
	setIdentityHeaders(out.Header, p)
	if account != "" {
		out.Header.Set(tenant.AccountHeader, account)
	}
	out.Header.Set("X-Forwarded-Prefix", g.base+at+to.strip)
	out.URL.Path = r.URL.Path[len(at)+len(to.strip):]
	out.URL.RawPath = strings.TrimPrefix(normalizedPath(r.URL), normalizedPath(&url.URL{Path: at + to.strip}))
	if !strings.HasPrefix(out.URL.RawPath, "/") { // the stripped part ended with an escaped slash
		out.URL.RawPath = ""
	}
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if to.permission != authz.Write && !isGRPC(r) {
		w = &noStore{ResponseWriter: w, keepAssets: to.name == "ui"}
	}
	began := time.Now()
	defer func() { g.seconds.WithLabelValues(to.name).Observe(time.Since(began).Seconds()) }() // deferred, because the proxy panics when the client disconnects
	h.ServeHTTP(w, out)
}

// serveRoot answers all other paths: the pages of a login, such as /oidc/shop/callback, and short links to the web app.
func (g *Gateway) serveRoot(w http.ResponseWriter, r *http.Request) {
	kind, rest, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	name, page, _ := strings.Cut(rest, "/")
	if t := g.access.Tenant(name); t != nil && t.Login(kind) != nil {
		if page == "logout" {
			g.logout(w, r, t, t.Login(kind))
			return
		}
		out := r.Clone(r.Context())
		out.URL.Path = "/" + page
		out.URL.RawPath = ""
		t.Login(kind).ServeHTTP(w, out)
		return
	}
	if !g.serveLink(w, r) {
		g.refusePath(w, r, "", http.StatusNotFound, "not found: tenants are below "+tenantPrefix)
	}
}

// grpcRoutes has the gRPC services that clients may call.
var grpcRoutes = map[string]route{
	"opentelemetry.proto.collector.trace.v1.TraceService": {authz.Write, func(u *Upstreams) http.Handler { return u.OTLPGRPC }, "", "otlp_grpc"},
	"opentelemetry.proto.collector.logs.v1.LogsService":   {authz.Write, func(u *Upstreams) http.Handler { return u.OTLPGRPC }, "", "otlp_grpc"},
	"tempopb.StreamingQuerier":                            {authz.Read, toTempo, "", "tempo_grpc"},
	"tempopb.BackendScheduler":                            {authz.Delete, toTempo, "", deletionsRoute},
	"jaeger.api_v2.QueryService":                          {authz.Read, toJaegerGRPC, "", "jaeger_grpc"},
	"jaeger.api_v3.QueryService":                          {authz.Read, toJaegerGRPC, "", "jaeger_grpc"},
	"jaeger.api_v3.Capabilities":                          {authz.Read, toJaegerGRPC, "", "jaeger_grpc"},
	"jaeger.storage.v2.TraceReader":                       {authz.Read, toJaegerGRPC, "", "jaeger_grpc"},
	"jaeger.storage.v2.DependencyReader":                  {authz.Read, toJaegerGRPC, "", "jaeger_grpc"},
	"jaeger.storage.v2.Capabilities":                      {authz.Read, toJaegerGRPC, "", "jaeger_grpc"},
}

// jaegerTokenKey is the metadata in which Jaeger passes its user's token on to the remote storage.
const jaegerTokenKey = "bearer.token"

// withJaegerToken returns the request with Jaeger's token as its Authorization header. A request that has
// that header keeps it.
func withJaegerToken(r *http.Request) *http.Request {
	token := r.Header.Get(jaegerTokenKey)
	if token == "" {
		return r
	}
	r = r.Clone(r.Context())
	r.Header.Del(jaegerTokenKey)
	if r.Header.Get("Authorization") == "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	return r
}

// serveGRPC answers calls of gRPC. Their tenant is in the metadata.
func (g *Gateway) serveGRPC(w http.ResponseWriter, r *http.Request) {
	service, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	to, ok := grpcRoutes[service]
	names := g.grpcTenants(r.Header.Values, to.permission)
	switch {
	case !ok:
		writeError(w, r, http.StatusNotFound, "unknown service "+service)
		return
	case len(names) != 1:
		writeError(w, r, http.StatusBadRequest, tenant.MetadataKey+": must name exactly one tenant")
		return
	}
	if strings.HasSuffix(r.URL.Path, "/"+archiveMethod) {
		to.permission = authz.Archive
	}
	a := &access.Request{Tenant: names[0], Route: to.name, Permission: to.permission, Path: r.URL.Path, Credentials: credentialsOf(r)}
	p, err := g.access.Authorize(r.Context(), a)
	if err != nil {
		g.writeRefusal(w, r, err)
		return
	}
	if to.permission != authz.Write {
		if to.permission != authz.Delete {
			a.Query = grpcMessageText(r)
		}
		g.access.Audit("allowed", a, p.Caller)
	}
	account := ""
	if to.permission.Changes() != "" {
		account = authorJSON(r, p, to.permission, to.permission)
	}
	g.forward(w, r, p, to, "", account)
}
