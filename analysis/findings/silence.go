package findings

import (
	"math"
	"slices"

	"github.com/clewtrace/clew/analysis/conditions"
	"github.com/clewtrace/clew/analysis/findings/tally"
	"github.com/clewtrace/clew/storage/rollups"
)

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

// gap is a run of steps without calls.
type gap struct{ from, to int }

func (g gap) length() int { return g.to - g.from }

// gaps returns the gaps after the first call.
func (c counts) gaps() (found []gap) {
	for s := firstPositive(c.calls); s < len(c.calls); s++ {
		switch {
		case c.calls[s] > 0:
		case c.calls[s-1] > 0:
			found = append(found, gap{s, s + 1})
		default:
			found[len(found)-1].to++
		}
	}
	return found
}

// silences returns the episodes in which a subject has no calls, although it should. If timed is set, it
// must have had them at regular times.
func (fl *fleet) silences(s *subject, c counts, timed bool, least float64) (found []*episode) {
	gaps := c.gaps()
	if len(gaps) == 0 {
		return nil
	}
	exposure := fl.settled(c.seconds)
	for i, g := range gaps {
		quiet := tally.Total(exposure[g.from:g.to])
		if quiet < 1 || quiet < minOngoingSilence && g.to == fl.line.steps {
			continue
		}
		shift := rateShift{from: g.from, to: g.to, ongoing: g.to == fl.line.steps}
		period, ok := c.missedRun(gaps[:i], g, quiet, least-periodDiscount, &shift)
		if !ok {
			period, ok = c.stopped(gaps, i, exposure, least, &shift)
		}
		if ok && (period > 0 || !timed) {
			e := c.episodeOf(s, Silent, shift, exposure, fl.line.seconds())
			e.period = period
			found = append(found, e)
		}
	}
	return found
}

// silencesOfService returns the episodes in which a service has no requests. If those are too few to tell, its waits
// must have stopped too. Probes that fail are half of the evidence.
func (fl *fleet) silencesOfService(sv *service, least float64) (sure []*episode) {
	for _, s := range []*subject{sv.whole, sv.withWaits} {
		if s == nil {
			continue
		}
		c := fl.countsOf(s)
		earlier := sure
		for _, e := range fl.silences(s, c, false, least) {
			if !slices.ContainsFunc(earlier, e.overlaps) {
				sure = append(sure, e)
			}
		}
		if !slices.ContainsFunc(sv.probes, (*subject).hasErrors) {
			continue
		}
		for _, e := range fl.silences(s, c, false, least/2) {
			if fl.failsProbes(sv, e) && !slices.ContainsFunc(sure, e.overlaps) {
				sure = append(sure, e)
			}
		}
	}
	for _, e := range sure {
		e.stillCalled = fl.isStillCalled(e)
		e.probesFail = fl.failsProbes(sv, e)
	}
	return sure
}

// failsProbes reports whether a service keeps failing a probe during an episode, which it passed before.
func (fl *fleet) failsProbes(sv *service, e *episode) bool {
	return slices.ContainsFunc(sv.probes, func(s *subject) bool {
		usual := fl.sumOf(s.points, e.inBaseline)
		during := fl.sumOf(s.points, e.includes)
		return s.role == plain && during.StoredErrors >= minBadCalls && during.Share(tally.Failed) >= failingProbeShare && usual.Share(tally.Failed) < outageShare
	})
}

func (fl *fleet) runsJobs(sv *service, e *episode) bool {
	return slices.ContainsFunc(sv.operations, func(s *subject) bool {
		return slices.ContainsFunc(s.classes, isRun) && fl.sumOf(s.points, e.isWithin).Calls > 0
	})
}

// isProbed reports whether a silent service, or any if all are silent, still answers probes.
func (fl *fleet) isProbed(e *episode) bool {
	answers := func(s *subject) bool { return fl.sumOf(s.points, e.isWithin).Calls > 0 }
	return slices.ContainsFunc(fl.ownServices(), func(sv *service) bool {
		return (e.everything || sv.whole.service == e.service) && slices.ContainsFunc(sv.probes, answers)
	})
}

