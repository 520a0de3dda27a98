// Package frontend contains what the query APIs share. Each API is a subpackage: jaegerapi, tempoapi,
// zipkinapi, promapi, clewapi, and mcpapi for language models. cmd/clew gives them a Querier, which comes
// from package querier or, in a cluster, from package dispatch.
//
// A request passes through these steps:
//
//	Wrap        timeout, memory accounting, compression, URL limit, panic recovery, metrics, slow query log
//	Route       reads the tenant and namespaces, and waits for a slot (limits.query.concurrency)
//	the API     parses the parameters and calls the Querier
//	WithLimits  enforces the tenant's limits
//	the API     writes the response, with headers that say whether it is complete (SetCompleteness)
//
// gRPC requests pass through the same steps in CallGRPC.
//
// # Invariants
//
//   - The frontend never reads spans itself. All APIs run the same queries, so no API needs rules of its own for
//     tenants, limits or namespace restrictions.
//   - Every kind of query passes through the same layers. The comment of internal/engine/call says how to add a kind.
//   - Sharding does not change a result. Queriers return partial aggregates, and the frontend computes averages,
//     quantiles and topk from their sum.
//   - A tenant's shard goes to the same querier each time, unless that querier is overloaded. The querier's caches
//     therefore stay useful.
//   - Tenants take turns. Queued queries are served round-robin by tenant.
//   - The UI calls only its own port. Its Content Security Policy allows no inline scripts and no other hosts.
package frontend

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"runtime/debug"
	"strings"
	"time"

	"github.com/klauspost/compress/gzhttp"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/internal/shorten"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// Options are what an API gets from the process.
type Options struct {
	// Logger may be nil, which disables logging.
	Logger *slog.Logger
	// Metrics are shared by the APIs of a process. If nil, no metrics are exported.
	Metrics *Metrics
	// Queries is shared by the APIs of a process. If nil, this API tracks only its own queries.
	Queries *Queries
	// Multitenancy requires the header X-Scope-OrgID on every request. Without it there is one tenant, and
	// the header is ignored.
	Multitenancy bool
	// Limits are the per-tenant limits. If nil, only the limits in Config apply.
	Limits *limits.Source
	// Prefetch starts to read what every query of a tenant needs from the store. It is called if the query has to wait
	// for the tenant's limits anyway. It may be nil.
	Prefetch func(context.Context, tenant.ID)
	// Memory is charged for each response until it has been sent. It may be nil.
	Memory *memory.Budget
	// MaxMetricsRange is querier.max_metrics_range. It applies to tenants without a limit of their own. 0
	// means no limit.
	MaxMetricsRange time.Duration
	// Retention returns for how long the calls of a tenant can be counted. 0, or a nil function, means forever.
	Retention func(tenant.ID) time.Duration
	// Ready reports whether the process is ready, and if not, why. If nil, it is always ready.
	Ready func() (text string, ok bool)
	// Version, Revision and Time describe the build to clients. Unknown values are empty.
	Version, Revision, Time string
	// Own serves Clew's own API (package clewapi). Tempo's API mounts it too, so that the MCP tools can
	// reach it. It may be nil.
	Own http.Handler
	// Archive archives a trace for Jaeger's API. It may be nil.
	Archive ArchiveFunc
}

// Frontend holds the state that the APIs of a process share. It is safe for concurrent use and starts no
// goroutines.
type Frontend struct {
	cfg      Config
	opts     Options
	compress func(http.Handler) http.HandlerFunc
}

// New returns a Frontend. cfg must be valid.
func New(cfg Config, o Options) *Frontend {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Metrics == nil {
		o.Metrics = NewMetrics(nil)
	}
	if o.Queries == nil {
		o.Queries = NewQueries(o.Limits)
	}
	compress, err := gzhttp.NewWrapper(gzhttp.MinSize(1024), gzhttp.CompressionLevel(1))
	if err != nil {
		panic(err) // the options are constant
	}
	return &Frontend{cfg, o, compress}
}

// Version returns Clew's version.
func (f *Frontend) Version() string { return f.opts.Version }

// KeptSince returns the time before which calls of some tenants may have expired. It only explains what is missing: rules
// and a retention that has just been lowered keep older calls.
func (f *Frontend) KeptSince(tenants tenant.ID, now time.Time) time.Time {
	since := time.Unix(0, 0)
	if f.opts.Retention == nil {
		return since
	}
	for _, id := range tenants.Each() {
		if kept := f.opts.Retention(id); kept > 0 && now.Add(-kept).After(since) {
			since = now.Add(-kept)
		}
	}
	return since
}

