package findings

import (
	"cmp"
	"context"
	"slices"

	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/frontend/incidents/findings/phases"
	"github.com/clewtrace/clew/internal/cmpbool"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/trace"
)

// This file chooses the conditions for which traces are read. The others borrow those traces, because a trace of a bad
// call also has the calls above and below it.

// sampler finds sampled bad calls for conditions.
type sampler struct {
	finder *finder
	*sample
	// own has the calls that were read for a condition itself. Unlike borrowed ones, they are a fair sample.
	own map[*condition][]*span
	// reads is how many more reads are allowed.
	reads int
	// handovers were found in causeChecks comparisons.
	handovers   []phases.Handover
	causeChecks int
}

// withVerdicts splits the conditions that have several faults in a row, and gives as many a verdict as the limits allow.
// Conditions must be sorted by evidence. It returns all of them, also after an error, and a fleet whose unrest has the pieces.
func (f *finder) withVerdicts(ctx context.Context, fl *fleet, sifted []*condition) (*fleet, []*traced) {
	s := &sampler{finder: f, sample: newSample(fl), own: map[*condition][]*span{}, reads: maxReads}
	conditions, err := s.readAndSplit(ctx, copiesOf(sifted))
	all := allUntraced(conditions)
	if err == nil {
		err = s.judgeAll(ctx, conditions, all)
	}
	if err != nil {
		f.Unchecked = true
		f.lacksVerdicts = true
		f.noteFailure(ctx, err, LackCheckFailed, "no traces show where the incidents arise")
	}
	return s.fleet, all
}

func (s *sampler) readAndSplit(ctx context.Context, conditions []*condition) ([]*condition, error) {
	if err := s.readFor(ctx, inOrderOfReading(conditions)); err != nil {
		return conditions, err
	}
	s.stalls = s.stallsAmong(conditions)
	s.drains = s.fleet.drainsAmong(conditions)
	s.reads += maxReads
	return s.splitAll(ctx, conditions)
}

// judgeAll writes what traces show of each condition to the same index of into.
func (s *sampler) judgeAll(ctx context.Context, conditions []*condition, into []*traced) error {
	var judged []*traced
	for _, e := range inOrderOfReading(conditions) {
		if err := ctx.Err(); err != nil {
			return err
		}
		if calls := s.badCallsOf(e); len(calls) > 0 {
			decided := newJudge(s.sample, e).decide(calls)
			into[slices.Index(conditions, e)] = decided
			judged = append(judged, decided)
		}
	}
	return s.finder.confirm(ctx, s.sample, judged)
}

// inOrderOfReading returns the conditions of bad calls. An operation's traces also show its dependencies, and what is
// still going on matters most.
func inOrderOfReading(conditions []*condition) []*condition {
	list := slices.DeleteFunc(slices.Clone(conditions), (*condition).isCount)
	slices.SortStableFunc(list, func(a, b *condition) int {
		return cmp.Or(cmpbool.FalseFirst(a.ordinary, b.ordinary), cmpbool.FalseFirst(a.aside, b.aside), cmpbool.FalseFirst(!a.ongoing, !b.ongoing),
			cmpbool.FalseFirst(!a.suspect, !b.suspect), cmpbool.FalseFirst(a.dependency.Name != "", b.dependency.Name != ""))
	})
	return list
}

