package findings

import (
	"cmp"
	"maps"
	"math"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/origin"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/frontend/incidents/findings/parts"
	"github.com/clewtrace/clew/frontend/incidents/findings/words"
	"github.com/clewtrace/clew/internal/shorten"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/semconv"
)

// Package origin says which span has made a call fail. This file gives it what only a baseline can tell, and turns its
// answer into a place: a call that was cancelled has only waited for something slow, and a server that is down sends no
// span at all.

// failureIn returns where the failure of a call arises. ok is false if nothing unusual has failed in it.
// Needed by TestBlameForTimeouts and TestBlameForACrashLoop.
func (j *judge) failureIn(call *span) (v verdict, ok bool) {
	top := j.firstFailure(call)
	if top == nil {
		return v, false
	}
	first, thrown := j.endOfCauses(top)
	if hidden := j.failureBehindSuccess(first); hidden != nil && thrown == nil {
		first, thrown = j.endOfCauses(hidden)
	}
	deepest := first
	// The failure for which a span was cut short is among the causes of an ancestor.
	for above := top; j.wasCutShort(deepest) && above.awaited; above = above.parent {
		if beside, exception := j.endOfCauses(above.parent); !first.isBelow(beside) && !j.wasCutShort(beside) && j.isNewFailure(beside) {
			deepest = beside
			thrown = exception
		}
	}
	at := deepest.failedCall()
	v = j.withMissingCallee(verdict{place: at.place, what: Errors, at: at, call: call})
	v.beside = deepest != first && v.place != first.place
	v.thrown = thrown
	timeout := j.timeoutOf(cmp.Or(v.thrown, at))
	// A process that stands still misses its own deadlines for connecting.
	failsToConnect := (deepest.isCallStage || at.neverConnected()) && !j.isStalledAt(at.service, at)
	unreachable := v.unanswered || failsToConnect
	switch {
	// A call that begins when the time is up reaches nobody either.
	case timeout != nil && (!unreachable || at.duration < timeout.duration/2):
		slow := j.slowestBelow(timeout)
		return verdict{place: slow.place, what: Slow, at: slow, call: call, timeout: timeout}, true
	case v.thrown != nil && (v.thrown.service != at.service || at.proxy):
		v.place = place{Origin: Own, service: v.thrown.service}
		v.at = v.thrown
	}
	return v, true
}

// isNewFailure reports whether a span has failed, and does not usually.
func (j *judge) isNewFailure(s *span) bool {
	return s.wentWrong() && !j.isUsual(trouble{identity: s.identity})
}

// firstFailure returns a call if it has failed, or else the outermost new failure below it, or nil.
func (j *judge) firstFailure(call *span) *span {
	for s := range call.below {
		if s == call && s.wentWrong() || j.isNewFailure(s) {
			return s
		}
	}
	return nil
}

// failureBehindSuccess returns a new failure below a span that has no reason of its own to fail, or nil. A service between
// the two has recorded a success, as one does that has the error in the body of its answer. One trace cannot show that.
// Needed by TestRecordedAnswers in cmd/clew.
func (j *judge) failureBehindSuccess(failed *span) *span {
	if failed.hasException() && failed.kind != kindClient || failed.gaveUp() {
		return nil
	}
	for s := range failed.below {
		if s == failed || !j.isNewFailure(s) {
			continue
		}
		for between := s.parent; between != failed; between = between.parent {
			if between.isOuter() && between.service != failed.service && !between.wentWrong() {
				return s
			}
		}
	}
	return nil
}

// wasCutShort reports whether a span was cancelled although it was not slow.
func (j *judge) wasCutShort(s *span) bool { return s.gaveUp() && !j.isOverdue(s) }

// endOfCauses returns the last failed span among the causes of a span, or else the span itself. thrown is the first cause
// after that one, if an exception has ended it without a failed status.
func (j *judge) endOfCauses(top *span) (last, thrown *span) {
	all := j.traces[top.trace]
	causes := j.causesIn(all)
	last = top
	for i := causes.Cause(top.index); i != origin.None; i = causes.Cause(i) {
		switch s := &all[i]; {
		case s.wentWrong() && causes.Spans[i].Outcome != derived.OutcomeOK:
			last = s
			thrown = nil
		case thrown == nil && j.isNewException(s):
			thrown = s
		}
	}
	return last, thrown
}

