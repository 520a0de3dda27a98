package frontend

import (
	"context"
	"errors"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// Graph is the service graph of a time range.
type Graph struct {
	Edges []Edge // sorted by client, then by server
	// Lookback is the length of the requested time range, capped by the tenant's limit.
	Lookback time.Duration
	// DirectLookback is the newest part of Lookback in which direct links were counted; 0 if they were not.
	DirectLookback time.Duration
	// Counted is the length of the whole minutes that the range touches, up to now. Divide calls by it to
	// get a rate.
	Counted time.Duration
	storage.Completeness
}

// Edge holds the calls from one node to another. Only the edge fields of its Key are set.
type Edge struct {
	rollups.Key
	rollups.Point
}

// GraphRequest selects the calls in the minutes that overlap the range of length Back before End. End is
// in nanoseconds since the Unix epoch.
type GraphRequest struct {
	End       uint64
	Back      time.Duration
	Links     Links
	Durations bool // include latency histograms
	// These mean what they do in rollups.Request. Weighted is also turned on by limits.metrics.weighted.
	// HTTPErrors and ByNamespace do not apply to direct links.
	Weighted, HTTPErrors, ByNamespace bool
	// Service, if not empty, keeps only the edges within Depth hops upstream or downstream of it.
	Service string
	Depth   int
}

func (r *GraphRequest) start() uint64 { return r.End - min(r.End, uint64(r.Back)) }

// rollups returns the request for the edges of some minutes, in one step.
func (r *GraphRequest) rollups(from, to rollups.Minute, durations bool) *rollups.Request {
	out := &rollups.Request{Subject: rollups.Edges, From: from, To: to, Step: uint32(to - from), By: rollups.ByAll,
		Percentiles: durations, Weighted: r.Weighted, HTTPErrors: r.HTTPErrors}
	if r.ByNamespace {
		out.By |= rollups.ByNamespace
	}
	return out
}

// MaxDepth exceeds the length of any real call chain.
const MaxDepth = 100

// GraphParams reads the parameters endTs, lookback, service and depth.
func GraphParams(v url.Values, now time.Time) (r GraphRequest, err error) {
	if r.End, r.Back, err = LookbackParams(v, now); err != nil {
		return r, err
	}
	r.Service, r.Depth = v.Get("service"), 1
	if s := v.Get("depth"); s != "" {
		if r.Depth, err = strconv.Atoi(s); err != nil || r.Depth < 1 || r.Depth > MaxDepth {
			return r, BadParam("depth", "%.40q: want a number from 1 to %d", s, MaxDepth)
		}
		if r.Service == "" {
			return r, BadParam("depth", "counts the steps from a service: name one with service=")
		}
	}
	return r, nil
}

// Graph returns the service graph. Clients such as Jaeger's UI request a week regardless of
// limits.query.max_metrics_range, so a range that is too long is cut to its newest part instead of being
// refused.
func (f *Frontend) Graph(ctx context.Context, q Counter, id tenant.ID, r GraphRequest) (g *Graph, err error) {
	if most := f.MaxRollupRange(id); most > 0 {
		r.Back = min(r.Back, most)
	}
	r.End, r.Weighted = min(r.End, 1<<63-1), r.Weighted || f.opts.Limits.Of(id).Metrics.Weighted
	if r.Links == DirectLinks {
		g, err = f.newestDirectLinks(ctx, q, id, r)
	} else {
		g, err = graphOfRollups(ctx, q, id, r)
	}
	if r.Links == AllLinks && err == nil {
		err = f.addDirectLinks(ctx, q, id, r, g)
	}
	if refused := new(traceql.RequestError); errors.As(err, &refused) {
		return nil, Refused("dependencies: "+refused.Error(), refused)
	}
	if err != nil {
		return nil, err
	}
	disambiguateNames(g.Edges)
	if r.Service != "" {
		g.Edges = neighbourhood(g.Edges, r.Service, r.Depth)
	}
	return g, nil
}

func graphOfRollups(ctx context.Context, q rollups.Source, id tenant.ID, r GraphRequest) (*Graph, error) {
	now := time.Now()
	from, last := rollups.OfNanos(r.start()), rollups.OfNanos(OpenEnd(r.End, now))
	a, err := q.Rollups(ctx, id, r.rollups(from, last+1, r.Durations))
	if err != nil {
		return nil, err
	}
	g := &Graph{Lookback: r.Back, Counted: (rollups.OfNanos(r.End) + 1).Time().Sub(from.Time()), Completeness: a.Completeness}
	if sofar := now.Sub(from.Time()); sofar > 0 {
		g.Counted = min(g.Counted, sofar)
	}
	g.Edges = slices.Grow(g.Edges, len(a.Series))
	for i := range a.Series {
		g.Edges = append(g.Edges, Edge{a.Series[i].Key, a.Series[i].Total()})
	}
	return g, nil
}

// disambiguateNames appends the kind to the name of a database, cache, queue or user that has the same name as a
// service, because clients identify nodes by name. An external node keeps its name: it is that service,
// with a missing span.
func disambiguateNames(edges []Edge) {
	services := map[string]bool{}
	for _, pass := range []func(*rollups.Node){
		func(n *rollups.Node) { services[n.Name] = services[n.Name] || n.Kind == rollups.Service },
		func(n *rollups.Node) {
			if services[n.Name] && !isService(*n) {
				n.Name += " (" + n.Kind.String() + ")"
			}
		},
	} {
		for i := range edges {
			pass(&edges[i].Client)
			pass(&edges[i].Server)
		}
	}
}

// neighbourhood returns the edges within depth hops upstream or downstream of a node. It never changes
// direction, so other callers of the same database are not included.
func neighbourhood(edges []Edge, name string, depth int) []Edge {
	near := map[rollups.Key]bool{}
	for _, ends := range []func(*Edge) (from, to string){
		func(e *Edge) (string, string) { return e.Client.Name, e.Server.Name },
		func(e *Edge) (string, string) { return e.Server.Name, e.Client.Name },
	} {
		steps := map[string]int{name: 0}
		for step := range depth {
			for i := range edges {
				from, to := ends(&edges[i])
				if at, reached := steps[from]; !reached || at != step {
					continue
				}
				near[edges[i].Key] = true
				if _, reached := steps[to]; !reached {
					steps[to] = step + 1
				}
			}
		}
	}
	return slices.DeleteFunc(edges, func(e Edge) bool { return !near[e.Key] })
}
