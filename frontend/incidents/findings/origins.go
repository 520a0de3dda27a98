package findings

import (
	"cmp"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/origin"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/frontend/incidents/findings/phases"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/trace"
)

// Rollups show which operations changed, but a caller changes with its callee. A sample of the traces of an
// condition shows where its time or its failures arise: each affected call votes for the places below it that
// differ from the baseline.

// verdict says where a condition arises.
type verdict struct {
	place
	// what is Errors for slow calls that are slow because something fails, and Slow for failures that are
	// timeouts.
	what Kind
	// at is a span in the place that has the change, and call is the affected call that it belongs to.
	at, call *span
	// timeout is the span that gave up waiting for the place, if one did. thrown is a span that an exception has
	// ended without a failed status, if that explains the failure.
	timeout, thrown *span
	// beside is set if the call was cancelled because of a failure in another place.
	beside bool
	// unanswered is set if the callee has no spans for the calls.
	unanswered bool
	// isStall is set if the time is lost in calls from or to a service that is stalled.
	isStall bool
	// isQueued is set if the time is lost before the call at, in the wait for a connection.
	isQueued bool
	wait     *Change
	// share is the share of the affected calls in which the place matters.
	share float64
}

// judge compares the sampled spans of a condition with those of its baseline.
type judge struct {
	*sample
	*traced
	usualTimes    map[visit]float64
	usualTroubles map[trouble]bool
	usualLimits   map[target]float64
	shifts        map[place]shift
	causes        map[trace.ID]*origin.Trace
}

func newJudge(sm *sample, e *condition) *judge {
	return &judge{sample: sm, traced: untraced(e), usualTimes: map[visit]float64{}, usualTroubles: map[trouble]bool{},
		usualLimits: map[target]float64{}, shifts: map[place]shift{}, causes: map[trace.ID]*origin.Trace{}}
}

// memoized returns the value of a key in a map, to which it adds the result of compute if there is none.
func memoized[K comparable, V any](known map[K]V, key K, compute func() V) V {
	value, ok := known[key]
	if !ok {
		value = compute()
		known[key] = value
	}
	return value
}

// decide returns the condition with what some of its bad calls show. Needed by TestCallWithTwoSpansCountsOnce.
func (j *judge) decide(calls []*span) *traced {
	e := j.traced
	fl := j.fleet
	felt := those(calls, func(s *span) bool { return !fl.isOrdinary(s, e.condition) && (e.what() == Slow || !j.onlyReports(s)) })
	e.ordinary = len(felt) < len(calls) && float64(len(calls)-len(felt)) >= tally.Bulk*e.addedShare()*float64(len(calls))
	if e.ordinary {
		return e
	}
	clues := make([]phases.Clue, len(felt))
	origins := make([]*span, len(felt))
	for i, call := range felt {
		clues[i], origins[i] = j.clueIn(call)
	}
	e.verdict = j.verdictOn(felt)
	if e.verdict != nil {
		e.elsewhere = 1 - e.verdict.share
	}
	for i, at := range origins {
		agrees := at == felt[i]
		if e.verdict != nil {
			agrees = clues[i].Values[phases.Culprit] == e.verdict.culprit()
		}
		if at != nil && agrees {
			e.origins = append(e.origins, at)
		}
	}
	j.describeOrigins()
	// A library's span around that of its HTTP client is the same call.
	e.sampled = those(calls, func(s *span) bool { return s.kind != kindClient || !slices.Contains(calls, s.parent) })
	e.nested = e.role == plain && len(e.sampled) < len(calls)
	e.outer = 2*tally.Count(calls, (*span).isOuter) > len(calls)
	e.calling = 2*tally.Count(calls, func(s *span) bool { return s.place.Origin == Wait }) > len(calls)
	return e
}

// describeOrigins sets the wording and the release of the condition.
func (j *judge) describeOrigins() {
	if j.what() == Errors {
		j.wording = ofMost(j.origins, func(s *span) string {
			if s.kind == kindClient { // each driver has its own exception for one error of its peer
				return withoutValues(s.errorText)
			}
			return s.exception.class + withoutValues(s.errorText)
		})
	}
	version := ofMost(j.origins, func(s *span) string { return s.version })
	usual := j.usualCalls(j.condition)
	isKnown := func(s *span) bool { return s.version == version }
	if len(usual) > 0 && 2*tally.Count(usual, isKnown) <= len(usual) {
		j.release = version
	}
}