// Ready reports whether the process is ready, with a human-readable text.
func (f *Frontend) Ready() (text string, ok bool) {
	if f.opts.Ready == nil {
		return "ready", true
	}
	return f.opts.Ready()
}

// Revision returns the source revision and its time. Both are empty if unknown.
func (f *Frontend) Revision() (revision, time string) { return f.opts.Revision, f.opts.Time }

// errTimeout is the cause of a context that ran into QueryTimeout.
var errTimeout = fmt.Errorf("query timeout: %w", context.DeadlineExceeded)

// beginRequest starts an API request. The caller must call end with the response status.
func (f *Frontend) beginRequest(parent context.Context, api string) (ctx context.Context, q *query, end func(code int)) {
	f.opts.Metrics.inflight.Inc()
	ctx, stop := context.WithTimeoutCause(parent, f.cfg.QueryTimeout, errTimeout)
	ctx, leave := f.opts.Memory.Request(ctx)
	q = &query{api: api, started: time.Now()}
	ctx, q.cancel = context.WithCancelCause(ctx)
	return context.WithValue(ctx, queryKey{}, q), q, func(code int) {
		q.cancel(nil)
		stop()
		leave()
		if q.releaseSlot != nil {
			q.releaseSlot()
		}
		took := time.Since(q.started)
		f.opts.Metrics.inflight.Dec()
		f.opts.Metrics.observe(parent, q, code, took)
		if q.id == 0 {
			return
		}
		f.opts.Queries.remove(q)
		if f.cfg.SlowQuery > 0 && took >= f.cfg.SlowQuery {
			f.opts.Logger.Warn("slow query", "tenant", q.tenant, "query", q.text, "took", took.Round(time.Millisecond),
				"spans", q.spans.Load(), "bytes", q.bytes.Load(), "api", api, "status", code)
		}
	}
}

// recordPanic counts and logs a panic.
func (f *Frontend) recordPanic(q *query, p any) {
	f.opts.Metrics.panics.Inc()
	f.opts.Logger.Error("bug: query request", "api", q.api, "route", q.route, "query", q.text, "panic", p, "stack", string(debug.Stack()))
}

const panicMessage = "internal error: see the log of the server"

// Wrap adds the middleware that all APIs share to h. api names the API in metrics and logs. Every route in
// h must use Route or PublicRoute.
func (f *Frontend) Wrap(api string, h http.Handler) http.Handler {
	h = f.compress(f.limitURL(h))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, q, end := f.beginRequest(r.Context(), api)
		q.text = queryText(r.URL.Path, r.URL.RawQuery)
		q.setHeader = w.Header().Set
		rec := &recorder{ResponseWriter: w, timeout: f.cfg.sendTimeout()}
		defer func() {
			p := recover()
			if p == nil {
				if said := rec.Header().Get(CompletenessHeader); strings.HasPrefix(said, "incomplete") {
					q.markIncomplete(!strings.Contains(said, "; failed=0"))
				}
				end(rec.code())
				return
			}
			end(http.StatusInternalServerError)
			if err, ok := p.(error); ok && errors.Is(err, http.ErrAbortHandler) {
				panic(p)
			}
			f.recordPanic(q, p)
			if rec.status != 0 { // the response has started: abort it, so that the client notices
				panic(http.ErrAbortHandler)
			}
			http.Error(w, panicMessage, http.StatusInternalServerError)
		}()
		h.ServeHTTP(rec, r.WithContext(ctx))
	})
}

// maxQueryText limits the query text that is kept for the log and the list of running queries.
const maxQueryText = 4096

// queryText returns the path and parameters unescaped, for display.
func queryText(path, parameters string) string {
	if plain, err := url.QueryUnescape(parameters); err == nil {
		parameters = plain
	}
	s := strings.TrimSuffix(path+"?"+parameters, "?")
	return shorten.Prefix(s, maxQueryText)
}

// Route wraps the handler of one route. It names the route in metrics, puts the tenant and the user's
// redaction into the context, and waits for a concurrency slot. It responds with 401 if the tenant is
// missing and with 400 if it is invalid, in plain text as Tempo does.
func (f *Frontend) Route(name string, h http.HandlerFunc) http.HandlerFunc {
	return f.PublicRoute(name, func(w http.ResponseWriter, r *http.Request) {
		ctx, err := f.startQuery(r.Context(), Caller{r.Header.Get(tenant.Header), r.Header.Values(tenant.NamespacesHeader)})
		if err != nil {
			if err.Code == http.StatusTooManyRequests {
				w.Header().Set("Retry-After", "1")
			}
			http.Error(w, err.Error(), err.Code)
			return
		}
		h(w, r.WithContext(ctx))
	})
}

