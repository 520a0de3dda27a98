// Package jaegerapi serves Jaeger's query API. Version 2 is under /api/, for Kiali, Grafana and older UIs.
// Version 3 is under /api/v3/, for the current UI. Both are also served over gRPC, and so is the storage API
// through which a Jaeger uses Clew as its backend. Trace IDs in responses always have 32 digits.
//
// params.go parses the requests of both versions, find and search call the querier, and model.go converts
// traces to Jaeger's model for JSON and protobuf.
package jaegerapi

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/storage"
)

type api struct {
	fe  *frontend.Frontend
	cfg frontend.Config
	q   frontend.Querier
	ql  frontend.Counter
	now func() time.Time
}

// API is Jaeger's query API, for HTTP and for gRPC.
type API struct {
	api
	handler http.Handler
}

// New returns the API over q.
func New(cfg frontend.Config, q frontend.FullQuerier, o frontend.Options) *API {
	fe := frontend.New(cfg, o)
	a := &API{api: api{fe, cfg, fe.LimitNames(frontend.Instrument(q)), frontend.Instrument(q), time.Now}}
	a.handler = a.fe.Wrap("jaeger", a.routes())
	return a
}

// ServeHTTP serves the paths under /api/. Unknown paths get a plain 404.
func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) { a.handler.ServeHTTP(w, r) }

func (a *api) routes() http.Handler {
	mux := http.NewServeMux()
	for pattern, h := range map[string]frontend.Handler{
		"GET /api/services":                      a.services,
		"GET /api/services/{service}/operations": a.serviceOperations,
		"GET /api/services/{rest...}":            a.slashedOperations,
		"GET /api/operations":                    a.operations,
		"GET /api/traces":                        a.traces,
		"GET /api/traces/{id}":                   a.trace,
		"GET /api/dependencies":                  a.dependencies,
		"GET /api/metrics/calls":                 a.monitor(&monitoredCalls),
		"GET /api/metrics/errors":                a.monitor(&monitoredErrors),
		"GET /api/metrics/latencies":             a.monitor(&monitoredLatencies),
		"GET /api/metrics/minstep":               a.minStep,
		"POST /api/archive/{id}":                 a.archiveTrace,
		"POST /api/transform":                    a.transform,
		"GET /api/v3/services":                   a.v3Services,
		"GET /api/v3/operations":                 a.v3Operations,
		"GET /api/v3/trace-summaries":            a.v3Summaries,
		"GET /api/v3/traces":                     a.v3Traces,
		"POST /api/v3/trace-summaries":           a.v3Summaries,
		"POST /api/v3/traces":                    a.v3Traces,
		"GET /api/v3/spans":                      a.v3Spans,
		"POST /api/v3/spans":                     a.v3Spans,
		"GET /api/v3/dependencies":               a.v3Dependencies,
		"GET /api/v3/capabilities":               a.v3Capabilities,
		"GET /api/v3/traces/{id}":                a.v3Trace,
	} {
		fail := writeError
		if strings.Contains(pattern, " /api/v3/") {
			fail = writeErrorV3
		}
		mux.HandleFunc(pattern, a.fe.Handle(pattern, h, fail))
	}
	return mux
}

func (a *api) services(w http.ResponseWriter, r *http.Request) error {
	list, c, err := a.q.Services(r.Context(), frontend.TenantOf(r))
	if err != nil {
		return err
	}
	e := beginEnvelope(w, &c)
	e.strings(list)
	e.endEnvelope(len(list), listErrors(r, &c))
	return nil
}

// slashedOperations is serviceOperations for clients that do not escape a slash in the name, such as Grafana.
func (a *api) slashedOperations(w http.ResponseWriter, r *http.Request) error {
	service, ok := strings.CutSuffix(r.PathValue("rest"), "/operations")
	if !ok {
		http.NotFound(w, r)
		return nil
	}
	r.SetPathValue("service", service)
	return a.serviceOperations(w, r)
}

func (a *api) serviceOperations(w http.ResponseWriter, r *http.Request) error {
	var ops []storage.Operation
	var c storage.Completeness
	for _, service := range possibleNames(r.PathValue("service")) {
		var err error
		if ops, c, err = a.q.Operations(r.Context(), frontend.TenantOf(r), service); err != nil {
			return err
		}
		if len(ops) > 0 {
			break
		}
	}
	var names []string
	for _, o := range ops { // sorted by name
		if len(names) == 0 || names[len(names)-1] != o.Name {
			names = append(names, o.Name)
		}
	}
	e := beginEnvelope(w, &c)
	e.strings(names)
	e.endEnvelope(len(names), listErrors(r, &c))
	return nil
}

