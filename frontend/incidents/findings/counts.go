package findings

import (
	"math"
	"slices"

	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/storage/rollups"
)

// counted is the part of a condition that is about how many calls there are, and not how they went.
type counted struct {
	// values has the measure by step, and NaN where it is unknown.
	values      []float64
	before, now float64
	// period is the number of steps between the runs of a periodic job, or 0.
	period int
	// everything is set if all services are silent.
	everything bool
	// stillCalled is set if the callers of a silent service get answers.
	stillCalled bool
	// probesFail is set if a silent service keeps failing its probes.
	probesFail bool
	// recovered is the share by which a lag has shrunk from its peak.
	recovered float64
}

func (l *timeline) countsOf(subjects ...*subject) changes.Counts {
	c := changes.Counts{Calls: make([]float64, l.steps), Weight: 1}
	var all float64
	for _, s := range subjects {
		for i := range s.points {
			p := &s.points[i]
			c.Calls[l.stepOf(p.Minute)] += p.Calls
			all += p.Calls
			c.Seconds += p.Durations.Seconds()
			if p.Sampled > 0 {
				c.Weight = max(c.Weight, 1+p.Extrapolated/p.Sampled)
			}
		}
	}
	c.Seconds /= max(all, 1)
	return c
}

// totalAt adds up the values of some steps.
func totalAt(values []float64, steps []int) (sum float64) {
	for _, step := range steps {
		sum += values[step]
	}
	return sum
}

// countsOf returns the calls of any subject.
func (fl *fleet) countsOf(s *subject) changes.Counts {
	if s.role == whole && s.apart == "" {
		return fl.services[s.service].requests
	}
	return fl.line.countsOf(s)
}

// shiftCondition returns the condition of a shift. Its measure is calls for each unit of exposure, divided by unit.
func shiftCondition(c changes.Counts, s *subject, as Kind, shift changes.RateShift, exposure []float64, unit float64) *condition {
	e := &condition{subject: s, as: as, from: shift.From, to: shift.To, ongoing: shift.Ongoing, evidence: shift.Evidence, baselineSteps: shift.BaselineSteps}
	e.counted = counted{before: shift.Before / unit, now: shift.Now / unit, values: make([]float64, len(exposure))}
	for step, x := range exposure {
		e.values[step] = c.Calls[step] / x / unit
		if x <= 0 || x < 1 && c.Calls[step] > 0 {
			e.values[step] = math.NaN()
		}
	}
	e.during.Calls = tally.Total(c.Calls[e.from:e.to])
	e.during.StoredCalls = math.Round(e.during.Calls / c.Weight)
	e.harm = &Harm{Lost: max(shift.Before-shift.Now, 0) * tally.Total(exposure[e.from:e.to])}
	if s.kind == kindConsumer {
		e.harm.background = 1
	}
	return e
}

// trafficConditions returns the surges and falls of a service or of one of its entry operations. silences are
// its conditions without any call.
func (fl *fleet) trafficConditions(s *subject, c changes.Counts, silences []*condition, least float64) (found []*condition) {
	exposure := fl.settled(c.Seconds)
	for step := range exposure { // it is not known how much of an incomplete step has arrived
		exposure[step] = math.Floor(exposure[step])
	}
	for _, factor := range []float64{surgeFactor, fallFactor} {
		for _, shift := range c.Shifts(exposure, factor, least) {
			if shift.To-shift.From < changes.MinShiftSteps {
				continue
			}
			e := shiftCondition(c, s, Traffic, shift, exposure, fl.line.seconds())
			if !slices.ContainsFunc(silences, e.overlaps) && (factor > 1 && e.during.Calls >= changes.PlentyOfCalls || factor < 1 && !c.IsBatch(exposure, e.from)) {
				found = append(found, e)
			}
		}
	}
	return found
}

// repeatConditions returns the conditions in which a service makes more calls for each request that it gets.
func (fl *fleet) repeatConditions(sv *service, least float64) (found []*condition) {
	requests := sv.received()
	if requests == nil {
		return nil
	}
	for _, s := range slices.Concat(sv.peers, sv.operations) {
		if s.entry || s.apart != "" || fl.isCallStage(s) || s.role == plain && s.dependency.Kind == rollups.Service && s.kind != kindInternal {
			continue
		}
		c := fl.line.countsOf(s)
		for _, shift := range c.Shifts(requests, repeatFactor, least) {
			if !fl.mixChanged(sv, s, shift) {
				e := shiftCondition(c, s, Calls, shift, requests, 1)
				e.during.Seconds = (shift.Now - shift.Before) * tally.Total(requests[e.from:e.to]) * c.Seconds
				found = append(found, e)
			}
		}
	}
	return found
}

// withoutHastyRepeats drops the rises of calls for each request that have lasted one step, unless their service is slow.
// Its callee would otherwise get an incident for that minute. Needed by TestOneMinuteOfCheapRepeatsIsNoIncident.
func withoutHastyRepeats(all []*condition) []*condition {
	return slices.DeleteFunc(slices.Clone(all), func(e *condition) bool {
		slows := func(o *condition) bool {
			return o.what() == Slow && !o.suspect && o.service == e.service && o.from >= e.from-1
		}
		return e.what() == Calls && e.to-e.from < changes.MinShiftSteps && !slices.ContainsFunc(all, slows)
	})
}

// mixChanged reports whether something else explains more calls for each request: the requests have become
// fewer, or one kind of request has become more frequent.
func (fl *fleet) mixChanged(sv *service, repeated *subject, shift changes.RateShift) bool {
	rates := func(s *subject) (before, now float64) {
		calls := fl.line.countsOf(s).Calls
		covered := tally.Total(fl.covered[shift.From:shift.To])
		return totalAt(calls, shift.BaselineSteps) * covered / float64(len(shift.BaselineSteps)), tally.Total(calls[shift.From:shift.To])
	}
	before, now := rates(repeated)
	rise := now / before
	if rise < math.Sqrt(repeatFactor) {
		return true
	}
	return slices.ContainsFunc(slices.Concat(sv.operations, sv.probes, sv.waits), func(s *subject) bool {
		if !s.entry && s.apart == "" {
			return false
		}
		before, now := rates(s)
		return now-tally.ChanceSigmas*math.Sqrt(now) > before*max(minMixShare*rise, 1)
	})
}

// catchesUpAfter reports whether a lag began during a condition that has ended, and is shrinking fast enough.
func (e *condition) catchesUpAfter(o *condition) bool {
	return e.what() == Lag && e.from < o.to && e.recovered*catchUpSteps >= float64(e.to-o.to)
}

// settled returns for each step which part of it is known: the spans that started in it, and take the given
// seconds on average, have arrived.
func (fl *fleet) settled(seconds float64) []float64 {
	known := slices.Clone(fl.covered)
	horizon := (fl.line.end.Sub(fl.line.time(0)).Seconds() - lateness - 2*seconds) / fl.line.seconds()
	for s := max(int(horizon), 0); s < len(known); s++ {
		known[s] *= max(horizon-float64(s), 0)
	}
	return known
}