// readFor reads traces for the conditions that cannot borrow enough.
func (s *sampler) readFor(ctx context.Context, conditions []*condition) error {
	for _, e := range conditions {
		if s.reads == 0 {
			s.finder.Unchecked = s.finder.Unchecked || e.suspect
			continue
		}
		calls := s.badCallsOf(e)
		if len(calls) >= 2*minJudgedCalls && len(s.usualCalls(e)) >= 2*minJudgedCalls && len(s.fleet.unsampled(e, calls)) == 0 {
			continue
		}
		if !e.suspect { // those have their own limit
			s.reads--
		}
		calls, err := s.readBadCalls(ctx, e)
		if err == nil && len(calls) > 0 {
			s.own[e] = calls
			err = s.readBaseline(ctx, e)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// badCallsOf returns the calls by which a condition is judged, oldest first.
func (s *sampler) badCallsOf(e *condition) []*span {
	calls := s.own[e]
	if len(calls) == 0 {
		calls = s.affected(e)
		if len(calls) < minJudgedCalls {
			return nil
		}
	}
	return spreadOverTime(calls)
}

// spreadOverTime returns up to maxJudgedCalls, oldest first. It keeps the calls of a trace together, because the harm
// depends on how many of them a request has. Needed by TestSuccessAboveAFailedRequest.
func spreadOverTime(calls []*span) []*span {
	var traces [][]*span
	places := map[trace.ID]int{}
	for _, call := range slices.SortedStableFunc(slices.Values(calls), byStart) {
		if _, known := places[call.trace]; !known {
			places[call.trace] = len(traces)
			traces = append(traces, nil)
		}
		traces[places[call.trace]] = append(traces[places[call.trace]], call)
	}
	kept := slices.Concat(evenly(traces, max(len(traces)*maxJudgedCalls/len(calls), 1))...)
	slices.SortStableFunc(kept, byStart)
	return evenly(kept, maxJudgedCalls)
}

func byStart(a, b *span) int { return cmp.Compare(a.start, b.start) }

// evenly returns at most n elements of a list, at equal distances.
func evenly[T any](list []T, n int) []T {
	if len(list) <= n {
		return list
	}
	some := make([]T, n)
	for i := range some {
		some[i] = list[(2*i+1)*len(list)/(2*n)]
	}
	return some
}

// unsampled returns the stretches of a condition that have bad calls, but hardly any of some sampled ones. A milder
// fault may hide there. Needed by TestFaultsInOneOperation.
func (fl *fleet) unsampled(e *condition, calls []*span) (stretches []*condition) {
	if !fl.maySplit(e) {
		return nil
	}
	first, last := fl.readableSteps(e)
	perStep := float64(len(calls)) / float64(last+1-first)
	steps := fl.line.tallies(nil, e.points)
	isThin := func(step int) bool {
		sampled := float64(tally.Count(calls, func(s *span) bool { return s.step == step }))
		isMild := steps[step].Share(e.test) < e.during.Share(e.test)/thinFactor
		return sampled < perStep/thinFactor || isMild && sampled < minJudgedCalls
	}
	for from := first; from <= last; from++ {
		to := from
		for to <= last && isThin(to) {
			to++
		}
		// A single step may have only the first or the last seconds of the condition.
		if to-from > 1 && perStep*float64(to-from) >= minJudgedCalls {
			if stretch := fl.stretchOf(e, from, to, phases.Cuts{}); stretch.exceeds(changes.Hint) {
				stretches = append(stretches, stretch)
			}
		}
		from = to
	}
	return stretches
}

// readableSteps returns the first and the last step of a condition whose traces are read.
func (fl *fleet) readableSteps(e *condition) (first, last int) {
	start, end := fl.readableOf(e)
	return fl.line.stepOf(rollups.Of(start.Add(1))), fl.line.stepOf(rollups.Of(end.Add(-1)))
}

// unreadTurns returns a few steps before and after the readable ones of a long condition, if its fault may have changed
// there: it has paused, or another condition of its service has begun or ended. Needed by TestFaultsInOneOperation.
func (fl *fleet) unreadTurns(e *condition) (stretches []*condition) {
	steps := fl.line.tallies(nil, e.points)
	isTurn := func(step int) bool {
		missing := steps[step].StoredCalls * (e.during.Share(e.test) - steps[step].Share(e.test))
		pauses := missing >= phases.TellingCalls && steps[step].Share(e.test) < e.during.Share(e.test)/thinFactor
		return pauses || slices.ContainsFunc(fl.unrest, func(u unrest) bool {
			return (u.from == step || u.to == step) && u.service == nodeOf(e.service)
		})
	}
	addNearest := func(step, direction int) {
		for ; step > e.from+1 && step < e.to-1; step += direction {
			if isTurn(step) {
				stretches = append(stretches, fl.stretchOf(e, max(step-minComparedSteps, e.from), min(step+minComparedSteps, e.to), phases.Cuts{}))
				return
			}
		}
	}
	first, last := fl.readableSteps(e)
	if first > e.from {
		addNearest(min(first+minComparedSteps, e.to-2), -1)
	}
	if last+1 < e.to {
		addNearest(max(last-minComparedSteps, e.from+2), 1)
	}
	return stretches
}

func (s *sampler) readBadCalls(ctx context.Context, e *condition) ([]*span, error) {
	line := s.fleet.line
	from, to := s.fleet.readableOf(e)
	stored := e.during.StoredBad(e.test) * to.Sub(from).Minutes() / line.time(e.to).Sub(line.time(e.from)).Minutes()
	calls, err := s.finder.read(ctx, s.sample, s.fleet.badSpans(e), periodOf(from, to), stored, wholePeriod)
	if err != nil || len(calls) > 0 || e.dependency.Name == "" || e.role != plain || e.peerFilter != "" {
		return calls, err
	}
	e.peerFilter = e.callsByRules() // the name of the dependency is derived, for example from a URL
	return s.finder.read(ctx, s.sample, s.fleet.badSpans(e), periodOf(from, to), stored, wholePeriod)
}

// readBaseline reads calls from before a condition, unless the sample has enough.
func (s *sampler) readBaseline(ctx context.Context, e *condition) error {
	if len(s.usualCalls(e)) >= sampledTraces/2 {
		return nil
	}
	fl := s.fleet
	first, last := calmRange(e.cleanBaseline(), fl.endedBefore(e))
	from, to := fl.readable(e, max(first, e.baselineSteps[0]), last, true)
	stored := e.usual.StoredCalls * to.Sub(from).Minutes() / float64(len(e.baselineSteps)*int(fl.line.step))
	_, err := s.finder.read(ctx, s.sample, fl.spansOfCalls(e), periodOf(from, to), stored, newerHalf)
	return err
}

func (e *condition) isDuring(s *span) bool { return e.includes(s.step) && e.cuts.Enclose(s.start) }

func (e *condition) isBefore(s *span) bool {
	_, ok := slices.BinarySearch(e.cleanBaseline(), s.step)
	return ok
}

func those[T any](all []T, is func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(one T) bool { return !is(one) })
}

// callsOf returns the sampled calls of a condition's subject. The calls to a peer cannot be recognized.
func (sm *sample) callsOf(e *condition) []*span {
	if e.role == answered {
		return sm.ofPlace[place{Wait, e.service, sm.fleet.serviceOf(e.dependency)}]
	}
	return sm.ofCalls[e.identity]
}

func (sm *sample) usualCalls(e *condition) []*span { return those(sm.callsOf(e), e.isBefore) }

func (sm *sample) affected(e *condition) []*span { return those(sm.callsOf(e), e.isBad) }

// isBad reports whether a call of a condition's subject is in its time, and fails its test.
func (e *condition) isBad(s *span) bool {
	switch {
	case !e.isDuring(s):
		return false
	case e.code != 0:
		return s.code == e.code && !s.failed
	case e.test == tally.Failed:
		return s.failed
	}
	return s.duration > e.test.Bound()
}
