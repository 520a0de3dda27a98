package clewapi

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/servicemap"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// maxGraphEdges bounds an answer to about a megabyte.
	maxGraphEdges = 4000
	// namespacesWait is the timeout for finding the services' namespaces, which are read from spans.
	namespacesWait = 2 * time.Second
)

type graphAnswer struct {
	answer
	// Start and End bound the whole minutes that were counted. The preceding period of equal length runs
	// from BeforeStart to Start.
	Start       int64 `json:"start"`
	End         int64 `json:"end"`
	BeforeStart int64 `json:"beforeStart"`
	// Shortened is set if the requested range exceeds the tenant's limit, so only its most recent part is
	// covered.
	Shortened bool `json:"shortened,omitempty"`
	// NamespacesMissing is set if reading some services' namespaces failed or timed out.
	NamespacesMissing bool `json:"namespacesMissing,omitempty"`
	*servicemap.Map
}

// graph returns the service graph: all of it, or the nodes within depth hops of a service.
func (a *api) graph(r *http.Request, t tenant.ID) (answerer, error) {
	v, now := r.URL.Query(), a.now()
	start, end, err := a.timeRange(v)
	if err != nil {
		return nil, err
	}
	around, err := frontend.GraphParams(url.Values{"service": v["service"], "depth": v["depth"]}, now)
	if err != nil {
		return nil, err
	}
	out := &graphAnswer{}
	if most := a.fe.MaxRollupRange(t); most > 0 && end.Sub(start) > most {
		start, out.Shortened = end.Add(-most), true
	}
	from, to := rollups.Of(start), rollups.Of(end.Add(-1))+1
	earlier := from - min(from, to-from)
	out.Start, out.End, out.BeforeStart = from.Time().UnixMilli(), to.Time().UnixMilli(), earlier.Time().UnixMilli()

	count := func(from, to rollups.Minute) (p servicemap.Period, err error) {
		if p.Length = to.Time().Sub(from.Time()); from == to {
			return p, nil
		}
		if sofar := now.Sub(from.Time()); sofar > 0 {
			p.Length = min(p.Length, sofar)
		}
		counted, err := a.ql.Rollups(r.Context(), t, &rollups.Request{Subject: rollups.Edges, From: from, To: to, Step: uint32(to - from), By: rollups.ByAll, Durations: true})
		if err != nil {
			return p, err
		}
		out.addCompleteness(&counted.Completeness)
		p.Edges = counted.Series
		return p, nil
	}
	current, err := count(from, to)
	if err != nil {
		return nil, err
	}
	middle := earlier + (from-earlier)/2
	before := servicemap.Period{Halves: middle > earlier}
	for _, half := range [][2]rollups.Minute{{earlier, middle}, {middle, from}} {
		p, err := count(half[0], half[1])
		if err != nil {
			return nil, err
		}
		before.Edges, before.Length = append(before.Edges, p.Edges...), before.Length+p.Length
	}
	out.Map = servicemap.New(current, before)
	if around.Service != "" {
		out.Around(around.Service, around.Depth)
	}
	out.Limit(maxGraphEdges)

	ctx, cancel := context.WithTimeout(r.Context(), namespacesWait)
	defer cancel()
	out.NamespacesMissing = out.FindNamespaces(ctx, a.ql, t, from, to) != nil
	return out, nil
}
