// Package zipkinapi serves Zipkin's query API under /api/v2/, and under /zipkin/ for Zipkin's UI. query.go
// translates searches to TraceQL. model.go converts spans to Zipkin's model by the rules of the
// OpenTelemetry Collector, which package distributor applies in the other direction.
package zipkinapi

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/jaegerapi/filter"
	"github.com/clewtrace/clew/frontend/jsonenc"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

type api struct {
	fe  *frontend.Frontend
	cfg frontend.Config
	q   frontend.Querier
	ql  frontend.Counter
	now func() time.Time
}

// New returns the handler of the API.
func New(cfg frontend.Config, q frontend.FullQuerier, o frontend.Options) http.Handler {
	fe := frontend.New(cfg, o)
	a := &api{fe, cfg, fe.LimitNames(frontend.Instrument(q)), frontend.Instrument(q), time.Now}
	return a.handler()
}

func (a *api) handler() http.Handler {
	mux := http.NewServeMux()
	for pattern, h := range map[string]func(http.ResponseWriter, *http.Request) error{
		"GET /api/v2/services":           a.services,
		"GET /api/v2/spans":              a.spanNames,
		"GET /api/v2/remoteServices":     a.remoteServices,
		"GET /api/v2/traces":             a.traces,
		"GET /api/v2/trace/{id}":         a.trace,
		"GET /api/v2/traceMany":          a.traceMany,
		"GET /api/v2/dependencies":       a.dependencies,
		"GET /api/v2/autocompleteKeys":   a.keys,
		"GET /api/v2/autocompleteValues": a.values,
	} {
		serve := func(w http.ResponseWriter, r *http.Request) error { return badRequest(h(w, r)) }
		mux.HandleFunc(pattern, a.fe.Handle(pattern, serve, http.Error))
	}
	for pattern, h := range map[string]http.HandlerFunc{
		"GET /config.json": a.config,
		"GET /health":      a.health,
	} {
		mux.HandleFunc(pattern, a.fe.PublicRoute(pattern, h))
	}
	return a.fe.Wrap("zipkin", frontend.StripBasePath("/zipkin", mux))
}

// badRequest converts a traceql.RequestError to an error with status 400.
func badRequest(err error) error {
	if bad, ok := errors.AsType[*traceql.RequestError](err); ok {
		return frontend.Refused(bad.Reason, bad)
	}
	return err
}

// begin starts a JSON response.
func begin(w http.ResponseWriter, c *storage.Completeness) *jsonenc.Encoder {
	frontend.SetCompleteness(w.Header(), c)
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	return jsonenc.New(w)
}

// writeNames writes the non-empty strings of list as a JSON array.
func writeNames(w http.ResponseWriter, c *storage.Completeness, list []string) error {
	e := begin(w, c)
	e.Array()
	for _, s := range list {
		if s != "" {
			e.Str(s)
		}
	}
	e.EndArray()
	e.Close()
	return nil
}

func (a *api) services(w http.ResponseWriter, r *http.Request) error {
	list, c, err := a.q.Services(r.Context(), frontend.TenantOf(r))
	if err != nil {
		return err
	}
	return writeNames(w, &c, list)
}

func (a *api) spanNames(w http.ResponseWriter, r *http.Request) error {
	service := r.URL.Query().Get("serviceName")
	if service == "" {
		return frontend.BadParam("serviceName", "is required")
	}
	ops, c, err := a.q.Operations(r.Context(), frontend.TenantOf(r), service)
	if err != nil {
		return err
	}
	var list []string
	for _, o := range ops { // sorted by name
		if len(list) == 0 || list[len(list)-1] != o.Name {
			list = append(list, o.Name)
		}
	}
	return writeNames(w, &c, list)
}

func (a *api) trace(w http.ResponseWriter, r *http.Request) error {
	text := r.PathValue("id")
	id, err := trace.ParseID(text)
	if err != nil {
		return frontend.BadParam("traceId", "%s", err)
	}
	t, c, err := a.q.Trace(r.Context(), frontend.TenantOf(r), id, storage.TimeRange{})
	if err != nil {
		return err
	}
	if t == nil {
		if frontend.SetCompleteness(w.Header(), &c); c.Complete() {
			return &frontend.Error{Code: http.StatusNotFound, Msg: text + " not found"}
		}
		return frontend.NotFoundError(&c)
	}
	a.fe.LargeTraceWarning(w.Header(), frontend.TenantOf(r), t)
	e := encoder{begin(w, &c)}
	e.writeTrace(t)
	e.Close()
	return nil
}

