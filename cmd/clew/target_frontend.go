package main

import (
	"context"
	"net/http"
	"path"
	"strings"
	"time"

	"github.com/clewtrace/clew/cmd/internal/buildinfo"
	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/clewapi"
	"github.com/clewtrace/clew/frontend/dispatch"
	"github.com/clewtrace/clew/frontend/jaegerapi"
	"github.com/clewtrace/clew/frontend/promapi"
	"github.com/clewtrace/clew/frontend/records"
	"github.com/clewtrace/clew/frontend/tempoapi"
	"github.com/clewtrace/clew/frontend/zipkinapi"
	"github.com/clewtrace/clew/internal/cluster/logouts"
	"github.com/clewtrace/clew/storage/tenant"
)

// fullQuerier returns the local querier or, in a cluster, a dispatcher to all queriers.
func (p *process) fullQuerier() frontend.FullQuerier {
	if p.cluster == nil {
		return p.querier
	}
	pool := dispatch.NewPool(p.c.Frontend.Queriers, p.cluster.net, p.cluster.queriers, p.cluster.died)
	p.atEnd(func() error { pool.Close(); return nil })
	return dispatch.New(p.c.Frontend.Queriers, pool.Workers, dispatch.Options{Metrics: p.c.Querier.MetricsOptions(), MaxMemoryBytes: p.c.Querier.MaxMemoryBytes,
		TablesDiffer: p.cluster.tablesDiffer, Unfit: p.cluster.unfitQueriers, Logger: p.component("frontend"), Registerer: p.reg})
}

// buildFrontend builds the UI and the Jaeger, Zipkin, Tempo and Prometheus APIs, and opens their ports.
func (p *process) buildFrontend(context.Context) error {
	p.queries = frontend.NewQueries(p.limits)
	build := buildinfo.Read(version)
	o := frontend.Options{Logger: p.component("frontend"), Metrics: frontend.NewMetrics(p.reg), Queries: p.queries, Multitenancy: p.c.Multitenancy, Limits: p.limits, Memory: p.queryMemory(), MaxMetricsRange: p.c.Querier.MaxMetricsRange,
		Ready: (&ops{process: p}).readiness, Version: build.Version, Revision: build.Revision, Time: build.Time}
	o.Retention = func(id tenant.ID) time.Duration {
		if spans := p.c.Compactor.RetentionOf(id); spans > 0 {
			return max(spans, p.c.Compactor.RollupRetentionOf(id))
		}
		return 0
	}
	if p.querier != nil {
		o.Prefetch = p.blocks.Prefetch
	}
	kept := p.withArchive(p.fullQuerier())
	withRecords := records.Attach(kept)
	q := frontend.WithLimits(withRecords, o)
	o.Archive = kept.Archive
	deletionAPI := p.deletionAPI()
	o.Own = deletionAPI.Mount(p.clewAPI(q, kept, o))
	jaeger := jaegerapi.New(p.c.Frontend, q, o)
	tempo := tempoapi.New(p.c.Frontend, q, q, o)
	tempoHTTP := traceQueries(p.tracing, "tempo", tempo)
	app, err := p.c.WebApp(traceQueries(p.tracing, "jaeger", jaeger), build.Version, p.component("ui"))
	if err != nil {
		return err
	}
	zipkin := traceQueries(p.tracing, "zipkin", zipkinapi.New(p.c.Frontend, q, o))
	streams := frontend.OverHTTP(p.c.Frontend, jaeger.NewGRPCServer(traceStreams(p.tracing, "jaeger_grpc")))
	prom := traceQueries(p.tracing, "prometheus", p.prometheusAPI(q, o))
	app = mountAPI(app, clewapi.Prefix, traceQueries(p.tracing, "clew", o.Own), p.c.UI.BasePath)
	app = mountAPI(app, "/tempo/api", http.StripPrefix("/tempo", tempoHTTP), p.c.UI.BasePath)
	app = mountAPI(withProxiedAPIs(app, streams, zipkin), promapi.Prefix, prom, p.c.UI.BasePath)
	ended := logouts.NewCache(p.storedLogouts(), p.component("frontend"))
	if err := p.openHTTP("UI, Jaeger query API", "ports.jaeger", p.c.Ports.Jaeger, withLogouts(app, ended.Exchange)); err != nil {
		return err
	}
	if port := p.c.Ports.JaegerQueryGRPC; port >= 0 {
		if err := p.openGRPC("Jaeger query API, gRPC", "ports.jaeger_query_grpc", port, jaeger.NewGRPCServer(traceStreams(p.tracing, "jaeger_grpc"))); err != nil {
			return err
		}
	}
	if err := p.openJaegerStorage(streams); err != nil {
		return err
	}
	if p.servesZipkinQueries() {
		if err := p.openZipkin(zipkin); err != nil {
			return err
		}
	}
	h := newOpsHandler(&ops{p, mountAPI(tempoHTTP, promapi.Prefix, prom, p.c.Frontend.TempoPrefix), frontend.OverHTTP(p.c.Frontend, deletionAPI.RegisterTempo(tempo.NewGRPCServer(traceStreams(p.tracing, "tempo_grpc"))))})
	p.local.Jaeger, p.local.JaegerGRPC, p.local.Tempo = app, streams, h
	if err := p.openHTTP("Tempo API, /metrics, /status", "ports.tempo", p.c.Ports.Tempo, withLogouts(h, ended.Exchange)); err != nil {
		return err
	}
	return p.openGRPC("Tempo API, streaming gRPC", "ports.tempo_grpc", p.c.Ports.TempoGRPC, deletionAPI.RegisterTempo(tempo.NewGRPCServer(traceStreams(p.tracing, "tempo_grpc"))))
}

// prometheusAPI returns the handler of the Prometheus API.
func (p *process) prometheusAPI(q frontend.FullQuerier, o frontend.Options) http.Handler {
	return promapi.New(p.c.Frontend, q, o, promapi.Options{Events: p.events(frontend.Instrument(q), o.MaxMetricsRange), Extra: p.ruler.Series(q), Routes: p.rulerRoutes()})
}

// mountAPI routes paths under prefix, or under base plus prefix, to api. All other paths go to other.
func mountAPI(other http.Handler, prefix string, api http.Handler, base string) http.Handler {
	base = strings.TrimRight(path.Clean("/"+base), "/")
	api = frontend.StripBasePath(base, api)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		rest := r.URL.Path
		if strings.HasPrefix(rest, base+"/") {
			rest = rest[len(base):]
		}
		if strings.HasPrefix(rest, prefix+"/") {
			api.ServeHTTP(w, r)
		} else {
			other.ServeHTTP(w, r)
		}
	})
}

// withProxiedAPIs adds two APIs to the UI's port, so that a gateway can proxy them: Jaeger's gRPC API, and
// Zipkin's API under /zipkin/.
func withProxiedAPIs(app, streams, zipkin http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc"):
			streams.ServeHTTP(w, r)
		case strings.HasPrefix(r.URL.Path, "/zipkin/api/"), r.URL.Path == "/zipkin/config.json":
			zipkin.ServeHTTP(w, r)
		default:
			app.ServeHTTP(w, r)
		}
	})
}