// ofMost returns the value that more than half of some spans have, or "".
func ofMost(spans []*span, valueOf func(*span) string) string {
	counts := map[string]int{}
	for _, s := range spans {
		value := valueOf(s)
		counts[value]++
		if 2*counts[value] > len(spans) {
			return value
		}
	}
	return ""
}

// visit identifies spans whose own times are alike.
type visit struct {
	identity
	place
}

// ballot counts votes. It records the span with the largest vote for each place.
type ballot struct {
	options []*option
}

type option struct {
	verdict
	votes, largest float64
	voters         int // those with a vote of at least minRelevantShare
}

func (b *ballot) vote(v verdict, weight float64) {
	i := slices.IndexFunc(b.options, func(o *option) bool { return o.place == v.place && o.what == v.what })
	if i < 0 {
		i, b.options = len(b.options), append(b.options, new(option))
	}
	o := b.options[i]
	if weight >= minRelevantShare {
		o.voters++
	}
	if o.votes += weight; weight > o.largest {
		o.verdict, o.largest = v, weight
	}
}

// winner returns nil if no place has enough of the votes of some calls.
func (b *ballot) winner(calls int) *verdict {
	if len(b.options) == 0 {
		return nil
	}
	best := slices.MaxFunc(b.options, func(x, y *option) int { return cmp.Compare(x.votes, y.votes) })
	if best.votes < minExplained*float64(calls) {
		return nil
	}
	voters := 0
	for _, o := range b.options {
		if o.mayShareFault(best.place) {
			voters += o.voters
		}
	}
	best.share = min(float64(voters)/float64(calls), 1)
	return &best.verdict
}

// verdictOn returns where the trouble of some affected calls arises, or nil. The calls to a dependency get a verdict
// only if they were cancelled, or their service is stalled. They are otherwise the origin.
// Needed by TestRetriesThatHideEveryError and TestStalledProcessIsBlamedItself.
func (j *judge) verdictOn(calls []*span) *verdict {
	v := j.commonFailureIn(calls)
	toDependency := j.dependency.Name != "" && j.role != answered
	switch {
	case toDependency && j.what() == Slow && j.isStalledAt(j.service, calls[len(calls)/2]):
		return j.delayIn(calls)
	case toDependency && (j.what() == Slow || v == nil || !v.timesOut() && !v.beside):
		return nil
	case j.what() == Errors, v.timesOut(), v != nil && v.at != v.call: // calls may be slow because they retry
		return v
	}
	return j.delayIn(calls)
}

// commonFailureIn returns where most failures of some calls arise, or nil. The most common peer and outcome vote first,
// because the first vote for a place stands for all. Needed by TestUsualRefusalDoesNotSplitAnOutage.
func (j *judge) commonFailureIn(calls []*span) *verdict {
	type ending struct {
		address string
		outcome derived.Outcome
	}
	endingOf := func(v verdict) ending { return ending{v.at.address.Value, v.at.outcome} }
	var all []verdict
	counts := map[ending]int{}
	for _, call := range calls {
		if v, ok := j.failureIn(call); ok {
			all = append(all, v)
			counts[endingOf(v)]++
		}
	}
	slices.SortStableFunc(all, func(a, b verdict) int { return counts[endingOf(b)] - counts[endingOf(a)] })
	var failures ballot
	for _, v := range all {
		failures.vote(v, 1)
	}
	return failures.winner(len(calls))
}

// timesOut reports whether a verdict, which may be nil, is about calls that were given up.
func (v *verdict) timesOut() bool { return v != nil && v.timeout != nil }

