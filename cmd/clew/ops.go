package main

import (
	"context"
	"fmt"
	"net/http"
	"net/http/pprof"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/clewtrace/clew/cmd/internal/buildinfo"
	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/cmd/internal/loglevel"
	"github.com/clewtrace/clew/cmd/internal/pages"
	"github.com/clewtrace/clew/cmd/internal/status"
	"github.com/clewtrace/clew/cmd/internal/warnings"
	"github.com/clewtrace/clew/frontend/deletions"
	"github.com/clewtrace/clew/frontend/tempoapi"
	"github.com/clewtrace/clew/internal/cluster/ring"
)

// ops serves the operational endpoints. They expose the names and sizes of tenants, but never the contents
// of spans.
type ops struct {
	*process
	api    http.Handler // the HTTP API on the same port, or nil
	stream http.Handler // the gRPC API on the same port
}

// endpoint is an operational route other than a status page.
type endpoint struct {
	of                  ring.Roles // served if the process has any of these roles
	method, path, about string
	handler             http.Handler
}

// openOps opens the port for the operational endpoints, unless the frontend or the gateway has done so.
func (p *process) openOps(context.Context) error {
	if p.hasRole(ring.Frontend) || p.roles == ring.Gateway { // these open their own
		return nil
	}
	return p.openHTTP("/metrics, /status", "ports.tempo", p.c.Ports.Tempo, newOpsHandler(&ops{process: p}))
}

// endpoints returns the operational routes of this process, in the order that /status lists them.
func (o *ops) endpoints() []endpoint {
	level := loglevel.Handler(o.level, o.log)
	all := []endpoint{
		{config.AllRoles, "GET", "/ready", "Readiness. A standalone process is ready once its ports are open. In a ring it may report not ready, so that clients use another process. The text names any problem, and says whether the WAL is being replayed. With ?for=write or ?for=read, it is ready only if it can take spans, or answer queries.", http.HandlerFunc(o.ready)},
		{config.AllRoles, "GET", "/metrics", "Metrics for Prometheus.", promhttp.HandlerFor(o.reg, promhttp.HandlerOpts{Registry: o.reg.Registry, EnableOpenMetrics: true})},
		{ring.Distributor, "GET", "/usage_metrics", "Received bytes by the attributes in limits.ingest.usage_dimensions, for Prometheus.", http.HandlerFunc(o.usageMetrics)},
		{ring.Frontend, "GET", warnings.StoredTenantsPath, "The IDs that logins need to reach all stored data, as JSON. A separate gateway asks for them.", warnings.StoredTenants(o.storedTenants)},
		{ring.Ingester, "POST", "/flush", "Writes all live spans to blocks, and responds when that is done, or with what it could not do.", http.HandlerFunc(o.flush)},
		{config.BlockRoles, "PUT", "/pins/{name}", "Keeps the objects of all blocks that are merged or expire from now on, so that the store can be copied.", o.pins(addPin)},
		{config.BlockRoles, "DELETE", "/pins/{name}", "Removes the pin, so that those objects can be deleted.", o.pins(dropPin)},
		{ring.Frontend, "POST", "/status/queries", "Cancels a query: curl -X POST -d id=7. Its client gets an error that says so.", http.HandlerFunc(o.cancelQuery)},
		{ring.Frontend, "GET", "/api/overrides", "The overrides of the tenant in X-Scope-OrgID, as JSON with an ETag. With ?scope=merged: all effective limits.", http.HandlerFunc(o.overrides)},
		{ring.Frontend, "POST", "/api/overrides", "Replaces the overrides. If-Match must have their current ETag.", http.HandlerFunc(o.overrides)},
		{ring.Frontend, "PATCH", "/api/overrides", "Changes some overrides, and removes those that are set to null.", http.HandlerFunc(o.overrides)},
		{ring.Frontend, "DELETE", "/api/overrides", "Removes all overrides of the tenant.", http.HandlerFunc(o.overrides)},
		{ring.Ingester, "POST", "/ring/prepare-shutdown", "Permanently removes this ingester from the cluster, so that it gets no new spans. Responds when all of its spans are in blocks and it can be stopped.", http.HandlerFunc(o.prepareShutdown)},
		{config.AllRoles, "POST", "/ring/forget", "Removes a dead ingester from the ring: curl -X POST -d name=ingester-2. With spans=lost, queries also stop reporting its spans as missing.", http.HandlerFunc(o.forget)},
		{ring.Compactor, "POST", "/clock/confirm", "Confirms that the clock is right after it has jumped ahead, or after a long outage. Data in a local store then expires by the new time.", http.HandlerFunc(o.confirmClock)},
		{config.AllRoles, "GET", "/log_level", "The least severe level that is logged.", level},
		{config.AllRoles, "PUT", "/log_level", "Changes the log level until the process exits: curl -X PUT -d debug.", level},
		{config.AllRoles, "POST", "/log_level", "The same, with the parameter log_level=debug.", level},
		{config.AllRoles, "GET", "/debug/pprof/", "Profiles for go tool pprof.", http.HandlerFunc(pprof.Index)},
	}
	return slices.DeleteFunc(all, func(e endpoint) bool { return !o.hasRole(e.of) })
}