func (a *api) traceMany(w http.ResponseWriter, r *http.Request) error {
	var ids []trace.ID
	for s := range strings.SplitSeq(r.URL.Query().Get("traceIds"), ",") {
		id, err := trace.ParseID(strings.TrimSpace(s))
		if err != nil {
			return frontend.BadParam("traceIds", "%s", err)
		}
		if slices.Contains(ids, id) {
			return frontend.BadParam("traceIds", "%.40s appears twice", s)
		}
		ids = append(ids, id)
		if len(ids) > a.cfg.MaxTraceIDs {
			return frontend.BadParam("traceIds", "more than %d IDs (frontend.max_trace_ids)", a.cfg.MaxTraceIDs)
		}
	}
	if len(ids) < 2 {
		return frontend.BadParam("traceIds", "wants two IDs or more; for one there is /api/v2/trace/{id}")
	}
	whole, c, err := a.q.Traces(r.Context(), frontend.TenantOf(r), ids, storage.TimeRange{})
	if err != nil {
		return err
	}
	return writeTraces(w, &c, whole)
}

func (a *api) traces(w http.ResponseWriter, r *http.Request) error {
	req, lists, err := a.searchRequest(r.URL.Query())
	if err != nil {
		return err
	}
	if len(lists) > 0 {
		var whole []*trace.Trace
		c, err := a.fe.SearchFiltered(r.Context(), a.q, a.ql, frontend.TenantOf(r), req, func(t *trace.Trace, within storage.TimeRange) bool {
			return !slices.ContainsFunc(lists, func(f *filter.Filter) bool { return !f.Matches(t, within) })
		}, func(t *trace.Trace, _ *storage.Summary) error {
			whole = append(whole, t)
			return frontend.KeepTrace(r.Context(), t)
		})
		if err != nil {
			return err
		}
		return writeTraces(w, &c, whole)
	}
	found, err := a.ql.SearchTraceQL(r.Context(), frontend.TenantOf(r), req)
	if err != nil {
		return err
	}
	ids, within := frontend.IDsAndRange(found.Traces)
	if len(ids) == 0 {
		return writeTraces(w, &found.Completeness.Completeness, nil)
	}
	whole, second, err := a.q.Traces(r.Context(), frontend.TenantOf(r), ids, within)
	if err != nil {
		return err
	}
	c := storage.MergeCompleteness(&found.Completeness.Completeness, &second)
	return writeTraces(w, &c, whole)
}

// writeTraces writes the traces that exist. Zipkin's UI needs at least one span in each trace.
func writeTraces(w http.ResponseWriter, c *storage.Completeness, whole []*trace.Trace) error {
	e := encoder{begin(w, c)}
	e.Array()
	for i, t := range whole {
		if t != nil {
			e.writeTrace(t)
		}
		whole[i] = nil // free memory
	}
	e.EndArray()
	e.Close()
	return nil
}

func (a *api) dependencies(w http.ResponseWriter, r *http.Request) error {
	v := r.URL.Query()
	if v.Get("endTs") == "" {
		return frontend.BadParam("endTs", "is required")
	}
	req, err := frontend.GraphParams(v, a.now())
	if err == nil {
		req.Links, err = frontend.ParseLinks(v.Get("links"), frontend.AllLinks)
	}
	if err != nil {
		return err
	}
	got, err := a.fe.Graph(r.Context(), a.ql, frontend.TenantOf(r), req)
	if err != nil {
		return err
	}
	got.SetLookback(w.Header())
	dependencies := a.fe.Dependencies(r.Context(), got)
	e := begin(w, &got.Completeness)
	e.Array()
	for _, d := range dependencies {
		e.Object()
		e.Key("parent")
		e.Str(d.Parent)
		e.Key("child")
		e.Str(d.Child)
		e.Key("callCount")
		e.Uint(d.Calls)
		if d.Errors > 0 {
			e.Key("errorCount")
			e.Uint(d.Errors)
		}
		e.EndObject()
	}
	e.EndArray()
	e.Close()
	return nil
}