// delayIn returns where slow calls lose their time. Each call has one vote, so that one very slow call does
// not decide. It returns nil if the spans below the calls are as fast as ever, and only more numerous.
func (j *judge) delayIn(calls []*span) *verdict {
	var b ballot
	usual := j.usual.Seconds / max(j.usual.Calls, 1) * 1e9
	for _, call := range calls {
		var own ballot
		if len(call.children) == 0 && call.own < call.duration/2 { // it encloses its siblings
			call = call.parent
		}
		for s := range call.below {
			own.vote(verdict{place: s.place, what: Slow, at: s, call: call}, float64(s.own)-j.usualTime(s))
		}
		all := 0.0
		for _, o := range own.options {
			all += max(o.votes, 0)
		}
		all = max(all, tally.Bulk*(float64(call.duration)-usual))
		for _, o := range own.options {
			if o.votes > 0 {
				v := j.withCulprit(o.verdict)
				b.vote(v, o.votes/all)
			}
		}
	}
	var votes float64
	for _, o := range b.options {
		votes += o.votes
	}
	j.sameSpeed = votes < minExplained*float64(len(calls))
	v := b.winner(len(calls))
	if v != nil {
		*v = j.withMissingCallee(*v)
	}
	return v
}

// usualTime returns the mean own time that spans like s had before, without the slowest 5 %.
func (j *judge) usualTime(s *span) float64 {
	return memoized(j.usualTimes, visit{s.identity, s.place}, func() float64 {
		var times []float64
		for _, o := range j.ofCalls[s.identity] {
			if o.place == s.place && j.isBefore(o) {
				times = append(times, float64(o.own))
			}
		}
		slices.Sort(times)
		return tally.Mean(times[:len(times)-len(times)/20])
	})
}

// shift is the change of the time that a call spends in a place.
type shift struct {
	// known is false if there are too few spans to tell, and clear is set if the place has clearly slowed down.
	known, clear bool
	added        float64
}

func (j *judge) shift(p place) shift {
	return memoized(j.shifts, p, func() shift {
		before, during := j.timesIn(p, j.isBefore), j.timesIn(p, j.isDuring)
		if len(before) < 2 || len(during) < 2 {
			return shift{}
		}
		slowed := tally.Count(during, func(t float64) bool { return t > slowedBeyond(before) })
		return shift{true, slowed >= 2 && float64(slowed) >= minSlowed*float64(len(during)), tally.Mean(during) - tally.Mean(before)}
	})
}

// hasSlowed reports whether a place has clearly slowed down, by enough to matter beside a delay.
func (j *judge) hasSlowed(p place, delay float64) bool {
	return j.shift(p).clear && j.shift(p).added >= minRelevantShare*delay
}

// timesIn returns the sorted times that calls spent in a place. A call to a service, or through proxies, has
// several spans there.
func (sm *sample) timesIn(p place, when func(*span) bool) (times []float64) {
	byCall := map[*span]float64{}
	for _, s := range sm.ofPlace[p] {
		call := s
		for call.awaited && call.parent.place == p {
			call = call.parent
		}
		if when(call) {
			byCall[call] += float64(s.own)
		}
	}
	for _, t := range byCall {
		times = append(times, t)
	}
	slices.Sort(times)
	return times
}

// withCulprit decides whose fault lost time is. A longer wait between two services is the callee's, unless the
// caller is short of CPU or has a bad network: then its other calls, or its own work, are slower too. Needed by
// TestBlameForTime.
func (j *judge) withCulprit(v verdict) verdict {
	if stalled, ok := j.withStall(v); ok || v.Origin == Dependency {
		return stalled
	}
	if v.Origin == Own {
		return j.withDrainedPool(v)
	}
	added := j.shift(v.place).added
	if added <= 0 {
		added = float64(v.at.own)
	}
	slowed := func(p place) bool { return j.hasSlowed(p, added) }
	var callees, slowedCallees int
	othersWait, callerIsSlow := false, slowed(place{Origin: Own, service: v.service})
	for _, p := range j.waits {
		switch {
		case p == v.place:
		case p.callee == v.callee:
			othersWait = othersWait || slowed(p)
		case p.callee == v.service:
			callerIsSlow = callerIsSlow || slowed(p)
		case p.service != v.service || !j.shift(p).known:
		case slowed(p):
			callees, slowedCallees = callees+1, slowedCallees+1
		default:
			callees++
		}
	}
	switch {
	case slowed(place{Origin: Own, service: v.callee}):
		v.place, v.at = place{Origin: Own, service: v.callee}, cmp.Or(v.at.callee(), v.at)
	case !othersWait && (callerIsSlow || 2*slowedCallees > callees):
		v.at = v.at.requestIn(v.service)
		v.place = place{Origin: Own, service: v.service}
	}
	return v
}
