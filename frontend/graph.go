package frontend

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/clewtrace/clew/engine/minutes"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// Graph is the service graph of a time.
type Graph struct {
	Edges []Edge // by client, then server
	// Lookback is the length of the time range that was asked for, or less if a limit of the tenant is.
	Lookback time.Duration
	// DirectLookback is the newest part of Lookback in which direct links were counted; 0 if they were not.
	DirectLookback time.Duration
	// Counted is that of the whole minutes which it touches, up to now: calls over it are a rate.
	Counted time.Duration
	storage.Completeness
}

// Edge is the calls from one node to another. Of its Key it has what edges have.
type Edge struct {
	minutes.Key
	minutes.Point
}

// GraphRequest asks for the calls in the minutes of a time: within Back before End, which is in
// nanoseconds since the Unix epoch.
type GraphRequest struct {
	End       uint64
	Back      time.Duration
	Links     Links
	Durations bool // are wanted
	// Service, unless it is empty, leaves the edges that lead to it or from it in Depth steps at most.
	Service string
	Depth   int
}

func (r *GraphRequest) start() uint64 { return r.End - min(r.End, uint64(r.Back)) }

// maxDepth is more than any chain of calls has.
const maxDepth = 100

// GraphParams reads the parameters endTs, lookback, service and depth.
func GraphParams(v url.Values, now time.Time) (r GraphRequest, err error) {
	if r.End, r.Back, err = LookbackParams(v, now); err != nil {
		return r, err
	}
	r.Service, r.Depth = v.Get("service"), 1
	if s := v.Get("depth"); s != "" {
		if r.Depth, err = strconv.Atoi(s); err != nil || r.Depth < 1 || r.Depth > maxDepth {
			return r, BadParam("depth", "%.40q: want a number from 1 to %d", s, maxDepth)
		}
		if r.Service == "" {
			return r, BadParam("depth", "counts the steps from a service: name one with service=")
		}
	}
	return r, nil
}

// Graph counts who calls whom. Clients such as Jaeger's UI ask for a week whatever the tenant's
// limits.query.max_metrics_range is, and get the newest part instead of an error.
func (f *Frontend) Graph(ctx context.Context, q Counter, id tenant.ID, r GraphRequest) (g *Graph, err error) {
	if most := f.MaxMinutesRange(id); most > 0 {
		r.Back = min(r.Back, most)
	}
	r.End = min(r.End, 1<<63-1)
	if r.Links != DirectLinks {
		g, err = graphOfMinutes(ctx, q, id, r)
	}
	switch {
	case r.Links == DirectLinks, errors.Is(err, minutes.ErrOldQuerier): // during an upgrade, queriers may have no rollups
		g, err = f.directLinks(ctx, q, id, r)
	case r.Links == AllLinks && err == nil:
		err = f.addDirectLinks(ctx, q, id, r, g)
	}
	if refused := new(traceql.RequestError); errors.As(err, &refused) {
		return nil, &Error{http.StatusBadRequest, "dependencies: " + refused.Error()}
	}
	if err != nil {
		return nil, err
	}
	nameApart(g.Edges)
	if r.Service != "" {
		g.Edges = neighbourhood(g.Edges, r.Service, r.Depth)
	}
	return g, nil
}

func graphOfMinutes(ctx context.Context, q minutes.Source, id tenant.ID, r GraphRequest) (*Graph, error) {
	now := time.Now()
	from, last := minutes.OfNanos(r.start()), minutes.OfNanos(OpenEnd(r.End, now))
	a, err := q.Minutes(ctx, id, &minutes.Request{Subject: minutes.Edges, From: from, To: last + 1, Step: uint32(last + 1 - from), By: minutes.ByAll, Durations: r.Durations})
	if err != nil {
		return nil, err
	}
	g := &Graph{Lookback: r.Back, Counted: (minutes.OfNanos(r.End) + 1).Time().Sub(from.Time()), Completeness: a.Completeness}
	if sofar := now.Sub(from.Time()); sofar > 0 {
		g.Counted = min(g.Counted, sofar)
	}
	for i := range a.Series {
		g.Edges = append(g.Edges, Edge{a.Series[i].Key, a.Series[i].Total()})
	}
	return g, nil
}

// nameApart adds its kind to the name of a database, cache, queue or user that is named as a service is:
// clients know nodes by their names. An external one of that name is the service, whose span is missing.
func nameApart(edges []Edge) {
	services := map[string]bool{}
	for _, pass := range []func(*minutes.Node){
		func(n *minutes.Node) { services[n.Name] = services[n.Name] || n.Kind == minutes.Service },
		func(n *minutes.Node) {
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

// neighbourhood returns the edges by which a node is called, or calls, within so many steps. Others who
// call the same database are no neighbours.
func neighbourhood(edges []Edge, name string, depth int) []Edge {
	near := map[minutes.Key]bool{}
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
