package findings

import (
	"math"
	"slices"

	"github.com/clewtrace/clew/analysis/findings/tally"
	"github.com/clewtrace/clew/analysis/significance"
	"github.com/clewtrace/clew/storage/rollups"
)

// counted is the part of an episode that is about how many calls there are, and not how they went.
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

// counts is a number of calls by step.
type counts struct {
	calls []float64
	// weight is how many calls one stored span stands for, and seconds is the mean duration.
	weight, seconds float64
}

func (l *timeline) countsOf(subjects ...*subject) counts {
	c := counts{calls: make([]float64, l.steps), weight: 1}
	var all float64
	for _, s := range subjects {
		for i := range s.points {
			p := &s.points[i]
			c.calls[l.stepOf(p.Minute)] += p.Calls
			all, c.seconds = all+p.Calls, c.seconds+p.Durations.Seconds()
			if p.Sampled > 0 {
				c.weight = max(c.weight, 1+p.Extrapolated/p.Sampled)
			}
		}
	}
	c.seconds /= max(all, 1)
	return c
}

// countsOf returns the calls of any subject.
func (fl *fleet) countsOf(s *subject) counts {
	if s.role == whole && s.apart == "" {
		return fl.services[s.service].requests
	}
	return fl.line.countsOf(s)
}

// isBatch reports whether the calls began only a short time before a step, so that their end there is no news.
func (c counts) isBatch(exposure []float64, step int) bool {
	first := firstPositive(c.calls)
	return first > firstPositive(exposure)+maxGapSteps && step-first < countBaselineSteps
}

func firstPositive(values []float64) int {
	if i := slices.IndexFunc(values, func(v float64) bool { return v > 0 }); i >= 0 {
		return i
	}
	return len(values)
}

// lastPositive returns the index of the last positive value, or -1.
func lastPositive(values []float64) int {
	for i, v := range slices.Backward(values) {
		if v > 0 {
			return i
		}
	}
	return -1
}

// usualRate is the baseline of a count: its rate for each unit of exposure, which is time or requests.
type usualRate struct {
	counts
	exposure       []float64
	steps          []int
	calls, exposed float64
}

func (u *usualRate) add(step int) {
	u.steps, u.calls, u.exposed = append(u.steps, step), u.calls+u.counts.calls[step], u.exposed+u.exposure[step]
	if len(u.steps) > countBaselineSteps {
		u.steps, u.calls, u.exposed = u.steps[1:], u.calls-u.counts.calls[u.steps[0]], u.exposed-u.exposure[u.steps[0]]
	}
}

func (u *usualRate) rate() float64 { return u.calls / u.exposed }

// dispersion returns the variance of the count as a multiple of its mean. It is 1 for independent calls, more
// for bursts, and less for a timer.
func (u *usualRate) dispersion() float64 {
	var pearson float64
	for _, s := range u.steps {
		expected := u.rate() * u.exposure[s]
		pearson += (u.counts.calls[s] - expected) * (u.counts.calls[s] - expected) / expected
	}
	return pearson / float64(len(u.steps)-1)
}

// noise is dispersion with an allowance for a short baseline, and no less than that of independent calls.
func (u *usualRate) noise() float64 {
	return max(u.dispersion()*(1+math.Sqrt(2/float64(len(u.steps)))), u.weight)
}

// burstiness returns the dispersion of all steps before to, given that the rate changes in step from.
//
// Calls come in traces, and a trace of 50 calls is one event and not 50. The baseline can understate that: it may
// fall into a lull, and it leaves out the bursts that looked like changes. This estimate compares each step with
// the one before, so that a lasting change adds little to it, and every burst adds its size.
func (u *usualRate) burstiness(from, to int) float64 {
	var squares, calls float64
	var largest [2]float64
	for s := firstPositive(u.counts.calls) + 2; s < to; s++ {
		x, y := u.exposure[s-1], u.exposure[s]
		if x <= 0 || y <= 0 || s == from || s == from+1 { // the change may begin in the middle of a step
			continue
		}
		// For independent calls the split between two steps is binomial, and square has the mean a+b.
		a, b := u.counts.calls[s-1], u.counts.calls[s]
		square := (b*x - a*y) * (b*x - a*y) / (x * y)
		squares, calls = squares+square, calls+a+b
		largest = [2]float64{max(largest[0], square), max(largest[1], min(largest[0], square))}
	}
	// The start and the end of one earlier incident must not hide the next.
	return (squares - largest[0] - largest[1]) / max(calls, 1)
}

