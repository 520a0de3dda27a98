// Package clewapi serves Clew's own API under /api/clew/. It answers on-call questions that Tempo's and
// Jaeger's APIs do not cover. The web app, alerts and language models (package mcpapi) use it.
//
// Responses are JSON with camelCase names. Times are Unix milliseconds, durations are seconds, and IDs are
// hexadecimal. An error is {"error": "what to do"}. An incomplete response says what is missing in the
// Clew-Completeness header and in its "incomplete" field.
//
// All endpoints are built on frontend.FullQuerier, so its limits, tenant isolation and redaction apply
// here too. That querier also restricts them to the environment that a request selects.
package clewapi

import (
	"cmp"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/errorgroups"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/apispec"
	"github.com/clewtrace/clew/frontend/incidents"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/frontend/records"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/tenant"
)

// Prefix is the path prefix of every route.
const Prefix = "/api/clew"

type api struct {
	cfg    frontend.Config
	fe     *frontend.Frontend
	q      frontend.FullQuerier
	now    func() time.Time
	record Record // may be nil
	// joined is errorgroups.Request.Cache and breakdown.Request.Cache. It also has the directories of namespaces.
	joined *cache.Cache
	// objectives may be nil.
	objectives Objectives
}

// endpoint handles a tenant's request. It returns a value that embeds answer and is encoded with
// encoding/json.
type endpoint func(a *api, r *http.Request, t tenant.ID) (answerer, error)

// Route is an additional route that needs more than queries, so the process supplies its handler. Its
// result is encoded like that of an endpoint.
type Route struct {
	// Pattern is an http.ServeMux pattern that includes Prefix.
	Pattern string
	Answer  func(*http.Request, tenant.ID) (any, error)
	Doc     apispec.Operation
}

// New returns the API over q, with more routes, and without stored findings and SLOs.
func New(cfg frontend.Config, q frontend.FullQuerier, o frontend.Options, more ...Route) http.Handler {
	return NewWithRecord(nil, nil, cfg, q, o, more...)
}

// NewWithRecord is New with stored findings and SLOs.
func NewWithRecord(record Record, objectives Objectives, cfg frontend.Config, q frontend.FullQuerier, o frontend.Options, more ...Route) http.Handler {
	a := &api{cfg, frontend.New(cfg, o), frontend.InEnvironment(frontend.Instrument(q)), time.Now, record,
		cache.New(int64(memory.Fit(errorgroups.CacheBytes)), nil), objectives}
	if record != nil {
		more = append(more, a.incidentRoutes()...)
	}
	return a.handler(more)
}

func (a *api) handler(more []Route) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc(documentRoute, a.fe.PublicRoute(documentRoute, serveDocument))
	for _, route := range append(a.ownRoutes(), more...) {
		mux.HandleFunc(route.Pattern, a.fe.Route(route.Pattern, func(w http.ResponseWriter, r *http.Request) { a.serve(w, r, route) }))
	}
	return a.fe.Wrap("clew", mux)
}

func (a *api) serve(w http.ResponseWriter, r *http.Request, route Route) {
	r = r.WithContext(records.Without(r.Context())) // the few routes that need log records ask for them
	value, err := route.Answer(a.withStoredNames(r), frontend.TenantOf(r))
	var body []byte
	code := http.StatusOK
	if err == nil {
		if v, ok := value.(answerer); ok {
			v.base().finish(w.Header())
			code = cmp.Or(v.base().status, code)
		}
		body, err = json.Marshal(value)
	}
	if err == nil {
		err = memory.Of(r.Context()).Keep(int64(cap(body)))
	}
	if err != nil {
		var msg string
		code, msg = a.fe.Status(r, err)
		frontend.SetErrorHeaders(w.Header(), r, err)
		body, _ = json.Marshal(map[string]string{"error": msg}) // strings never fail
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_, _ = w.Write(append(body, '\n')) // the client is gone
}

// answer is embedded in every response and tracks its completeness.
type answer struct {
	// Incomplete says what is missing from the response, or that it is an estimate, in clauses that are separated by
	// semicolons.
	Incomplete string `json:"incomplete,omitempty"`
	// Lacks has the same as Incomplete, with a kind for each entry.
	Lacks        findings.Lacks `json:"lacks,omitempty"`
	completeness storage.Completeness
	status       int             // 0 means 200
	reader       *traffic.Reader // see api.readRoles
}

// answerer is a pointer to a struct that embeds answer.
type answerer interface{ base() *answer }

func (a *answer) base() *answer { return a }

// addCompleteness merges the completeness of one query into the response's.
func (a *answer) addCompleteness(c *storage.Completeness) {
	a.completeness = storage.MergeCompleteness(&a.completeness, c)
}

// addTruncation adds the reasons for which a list was shortened, except "".
func (a *answer) addTruncation(reasons ...string) {
	for _, why := range reasons {
		if why != "" {
			a.Lacks.Add(findings.Lack{Kind: findings.LackTruncated, Text: strings.TrimSuffix(why, ".")}) // lacks are clauses
		}
	}
}

// unlessRefused is for the error of a query that only refines the answer. If a limit has refused it, the answer says
// what it lacks.
func (a *answer) unlessRefused(err error, lacks string) error {
	if refused := new(traceql.RequestError); errors.As(err, &refused) {
		a.addTruncation(lacks + ": " + refused.Error())
		return nil
	}
	return err
}

func (a *answer) finish(h http.Header) {
	a.Lacks = append(incidents.LacksOfSources(a.completeness), a.Lacks...)
	if a.reader != nil && a.reader.Caveat() != "" {
		a.Lacks.Add(findings.Lack{Kind: findings.LackRoles, Text: a.reader.Caveat()})
	}
	a.Incomplete = a.Lacks.String()
	frontend.SetCompleteness(h, &a.completeness)
}