// onlyReports reports whether a span repeats a failure that has arisen beside or around it.
// Needed by TestSpansThatOnlyReportAFailure.
func (j *judge) onlyReports(s *span) bool {
	if !s.wentWrong() {
		return false
	}
	all := j.traces[s.trace]
	cause := j.causesIn(all).Cause(s.index)
	return cause != origin.None && all[cause].parent != s
}

// causesIn applies the rule for origins to a sampled trace. A usual failure counts only if it may pass on a new one.
func (j *judge) causesIn(all []span) *origin.Trace {
	return memoized(j.causes, all[0].trace, func() *origin.Trace {
		list := forOrigins(all)
		for i := range all {
			s := &all[i]
			list[i].IsUnusual = j.isNewFailure(s)
			if !list[i].IsUnusual && !j.isNewException(s) {
				continue
			}
			for at := s; at != nil && list[at.index].Outcome == derived.OutcomeOK; at = at.parent {
				list[at.index].Outcome = at.outcome
			}
			s.markWayOut(list)
		}
		return origin.New(list)
	})
}

// markWayOut marks the spans that an uncaught exception has ended. Needed by TestBlameForAnException.
func (s *span) markWayOut(list []origin.Span) {
	for at := s; s.threw() && !at.wentWrong(); at = at.parent {
		list[at.index].Threw = true
	}
}

// trouble is the failures of an operation, or its exceptions of one class.
type trouble struct {
	identity
	isException bool
	class       string
}

func (t trouble) showsIn(s *span) bool {
	if t.isException {
		return s.hasException() && s.exception.class == t.class
	}
	return s.wentWrong()
}

// IsUsual reports whether some trouble is about as frequent as before, as the misses of a cache are.
// Needed by TestBlameForFailures.
func (j *judge) isUsual(t trouble) bool {
	return memoized(j.usualTroubles, t, func() bool {
		share := func(when func(*span) bool) float64 {
			alike := those(j.ofCalls[t.identity], when)
			return float64(tally.Count(alike, t.showsIn)) / float64(max(len(alike), 1))
		}
		before := share(j.isBefore)
		return before >= tally.RareShare && share(j.isDuring) < min(changes.ErrorFactor*before, before+changes.LargeErrorShare)
	})
}

// exception is the last one that a span has recorded.
type exception struct{ class, message string }

func (s *span) hasException() bool { return s.exception != exception{} }

// threw reports whether a span without a failed status has an exception that nobody seems to have caught: a span
// around it in its service has failed, or the caller of that service has.
func (s *span) threw() bool {
	if !s.hasException() || s.wentWrong() {
		return false
	}
	for service := s.service; s.awaited && (s.service == service || s.proxy); s = s.parent {
		if s.parent.wentWrong() {
			return true
		}
	}
	return false
}

// isNewException reports whether a span threw, and does not usually.
func (j *judge) isNewException(s *span) bool {
	return s.threw() && !j.isUsual(trouble{identity: s.identity, isException: true, class: s.exception.class})
}

// connecting matches the errors of attempts to connect. Outside gRPC, no convention tells them from other timeouts.
var connecting = regexp.MustCompile(`(?i)\bdial(ing)?\b|connect(ion)?[ _]?e?time|(^| )connect(ing)?($|[ :])|connection (to|attempt)\b.* failed`)

// errorFields are those that readError needs.
const errorFields = "statusMessage, span." + semconv.ErrorType + ", event." + semconv.ExceptionType + ", event." + semconv.ExceptionMessage

// readError records what a field of errorFields says about the error of a span.
func (s *span) readError(name, text string) {
	if text == "" {
		return
	}
	text = shorten.Bytes(text, maxTextBytes) // it is only compared. Finding.Mask cuts the texts that are quoted
	s.errorText = cmp.Or(s.errorText, text)
	switch name {
	case semconv.ErrorType:
		s.errorType = text
	case semconv.ExceptionType:
		s.exception.class = text
	case semconv.ExceptionMessage:
		s.exception.message = text
	}
	s.saysGivingUp = s.saysGivingUp || spans.SaysGivingUp(text)
}

