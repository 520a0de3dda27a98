package findings

import (
	"context"
	"maps"
	"math"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/paging"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// withoutMoved drops the silences and the changes of traffic whose calls have moved to or from another environment. It
// keeps a silence that a condition has fired for.
func (f *finder) withoutMoved(ctx context.Context, fl *fleet, conditions []*condition) []*condition {
	others := f.request.Environment.Others
	candidates := slices.DeleteFunc(slices.Clone(conditions), func(e *condition) bool {
		return e.fires && e.what() == Silent || !e.isFall() && !e.isSurge()
	})
	if others == nil || len(candidates) == 0 {
		return conditions
	}
	services := servicesOf(candidates)
	if slices.ContainsFunc(candidates, func(e *condition) bool { return e.everything }) {
		services = nil
	}
	series, err := f.readOthers(ctx, fl.line, rollups.ByOperation|rollups.ByKind|traffic.ByReason, services)
	if err != nil {
		f.noteFailure(ctx, err, LackCheckFailed, "it was not checked whether calls have moved to another environment")
		return conditions
	}
	series = slices.DeleteFunc(slices.Clone(series), func(s rollups.Series) bool {
		return others.Includes(s.Environment, s.Service) || !others.MayTakeCalls(s.Environment)
	})
	return slices.DeleteFunc(conditions, func(e *condition) bool {
		if !slices.Contains(candidates, e) {
			return false
		}
		calls := fl.line.byEnvironment(series, fl.callsOf(e))
		maps.DeleteFunc(calls, func(name string, _ []float64) bool { return others.BeginsAsPreview(name, fl.line.time(e.from)) })
		return fl.hasMoved(e, calls)
	})
}

// servicesOf returns the sorted names of the services of some conditions.
func servicesOf(conditions []*condition) (names []string) {
	for _, e := range conditions {
		names = append(names, e.service.Name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// hasMoved reports whether a move explains a condition. others has its calls in the other environments. Only its start
// counts, because the rate changes with the time of day. Rare calls need a longer start, and a job needs whole periods.
// Needed by TestCallsThatMove.
func (fl *fleet) hasMoved(e *condition, others map[string][]float64) bool {
	own := fl.countsOf(e.subject).Calls
	if e.everything {
		own = fl.ownCalls.Calls
	}
	end := min(e.to, fl.line.completeSteps())
	lengths := []int{fl.line.stepsIn(changes.MinCountSteps), fl.line.stepsIn(changes.CountBaselineSteps)}
	if e.period > 1 {
		lengths = []int{e.period}
	}
	isPartial := e.isFall() && e.what() == Traffic && !e.fires
	movesAt := func(onset int) bool {
		return slices.ContainsFunc(lengths, func(steps int) bool {
			to := min(end, onset+max(steps, changes.MinShiftSteps))
			if !e.isSurge() {
				m := paging.MoveAt(own[:to], others, onset, 2*steps)
				return m.Holds() || isPartial && m.ExplainsFall()
			}
			m := paging.MoveAt(sumOfAll(others, to), map[string][]float64{"": own}, onset, 2*steps)
			return m.Holds() && m.Lost >= m.Gained/2
		})
	}
	if movesAt(e.from) {
		return true
	}
	if !isPartial {
		return false
	}
	// A few steps that are low by chance date a fall too early, and the gain of the others then seems to come too late.
	onset := likeliestFall(own[:min(end, e.from+changes.CountBaselineSteps)], e.from)
	skipped := paging.MoveAt(own[:onset], nil, e.from, 2*lengths[0])
	return onset != e.from && !skipped.IsClear() && movesAt(onset)
}

// likeliestFall returns the step in which the rate of some calls has most likely fallen. It is from, or soon after it.
// Needed by TestSplitAfterALull.
func likeliestFall(calls []float64, from int) int {
	first := max(from-changes.CountBaselineSteps, tally.FirstPositive(calls)+1) // the first step is incomplete
	if first >= from {
		return from
	}
	// fit is the part of the Poisson log-likelihood of some steps with one rate that depends on where they are cut.
	fit := func(steps []float64) float64 {
		total := tally.Total(steps)
		if total == 0 {
			return 0
		}
		return total * math.Log(tally.Mean(steps))
	}
	likeliest := from
	best := math.Inf(-1)
	for step := from; step < min(from+changes.MinCountSteps, len(calls)); step++ {
		if likelihood := fit(calls[first:step]) + fit(calls[step:]); likelihood > best {
			best = likelihood
			likeliest = step
		}
	}
	return likeliest
}

func sumOfAll(others map[string][]float64, steps int) []float64 {
	sum := make([]float64, steps)
	for _, calls := range others {
		for step := range sum {
			sum[step] += calls[step]
		}
	}
	return sum
}

// callsOf returns a test for the series that count the same calls as a condition.
func (fl *fleet) callsOf(e *condition) func(*rollups.Key) bool {
	services := map[string]*service{e.service.Name: fl.services[e.service]}
	if e.everything {
		for _, sv := range fl.ownServices() {
			services[sv.whole.service.Name] = sv
		}
	}
	return func(k *rollups.Key) bool {
		sv := services[k.Service]
		switch {
		case sv == nil:
			return false
		case e.role != whole:
			return k.Operation == e.operation && kindOf(k) == e.kind && apartOf(k) == e.apart
		case e.subject == sv.withWaits && k.Role == derived.RoleWait:
			return true
		}
		return sv.counts(k)
	}
}

// completeSteps returns the number of steps that have ended.
func (l *timeline) completeSteps() int {
	return min(int(l.end.Sub(l.time(0)).Seconds()/l.seconds()), l.steps)
}
