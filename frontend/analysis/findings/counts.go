package findings

import (
	"math"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/findings/changes"
	"github.com/clewtrace/clew/frontend/analysis/findings/tally"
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

// countsOf returns the calls of any subject.
func (fl *fleet) countsOf(s *subject) changes.Counts {
	if s.role == whole && s.apart == "" {
		return fl.services[s.service].requests
	}
	return fl.line.countsOf(s)
}

// shiftEpisode returns the episode of a shift. Its measure is calls for each unit of exposure, divided by unit.
func shiftEpisode(c changes.Counts, s *subject, as Kind, shift changes.RateShift, exposure []float64, unit float64) *episode {
	e := &episode{subject: s, as: as, from: shift.From, to: shift.To, ongoing: shift.Ongoing, evidence: shift.Evidence, baselineSteps: shift.BaselineSteps}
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

// trafficEpisodes returns the surges and falls of a service or of one of its entry operations. silences are
// its episodes without any call.
func (fl *fleet) trafficEpisodes(s *subject, c changes.Counts, silences []*episode, least float64) (found []*episode) {
	exposure := fl.settled(c.Seconds)
	for step := range exposure { // it is not known how much of an incomplete step has arrived
		exposure[step] = math.Floor(exposure[step])
	}
	for _, factor := range []float64{surgeFactor, fallFactor} {
		for _, shift := range c.Shifts(exposure, factor, least) {
			if shift.To-shift.From < changes.MinShiftSteps {
				continue
			}
			e := shiftEpisode(c, s, Traffic, shift, exposure, fl.line.seconds())
			if !slices.ContainsFunc(silences, e.overlaps) && (factor > 1 && e.during.Calls >= changes.PlentyOfCalls || factor < 1 && !c.IsBatch(exposure, e.from)) {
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
		for _, shift := range c.Shifts(requests, repeatFactor, least) {
			if !fl.mixChanged(sv, s, shift) {
				e := shiftEpisode(c, s, Calls, shift, requests, 1)
				e.during.Seconds = (shift.Now - shift.Before) * tally.Total(requests[e.from:e.to]) * c.Seconds
				found = append(found, e)
			}
		}
	}
	return found
}

// withoutHastyRepeats drops the rises of calls for each request that have lasted one step, unless their service is slow.
// Its callee would otherwise get an incident for that minute.
func withoutHastyRepeats(all []*episode) []*episode {
	return slices.DeleteFunc(slices.Clone(all), func(e *episode) bool {
		slows := func(o *episode) bool {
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
		for _, step := range shift.BaselineSteps {
			before += calls[step]
		}
		covered := tally.Total(fl.covered[shift.From:shift.To])
		return before * covered / float64(len(shift.BaselineSteps)), tally.Total(calls[shift.From:shift.To])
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

// catchesUpAfter reports whether a lag began during an episode that has ended, and is shrinking fast enough.
func (e *episode) catchesUpAfter(o *episode) bool {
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

// silences returns the episodes in which a subject has no calls, although it should. If timed is set, it
// must have had them at regular times.
func (fl *fleet) silences(s *subject, c changes.Counts, timed bool, least float64) (found []*episode) {
	gaps := c.Gaps()
	if len(gaps) == 0 {
		return nil
	}
	exposure := fl.settled(c.Seconds)
	for i, g := range gaps {
		quiet := tally.Total(exposure[g.From:g.To])
		if quiet < 1 || quiet < minOngoingSilence && g.To == fl.line.steps {
			continue
		}
		shift := changes.RateShift{From: g.From, To: g.To, Ongoing: g.To == fl.line.steps}
		period, ok := c.MissedRun(gaps[:i], g, quiet, least-periodDiscount, &shift)
		if !ok {
			period, ok = c.Stopped(gaps, i, exposure, least, &shift)
		}
		if ok && (period > 0 || !timed) {
			e := shiftEpisode(c, s, Silent, shift, exposure, fl.line.seconds())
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
		return s.role == plain && during.StoredErrors >= changes.MinBadCalls && during.Share(tally.Failed) >= nearlyAll && usual.Share(tally.Failed) < outageShare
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

// allSilent returns the episodes in which no service but the guests sends spans, and excludes their steps from
// fl.covered: one cannot tell then whether a single service works. It also sets fl.ownCalls and fl.ends.
func (fl *fleet) allSilent() (found []*episode) {
	own := fl.ownServices()
	if len(own) == 0 || fl.line.services != nil {
		return nil
	}
	all := changes.Counts{Calls: make([]float64, fl.line.steps), Weight: 1}
	busiest := own[0]
	for _, sv := range own {
		for step, n := range sv.requests.Calls {
			all.Calls[step] += n
		}
		all.Weight = max(all.Weight, sv.requests.Weight)
		if tally.Total(sv.requests.Calls) > tally.Total(busiest.requests.Calls) {
			busiest = sv
		}
	}
	fl.ownCalls = all
	fl.ends = fl.silences(busiest.whole, all, false, changes.ThresholdFor(1).Evidence)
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
	for _, g := range all.Gaps() {
		if around := all.Calls[max(g.From-changes.MinCountSteps, 0):g.From]; tally.Mean(around) >= changes.MinBaselineCalls && !slices.Contains(explained, g.To) {
			clear(fl.covered[g.From-1 : min(g.To+1, fl.line.steps)])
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
	if e.to-e.from <= changes.MaxGapSteps {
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
	return calls.Calls >= e.harm.Lost/2 && calls.Share(tally.Failed) < changes.LargeErrorShare
}

// lacksOnlySpans reports whether the service of a group has no spans of requests, although its callers get answers. If its
// traffic is uneven, only its steadier operations have an episode.
func (g *group) lacksOnlySpans() bool {
	lead := g.lead()
	if lead.what() != Silent || lead.role == whole {
		return lead.stillCalled
	}
	requests := g.fleet.services[lead.service].requests.Calls[lead.from:lead.to]
	return lead.isEntry() && tally.Total(requests) == 0 && g.fleet.isStillCalled(lead.episode)
}

// hasCaughtUp reports whether the service of an ended group has since taken most of the messages that it had left in a queue.
func (g *group) hasCaughtUp(name string) bool {
	lead := g.lead()
	queue := rollups.Node{Name: name, Kind: rollups.Queue}
	consumer := g.fleet.find(identity{service: lead.service, dependency: queue}, consuming)
	if g.ongoing || consumer == nil {
		return false
	}
	taken := g.line.countsOf(consumer).Calls
	sent := g.line.countsOf(g.fleet.producers[queue]...).Calls
	var usuallyTaken, usuallySent float64
	for _, step := range lead.baselineSteps {
		usuallyTaken += taken[step]
		usuallySent += sent[step]
	}
	share := usuallyTaken / max(usuallySent, 1) // other services may take the rest
	left := func(to int) float64 { return share*tally.Total(sent[lead.from:to]) - tally.Total(taken[lead.from:to]) }
	backlog := left(lead.to)
	for to := lead.to + 1; to <= min(lead.to+catchUpSteps, g.line.steps); to++ {
		if left(to) < minRelevantShare*backlog {
			return backlog >= changes.MinBaselineCalls
		}
	}
	return false
}

// trafficLeft returns the rate of a service's calls during an episode, as a share of that in its baseline.
func (fl *fleet) trafficLeft(s rollups.Node, e *episode) float64 {
	sv := fl.services[fl.serviceOf(s)]
	if sv == nil {
		return 0
	}
	var before float64
	for _, step := range e.baselineSteps {
		before += sv.requests.Calls[step]
	}
	return tally.Mean(sv.requests.Calls[e.from:e.to]) * float64(len(e.baselineSteps)) / max(before, 1)
}
