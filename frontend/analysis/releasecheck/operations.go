package releasecheck

import (
	"context"
	"maps"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/rollups"
)

const (
	// steps is the number of points that a period is read in. It bounds the memory of an operation.
	steps = 12
	// minStratum is the number of stored calls that both sides need in a stratum, unless it is the only one.
	minStratum = 30
)

// sample is some calls of one side, with their durations or another value.
type sample struct {
	traffic.Sample
	values rollups.Histogram
	// statuses counts the calls that have not failed, but have not done their work either.
	statuses map[status]float64
}

func (s *sample) add(o *sample) {
	s.Add(&o.Sample, 1)
	s.values.Add(&o.values)
	for of, calls := range o.statuses {
		s.addStatus(of, calls)
	}
}

func (s *sample) addPoint(p *rollups.Point) {
	s.AddPoint(p)
	s.values.Add(&p.Durations)
}

// independent returns how many observations the sample is worth. A sampled span is one, whatever its weight.
func (s *sample) independent() float64 { return s.Calls / s.Weight() }

// stratum holds the calls of both sides that would be alike if the versions were.
type stratum struct{ now, before sample }

func (s *stratum) add(o *stratum) {
	s.now.add(&o.now)
	s.before.add(&o.before)
}

func (s *stratum) hasBoth() bool { return s.now.Calls > 0 && s.before.Calls > 0 }

// change returns the figures for a Reason.Of. They are 0 if the pages have none for it.
func (s *stratum) change(of string) servicemap.Change {
	switch {
	case !s.hasBoth():
	case of == "errors":
		return servicemap.Change{Of: of, Before: s.before.Errors / s.before.Calls, Now: s.now.Errors / s.now.Calls, Worse: true}
	case of == "latency":
		return servicemap.Change{Of: "p95", Before: s.before.quantile(.95) / 1e9, Now: s.now.quantile(.95) / 1e9, Worse: true}
	}
	return servicemap.Change{}
}

// operation has the calls of one operation. If both versions ran at the same time, its strata are consecutive
// times: a dependency that fails while a canary has most of its calls then counts against neither.
type operation struct {
	subject
	// label names it in a sentence, and condition in TraceQL.
	label, condition string
	total            stratum
	strata           []*stratum
}

// comparison has the calls of both sides.
type comparison struct {
	// shared has the operations that both sides have, added those of only the version, and missing those of only the
	// baseline.
	shared, added, missing []*operation
	total                  struct{ now, before traffic.Sample }
}

// readCalls compares the calls of the version in one period with those of the baseline in another.
func (c *check) readCalls(ctx context.Context, now, before period) (*calls, error) {
	series, err := c.readPeriod(ctx, now, c.now.skipped)
	if err != nil {
		return nil, err
	}
	earlier := series
	if before != now || !maps.Equal(c.now.skipped, c.before.skipped) {
		earlier, err = c.readPeriod(ctx, before, c.before.skipped)
		if err != nil {
			return nil, err
		}
	}
	all := newCalls(c.now.own(series), c.before.own(earlier), c.out.SameTime)
	for _, s := range series {
		if isRequest(s) && !isOfApplication(s) && !hasVersion(s) {
			all.unversioned.AddPoint(new(s.Total()))
		}
	}
	return all, nil
}

func (c *check) readPeriod(ctx context.Context, p period, skipped minutes) (all []rollups.Series, err error) {
	step := servicemap.Window{From: p.from, To: p.to, Step: 1}.Divided(steps).Step
	var requests []*rollups.Request
	for _, calm := range skipped.partsOutside(p) {
		w := servicemap.Window{From: calm.from, To: calm.to, Step: step}
		requests = append(requests, w.Requests(c.rollupRequest(rollups.Request{By: traffic.ByOperation, Percentiles: true}))...)
	}
	for _, req := range requests {
		series, err := c.read(ctx, req)
		if err != nil {
			return nil, err
		}
		all = append(all, slices.DeleteFunc(series, c.isStray)...)
	}
	return all, nil
}

// timedStrata collects the calls of each operation by time.
type timedStrata map[subject]map[rollups.Minute]*stratum

func (t timedStrata) at(operation subject, m rollups.Minute) *stratum {
	if t[operation] == nil {
		t[operation] = map[rollups.Minute]*stratum{}
	}
	if t[operation][m] == nil {
		t[operation][m] = &stratum{}
	}
	return t[operation][m]
}

func newComparison(now, before []rollups.Series, sameTime bool) *comparison {
	strata := timedStrata{}
	each := func(series []rollups.Series, side func(*stratum) *sample) {
		for i := range series {
			code, isNotable := statusOf(&series[i])
			for k := range series[i].Points {
				p, at := &series[i].Points[k], rollups.Minute(0)
				if sameTime {
					at = p.Minute
				}
				calls := side(strata.at(subjectOf(&series[i]), at))
				calls.addPoint(p)
				if isNotable && p.Calls > p.Errors {
					calls.addStatus(code, p.Calls-p.Errors)
				}
			}
		}
	}
	each(now, func(s *stratum) *sample { return &s.now })
	each(before, func(s *stratum) *sample { return &s.before })
	return strata.comparison()
}

func (t timedStrata) comparison() *comparison {
	all := &comparison{}
	for _, of := range slices.SortedFunc(maps.Keys(t), subject.compare) {
		o := newOperation(of, t[of])
		if of.sort == coldStarts {
			o.label = "the cold starts of " + o.label
			o.condition += " && " + isColdStart
		} else if t[subject{of.name, coldStarts}] != nil {
			o.condition += " && !" + isColdStart
		}
		all.total.now.Add(&o.total.now.Sample, 1)
		all.total.before.Add(&o.total.before.Sample, 1)
		switch {
		case o.total.hasBoth():
			all.shared = append(all.shared, o)
		case o.total.now.Calls > 0:
			all.added = append(all.added, o)
		default:
			all.missing = append(all.missing, o)
		}
	}
	return all
}

// newOperation joins consecutive times until each stratum has enough calls.
func newOperation(of subject, byTime map[rollups.Minute]*stratum) *operation {
	o := &operation{subject: of, label: quoted(of.name), condition: traffic.OfOperation(of.name)}
	open := &stratum{}
	for _, m := range slices.Sorted(maps.Keys(byTime)) {
		open.add(byTime[m])
		if min(open.now.StoredCalls, open.before.StoredCalls) >= minStratum {
			o.strata = append(o.strata, open)
			open = &stratum{}
		}
	}
	if len(o.strata) == 0 {
		o.strata = append(o.strata, &stratum{})
	}
	o.strata[len(o.strata)-1].add(open)
	for _, s := range o.strata {
		o.total.add(s)
	}
	return o
}