// Handler serves a route. It returns an error only if it has not begun the response.
type Handler func(http.ResponseWriter, *http.Request) error

// Handle is Route for a Handler. fail writes the status and the message of an error in the format of the API.
func (f *Frontend) Handle(name string, h Handler, fail func(w http.ResponseWriter, msg string, code int)) http.HandlerFunc {
	return f.Route(name, func(w http.ResponseWriter, r *http.Request) {
		if err := h(w, r); err != nil {
			code, msg := f.Status(r, err)
			SetErrorHeaders(w.Header(), r, err)
			fail(w, msg, code)
		}
	})
}

// TenantOf returns the tenant of a request. It panics unless the request has passed Route.
func TenantOf(r *http.Request) tenant.ID {
	id, err := tenant.FromContext(r.Context())
	if err != nil {
		panic(err)
	}
	return id
}

// Caller identifies the sender of a query, from HTTP headers or gRPC metadata.
type Caller struct {
	Org        string   // tenant.Header
	Namespaces []string // tenant.NamespacesHeader
}

// startQuery adds a request to the running queries of its tenant, and returns a context with the tenant and
// the redaction for the caller's namespaces.
func (f *Frontend) startQuery(ctx context.Context, c Caller) (context.Context, *Error) {
	id := tenant.Single
	if f.opts.Multitenancy {
		var err error
		if id, err = f.parseTenants(c.Org); errors.Is(err, tenant.ErrMissing) {
			return nil, &Error{http.StatusUnauthorized, err.Error()}
		} else if err != nil {
			return nil, &Error{http.StatusBadRequest, err.Error()}
		}
	}
	switch len(c.Namespaces) {
	case 0:
	case 1:
		ctx = redact.NewContext(ctx, redact.Parse(c.Namespaces[0]))
	default: // ambiguous
		return nil, &Error{http.StatusBadRequest, tenant.NamespacesHeader + ": wants one list, with commas"}
	}
	if q, ok := ctx.Value(queryKey{}).(*query); ok {
		q.tenant = id
		f.opts.Queries.add(q)
		if err := f.waitForSlot(ctx, id, q); err != nil {
			return nil, err
		}
	}
	return tenant.NewContext(ctx, id), nil
}

// parseTenants reads the tenant of a query, or several if that is enabled.
func (f *Frontend) parseTenants(org string) (tenant.ID, error) {
	id, err := tenant.ParseMany(org)
	if err == nil && id.Many() && !f.cfg.MultiTenantQueries {
		return "", fmt.Errorf("tenant %q: one query cannot ask several tenants here (frontend.multi_tenant_queries)", org)
	}
	return id, err
}

// PublicRoute is like Route, for requests that need no tenant.
func (f *Frontend) PublicRoute(name string, h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if q, ok := r.Context().Value(queryKey{}).(*query); ok {
			q.route = name
		}
		h(w, r)
	}
}

// Call runs a query that did not arrive over HTTP, with the same handling as Wrap and Route. parameters is
// the equivalent URL query string. It returns an HTTP status: 200, or the status of the error.
func (f *Frontend) Call(ctx context.Context, api, route string, c Caller, parameters string, h func(context.Context) error) (code int, msg string) {
	ctx, q, end := f.beginRequest(ctx, api)
	q.route, q.text = route, queryText(route, parameters)
	q.setHeader = grpcHeaderSetter(ctx)
	defer func() {
		if p := recover(); p != nil {
			f.recordPanic(q, p)
			code, msg = http.StatusInternalServerError, panicMessage
		}
		end(code)
	}()
	ctx, refused := f.startQuery(ctx, c)
	if refused != nil {
		return refused.Code, refused.Msg
	}
	if err := h(ctx); err != nil {
		return f.status(ctx, route, err)
	}
	return http.StatusOK, ""
}

// limitURL refuses requests whose parameters are too long.
func (f *Frontend) limitURL(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if n := len(r.URL.RawQuery) + len(r.URL.Path); n > int(f.cfg.MaxURLBytes) {
			http.Error(w, fmt.Sprintf("URL of %d bytes: at most %d are accepted (frontend.max_url_bytes)", n, f.cfg.MaxURLBytes), http.StatusRequestURITooLong)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// Prefetch starts to read what every query of a tenant needs from the store, for a request that will query it later.
func (f *Frontend) Prefetch(ctx context.Context, id tenant.ID) {
	if f.opts.Prefetch != nil {
		f.opts.Prefetch(ctx, id)
	}
}