// missedRun reports whether a gap is too long for a job whose runs, which the earlier gaps separate, began
// at regular times.
func (c counts) missedRun(earlier []gap, g gap, quiet, least float64, shift *rateShift) (period int, ok bool) {
	shortest, longest, runs := math.MaxInt, 0, 0
	shortestPause, longestRun := math.MaxInt, 0
	for i := len(earlier) - 1; i >= 0; i-- {
		began := firstPositive(c.calls)
		if i > 0 {
			began = earlier[i-1].to
		}
		low, high := min(shortest, earlier[i].to-began), max(longest, earlier[i].to-began)
		if high-low > 1+low/periodParts {
			break
		}
		shortest, longest, runs, shift.baselineSteps = low, high, runs+1, append(shift.baselineSteps, began)
		shortestPause, longestRun = min(shortestPause, earlier[i].length()), max(longestRun, earlier[i].from-began)
	}
	// The regular runs must be most of what is known, or they may be a lucky stretch of random calls.
	if runs < 2 || float64(runs) < minRegularShare*float64(len(earlier)) {
		return 0, false
	}
	last := earlier[len(earlier)-1].to
	slices.Reverse(shift.baselineSteps)
	shift.before = tally.Total(c.calls[shift.baselineSteps[0]:last]) / float64(last-shift.baselineSteps[0])
	// Random calls have an interval in a given range with a probability below its width over e times its middle. Only
	// the pauses count: a busy subject has an empty step now and then, and its calls between those are no runs.
	// A last run that lasts for whole periods has broken the pattern, once for each.
	broken := (g.from - last) / longest
	shift.evidence = float64(runs-1-broken) * (1 + math.Log(float64(shortestPause+1)/float64(longest-shortest+1)))
	shift.from = min(max(last+shortest, g.from), g.to-1)
	overdue := float64(min(g.from-last, longestRun)) + quiet - float64(longest) // a long run does not make the next one late
	return (shortest + longest) / 2, shift.evidence >= least && overdue >= 2+float64(longest)/periodParts
}

// stopped reports whether gaps[i] is too long for the rate before it. period is 1 if the calls came by a timer.
func (c counts) stopped(gaps []gap, i int, exposure []float64, least float64, shift *rateShift) (period int, ok bool) {
	g, first := gaps[i], firstPositive(c.calls)
	*shift = rateShift{from: g.from, to: g.to, ongoing: shift.ongoing}
	// One other gap may be an outage too. Several of them, or a long one, are the subject's habit.
	var alike []gap
	for k, o := range gaps {
		if k != i && 3*o.length() >= 2*g.length() {
			alike = append(alike, o)
		}
	}
	if len(alike) > 1 || len(alike) == 1 && 3*alike[0].length() > len(exposure)-first {
		return 0, false
	}
	if c.isBatch(exposure, g.from) {
		return 0, false
	}
	u := usualRate{counts: c, exposure: exposure}
	for s := max(first+1, g.from-2*countBaselineSteps); s < g.from-1; s++ { // the first and last steps are incomplete
		if exposure[s] > 0 && (len(gaps) > 3 || c.calls[s] > 0 || c.calls[s-1] > 0 && c.calls[s+1] > 0) {
			u.add(s)
		}
	}
	if len(u.steps) < minCountSteps && (len(u.steps) < 2 || u.calls < plentyOfCalls*c.weight) || u.calls == 0 {
		return 0, false
	}
	noise := u.noise()
	if u.isTimer() {
		noise = max(u.dispersion(), steadyDispersion) * c.weight
		period = 1
	}
	// Like the evidence for a fall, this allows for the error of the usual rate.
	shift.before, shift.baselineSteps = u.rate(), u.steps
	shift.evidence = u.calls * math.Log1p(tally.Total(exposure[g.from:g.to])/u.exposed) / noise
	return period, shift.evidence >= least
}

// isTimer reports whether the calls of a baseline vary too little to be independent.
func (u *usualRate) isTimer() bool {
	if len(u.steps) < minCountSteps || u.rate() > maxTimerCalls {
		return false
	}
	isLong := len(u.steps) >= longTimerSteps
	return u.dispersion() < exactTimerDispersion || isLong && u.dispersion() < timerDispersion
}

