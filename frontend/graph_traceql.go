package frontend

import (
	"context"
	"math"
	"slices"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/engine/minutes"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	parentServiceAttr = "parent.resource.service.name"
	serviceAttr       = "resource.service.name"
	statusAttr        = "status"
	dependencyQuery   = "{ nestedSetParent > 0 } | count_over_time() by (" + parentServiceAttr + ", " + serviceAttr + ", " + statusAttr + ")"
)

// graphOfTraceQL is the graph while a cluster is updated and its queriers know no minutes: the calls from
// one service to another, without durations, in as much time as a metrics query may ask for.
func (f *Frontend) graphOfTraceQL(ctx context.Context, ql TraceQL, id tenant.ID, r GraphRequest) (*Graph, error) {
	query, err := traceql.Parse(dependencyQuery)
	if err != nil {
		return nil, err
	}
	if most := f.MaxMetricsRange(id); most > 0 {
		r.Back = min(r.Back, most)
	}
	a, err := ql.QueryMetrics(ctx, id, &traceql.MetricsRequest{
		Query: query, Start: r.End - min(r.End, uint64(r.Back)), End: OpenEnd(r.End, time.Now()), Instant: true, MaxSeries: math.MaxInt32,
	})
	if err != nil {
		return nil, err
	}
	g := &Graph{Lookback: r.Back, Counted: r.Back, Completeness: a.Completeness.Completeness}
	places := map[minutes.Key]int{}
	for i := range a.Series {
		k, failed := edgeOf(a.Series[i].Labels)
		if k.Client == k.Server {
			continue
		}
		if _, ok := places[k]; !ok {
			places[k], g.Edges = len(g.Edges), append(g.Edges, Edge{Key: k})
		}
		for _, p := range a.Series[i].Points {
			e := &g.Edges[places[k]]
			if e.Calls += uint64(p.Value); failed {
				e.Errors += uint64(p.Value)
			}
		}
	}
	slices.SortFunc(g.Edges, func(a, b Edge) int { return a.Compare(&b.Key) })
	return g, nil
}

// edgeOf reads the labels of an answer to dependencyQuery, which lacks those without a value.
func edgeOf(labels []traceql.Attribute) (k minutes.Key, failed bool) {
	k.Client.Name, k.Server.Name = trace.UnknownService, trace.UnknownService
	for _, l := range labels {
		switch v := l.Value; {
		case l.Name == statusAttr:
			failed = v.Type == traceql.Status && v.N == int64(ptrace.StatusCodeError)
		case v.Type != traceql.String || v.S == "":
		case l.Name == parentServiceAttr:
			k.Client.Name = v.S
		case l.Name == serviceAttr:
			k.Server.Name = v.S
		}
	}
	return k, failed
}
