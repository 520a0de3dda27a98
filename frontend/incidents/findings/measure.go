package findings

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/frontend/incidents/findings/parts"
	"github.com/clewtrace/clew/storage/rollups"
)

// measure fills in the statistics of the findings.
//
// Detection reads coarse histograms, because it reads those of all operations. Fine histograms are read
// here, and only for the services that are slow.
func (f *finder) measure(ctx context.Context) {
	fine, err := f.readLatencies(ctx)
	f.noteFailure(ctx, err, LackDetails, "percentiles may be off by a factor of 2")
	for _, found := range f.Findings {
		found.group.measure(found, fine[found])
		found.Baseline = found.group.reportedBaseline()
	}
}

// measured returns the conditions that a finding's statistics cover: those that are affected in the same way
// as the lead.
func (g *group) measured() []*linked {
	return slices.DeleteFunc(slices.Clone(g.own()), func(e *linked) bool {
		return e.part != g.lead().part || e.as != g.lead().as
	})
}

// measuredTo returns the step after those that a finding's statistics cover. The newest steps of an ongoing finding may
// have only good calls, too few to end it. They are in none of its conditions, but in the time that it reports.
func (g *group) measuredTo() int {
	if g.ongoing {
		return g.line.steps
	}
	return g.to
}

// firstShown returns the first step of a finding's series.
func (g *group) firstShown() int { return max(min(g.line.asked, g.since()-shownBefore), 0) }

// measure fills in the statistics of a finding. fine may be nil.
func (g *group) measure(f *Finding, fine *latency) {
	if g.lead().isCount() {
		g.measureCount(f)
		return
	}
	var points []rollups.Point
	var usual tally.Calls
	for _, e := range g.measured() {
		points = append(points, e.points...)
		usual.Merge(&e.usual, 1)
	}
	steps := g.line.tallies(nil, points)
	during := tally.Sum(steps[g.from:g.measuredTo()])
	if f.Calls = wholeCalls(during.Calls); during.Estimated() || usual.Estimated() {
		f.EstimatedFrom = int64(during.StoredCalls)
	}
	f.Measure = string(f.Kind)
	f.Before = usual.Share(tally.Failed)
	f.Now = during.Share(tally.Failed)
	from, to := g.latestSteps(steps, g.lead().test)
	latest := tally.Sum(steps[from:to])
	f.latest = latest.Share(tally.Failed)
	valueAt := func(step int) float64 { return steps[step].Share(tally.Failed) }
	if g.lead().what() == Slow {
		before := usual.Corrected
		now := during.Corrected
		lately := latest.Corrected
		at := func(step int, q float64) float64 { return steps[step].Corrected(q) }
		if all := fine.sum(g.from, g.measuredTo()); all.Count() > 0 && fine.usual.Count() > 0 {
			before, now, at = fine.usual.Quantile, all.Quantile, func(step int, q float64) float64 { return fine.steps[step].Quantile(q) }
			lately = fine.sum(from, to).Quantile
		}
		q := quantileToReport(before, now, during.StoredCalls)
		f.Measure, f.Before, f.Now = fmt.Sprintf("p%.0f", 100*q), before(q), now(q)
		f.latest = lately(q)
		f.onlyTail = now(0.5)/before(0.5) < math.Sqrt(f.Now/f.Before)
		valueAt = func(step int) float64 { return at(step, q) }
	}
	g.setSeries(f, func(step int) float64 {
		if steps[step].Calls == 0 {
			return math.NaN()
		}
		return valueAt(step)
	})
}

var countMeasures = map[Kind]string{Silent: "rate", Traffic: "rate", Lag: "lag", Calls: "perRequest"}

// counted returns the condition whose figures a finding about counts has: that of its only operation, or else the lead.
func (g *group) counted() *linked {
	if own := g.own(); len(own) == 1 && g.lead().what() != Calls {
		return own[0]
	}
	return g.lead()
}

// measureCount fills in the statistics of a finding about counts.
func (g *group) measureCount(f *Finding) {
	e := g.counted()
	f.Measure, f.Before, f.Now, f.Calls = countMeasures[f.Kind], e.before, e.now, wholeCalls(e.during.Calls)
	if e.during.Estimated() {
		f.EstimatedFrom = int64(e.during.StoredCalls)
	}
	f.latest = f.Now
	if g.ongoing && f.Kind != Lag && e.to-e.from > latestMinutes { // a lag has its latest wait already
		if values := those(e.values[e.to-latestMinutes:e.to], func(v float64) bool { return !math.IsNaN(v) }); len(values) > 0 {
			f.latest = tally.Mean(values)
		}
	}
	g.setSeries(f, func(step int) float64 { return e.values[step] })
}

// setSeries sets the series of a finding. valueAt returns NaN for a step without a value.
func (g *group) setSeries(f *Finding, valueAt func(step int) float64) {
	f.Series = Series{Start: g.line.time(g.firstShown()).UnixMilli(), Step: int64(g.line.step) * time.Minute.Milliseconds()}
	for step := g.firstShown(); step < g.line.steps; step++ {
		var value *float64
		if v := valueAt(step); !math.IsNaN(v) {
			value = &v
		}
		f.Series.Values = append(f.Series.Values, value)
	}
}

