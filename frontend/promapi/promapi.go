// Package promapi serves Prometheus's query API under /prometheus/. It parses parameters (params.go),
// writes responses (answer.go) and finds exemplars with TraceQL (exemplars.go). Package promeval evaluates
// the queries.
//
// Other components, such as the ruler, add series through Options.Extra and routes through Options.Routes.
package promapi

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"time"

	promstorage "github.com/prometheus/prometheus/storage"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/genai"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// Prefix is the path prefix of the API.
const Prefix = "/prometheus"

// Querier is the data source of the API.
type Querier interface {
	rollups.Source
	frontend.TraceQL
}

// Options supplement frontend.Options. All fields may be nil.
type Options struct {
	// Extra is promeval.Options.Extra.
	Extra func(context.Context, tenant.ID) promstorage.Queryable
	// Events is promeval.Options.Events.
	Events promeval.Events
	// Routes adds or replaces handlers, by patterns such as "GET /prometheus/api/v1/rules". The request
	// context carries the tenant and the user's namespaces (package redact). Handlers must restrict their
	// responses accordingly, because the gateway forwards every GET from a user with read permission.
	Routes map[string]http.HandlerFunc
	// Now is the clock.
	Now func() time.Time
}

type api struct {
	fe     *frontend.Frontend
	cfg    frontend.Config
	opts   Options
	engine *promeval.Engine
	ql     frontend.TraceQL
	limits *limits.Source
}

// New returns the handler of the API, for paths that begin with Prefix.
func New(cfg frontend.Config, q Querier, shared frontend.Options, o Options) http.Handler {
	if o.Now == nil {
		o.Now = time.Now
	}
	instrumented := frontend.Instrument(q)
	var source rollups.Source = instrumented
	if _, ok := q.(frontend.Querier); !ok { // the metrics of language models need its methods
		source = struct{ rollups.Source }{instrumented}
	}
	counted := traffic.WithFailedConnections{Calls: source, Stored: source, Limits: shared.Limits}
	engine := promeval.New(cfg.PromQL, promeval.Options{Source: counted, Limits: shared.Limits, MaxMetricsRange: shared.MaxMetricsRange,
		Models: genai.Series(source, shared.Limits), Events: o.Events, Extra: o.Extra, Logger: shared.Logger, Now: o.Now})
	a := &api{frontend.New(cfg, shared), cfg, o, engine, instrumented, shared.Limits}
	return a.handler()
}

// request is a parsed request from a tenant.
type request struct {
	tenant tenant.ID
	params url.Values
	now    time.Time
	label  string // the label name in the path
}

type endpoint func(context.Context, *request) (*answer, error)

func (a *api) handler() http.Handler {
	routes := map[string]http.HandlerFunc{}
	for pattern, e := range map[string]endpoint{
		"GET /prometheus/api/v1/query":               a.query,
		"GET /prometheus/api/v1/query_range":         a.queryRange,
		"GET /prometheus/api/v1/query_exemplars":     a.exemplars,
		"GET /prometheus/api/v1/series":              a.series,
		"GET /prometheus/api/v1/labels":              a.labelNames,
		"GET /prometheus/api/v1/label/{name}/values": a.labelValues,
	} {
		routes[pattern] = a.serve(e)
		routes["POST"+strings.TrimPrefix(pattern, "GET")] = a.serve(e)
	}
	for pattern, e := range map[string]endpoint{
		"GET /prometheus/api/v1/metadata": a.metadata,
		// Grafana requests these routes from every data source.
		"GET /prometheus/api/v1/rules":  noneOf("groups"),
		"GET /prometheus/api/v1/alerts": noneOf("alerts"),
	} {
		routes[pattern] = a.serve(e)
	}
	maps.Copy(routes, a.opts.Routes)
	mux := http.NewServeMux()
	for pattern, h := range routes {
		mux.HandleFunc(pattern, a.fe.Route(pattern, h))
	}
	for pattern, h := range map[string]http.HandlerFunc{
		"GET /prometheus/api/v1/status/buildinfo": a.buildInfo,
	} {
		mux.HandleFunc(pattern, a.fe.PublicRoute(pattern, h))
	}
	return formInURL(a.fe.Wrap("prometheus", mux), int64(a.cfg.MaxURLBytes))
}

// serve adapts an endpoint to an HTTP handler.
func (a *api) serve(e endpoint) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		id := frontend.TenantOf(r)
		got, err := a.ask(r.Context(), e, r, id)
		if err == nil {
			got.write(w)
			return
		}
		if errors.Is(err, promeval.ErrRange) {
			a.fe.CountRefusal(id, reasons.QueryRange, "limits.query.max_range")
		}
		code, msg := a.fe.Status(r, err)
		frontend.SetErrorHeaders(w.Header(), r, err)
		writeError(w, code, msg)
	}
}

func (a *api) ask(ctx context.Context, e endpoint, r *http.Request, id tenant.ID) (*answer, error) {
	params, err := paramsOf(r)
	if err != nil {
		return nil, err
	}
	timeout, err := durationParam(params, "timeout")
	if err != nil {
		return nil, err
	}
	if timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, timeout, &frontend.Error{Code: http.StatusGatewayTimeout, Msg: "no answer within the parameter timeout, " + timeout.String()})
		defer cancel()
	}
	got, err := e(ctx, &request{id, params, a.opts.Now(), r.PathValue("name")})
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return got, err
}
