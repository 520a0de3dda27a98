package findings

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/significance"
	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
)

// An operation such as "HTTP GET" or "/*" mixes many kinds of requests, so a fault that hits one of them shows only
// faintly in its rollups. Such a condition is a suspect: its traces point to a place, and a fair sample of the calls
// in that place then decides.

// suspectsOf returns the ongoing conditions of a subject that are large, but not significant. d must have just looked
// for its Slow conditions, and found only some that have ended. A suspect begins after those. Needed by TestBlameForARareRoute.
func suspectsOf(d *changes.Detector, s *subject, steps []tally.Calls, ended []*condition) []*condition {
	after := max(len(steps)-suspectSteps, 0)
	for _, e := range ended {
		after = max(after, e.to+1) // the step after a condition may have its last seconds
	}
	return slices.DeleteFunc(conditionsOf(s, d.Part(steps, after, suspicion)...), func(e *condition) bool {
		before, now := changes.SlowCalls(e.test, &e.usual, &e.during)
		e.suspect = true
		return !e.ongoing || now-before < annoying
	})
}

// areRefuted reports whether some conditions are only suspects for which the caller's last request has read the traces
// in vain. They have had no bad call since, so their evidence can only have fallen.
func (f *finder) areRefuted(fl *fleet, conditions []*condition) bool {
	isNews := func(e *condition) bool {
		return !e.suspect || f.request.Followed.Before(fl.line.time(e.to))
	}
	return f.request.Checked && len(f.request.Ongoing) == 0 && !slices.ContainsFunc(conditions, isNews)
}

// withCheckableSuspects drops the suspects for which no traces will be read. It keeps those that have lost most time, one
// for each service.
func (f *finder) withCheckableSuspects(conditions []*condition, withTraces bool) []*condition {
	if !withTraces {
		return slices.DeleteFunc(conditions, func(e *condition) bool { return e.suspect })
	}
	suspects := slices.DeleteFunc(slices.Clone(conditions), func(e *condition) bool { return !e.suspect })
	waited := func(e *condition) float64 { return untraced(e).ownHarm().Waited }
	slices.SortStableFunc(suspects, func(a, b *condition) int { return cmp.Compare(waited(b), waited(a)) })
	var kept []*condition
	for _, e := range suspects {
		if len(kept) < maxSuspects && !slices.ContainsFunc(kept, func(o *condition) bool { return o.service == e.service }) {
			kept = append(kept, e)
		}
	}
	f.Unchecked = f.Unchecked || len(kept) < len(suspects)
	return slices.DeleteFunc(conditions, func(e *condition) bool { return e.suspect && !slices.Contains(kept, e) })
}

// placeTimes has the sorted times that a fair sample of calls spent in a place, in nanoseconds.
type placeTimes struct{ before, during []float64 }

// confirm samples the calls in the places of suspects, and in those that are blamed for a wait. The traces that were
// read so far cannot measure them, because they were chosen for being slow. Needed by TestBlameForTime.
func (f *finder) confirm(ctx context.Context, sm *sample, conditions []*traced) error {
	type sampled struct {
		placeTimes
		of *traced
	}
	var known []sampled
	for _, e := range conditions {
		v := e.verdict
		if v == nil || v.what != Slow || v.unanswered || v.Origin != Wait && !e.suspect {
			continue
		}
		i := slices.IndexFunc(known, func(k sampled) bool { return k.of.verdict.place == v.place && k.of.overlaps(e.condition) })
		if i < 0 && len(known) == maxChecks {
			f.Unchecked = f.Unchecked || e.suspect
			continue
		}
		if i < 0 {
			times, err := f.readPlace(ctx, sm, e)
			if err != nil {
				return err
			}
			i, known = len(known), append(known, sampled{times, e})
		}
		t := &known[i].placeTimes
		if sure := t.evidence(); e.suspect && sure >= changes.ThresholdFor(sm.fleet.size).Evidence {
			e.suspect, e.evidence = false, sure
		}
		before := tally.Mean(t.before) / 1e9
		now := tally.Mean(t.during) / 1e9
		if v.Origin == Wait && len(t.before) > 0 && now-before >= changes.MinDelay {
			v.wait = &Change{before, now}
		}
	}
	return nil
}

func (f *finder) readPlace(ctx context.Context, sm *sample, e *traced) (t placeTimes, err error) {
	fl, v := sm.fleet, e.verdict
	rate := fl.operation(v.at.measured().identity)
	var query string
	if rate != nil {
		query = spansOf(rate.senders(), rate.calls())
	}
	if v.Origin == Wait {
		query = spansOf(fl.sendersOf(v.service), "true") + " >> " + spansOf(fl.sendersOf(v.callee), "true")
		rate = cmp.Or(fl.find(identity{service: v.service, dependency: nodeOf(v.callee)}, answered), fl.service(v.callee).whole)
	}
	if rate == nil {
		return t, nil
	}
	calls, baseline := fl.countsOf(rate), e.cleanBaseline()
	read := func(first, last int, when func(*span) bool) []float64 {
		var matching []*span
		if err == nil {
			from, to := fl.readable(e.condition, first, last, e.ongoing)
			expected := tally.Mean(calls.Calls[first:last]) / calls.Weight * to.Sub(from).Seconds() / fl.line.seconds()
			matching, err = f.read(ctx, sm, query, periodOf(from, to), expected, newerHalf)
		}
		return sm.timesIn(v.place, func(s *span) bool {
			return when(s) && slices.ContainsFunc(matching, func(m *span) bool { return m.trace == s.trace })
		})
	}
	t.before, t.during = read(baseline[0], baseline[len(baseline)-1]+1, e.isBefore), read(e.from, e.to, e.isDuring)
	return t, err
}

// evidence returns how unlikely it is by chance that so many calls are far slower than 90 % were before. If
// they are also slower than all were before, it adds what even a heavy tail would need for that.
// Needed by TestWebAPIInACluster.
func (t *placeTimes) evidence() float64 {
	if len(t.before) < changes.MinBadCalls {
		return 0
	}
	limit := slowedBeyond(t.before)
	bad := func(times []float64) []float64 {
		at, _ := slices.BinarySearch(times, limit)
		return times[at:]
	}
	slow := bad(t.during)
	if len(slow) < int(suspicion.Bad) || float64(len(slow)) < minSlowed*float64(len(t.during)) {
		return 0
	}
	sure := significance.Evidence(float64(len(slow)), float64(len(t.during)), float64(len(bad(t.before))), float64(len(t.before)))
	for _, time := range slow {
		sure += max(math.Log(time/max(t.before[len(t.before)-1], limit)), 0) / 2
	}
	return sure
}

// slowedBeyond returns the time above which a call is clearly slower than some sorted ones.
func slowedBeyond(before []float64) float64 {
	return 2*before[(len(before)-1)*9/10] + changes.MinDelay*1e9
}