// wholeCalls rounds a weighted number of calls.
func wholeCalls(n float64) int64 { return int64(min(math.Round(n), 1<<62)) }

// quantileToReport returns the quantile to report: the 95th percentile if it shows the change, otherwise
// one that does.
func quantileToReport(before, now func(q float64) float64, storedCalls float64) float64 {
	factor := func(q float64) float64 { return now(q) / before(q) }
	quantiles := []float64{0.95, 0.5, 0.99}
	if storedCalls < minCallsForTail {
		quantiles = []float64{0.5, 0.95, 0.99}
	}
	best := quantiles[0]
	for _, q := range quantiles[1:] {
		if factor(best) < changes.MinFactor && factor(q) > factor(best) {
			best = q
		}
	}
	return best
}

// latency holds the fine histograms of a finding: of its baseline, and of each step.
type latency struct {
	usual rollups.Histogram
	steps []rollups.Histogram
}

// sum adds up the steps [from, to). l may be nil.
func (l *latency) sum(from, to int) *rollups.Histogram {
	all := new(rollups.Histogram)
	for step := from; l != nil && step < to; step++ {
		all.Add(&l.steps[step])
	}
	return all
}

// fineSource is a kind of request for fine histograms. Findings that need the same kind share a request.
type fineSource struct {
	fleet        *fleet
	edges, parts bool
}

// fineRequest says who wants the histograms of which calls.
type fineRequest struct {
	from    int // the first step
	readers map[identity][]func(step int, h *rollups.Histogram)
}

// readLatencies returns the fine histograms of all Slow findings.
func (f *finder) readLatencies(ctx context.Context) (map[*Finding]*latency, error) {
	latencies, requests := map[*Finding]*latency{}, map[fineSource]*fineRequest{}
	want := func(fl *fleet, id identity, from int, read func(int, *rollups.Histogram)) {
		source := fineSource{fl, id.dependency.Name != "" && id.operation == "", id.part != parts.Part{}}
		if requests[source] == nil {
			requests[source] = &fineRequest{from, map[identity][]func(int, *rollups.Histogram){}}
		}
		r := requests[source]
		r.from, r.readers[id] = min(r.from, from), append(r.readers[id], read)
	}
	for _, found := range f.Findings {
		if found.group.lead().what() != Slow {
			continue
		}
		g := found.group
		l := &latency{steps: make([]rollups.Histogram, g.line.steps)}
		latencies[found] = l
		for _, e := range g.measured() {
			for _, id := range g.fleet.identitiesIn(e.subject) {
				want(g.fleet, id, max(g.firstShown(), e.firstRead), func(step int, h *rollups.Histogram) { l.steps[step].Add(h) })
				id.part = parts.Part{}
				want(g.fleet, id, e.baselineSteps[0], func(step int, h *rollups.Histogram) {
					if e.inBaseline(step) {
						l.usual.Add(h)
					}
				})
			}
		}
	}
	for source, r := range requests {
		if err := f.readFine(ctx, source, r); err != nil {
			return nil, err
		}
	}
	return latencies, nil
}

// identitiesIn returns the identity of a subject, or those of its operations if it has all calls of a service.
func (fl *fleet) identitiesIn(s *subject) (all []identity) {
	if s.role != whole {
		return []identity{s.identity}
	}
	for _, o := range fl.services[s.service].entries() {
		all = append(all, o.identity)
	}
	return all
}

// seriesPerService is a guess at the number of series that one service has in a request.
const seriesPerService = 30

func (f *finder) readFine(ctx context.Context, source fineSource, wanted *fineRequest) error {
	line := source.fleet.line
	r := line.request(rollups.Operations, byOperation|traffic.ByStages, wanted.from)
	if source.edges {
		r = line.request(rollups.Edges, byEdge, wanted.from)
	} else if source.parts {
		r = source.fleet.partsRequest(line, wanted.from)
	}
	r.Services = nil
	for id := range wanted.readers {
		r.Services = append(r.Services, id.service.Name)
	}
	slices.Sort(r.Services)
	r.Services, r.Percentiles = slices.Compact(r.Services), true
	return traffic.EachSlice(ctx, source.fleet.reader, f.tenant, r, seriesPerService*len(r.Services), func(a *rollups.Answer) {
		f.addCompleteness(&a.Completeness)
		for i := range a.Series {
			s := &a.Series[i]
			for _, id := range source.identitiesOf(&s.Key) {
				for _, read := range wanted.readers[id] {
					for j := range s.Points {
						read(line.stepOf(s.Points[j].Minute), atCaller(&s.Points[j]))
					}
				}
			}
		}
	})
}

// identitiesOf returns the subjects that a series belongs to.
func (s fineSource) identitiesOf(k *rollups.Key) (all []identity) {
	switch {
	case s.edges && k.Client.Kind == rollups.Service:
		all = append(all, s.fleet.edgeOf(k))
	case s.parts:
		values := k.AttributeValues()
		for place := range parts.Keys {
			if p, ok := parts.Of(k, values, place); ok {
				id := s.fleet.operationOf(k)
				id.part = p
				all = append(all, id)
			}
		}
	case !s.edges:
		all = append(all, s.fleet.operationOf(k))
		if id, ok := s.fleet.callStageOf(k); ok {
			all = append(all, id)
		}
	}
	return all
}
