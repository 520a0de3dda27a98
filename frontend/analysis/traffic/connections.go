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
// with the most failures counts, and only beyond the failed calls.
type WithFailedConnections struct {
	// Calls answers the requests. Stored is asked for the connections, so it must not leave out any spans.
	Calls, Stored rollups.Source
	Limits        *limits.Source
	// ByOutcome says that Calls counts errors as for rollups.Request.HTTPErrors, whatever it is asked.
	ByOutcome bool
}

// Rollups implements rollups.Source. Unless connections have failed, edges take one more request, or two beyond a day.
func (w WithFailedConnections) Rollups(ctx context.Context, id tenant.ID, req *rollups.Request) (*rollups.Answer, error) {
	a, err := w.Calls.Rollups(ctx, id, req)
	if err != nil || req.Subject != rollups.Edges {
		return a, err
	}
	c := &connections{source: w.Stored, tenant: id, of: req, byOutcome: w.ByOutcome || req.HTTPErrors, completeness: &a.Completeness}
	c.recall = rollups.Minute(RulesOf(w.Limits, id).Affordable(ctx) / time.Minute)
	spells, err := c.findSpells(ctx)
	if err != nil {
		return nil, err
	}
	var failed []rollups.Series
	for _, s := range spells {
		more, err := c.failedIn(ctx, s)
		if err != nil {
			return nil, err
		}
		failed = append(failed, more...)
	}
	if len(failed) > 0 {
		a.Series = Regroup(append(a.Series, failed...), req.By)
	}
	return a, nil
}

// connections finds the failed connections for one request.
type connections struct {
	source       rollups.Source
	tenant       tenant.ID
	of           *rollups.Request
	byOutcome    bool
	completeness *storage.Completeness
	// recall is how far before a spell the calls are looked for that tell whom a connection was for.
	recall rollups.Minute
}

// spell is a time in which the connections of some services have failed.
type spell struct {
	from, to rollups.Minute
	names    []string // for rollups.Request.Services
}

// longestSpell bounds the minutes of one answer.
const longestSpell rollups.Minute = 24 * 60

func (c *connections) read(ctx context.Context, req rollups.Request) ([]rollups.Series, error) {
	if req.From == req.To {
		return nil, nil
	}
	req.Environment, req.HTTPErrors = c.of.Environment, c.byOutcome
	a, err := c.source.Rollups(ctx, c.tenant, &req)
	if err != nil {
		return nil, err
	}
	c.completeness.AddFailed(a.Completeness.Failed)
	c.completeness.Estimated = c.completeness.Estimated || a.Completeness.Estimated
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

// readIn reads a spell in steps of some minutes, or in one step for 0.
func (c *connections) readIn(ctx context.Context, s spell, subject rollups.Subject, step uint32) ([]rollups.Series, error) {
	req := rollups.Request{Subject: subject, From: s.from, To: s.to, Step: cmp.Or(step, uint32(s.to-s.from)), By: byEnds | rollups.ByEnvironment, Weighted: c.of.Weighted}
	req.Services = slices.Compact(slices.Sorted(slices.Values(s.names)))
	if subject == rollups.Operations {
		req.By = rollups.ByService | rollups.ByNamespace | rollups.ByEnvironment | ByStages
	}
	return c.read(ctx, req)
}

// failedIn returns what a spell adds to the answer.
func (c *connections) failedIn(ctx context.Context, s spell) ([]rollups.Series, error) {
	operations, err := c.readIn(ctx, s, rollups.Operations, 1)
	if err != nil {
		return nil, err
	}
	failing := spell{from: s.to, to: s.from, names: s.names}
	for i := range operations {
		for _, p := range operations[i].Points {
			if isConnecting(operations[i].Stage) && p.Errors > 0 {
				failing.from, failing.to = min(failing.from, p.Minute), max(failing.to, p.Minute+1)
			}
		}
	}
	if failing.from >= failing.to { // they have just expired or been deleted
		return nil, nil
	}
	failures, err := c.assign(ctx, failing, operations)
	if err != nil || len(failures) == 0 {
		return nil, err
	}
	failing.names = nil
	for edge := range failures {
		failing.names = append(failing.names, edge.Server.Name)
	}
	edges, err := c.readIn(ctx, failing, rollups.Edges, 1)
	if err != nil {
		return nil, err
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

// assign returns the failed connections among the operations of a spell, by those of their edges that the request wants.
// A connect often names its peer less fully than the calls do, and an outage leaves no call. So it looks back.
func (c *connections) assign(ctx context.Context, s spell, operations []rollups.Series) (map[rollups.Key]edgeFailures, error) {
	s.from -= min(s.from, c.recall)
	var known [rollups.Subjects][]rollups.Series
	for subject := range known {
		var err error
		if known[subject], err = c.readIn(ctx, s, rollups.Subject(subject), 0); err != nil {
			return nil, err
		}
	}
	peers := PeersOfStages(known[rollups.Operations], known[rollups.Edges])
	failures := map[rollups.Key]edgeFailures{}
	for i := range operations {
		o := &operations[i]
		edge := rollups.Key{Client: CallerOf(&o.Key), Server: peers[SourceOf(&o.Key)], Environment: o.Environment}
		if !isConnecting(o.Stage) || !isStore(edge.Server) || !c.wants(&edge) || o.Total().Errors == 0 {
			continue
		}
		if failures[edge] == nil {
			failures[edge] = edgeFailures{}
		}
		failures[edge].add(o)
	}
	return failures, nil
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