// neverConnected reports whether a span gave up before it had a connection. Needed by TestLateErrorsOfADatabase.
func (s *span) neverConnected() bool {
	if !s.saysGivingUp || s.callee() != nil {
		return false
	}
	if s.kind == kindClient && s.code.IsUnreachable() {
		return true
	}
	return s.says(connecting)
}

// says reports whether the type or the message of a span's error matches.
func (s *span) says(words *regexp.Regexp) bool {
	return slices.ContainsFunc([]string{s.errorType, s.exception.class, s.errorText, s.exception.message, s.words}, words.MatchString)
}

// gaveUp reports whether a span has stopped waiting: its error says so, or it has failed while its callee went on.
// Needed by TestBlameForTimeouts.
func (s *span) gaveUp() bool {
	if !s.wentWrong() && !s.threw() {
		return false
	}
	callee := s.callee()
	leftEarly := callee != nil && s.code == 0 && float64(callee.duration) > (1+callSlack)*float64(s.duration)
	return leftEarly || s.outcome == derived.OutcomeCancelled || s.code.IsGivingUp() || s.saysGivingUp
}

// timeoutOf returns the span whose timeout explains a failure, or nil. That is the nearest one, from the failure
// upwards, that gave up after an unusually long time.
func (j *judge) timeoutOf(failure *span) *span {
	gotAnswer := failure.kind == kindClient && failure.code != 0
	if !failure.gaveUp() && (gotAnswer || !j.isOverdue(failure)) {
		return nil
	}
	for s := failure; ; s = s.parent {
		if s.gaveUp() && j.isOverdue(s) {
			return s.canceller()
		}
		if !s.awaited {
			return nil
		}
	}
}

// canceller returns the span that has given up on a cancelled one, or else the span itself.
// Needed by TestCancelledRequestsThatWereSlow.
func (s *span) canceller() *span {
	for s.outcome == derived.OutcomeCancelled && s.awaited && s.parent.gaveUp() {
		s = s.parent
	}
	return s
}

// target identifies the spans of one operation, address and callee.
type target struct {
	identity
	address parts.Part
	callee  traffic.Service
}

// isOverdue reports whether a span or its callee took unusually long. A tight timeout keeps the span itself short.
func (j *judge) isOverdue(s *span) bool {
	callee := s.callee()
	return j.tookLong(s) || callee != nil && callee.duration > s.duration && j.tookLong(callee)
}

// tookLong reports whether a span took longer than nearly all of its kind did before, and clearly longer than most.
func (j *judge) tookLong(s *span) bool {
	key := target{s.identity, s.address, s.place.callee}
	limit := memoized(j.usualLimits, key, func() float64 {
		var times []float64
		hasCallee := func(o *span) bool { return key.callee.Name == "" || o.place.callee == key.callee }
		for _, o := range preferring(preferring(j.earlierSuccesses(s), hasCallee), s.hasAddressOf) {
			times = append(times, float64(o.duration))
		}
		if len(times) == 0 {
			return 0
		}
		slices.Sort(times)
		return max(times[int(nearlyAll*float64(len(times)))], changes.MinFactor*times[len(times)/2]) + noticeable*1e9
	})
	return limit > 0 && float64(s.duration) > limit
}

// slowestBelow returns the span that has lost most time, of one and those that it waited for.
func (j *judge) slowestBelow(top *span) *span {
	lost := func(s *span) float64 { return float64(s.own) - j.usualTime(s) }
	return slices.MaxFunc(slices.Collect(top.below), func(a, b *span) int { return cmp.Compare(lost(a), lost(b)) })
}

// earlierSuccesses returns the spans of the baseline that have the operation of s, and went well.
func (j *judge) earlierSuccesses(s *span) []*span {
	return those(j.ofCalls[s.identity], func(o *span) bool { return j.isBefore(o) && !o.wentWrong() })
}