// rateShift is a period in which a count has another rate than before.
type rateShift struct {
	from, to              int
	ongoing               bool
	before, now, evidence float64
	baselineSteps         []int
}

// shifts returns the periods in which the rate of a count is factor times the usual one, or further from it. Only
// one that begins in the last step may be shorter than two steps.
func (c counts) shifts(exposure []float64, factor, least float64) (found []rateShift) {
	u := usualRate{counts: c, exposure: exposure, steps: make([]int, 0, len(exposure))}
	for s := firstPositive(c.calls) + 1; s < len(exposure); s++ { // the first step is incomplete
		if exposure[s] <= 0 {
			continue
		}
		if len(u.steps) >= minCountSteps && u.calls >= minBaselineCalls {
			expected := u.rate() * exposure[s]
			if off := c.calls[s] - expected; off*(factor-1) > 0 && off*off > 2*expected && math.Abs(off) >= math.Abs(factor-1)*expected/2 {
				if shift, ok := u.shiftFrom(s, factor, least); ok {
					found, s = append(found, shift), shift.to-1
					continue
				}
			}
		}
		u.add(s)
	}
	return found
}

// shiftFrom follows a change for as long as the counts resemble factor times the usual rate more than that
// rate itself.
func (u *usualRate) shiftFrom(from int, factor, least float64) (shift rateShift, ok bool) {
	noise, rate := u.noise(), u.rate()
	var sum, peak, calls, exposed, callsAtPeak, exposedAtPeak float64
	for s := from; s < len(u.exposure) && sum >= 0 && peak-sum < isOver; s++ {
		if u.exposure[s] <= 0 {
			continue
		}
		calls, exposed = calls+u.counts.calls[s], exposed+u.exposure[s]
		if sum += (u.counts.calls[s]*math.Log(factor) - (factor-1)*rate*u.exposure[s]) / noise; sum > peak {
			peak, shift.to, callsAtPeak, exposedAtPeak = sum, s+1, calls, exposed
		}
	}
	if shift.to-from < min(minShiftSteps, len(u.exposure)-from) || !u.holds(from, shift.to, factor) {
		return shift, false
	}
	shift.from, shift.before, shift.now = from, rate, callsAtPeak/exposedAtPeak
	shift.ongoing = (peak-sum < seemsOver || factor > 1 && shift.to == len(u.exposure)-1) && len(u.exposure)-shift.to <= maxSilentSteps // the last step is incomplete
	// The split of all calls between the two periods is binomial.
	all, share := callsAtPeak+u.calls, exposedAtPeak/(exposedAtPeak+u.exposed)
	noise = max(noise, u.burstiness(from, shift.to))
	shift.evidence = (significance.LogLikelihood(callsAtPeak, all, callsAtPeak/all) - significance.LogLikelihood(callsAtPeak, all, share)) / noise
	shift.baselineSteps = slices.Clone(u.steps)
	return shift, shift.evidence >= least && (shift.now/rate-factor)*(factor-1) >= 0 && math.Abs(shift.now-rate)*exposedAtPeak >= minCountChange
}

// holds reports whether two in three steps are nearer to factor times the usual rate than to that rate. Otherwise
// a series of bursts, with normal steps between them, would pass for one long change.
func (u *usualRate) holds(from, to int, factor float64) bool {
	var all, changed int
	for s := from; s < to; s++ {
		if u.exposure[s] <= 0 {
			continue
		}
		if all++; (u.counts.calls[s]-math.Sqrt(factor)*u.rate()*u.exposure[s])*(factor-1) > 0 {
			changed++
		}
	}
	return 3*changed >= 2*all
}

// episodeOf returns the episode of a shift. Its measure is calls for each unit of exposure, divided by unit.
func (c counts) episodeOf(s *subject, as Kind, shift rateShift, exposure []float64, unit float64) *episode {
	e := &episode{subject: s, as: as, from: shift.from, to: shift.to, ongoing: shift.ongoing, evidence: shift.evidence, baselineSteps: shift.baselineSteps}
	e.counted = counted{before: shift.before / unit, now: shift.now / unit, values: make([]float64, len(exposure))}
	for step, x := range exposure {
		if e.values[step] = c.calls[step] / x / unit; x <= 0 || x < 1 && c.calls[step] > 0 {
			e.values[step] = math.NaN()
		}
	}
	e.during.Calls = tally.Total(c.calls[e.from:e.to])
	e.during.StoredCalls = math.Round(e.during.Calls / c.weight)
	e.harm = &Harm{Lost: max(shift.before-shift.now, 0) * tally.Total(exposure[e.from:e.to])}
	if s.kind == kindConsumer {
		e.harm.background = 1
	}
	return e
}

