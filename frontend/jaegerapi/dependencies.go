package jaegerapi

import (
	"context"
	"net/http"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// dependencies returns links in Jaeger's format. details=true adds errors and latencies. Only the service
// graph has latencies, so it is the default then.
func (a *api) dependencies(w http.ResponseWriter, r *http.Request) error {
	v := r.URL.Query()
	req, err := frontend.GraphParams(v, a.now())
	if err == nil {
		req.Durations, err = frontend.BoolParam(v, "details")
	}
	links := frontend.AllLinks
	if req.Durations {
		links = frontend.GraphLinks
	}
	if err == nil {
		req.Links, err = frontend.ParseLinks(v.Get("links"), links)
	}
	if err != nil {
		return err
	}
	got, err := a.fe.Graph(r.Context(), a.ql, frontend.TenantOf(r), req)
	if err != nil {
		return err
	}
	got.SetLookback(w.Header())
	var edges []frontend.Edge
	var dependencies []frontend.Dependency
	if req.Durations {
		edges = a.fe.Edges(r.Context(), got)
	} else {
		dependencies = a.fe.Dependencies(r.Context(), got)
	}
	e := beginEnvelope(w, &got.Completeness)
	e.Array()
	for i := range edges {
		e.edge(&edges[i], got.Counted.Seconds())
	}
	for _, d := range dependencies {
		e.beginDependency(d.Parent, d.Child, d.Calls)
		e.EndObject()
	}
	e.EndArray()
	e.endEnvelope(len(edges)+len(dependencies), listErrors(r, &got.Completeness))
	return nil
}

// graphBetween returns the graph of a time range. links is the value of the parameter links.
func (a *api) graphBetween(ctx context.Context, id tenant.ID, start, end uint64, links string) (*frontend.Graph, error) {
	if end <= start {
		return nil, frontend.BadParam("end_time", "must be after start_time")
	}
	kinds, err := frontend.ParseLinks(links, frontend.AllLinks)
	if err != nil {
		return nil, err
	}
	return a.fe.Graph(ctx, a.ql, id, frontend.GraphRequest{End: end, Back: time.Duration(end - start), Links: kinds})
}

func (a *api) v3Graph(r *http.Request) (*frontend.Graph, error) {
	v := r.URL.Query()
	start, hasStart, err := v3Time(v, "startTime", "start_time")
	if err != nil {
		return nil, err
	}
	end, hasEnd, err := v3Time(v, "endTime", "end_time")
	if err != nil {
		return nil, err
	}
	if !hasStart || !hasEnd {
		return nil, frontend.BadParam("startTime", "and endTime are required")
	}
	return a.graphBetween(r.Context(), frontend.TenantOf(r), start, end, v.Get("links"))
}

func (a *api) v3Dependencies(w http.ResponseWriter, r *http.Request) error {
	got, err := a.v3Graph(r)
	if err != nil {
		return err
	}
	got.SetLookback(w.Header())
	dependencies := a.fe.Dependencies(r.Context(), got)
	e := beginV3(w, &got.Completeness, "dependencies")
	e.Array()
	for _, d := range dependencies {
		e.Object()
		e.Key("parent")
		e.Str(d.Parent)
		e.Key("child")
		e.Str(d.Child)
		e.Key("callCount")
		e.UintString(d.Calls) // protobuf's JSON has 64-bit integers as strings
		e.EndObject()
	}
	e.EndArray()
	e.endV3()
	return nil
}

func (e encoder) beginDependency(parent, child string, calls uint64) {
	e.Object()
	e.Key("parent")
	e.Str(parent)
	e.Key("child")
	e.Str(child)
	e.Key("callCount")
	e.Uint(calls)
}

// edge writes an edge with its details. seconds is the time over which it was counted.
func (e encoder) edge(d *frontend.Edge, seconds float64) {
	e.beginDependency(d.Client.Name, d.Server.Name, frontend.WholeCalls(d.Calls))
	e.Key("errorCount")
	e.Uint(frontend.WholeCalls(d.Errors))
	e.Key("callsPerSecond")
	e.Float(d.Calls / seconds)
	e.Key("parentKind")
	e.Str(d.Client.Kind.String())
	e.Key("childKind")
	e.Str(d.Server.Kind.String())
	e.Key("connectionType")
	e.Str(string(d.Connection))
	e.latency("clientSeconds", &d.ClientDurations)
	e.latency("serverSeconds", &d.Durations)
	e.EndObject()
}

// latency writes the latencies that one side of an edge measured, if there are any.
func (e encoder) latency(key string, h *rollups.Histogram) {
	n := h.Count()
	if n == 0 {
		return
	}
	e.Key(key)
	e.Object()
	e.Key("count")
	e.Uint(frontend.WholeCalls(n))
	e.Key("mean")
	e.Float(h.Seconds() / n)
	for _, q := range []struct {
		key   string
		share float64
	}{{"p50", .5}, {"p95", .95}, {"p99", .99}} {
		e.Key(q.key)
		e.Float(h.Quantile(q.share))
	}
	e.EndObject()
}