func (s *span) hasAddressOf(o *span) bool { return s.address == o.address }

// preferring returns the spans that meet a condition, or all if none does.
func preferring(all []*span, is func(*span) bool) []*span {
	if some := those(all, is); len(some) > 0 {
		return some
	}
	return all
}

// earlierCallsLike returns the calls of the baseline that were probably meant for the same server as one without an
// answer. sameAddress is false if only their operation says so. Needed by TestBlameForACrashLoop.
func (j *judge) earlierCallsLike(call *span) (alike []*span, sameAddress bool) {
	alike = those(j.ofCalls[call.identity], func(s *span) bool { return j.isBefore(s) && (!s.wentWrong() || s.callee() != nil) })
	if slices.ContainsFunc(alike, call.hasAddressOf) {
		return those(alike, call.hasAddressOf), true
	}
	// Many clients record the address only once they are connected, and a server that restarts may get another IP
	// address. Another host name is another peer, unless the operation is a remote procedure, which names its service.
	isIP := func(s *span) bool { return net.ParseIP(s.address.Value) != nil }
	switch {
	case call.address.Value == "" || call.isRPC:
	case isIP(call):
		alike = those(alike, isIP)
	default:
		return nil, false
	}
	// An operation such as GET goes to many servers, but seldom from one place in the code.
	return preferring(alike, func(s *span) bool {
		return s.parent != nil && call.parent != nil && s.parent.identity == call.parent.identity
	}), false
}

// withMissingCallee turns a verdict on a call without an answer into one on the service that used to answer
// such calls. If several did, it is the one whose calls have decreased most. A sidecar answers for its own service.
// Needed by TestBlameForACrashLoop.
func (j *judge) withMissingCallee(v verdict) verdict {
	if v.at.isOwnReply || slices.ContainsFunc(v.at.children, func(s *span) bool { return !s.isCallStage }) {
		return v
	}
	alike, sameAddress := j.earlierCallsLike(v.at)
	answered := those(alike, func(s *span) bool { return s.place.Origin == Wait && s.place.callee != s.service })
	if 2*len(answered) <= len(alike) {
		return v
	}
	left := map[traffic.Service]float64{}
	for _, s := range answered {
		if _, known := left[s.place.callee]; !known {
			left[s.place.callee] = j.fleet.trafficLeft(nodeOf(s.place.callee), j.condition)
		}
	}
	gone := slices.MinFunc(answered, func(a, b *span) int { return cmp.Compare(left[a.place.callee], left[b.place.callee]) })
	isOnlyPeer := len(left) == 1 && (sameAddress || v.at.isRPC || len(answered) == len(alike))
	if !isOnlyPeer && left[gone.place.callee] >= 1-levelDrift {
		return v
	}
	if !j.hasCalled(v.at, gone.place.callee) && !j.findsNoInstance(v.at, gone.place.callee) {
		return v
	}
	v.place = gone.place
	v.unanswered = true
	for v.at.awaited && (v.at.service != v.service || v.at.apart == derived.RoleRepeat) {
		v.at = v.at.parent
	}
	return v
}

// unreached matches the errors of calls that have got no answer.
var unreached = regexp.MustCompile(connecting.String() + "|" + socketError.String() + `|connect(ion)?_?(error|exception|fail)|` +
	`(cannot|not|to) connect|connection (closed|aborted|lost)|hang up|fetch failed|(host|net(work)?)( is)? ?unreach|no route to host|` +
	`no such host|unknown ?host|ENOTFOUND|getaddrinfo|name resolution|bad gateway`)

// hasCalled reports whether a span without children shows that it has tried to call a service. Where no client spans
// are recorded, a request that fails early lacks its callee's span too.
// Needed by TestCallThatWasNeverMade and TestConnectionErrorThatNamesItsPeer.
func (j *judge) hasCalled(s *span, callee traffic.Service) bool {
	isCall := s.kind == kindClient || !s.isOuter() && (s.kind != kindInternal || s.address.Value != "")
	if isCall || s.missedCallee() || !s.wentWrong() && !s.hasException() {
		return true
	}
	if origin.NamesOtherPeer(s.words+" "+s.exception.class, callee.Name) {
		return false
	}
	return s.code == http.StatusBadGateway || s.failed && s.says(unreached) || s.gaveUp() && j.isOverdue(s)
}

