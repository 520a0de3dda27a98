// Package frontend has what the query APIs have in common. Each API is a package below it: jaegerapi,
// tempoapi, zipkinapi, promapi, clewapi, and mcpapi for language models. cmd/clew gives them a Querier, which is package
// querier itself or, for several processes, package dispatch.
//
// What a request meets, in this order:
//
//	Wrap      deadline, account of memory, compression, limit of the URL, recovery from panics, metrics, log of slow queries
//	Route     tenant and namespaces from the headers, a slot of the tenant (limits.query.concurrency)
//	the API   reads parameters, and asks the Querier
//	limits    WithLimits holds the query to the limits of its tenant
//	the API   renders the answer, with headers that say whether it is complete (SetCompleteness)
//
// Queries over gRPC take the same way through CallGRPC.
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

	"github.com/clewtrace/clew/storage/limits"
	"github.com/clewtrace/clew/storage/memory"
	"github.com/clewtrace/clew/storage/redact"
	"github.com/clewtrace/clew/storage/tenant"
)

// Options are what an API gets from the process.
type Options struct {
	// Logger may be nil: then nothing is logged.
	Logger *slog.Logger
	// Metrics are shared by the APIs of a process; nil measures nothing.
	Metrics *Metrics
	// Queries are shared by the APIs of a process; nil: those of this one alone.
	Queries *Queries
	// Multitenancy requires the header X-Scope-OrgID on every request. Without
	// it all requests are of one tenant, and the header is ignored.
	Multitenancy bool
	// Limits are those of the tenants; nil: there are none but those of Config.
	Limits *limits.Source
	// Memory is where requests are charged for their answers, until these are sent; nil: nowhere.
	Memory *memory.Budget
	// MaxMetricsRange is querier.max_metrics_range, for tenants without a limit of their own;
	// 0: none.
	MaxMetricsRange time.Duration
	// Ready reports whether the process is ready, and why not; nil: it always is.
	Ready func() (text string, ok bool)
	// Version of the program, and the Revision of its source with the Time of
	// that, for clients that ask; what is not known is empty.
	Version, Revision, Time string
	// Own answers Clew's own API (package clewapi), which Tempo's API serves beside itself so that
	// language models reach it; nil: it is not served.
	Own http.Handler
}

// Frontend is what the APIs of a process share. It is safe for concurrent use
// and keeps no goroutine.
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
		panic(err) // constants
	}
	return &Frontend{cfg, o, compress}
}

// Version is that of the program.
func (f *Frontend) Version() string { return f.opts.Version }

// Ready reports whether the process is ready, with a text for people.
func (f *Frontend) Ready() (text string, ok bool) {
	if f.opts.Ready == nil {
		return "ready", true
	}
	return f.opts.Ready()
}

// Revision is that of the program's source, with its time; empty if not known.
func (f *Frontend) Revision() (revision, time string) { return f.opts.Revision, f.opts.Time }

// errTimeout is the cause of a context that ran into QueryTimeout.
var errTimeout = fmt.Errorf("query timeout: %w", context.DeadlineExceeded)

// beginRequest starts a request of an API. end must be called with its status.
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

// Wrap returns h behind everything that the APIs have in common. api names it in
// metrics and logs. The routes in h are made with Route or Open.
func (f *Frontend) Wrap(api string, h http.Handler) http.Handler {
	h = f.compress(f.limitURL(h))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, q, end := f.beginRequest(r.Context(), api)
		q.text = queryText(r.URL.Path, r.URL.RawQuery)
		q.setHeader = w.Header().Set
		rec := &recorder{ResponseWriter: w, patience: f.cfg.sendTimeout()}
		defer func() {
			p := recover()
			if p == nil {
				if said := rec.Header().Get(CompletenessHeader); said != "" {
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
			if rec.status != 0 { // the answer has begun: abort it, so that the client notices
				panic(http.ErrAbortHandler)
			}
			http.Error(w, panicMessage, http.StatusInternalServerError)
		}()
		h.ServeHTTP(rec, r.WithContext(ctx))
	})
}

// maxQueryText is how much of a query is kept for the log and the list of queries.
const maxQueryText = 4096

// queryText returns path and parameters without escapes, for people.
func queryText(path, parameters string) string {
	if plain, err := url.QueryUnescape(parameters); err == nil {
		parameters = plain
	}
	s := strings.TrimSuffix(path+"?"+parameters, "?")
	return strings.ToValidUTF8(s[:min(len(s), maxQueryText)], "")
}

// Route wraps the handler of one route: it names the route in metrics, puts the tenant and the
// redaction for its reader into the context, and waits for a slot of the tenant. Without a tenant it answers 401, with an invalid
// one 400, in plain text as Tempo does.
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

// Caller is who sends a query, by headers or metadata.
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

// PublicRoute is Route for requests without a tenant.
func (f *Frontend) PublicRoute(name string, h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if q, ok := r.Context().Value(queryKey{}).(*query); ok {
			q.route = name
		}
		h(w, r)
	}
}

// Call answers a query that comes over something else than HTTP, with what Wrap and
// Route do for those. parameters are those that the query would have in an address. The
// status is that of HTTP: 200, or that of the error.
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
