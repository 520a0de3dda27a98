package traffic

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// A service that gets no connection to a database or a cache sends no query, so the stored edge has no failed call while
// that peer is down. The calls of other peers enclose their connects, and fail with them.

// WithFailedConnections is the rollups.Source of metrics. Its edges count a failed connection as a call that has failed and
// has no duration. Detection and the map do not use it, because they tell connections from calls.
//
// One attempt fails in all the stages that enclose each other, and often in a call too. So in each minute only the stage
// with the most failures counts, and only beyond the failed calls. The sum of a step does not depend on its length.
type WithFailedConnections struct {
	// Calls answers the requests. Stored is asked for the connections, so it must not leave out any spans.
	Calls, Stored rollups.Source
	Limits        *limits.Source
}

// Rollups implements rollups.Source. Unless connections have failed, edges take one more request, or two beyond a day.
func (w WithFailedConnections) Rollups(ctx context.Context, id tenant.ID, req *rollups.Request) (*rollups.Answer, error) {
	a, err := w.Calls.Rollups(ctx, id, req)
	if err != nil || req.Subject != rollups.Edges {
		return a, err
	}
	c := &connections{source: w.Stored, tenant: id, of: req, completeness: &a.Completeness}
	c.recall = rollups.Minute(RulesOf(w.Limits, id).Affordable(ctx) / time.Minute)
	spells, err := c.findSpells(ctx)
	if err != nil {
		return nil, err
	}
	for _, s := range spells {
		failed, err := c.failedIn(ctx, s)
		if err != nil {
			return nil, err
		}
		if len(failed) > 0 {
			a.Series = Regroup(append(a.Series, failed...), req.By)
		}
	}
	return a, nil
}

// connections finds the failed connections for one request.
type connections struct {
	source       rollups.Source
	tenant       tenant.ID
	of           *rollups.Request
	completeness *storage.Completeness
	// recall is how far before a spell the calls are looked for that tell whom a connection was for.
	recall rollups.Minute
}

// spell is a time in which the connections of some services have failed.
type spell struct {
	from, to rollups.Minute
	services []string
}

// longestSpell bounds the minutes of one answer.
const longestSpell rollups.Minute = 24 * 60

func (c *connections) read(ctx context.Context, req rollups.Request) ([]rollups.Series, error) {
	if req.From == req.To {
		return nil, nil
	}
	req.Environment, req.Weighted = c.of.Environment, c.of.Weighted
	a, err := c.source.Rollups(ctx, c.tenant, &req)
	if err != nil {
		return nil, err
	}
	c.completeness.AddFailed(a.Completeness.Failed)
	return a.Series, nil
}

func isConnecting(s derived.Stage) bool { return s > derived.NoStage && s < derived.Part }

// findSpells returns the spells of the request, in the order of time.
func (c *connections) findSpells(ctx context.Context) (spells []spell, _ error) {
	from, to := c.of.From, c.of.To
	rest := (to - from) % longestSpell
	var series []rollups.Series
	for _, r := range []rollups.Request{{From: from, To: to - rest, Step: uint32(longestSpell)}, {From: to - rest, To: to, Step: uint32(rest)}} {
		r.By = rollups.ByService | rollups.ByStage
		found, err := c.read(ctx, r)
		if err != nil {
			return nil, err
		}
		series = append(series, found...)
	}
	failing := map[rollups.Minute][]string{}
	for i := range series {
		for _, p := range series[i].Points {
			if isConnecting(series[i].Stage) && p.Errors > 0 {
				failing[p.Minute] = append(failing[p.Minute], series[i].Service)
			}
		}
	}
	for _, first := range slices.Sorted(maps.Keys(failing)) {
		spells = append(spells, spell{first, first + min(longestSpell, to-first), failing[first]})
	}
	return spells, nil
}