// allSilent returns the episodes in which no service but the guests sends spans, and excludes their steps from
// fl.covered: one cannot tell then whether a single service works. It also sets fl.ownCalls and fl.ends.
func (fl *fleet) allSilent() (found []*episode) {
	own := fl.ownServices()
	if len(own) == 0 || fl.line.services != nil {
		return nil
	}
	all := counts{calls: make([]float64, fl.line.steps), weight: 1}
	busiest := own[0]
	for _, sv := range own {
		for step, n := range sv.requests.calls {
			all.calls[step] += n
		}
		all.weight = max(all.weight, sv.requests.weight)
		if tally.Total(sv.requests.calls) > tally.Total(busiest.requests.calls) {
			busiest = sv
		}
	}
	fl.ownCalls = all
	fl.ends = fl.silences(busiest.whole, all, false, thresholdFor(1).evidence)
	// A service that fails its probes is to blame. Like one that runs its jobs, it shows that spans arrive.
	var explained []int
	fl.ends = slices.DeleteFunc(fl.ends, func(e *episode) bool {
		is := slices.ContainsFunc(own, func(sv *service) bool { return fl.failsProbes(sv, e) || fl.runsJobs(sv, e) })
		if is {
			explained = append(explained, e.to)
		}
		return is
	})
	if len(own) == 1 {
		return nil
	}
	for _, e := range fl.ends {
		e.everything = true
		isLong := (e.to-e.from)*int(fl.line.step) >= longAllSilent && e.period <= 1
		if isLong || e.to-e.from >= minAllSilent && fl.line.step == 1 {
			found = append(found, e)
		}
		if isLong && fl.line.step == 1 {
			clear(fl.covered[e.from-1 : min(e.to+1, fl.line.steps)])
		}
	}
	for _, g := range all.gaps() {
		if around := all.calls[max(g.from-minCountSteps, 0):g.from]; tally.Mean(around) >= minBaselineCalls && !slices.Contains(explained, g.to) {
			clear(fl.covered[g.from-1 : min(g.to+1, fl.line.steps)])
		}
	}
	return found
}

// isMute reports whether a service has no spans but probes during an episode. One that gets no calls or takes no
// messages may still run its jobs.
func (fl *fleet) isMute(e *episode) bool {
	if e.what() != Silent || e.role != whole {
		return false
	}
	during := e.isWithin // requests from before it may end in its first step
	if e.to-e.from <= maxGapSteps {
		during = e.includes
	}
	sv := fl.services[e.service]
	isProbed := len(sv.probes) > 0 && fl.isProbed(e)
	return e.everything || !slices.ContainsFunc(slices.Concat(sv.operations, sv.waits), func(s *subject) bool {
		mayServeProbes := isProbed && s.apart == "" && !slices.ContainsFunc(s.classes, isRun)
		return !fl.isCallStage(s) && !mayServeProbes && fl.sumOf(s.points, during).Calls > 0
	})
}

// isStillCalled reports whether the callers of a silent service go on calling it, and succeed.
func (fl *fleet) isStillCalled(e *episode) bool {
	var calls tally.Calls
	for _, caller := range fl.services[e.service].callers {
		for _, c := range fl.calls[caller] {
			if c.to == nodeOf(e.service) && !c.answered && caller.Kind == rollups.Service {
				during := fl.sumOf(c.points, e.includes)
				calls.Merge(&during, 1)
			}
		}
	}
	return calls.Calls >= e.harm.Lost/2 && calls.Share(tally.Failed) < largeErrorShare
}

// trafficLeft returns the rate of a service's calls during an episode, as a share of that in its baseline.
func (fl *fleet) trafficLeft(s rollups.Node, e *episode) float64 {
	sv := fl.services[fl.serviceOf(s)]
	if sv == nil {
		return 0
	}
	var before float64
	for _, step := range e.baselineSteps {
		before += sv.requests.calls[step]
	}
	return tally.Mean(sv.requests.calls[e.from:e.to]) * float64(len(e.baselineSteps)) / max(before, 1)
}

// mayBeUnread reports whether a group is about calls that may only be missing because their source was not read. A
// finding that the caller knows goes on. So does one that fires, because no absence does unless the last hour was read.
func (f *finder) mayBeUnread(g *ranked) bool {
	fires := slices.ContainsFunc(g.conditions, (*conditions.Condition).IsFiring)
	if !g.fleet.partial || !g.lead().isFall() || fires {
		return false
	}
	id := g.finding().ID
	return !slices.ContainsFunc(f.request.Ongoing, func(known *Finding) bool {
		return known.ID == id && known.Until == 0
	})
}