// newOpsHandler serves the operational endpoints, and o.api if it is set.
func newOpsHandler(o *ops) http.Handler {
	mux := http.NewServeMux()
	if o.api != nil {
		mux.Handle("/", o.api)
		mux.Handle("POST /"+tempoapi.StreamingService+"/", o.stream)
		mux.Handle("POST /"+deletions.TempoService+"/", o.stream)
	}
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Location", "status") // relative, because a proxy may add a prefix
		w.WriteHeader(http.StatusSeeOther)
	})
	for _, e := range o.endpoints() {
		mux.Handle(e.method+" "+e.path, e.handler)
	}
	mux.HandleFunc("GET /debug/pprof/cmdline", o.commandLine)
	mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("GET /debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("GET /debug/pprof/trace", pprof.Trace)
	status.New(version, o.pages(time.Now())).Register(mux)
	return mux
}

// pages returns the pages of /status. The components that they show must have been built.
func (o *ops) pages(started time.Time) []status.Page {
	shown := &pages.Process{
		Config: o.c, Roles: o.roles, Build: buildinfo.Read(version), Memory: o.memory, Level: o.level, Registry: o.reg, Ports: o.openPorts, Readiness: o.readiness, Warnings: o.warnings.All,
		Writes: o.writes, Limits: o.limits, Cache: o.cache, Blocks: o.blocks, Ingester: o.ingester, Compactor: o.compactor, Queries: o.queries,
	}
	if o.cluster != nil {
		shown.Ring = o.cluster.ring
	}
	for _, e := range o.endpoints() {
		shown.Endpoints = append(shown.Endpoints, pages.Endpoint{Method: e.method, Path: e.path, About: e.about})
	}
	return shown.Pages(started)
}

func (o *ops) openPorts() (open []pages.Port) {
	for _, d := range o.listeners {
		open = append(open, pages.Port{Name: d.name, Key: d.key, Address: d.socket.Addr().String()})
	}
	if o.cluster != nil {
		open = append(open, pages.Port{Name: "Gossip of the ring", Key: "ring.port", Address: o.cluster.ring.Address()})
	}
	return open
}

func (o *ops) flush(w http.ResponseWriter, r *http.Request) {
	if err := o.ingester.Flush(r.Context()); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintln(w, "all that was pushed before is in blocks")
}

// cancelQuery cancels the query named by the parameter id.
func (o *ops) cancelQuery(w http.ResponseWriter, r *http.Request) {
	r.Body = http.MaxBytesReader(w, r.Body, 1<<10)
	id, err := strconv.ParseUint(r.FormValue("id"), 10, 64)
	if err != nil {
		http.Error(w, "parameter id: want the number of a query, as listed at GET /status/queries", http.StatusBadRequest)
		return
	}
	if !o.queries.Cancel(id) {
		http.Error(w, fmt.Sprintf("no query %d runs", id), http.StatusNotFound)
		return
	}
	o.log.Info("query canceled", "id", id, "client", r.RemoteAddr)
	fmt.Fprintf(w, "query %d is canceled\n", id)
}