// trafficEpisodes returns the surges and falls of a service or of one of its entry operations. silences are
// its episodes without any call.
func (fl *fleet) trafficEpisodes(s *subject, c counts, silences []*episode, least float64) (found []*episode) {
	exposure := fl.settled(c.seconds)
	for step := range exposure { // it is not known how much of an incomplete step has arrived
		exposure[step] = math.Floor(exposure[step])
	}
	for _, factor := range []float64{surgeFactor, fallFactor} {
		for _, shift := range c.shifts(exposure, factor, least) {
			if shift.to-shift.from < minShiftSteps {
				continue
			}
			e := c.episodeOf(s, Traffic, shift, exposure, fl.line.seconds())
			if !slices.ContainsFunc(silences, e.overlaps) && (factor > 1 && e.during.Calls >= minSurge || factor < 1 && !c.isBatch(exposure, e.from)) {
				found = append(found, e)
			}
		}
	}
	return found
}

// repeatEpisodes returns the episodes in which a service makes more calls for each request that it gets.
func (fl *fleet) repeatEpisodes(sv *service, least float64) (found []*episode) {
	requests := sv.received()
	if requests == nil {
		return nil
	}
	for _, s := range slices.Concat(sv.peers, sv.operations) {
		if s.entry || s.apart != "" || fl.isCallStage(s) || s.role == plain && s.dependency.Kind == rollups.Service && s.kind != kindInternal {
			continue
		}
		c := fl.line.countsOf(s)
		for _, shift := range c.shifts(requests, repeatFactor, least) {
			if !fl.mixChanged(sv, s, shift) {
				e := c.episodeOf(s, Calls, shift, requests, 1)
				e.during.Seconds = (shift.now - shift.before) * tally.Total(requests[e.from:e.to]) * c.seconds
				found = append(found, e)
			}
		}
	}
	return found
}

// withoutHastyRepeats drops the rises of calls for each request that have lasted one step; see suddenFactor.
func withoutHastyRepeats(all []*episode) []*episode {
	return slices.DeleteFunc(slices.Clone(all), func(e *episode) bool {
		slows := func(o *episode) bool {
			return o.what() == Slow && !o.suspect && o.service == e.service && o.from >= e.from-1
		}
		return e.what() == Calls && e.to-e.from < minShiftSteps && (e.now < suddenFactor*e.before || !slices.ContainsFunc(all, slows))
	})
}

// mixChanged reports whether something else explains more calls for each request: the requests have become
// fewer, one kind of request has become more frequent, or a job runs.
func (fl *fleet) mixChanged(sv *service, repeated *subject, shift rateShift) bool {
	rates := func(calls []float64) (before, now float64, idle int) {
		for _, step := range shift.baselineSteps {
			if before += calls[step]; calls[step] == 0 {
				idle++
			}
		}
		return before * tally.Total(fl.covered[shift.from:shift.to]) / float64(len(shift.baselineSteps)), tally.Total(calls[shift.from:shift.to]), idle
	}
	before, now, _ := rates(fl.line.countsOf(repeated).calls)
	rise := now / before
	if rise < math.Sqrt(repeatFactor) {
		return true
	}
	return slices.ContainsFunc(slices.Concat(sv.operations, sv.probes, sv.waits), func(s *subject) bool {
		before, now, idle := rates(fl.line.countsOf(s).calls)
		if s.entry || s.apart != "" {
			return now-levelSigmas*math.Sqrt(now) > before*max(minMixShare*rise, 1)
		}
		isJob := s.kind == kindInternal && float64(idle) > minRegularShare*float64(len(shift.baselineSteps))
		return s != repeated && isJob && now > jobRunFactor*before+1
	})
}

// catchesUpAfter reports whether a lag began during an episode that has ended, and is shrinking fast enough.
func (e *episode) catchesUpAfter(o *episode) bool {
	return e.what() == Lag && e.from < o.to && e.recovered*catchUpSteps >= float64(e.to-o.to)
}
