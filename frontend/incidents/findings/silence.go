package findings

import (
	"slices"

	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/storage/rollups"
)

// silences returns the conditions in which a subject has no calls, although it should. If timed is set, it
// must have had them at regular times.
func (fl *fleet) silences(s *subject, c changes.Counts, timed bool, least float64) (found []*condition) {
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
			e := shiftCondition(c, s, Silent, shift, exposure, fl.line.seconds())
			e.period = period
			found = append(found, e)
		}
	}
	return found
}

// silencesOfService returns the conditions in which a service has no requests. If those are too few to tell, its waits
// must have stopped too. Probes that fail are half of the evidence.
func (fl *fleet) silencesOfService(sv *service, least float64) (sure []*condition) {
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

// failsProbes reports whether a service keeps failing a probe during a condition, which it passed before.
func (fl *fleet) failsProbes(sv *service, e *condition) bool {
	return slices.ContainsFunc(sv.probes, func(s *subject) bool {
		usual := fl.sumOf(s.points, e.inBaseline)
		during := fl.sumOf(s.points, e.includes)
		return s.role == plain && during.StoredErrors >= changes.MinBadCalls && during.Share(tally.Failed) >= nearlyAll && usual.Share(tally.Failed) < outageShare
	})
}

func (fl *fleet) runsJobs(sv *service, e *condition) bool {
	return slices.ContainsFunc(sv.operations, func(s *subject) bool {
		return slices.ContainsFunc(s.classes, isRun) && fl.sumOf(s.points, e.isWithin).Calls > 0
	})
}

// isProbed reports whether a silent service, or any if all are silent, still answers probes.
func (fl *fleet) isProbed(e *condition) bool {
	answers := func(s *subject) bool { return fl.sumOf(s.points, e.isWithin).Calls > 0 }
	return slices.ContainsFunc(fl.ownServices(), func(sv *service) bool {
		return (e.everything || sv.whole.service == e.service) && slices.ContainsFunc(sv.probes, answers)
	})
}

// allSilent returns the conditions in which no service but the guests sends spans, and excludes their steps from
// fl.covered: one cannot tell then whether a single service works. It also sets fl.ownCalls and fl.ends.
func (fl *fleet) allSilent() (found []*condition) {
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
	fl.ends = slices.DeleteFunc(fl.ends, func(e *condition) bool {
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

// isMute reports whether a service has no spans but probes during a condition. One that gets no calls or takes no
// messages may still run its jobs.
func (fl *fleet) isMute(e *condition) bool {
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
func (fl *fleet) isStillCalled(e *condition) bool {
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
// traffic is uneven, only its steadier operations have a condition.
func (g *group) lacksOnlySpans() bool {
	lead := g.lead()
	if lead.what() != Silent || lead.role == whole {
		return lead.stillCalled
	}
	requests := g.fleet.services[lead.service].requests.Calls[lead.from:lead.to]
	return lead.isEntry() && tally.Total(requests) == 0 && g.fleet.isStillCalled(lead.condition)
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
	share := totalAt(taken, lead.baselineSteps) / max(totalAt(sent, lead.baselineSteps), 1) // other services may take the rest
	left := func(to int) float64 { return share*tally.Total(sent[lead.from:to]) - tally.Total(taken[lead.from:to]) }
	backlog := left(lead.to)
	for to := lead.to + 1; to <= min(lead.to+catchUpSteps, g.line.steps); to++ {
		if left(to) < minRelevantShare*backlog {
			return backlog >= changes.MinBaselineCalls
		}
	}
	return false
}

// trafficLeft returns the rate of a service's calls during a condition, as a share of that in its baseline.
func (fl *fleet) trafficLeft(s rollups.Node, e *condition) float64 {
	sv := fl.services[fl.serviceOf(s)]
	if sv == nil {
		return 0
	}
	before := totalAt(sv.requests.Calls, e.baselineSteps)
	return tally.Mean(sv.requests.Calls[e.from:e.to]) * float64(len(e.baselineSteps)) / max(before, 1)
}