// readSpell returns the spans with a stage of a spell's services, and the edges that they may belong to.
func (c *connections) readSpell(ctx context.Context, s spell, step rollups.Minute) (stages, edges []rollups.Series, err error) {
	req := rollups.Request{From: s.from, To: s.to, Step: uint32(step), Services: slices.Compact(slices.Sorted(slices.Values(s.services)))}
	req.By = rollups.ByService | rollups.ByNamespace | rollups.ByEnvironment | ByStages
	if stages, err = c.read(ctx, req); err != nil {
		return nil, nil, err
	}
	stages = slices.DeleteFunc(stages, func(o rollups.Series) bool { return o.Stage == derived.NoStage })
	req.Subject, req.By = rollups.Edges, byEnds|rollups.ByEnvironment
	edges, err = c.read(ctx, req)
	return stages, edges, err
}

// failedIn returns what a spell adds to the answer.
func (c *connections) failedIn(ctx context.Context, s spell) ([]rollups.Series, error) {
	stages, edges, err := c.readSpell(ctx, s, 1)
	if err != nil {
		return nil, err
	}
	// A connect often names its peer less fully than the calls do, and an outage may have left no call in the spell.
	before := spell{s.from - min(s.from, c.recall), s.from, s.services}
	earlierStages, earlierEdges, err := c.readSpell(ctx, before, before.to-before.from)
	if err != nil {
		return nil, err
	}
	peers := PeersOfStages(append(earlierStages, stages...), append(earlierEdges, edges...))
	failures := map[rollups.Key]edgeFailures{}
	for i := range stages {
		k := &stages[i].Key
		edge := rollups.Key{Client: CallerOf(k), Server: peers[SourceOf(k)], Environment: k.Environment}
		if !isConnecting(k.Stage) || !isStore(edge.Server) || !c.wants(&edge) {
			continue
		}
		if failures[edge] == nil {
			failures[edge] = edgeFailures{}
		}
		failures[edge].add(&stages[i])
	}
	for i := range edges {
		if f := failures[edges[i].Key]; f != nil {
			f.add(&edges[i])
		}
	}
	var out []rollups.Series
	for edge, f := range failures {
		edge.Connection = rollups.ToDatabase
		out = append(out, rollups.Series{Key: edge, Points: f.beyondCalls(c.of.View())})
	}
	slices.SortFunc(out, func(a, b rollups.Series) int { return a.Compare(&b.Key) }) // so that weights add up alike every time
	return out, nil
}

func (c *connections) wants(edge *rollups.Key) bool {
	names := c.of.Services
	return len(names) == 0 || slices.Contains(names, edge.Client.Name) || slices.Contains(names, edge.Server.Name)
}

// edgeFailures has the points of one edge by minute and stage. Those of its calls have derived.NoStage.
type edgeFailures map[rollups.Minute]*[derived.Part]rollups.Point

func (f edgeFailures) add(s *rollups.Series) {
	for i := range s.Points {
		p := &s.Points[i]
		if p.Errors <= 0 {
			continue
		}
		if f[p.Minute] == nil {
			f[p.Minute] = new([derived.Part]rollups.Point)
		}
		f[p.Minute][s.Stage].Add(p)
	}
}

// beyondCalls returns the failures that the calls do not show, in the steps of a view.
func (f edgeFailures) beyondCalls(v rollups.View) (points []rollups.Point) {
	for _, minute := range slices.Sorted(maps.Keys(f)) {
		most := slices.MaxFunc(f[minute][:], func(a, b rollups.Point) int { return cmp.Compare(a.Errors, b.Errors) })
		more := ErrorsBeyond(&most, f[minute][derived.NoStage].Errors)
		if more.Calls == 0 {
			continue
		}
		more.Minute, _ = v.StepOf(minute)
		if last := len(points) - 1; last >= 0 && points[last].Minute == more.Minute {
			points[last].Add(&more)
		} else {
			points = append(points, more)
		}
	}
	return points
}

// ErrorsBeyond returns the errors of a point that exceed a number, as failed calls.
func ErrorsBeyond(p *rollups.Point, counted float64) rollups.Point {
	if p.Errors <= counted {
		return rollups.Point{}
	}
	errors := p.Errors - counted
	share := errors / p.Errors
	extrapolated := share * p.ExtrapolatedErrors
	return rollups.Point{Calls: errors, Errors: errors, Extrapolated: extrapolated, ExtrapolatedErrors: extrapolated, Sampled: share * p.Sampled}
}