// possibleNames returns the names that a path segment may stand for, starting with the segment itself.
// Some clients escape names twice, or encode a space as a plus sign.
func possibleNames(name string) []string {
	list := []string{name}
	for _, unescape := range []func(string) (string, error){url.PathUnescape, url.QueryUnescape} {
		if s, err := unescape(name); err == nil && !slices.Contains(list, s) {
			list = append(list, s)
		}
	}
	return list
}

// operation is a span name and kind as Jaeger's clients see it.
type operation struct{ name, kind string }

// listOperations returns the distinct operations, filtered by kind unless that is empty. Operations that
// have no kind get the kind given in without. ops must be sorted by name.
func listOperations(ops []storage.Operation, kind, without string) []operation {
	out := make([]operation, 0, len(ops))
	first := 0 // the first entry of out with the current name
	for i, o := range ops {
		if i > 0 && o.Name != ops[i-1].Name {
			first = len(out)
		}
		op := operation{o.Name, cmp.Or(kindName(int32(o.Kind)), without)}
		if (kind == "" || op.kind == kind) && !slices.Contains(out[first:], op) {
			out = append(out, op)
		}
	}
	return out
}

func (a *api) operations(w http.ResponseWriter, r *http.Request) error {
	v := r.URL.Query()
	service := v.Get("service")
	if service == "" {
		return frontend.BadParam("service", "is required")
	}
	ops, c, err := a.q.Operations(r.Context(), frontend.TenantOf(r), service)
	if err != nil {
		return err
	}
	list := listOperations(ops, strings.ToLower(v.Get("spanKind")), "")
	e := beginEnvelope(w, &c)
	e.operations(list)
	e.endEnvelope(len(list), listErrors(r, &c))
	return nil
}

func (a *api) trace(w http.ResponseWriter, r *http.Request) error {
	id, form, err := byID(r)
	if err != nil {
		return err
	}
	t, c, err := a.q.Trace(r.Context(), frontend.TenantOf(r), id, storage.TimeRange{})
	if err == nil && t == nil {
		frontend.SetCompleteness(w.Header(), &c)
		err = frontend.NotFoundError(&c)
	}
	if err != nil {
		return err
	}
	notes := []string{frontend.IncompleteMessage(&c), a.fe.LargeTraceWarning(w.Header(), frontend.TenantOf(r), t)}
	e := beginEnvelope(pretty(w, form.pretty), &c)
	e.Array()
	e.trace(t, form.raw, notes...)
	e.EndArray()
	e.endEnvelope(0, incompleteErrors(&c))
	return nil
}

func (a *api) traces(w http.ResponseWriter, r *http.Request) error {
	v := r.URL.Query()
	req, err := legacyRequest(v, a.cfg, a.now())
	if err != nil {
		return err
	}
	whole, ids, c, err := a.find(r.Context(), frontend.TenantOf(r), req)
	if err != nil {
		return err
	}
	errs := incompleteErrors(&c)
	found := 0
	e := beginEnvelope(pretty(w, req.pretty), &c)
	e.Array()
	for i, t := range whole {
		if t == nil {
			if len(req.ids) > 0 { // a search result may have been deleted since, which is not an error
				errs = append(errs, apiError{msg: "trace not found", traceID: ids[i].String()})
			}
			continue
		}
		e.trace(t, req.raw)
		whole[i] = nil // free memory
		found++
	}
	e.EndArray()
	e.endEnvelope(found, errs)
	return nil
}

// incompleteErrors returns the error entry of an incomplete answer.
func incompleteErrors(c *storage.Completeness) []apiError {
	if msg := frontend.IncompleteMessage(c); msg != "" {
		return []apiError{{msg: msg}}
	}
	return nil
}

// listErrors returns the error entries of a list that may be incomplete or truncated.
func listErrors(r *http.Request, c *storage.Completeness) []apiError {
	errs := incompleteErrors(c)
	if msg := frontend.Truncated(r.Context()); msg != "" {
		errs = append(errs, apiError{msg: msg})
	}
	return errs
}
