package frontend

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// A direct link counts the spans of one service whose parent span belongs to another service. The rollups
// of the service graph cannot give this number: they route a message through its queue, and they also
// count span links, clients without a server span, and errors of the client. So direct links come from a
// TraceQL query, which reads spans, and so may cover only the newest part of a range.

// Links selects the kind of links that a dependency request returns.
type Links string

// The values of the parameter links.
const (
	AllLinks    Links = "all"    // direct links, and the graph's edges between all other pairs of nodes
	DirectLinks Links = "direct" // from the service of a parent span to the service of its child
	GraphLinks  Links = "graph"  // the edges of the service graph
)

// ParseLinks reads the parameter links. An empty value gives def.
func ParseLinks(value string, def Links) (Links, error) {
	switch l := Links(strings.ToLower(strings.TrimSpace(value))); l {
	case "":
		return def, nil
	case AllLinks, DirectLinks, GraphLinks:
		return l, nil
	}
	return "", BadParam("links", "%.40q: want %s, %s or %s", value, AllLinks, DirectLinks, GraphLinks)
}

const (
	parentServiceAttr = "parent.resource.service.name"
	serviceAttr       = "resource.service.name"
	statusAttr        = "status"
	directLinksQuery  = "{ nestedSetParent > 0 } | count_over_time() by (" + parentServiceAttr + ", " + serviceAttr + ", " + statusAttr + ")"
)

// newestDirectLinks is directLinks for as much of the range as the budgets allow.
func (f *Frontend) newestDirectLinks(ctx context.Context, ql TraceQL, id tenant.ID, r GraphRequest) (*Graph, error) {
	end := time.Unix(0, int64(r.End))
	return Farthest(ctx, f.Reach(ql, id, end.Add(-r.Back), end), func(ctx context.Context, most time.Duration) (*Graph, *storage.Completeness, error) {
		newest := r
		newest.Back = min(r.Back, cmp.Or(most, r.Back))
		g, err := directLinks(ctx, ql, id, newest)
		if err != nil {
			return nil, nil, err
		}
		return g, &g.Completeness, nil
	})
}

// directLinks counts the direct links in a range. Its edges have no durations.
func directLinks(ctx context.Context, ql TraceQL, id tenant.ID, r GraphRequest) (*Graph, error) {
	text := directLinksQuery
	if r.Weighted {
		text += " with (extrapolate=true)"
	}
	query, err := traceql.Parse(text)
	if err != nil {
		return nil, err
	}
	a, err := ql.QueryMetrics(ctx, id, &traceql.MetricsRequest{
		Query: query, Start: r.start(), End: OpenEnd(r.End, time.Now()), Instant: true, MaxSeries: math.MaxInt32,
	})
	if err != nil {
		return nil, err
	}
	g := &Graph{Lookback: r.Back, DirectLookback: r.Back, Counted: r.Back, Completeness: a.Completeness.Completeness}
	places := map[rollups.Key]int{}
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
			if e.Calls += p.Value; failed {
				e.Errors += p.Value
			}
		}
	}
	sortEdges(g.Edges)
	return g, nil
}

// edgeOf reads the labels of a series of directLinksQuery. Labels without a value are missing.
func edgeOf(labels []traceql.Attribute) (k rollups.Key, failed bool) {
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

// addDirectLinks puts the direct links of r into its service graph g. A direct link replaces the graph's
// edges between the same two services.
//
// A request that the rollups can answer must not fail because reading spans costs more. If that hits a
// limit, or needs more than half of the remaining time, g keeps its edges and DirectLookback stays 0.
func (f *Frontend) addDirectLinks(ctx context.Context, q Counter, id tenant.ID, r GraphRequest, g *Graph) error {
	recent := r
	if most := cmp.Or(f.MaxMetricsRange(id), plan.UsualRange); r.Back > most {
		// The older part comes from the rollups, so the two parts must meet at a whole minute.
		recent.Back = most
		recent.Back -= time.Duration((uint64(time.Minute) - recent.start()%uint64(time.Minute)) % uint64(time.Minute))
		if recent.Back <= 0 {
			return nil
		}
	}
	limited := ctx
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		limited, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	direct, err := directLinks(limited, q, id, recent)
	if err == nil && len(direct.Failed) > len(g.Failed) {
		err = errors.New(IncompleteMessage(&direct.Completeness))
	}
	if err != nil {
		if ctx.Err() != nil {
			return err
		}
		if f.opts.Metrics.logLimit.Allow(string(id) + " direct links") {
			f.opts.Logger.Warn("dependencies are returned without direct links", "tenant", id, "err", err)
		}
		return nil
	}
	if direct.Estimated { // retention rules have removed spans, which the graph's edges still count exactly
		exact := map[servicePair]bool{}
		for i := range g.Edges {
			exact[pairOf(&g.Edges[i])] = true
		}
		if direct.Edges = slices.DeleteFunc(direct.Edges, func(e Edge) bool { return exact[pairOf(&e)] }); len(direct.Edges) == 0 {
			return nil
		}
	}
	g.DirectLookback, g.Completeness = recent.Back, storage.MergeCompleteness(&g.Completeness, &direct.Completeness)
	links := make(map[servicePair]*Edge, len(direct.Edges))
	for i := range direct.Edges {
		links[pairOf(&direct.Edges[i])] = &direct.Edges[i]
	}
	if from, to := rollups.OfNanos(r.start()), rollups.OfNanos(recent.start()); from < to {
		older, err := q.Rollups(ctx, id, r.rollups(from, to, false))
		if err != nil {
			return err
		}
		g.Completeness = storage.MergeCompleteness(&g.Completeness, &older.Completeness)
		for i := range older.Series {
			if e := (Edge{older.Series[i].Key, older.Series[i].Total()}); links[pairOf(&e)] != nil {
				links[pairOf(&e)].Add(&e.Point)
			}
		}
	}
	g.Edges = slices.DeleteFunc(g.Edges, func(e Edge) bool {
		link := links[pairOf(&e)]
		if link != nil {
			link.Durations.Add(&e.Durations)
			link.ClientDurations.Add(&e.ClientDurations)
		}
		return link != nil
	})
	g.Edges = append(g.Edges, direct.Edges...)
	sortEdges(g.Edges)
	return nil
}

// servicePair has the names of a calling and a called service.
type servicePair struct{ client, server string }

// pairOf returns the services that an edge connects, or the zero value if one end is not a service. An
// external node is a service whose span is missing.
func pairOf(e *Edge) servicePair {
	if !isService(e.Client) || !isService(e.Server) {
		return servicePair{}
	}
	return servicePair{e.Client.Name, e.Server.Name}
}

func isService(n rollups.Node) bool { return n.Kind == rollups.Service || n.Kind == rollups.External }

func sortEdges(edges []Edge) {
	slices.SortFunc(edges, func(a, b Edge) int { return a.Compare(&b.Key) })
}