// findsNoInstance reports whether a span answers as gateways do for a callee without ready instances. A service that sheds
// load has the same code, but goes on calling. Needed by TestFirstMinuteOfUnavailability.
func (j *judge) findsNoInstance(s *span, callee traffic.Service) bool {
	sv := j.fleet.services[callee]
	if s.code != http.StatusServiceUnavailable || s.hasException() || sv == nil {
		return false
	}
	calls := sv.requests.Calls
	if j.to > j.from+1 {
		return calls[j.from+1] == 0
	}
	// Within the first step, the callee must have no more calls than fit before the first failure.
	first := s.start
	for _, o := range j.ofCalls[s.identity] {
		if o.code == s.code && j.isDuring(o) {
			first = min(first, o.start)
		}
	}
	line := j.fleet.line
	before := time.Unix(0, first).Sub(line.time(j.from)).Seconds() / line.seconds()
	expected := before * calls[j.baselineSteps[len(j.baselineSteps)-1]] / sv.requests.Weight
	return calls[j.from]/sv.requests.Weight <= expected+tally.ChanceSigmas*math.Sqrt(expected+1)
}

// thrownSubject returns the calls among which are the exceptions of e's verdict, or nil. Rollups count those as
// successes, so the errors are those that only the callers have. Needed by TestBlameForAnException.
func (fl *fleet) thrownSubject(e *traced) *subject {
	at := e.verdict.thrown
	operation := fl.operation(at.identity)
	if operation == nil {
		return nil
	}
	s := operation.alike(0)
	s.thrown = exceptionsLike(at, e.sampled)
	points := operation.points
	if rollups.IsIncoming(at.kind) { // a handler that is cut short may not get to name its span after the route
		s.operation = ""
		points = nil
		for _, o := range fl.service(at.service).operations {
			if o.kind == s.kind && o.wrapper == s.wrapper {
				points = append(points, o.points...)
			}
		}
	}
	own := fl.line.tallies(nil, points)
	atCallers := fl.line.tallies(nil, fl.callsAnsweredBy(at.service, e.condition))
	s.points = fl.withoutErrors(points, 0)
	for i := range s.points {
		p := &s.points[i]
		step := fl.line.stepOf(p.Minute)
		p.Errors = min(max(atCallers[step].Bad[tally.Failed]-own[step].Bad[tally.Failed], 0), p.Calls)
		p.ExtrapolatedErrors = p.Extrapolated * p.Errors / p.Calls
	}
	return s
}

// callsAnsweredBy returns the points of the edges to a service. If those lack the failures of a caller's condition, as
// behind a proxy that sets no status, it returns the condition's own. Needed by TestBlameForAnException.
func (fl *fleet) callsAnsweredBy(callee traffic.Service, e *condition) (points []rollups.Point) {
	for _, s := range fl.callsTo(nodeOf(callee), derived.NoStage) {
		if s.role == answered {
			points = append(points, s.points...)
		}
	}
	if fl.sumOf(points, e.includes).Bad[tally.Failed] < minExplained*e.during.Excess(&e.usual, tally.Failures) {
		return e.points
	}
	return points
}

// exceptionsLike returns the TraceQL condition for the exceptions that spans like one have thrown in some calls. It
// names their types, because the service may record others that it handles.
func exceptionsLike(at *span, calls []*span) string {
	classes := map[string]bool{at.exception.class: true}
	for _, call := range calls {
		for s := range call.below {
			if s.service == at.service && s.kind == at.kind && s.threw() {
				classes[s.exception.class] = true
			}
		}
	}
	var terms []string
	for _, class := range slices.Sorted(maps.Keys(classes)) {
		if class == "" || len(class) > maxTextBytes || len(terms) == words.MaxNamed {
			return `event:name = "exception"`
		}
		terms = append(terms, "event."+semconv.ExceptionType+" = "+strconv.Quote(class))
	}
	return traffic.Or(terms...)
}
