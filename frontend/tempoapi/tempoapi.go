// Package tempoapi serves Tempo's query API: traces by ID, TraceQL searches and metrics, tags and their
// values. Grafana, Kiali and language models (package mcpapi) use it.
//
// A route is an endpoint: a function that reads the parameters of a request and asks the querier. The same
// function answers over HTTP (http.go) and as a stream over gRPC (stream.go). Package tempopb encodes the
// answer as JSON or protobuf.
//
// JSON follows gogo's jsonpb: camelCase names, zero values left out, 64-bit integers as strings, enums by
// name, bytes (so IDs of whole traces too) in base64. Errors are plain text.
package tempoapi

import (
	"fmt"
	"net/http"
	"runtime"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/jsonenc"
	"github.com/clewtrace/clew/frontend/mcpapi"
	"github.com/clewtrace/clew/storage/rollups"
)

type api struct {
	cfg frontend.Config
	fe  *frontend.Frontend
	q   frontend.Querier
	ql  frontend.TraceQL
	// rollups covers all environments.
	rollups rollups.Source
	now     func() time.Time
}

// API is Tempo's API, for HTTP and for gRPC.
type API struct {
	api
	handler http.Handler
}

// New returns the API over q and ql.
func New(cfg frontend.Config, q frontend.Querier, ql frontend.TraceQL, o frontend.Options) *API {
	fe := frontend.New(cfg, o)
	counter := frontend.Instrument(ql)
	a := &API{api: api{cfg, fe, fe.LimitNames(frontend.Instrument(q)), frontend.InEnvironment(counter), counter, time.Now}}
	mux := http.NewServeMux()
	for pattern, h := range map[string]frontend.Handler{
		"GET /api/traces/{id}":            a.traceV1,
		"GET /api/v2/traces/{id}":         a.traceV2,
		"GET /api/search":                 a.answer(search),
		"GET /api/search/tags":            a.answer(tagNames),
		"GET /api/v2/search/tags":         a.answer(tagNamesV2),
		"GET /api/search/tag/{tag...}":    a.answer(tagValues),
		"GET /api/v2/search/tag/{tag...}": a.answer(tagValuesV2),
		"GET /api/metrics/query_range":    a.answer(metricsRange),
		"GET /api/metrics/query":          a.answer(metricsInstant),
		"GET /status/services":            a.services,
	} {
		mux.HandleFunc(pattern, a.fe.Handle(pattern, h, http.Error))
	}
	mux.HandleFunc("GET /api/echo", a.fe.PublicRoute("GET /api/echo", echo))
	mux.HandleFunc("GET /api/status/buildinfo", a.fe.PublicRoute("GET /api/status/buildinfo", a.buildInfo))
	h := a.fe.Wrap("tempo", mux)
	if o.Own != nil {
		both := http.NewServeMux()
		both.Handle("/api/clew/", o.Own)
		both.Handle("/", h)
		h = both
	}
	if cfg.MCP {
		h = withMCP(h, o.Version, cfg)
	}
	a.handler = frontend.StripBasePath(cfg.TempoPrefix, h)
	return a
}

// withMCP adds the MCP endpoint, whose tools send requests to h. The endpoint itself is outside
// frontend.Wrap, because it would otherwise take a concurrency slot in addition to its queries.
func withMCP(h http.Handler, version string, cfg frontend.Config) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/api/mcp", mcpapi.New(h, version, cfg))
	mux.Handle("/", h)
	return mux
}

// ServeHTTP serves the paths under /api/, and /status/services. Unknown paths get a plain 404.
func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) { a.handler.ServeHTTP(w, r) }

// services lists the names of services, for Kiali.
func (a *api) services(w http.ResponseWriter, r *http.Request) error {
	list, c, err := a.q.Services(r.Context(), frontend.TenantOf(r))
	if err != nil {
		return err
	}
	frontend.SetCompleteness(w.Header(), &c)
	w.Header().Set("Content-Type", typeJSON)
	e := jsonenc.New(w)
	e.Array()
	for _, s := range list {
		e.Str(s)
	}
	e.EndArray()
	e.Close()
	return nil
}

func echo(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	fmt.Fprint(w, "echo")
}

// apiVersion is the Tempo version whose API Clew implements. Clients use it to detect features.
const apiVersion = "3.1.0"

// fullVersion returns apiVersion with Clew's version as SemVer build metadata, which allows only letters,
// digits, dots and hyphens.
func fullVersion(own string) string {
	return strings.TrimSuffix(apiVersion+"+clew."+strings.Map(func(r rune) rune {
		if r < '0' && r != '-' && r != '.' || r > '9' && r < 'A' || r > 'Z' && r < 'a' || r > 'z' {
			return '-'
		}
		return r
	}, own), ".")
}

func (a *api) buildInfo(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", typeJSON)
	revision, date := a.fe.Revision()
	e := jsonenc.New(w)
	e.Object()
	for _, kv := range [][2]string{
		{"version", fullVersion(a.fe.Version())}, {"revision", revision}, {"branch", ""}, {"buildDate", date}, {"buildUser", ""}, {"goVersion", runtime.Version()},
	} {
		e.Key(kv[0])
		e.Str(kv[1])
	}
	e.EndObject()
	e.Close()
}
