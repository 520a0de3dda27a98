package origin

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/storage/derived"
)

// judge sets the cause and the failure of a span whose children have theirs.
func (t *Trace) judge(i int) {
	t.cause[i] = None
	t.failure[i] = None
	switch cause := t.causeAmong(i, t.failedChildren(i)); {
	case cause != None && t.passesOn(i, cause):
		t.cause[i] = cause
		t.failure[i] = t.failure[cause]
	case t.wentWrong(i):
		t.failure[i] = i
	}
}

// wentWrong reports whether a span has any trouble of its own. A server without a code has failed if its caller says so.
func (t *Trace) wentWrong(i int) bool {
	s := &t.Spans[i]
	if s.Outcome == derived.OutcomeUnknown {
		return s.Threw || s.Parent != None && t.Spans[s.Parent].Code.IsServerError()
	}
	return s.Threw || s.Outcome != derived.OutcomeOK
}

// passesOn reports whether a span has not dealt with the failure of a child.
func (t *Trace) passesOn(i, child int) bool {
	s := &t.Spans[i]
	failure := &t.Spans[t.failure[child]]
	switch {
	case s.Outcome == derived.OutcomeRefused && s.Words == "":
		// A server that answers 404 after its cache has failed would have done so anyway.
		isOwn := failure.isInner() && failure.Service == s.Service
		return isOwn || failure.IsUnusual || failure.Outcome == derived.OutcomeRefused
	case t.wentWrong(i):
		return true
	case s.CallsStore && t.Spans[child].CallsStore: // an ORM may leave the status to its driver
		return true
	case s.Kind == ptrace.SpanKindClient: // some get no status, whatever the answer is
		answer := &t.Spans[child]
		return answer.Service != s.Service && (answer.Outcome == derived.OutcomeFailed || answer.Outcome == derived.OutcomeRefused)
	}
	// Many spans inside a service never get a status.
	return s.Parent != None && t.Spans[s.Parent].Service == s.Service
}

// attempt is what the attempts of one call have in common.
type attempt struct{ operation, peer string }

func (s *Span) attempt() attempt { return attempt{s.Operation, s.Peer} }

// answeredAttempt tells the calls that name no peer apart by the span that has answered them.
func (t *Trace) answeredAttempt(i int) attempt {
	s := &t.Spans[i]
	children := t.Tree.Children(i)
	if s.Kind != ptrace.SpanKindClient || strings.TrimSpace(s.Peer) != "" || len(children) == 0 {
		return s.attempt()
	}
	answer := &t.Spans[children[len(children)-1]]
	return attempt{s.Operation, answer.Service + " " + answer.Operation}
}

// failedChildren returns the children whose failures may have made a span fail, by start. It gives the reports among the
// other children their cause.
func (t *Trace) failedChildren(i int) (failed []int) {
	if !slices.ContainsFunc(t.Tree.Children(i), func(c int32) bool { return t.failure[c] != None }) {
		return nil
	}
	parent := t.work(i)
	succeeded := map[attempt]int64{} // the start of the last such call
	lastSuccess := int64(0)
	for c := range t.children(i) {
		if s := &t.Spans[c]; t.failure[c] == None && !s.isInner() {
			succeeded[t.answeredAttempt(c)] = s.Start
			lastSuccess = s.Start
		}
	}
	for c := range t.children(i) {
		s := &t.Spans[c]
		if t.failure[c] == None {
			continue
		}
		mayBeOther := s.isInner() || s.CallsStore && s.IsUnusual // many statements have one name
		wasRetried := !mayBeOther && succeeded[t.answeredAttempt(c)] >= max(s.end(), 1)
		wentOn := lastSuccess >= max(s.end(), 1)
		switch {
		case t.writesAnswer(c), t.wrapsParent(c):
			t.cause[c] = i
		case len(failed) > 0 && t.reports(c, failed[len(failed)-1]):
			t.cause[c] = failed[len(failed)-1]
			t.failure[c] = t.failure[t.cause[c]]
		case wasRetried, wentOn && t.mayBeExpected(c):
		case spans.Awaits(parent, spans.Work{Kind: s.Kind, Start: s.Start, Duration: s.Duration}, s.Service == t.Spans[i].Service):
			failed = append(failed, c)
		}
	}
	return failed
}

// writesAnswer reports whether a span only sends the answer of its parent: it has that status code, and nothing else.
func (t *Trace) writesAnswer(i int) bool {
	s := &t.Spans[i]
	answer := t.Spans[s.Parent].Code
	isSame := s.Code != 0 && (answer == 0 || answer == s.Code)
	return t.isOwnFailure(i) && isSame && s.Words == "" && !s.Threw && t.wentWrong(s.Parent)
}

// quotedException matches how a wrapper's message ends: with the class of its cause, and that one's message if it has one.
var quotedException = regexp.MustCompile(`(?s)(?:^|: )((?:[a-z]\w*\.)+[A-Z][\w$]*)(?:: (.+))?$`)

// wrapsParent reports whether a span only has a wrapper of the exception that its parent has recorded unwrapped. The message
// alone shows nothing: a step that fails with "query: connection refused" is the origin of "connection refused".
func (t *Trace) wrapsParent(i int) bool {
	s := &t.Spans[i]
	own := t.Spans[s.Parent].Words
	if !t.isOwnFailure(i) || own == "" || own == s.Words || !t.wentWrong(s.Parent) {
		return false
	}
	quoted := quotedException.FindStringSubmatch(s.Words)
	if quoted == nil {
		return false
	}
	class := quoted[1]
	message := quoted[2]
	if message == "" {
		return own == class || own == strings.ReplaceAll(class, "$", ".")
	}
	return strings.HasPrefix(own, message) // the longer text may be clipped
}

// reports reports whether a span begins after the failure of its sibling and repeats it, as an error handler does.
func (t *Trace) reports(i, sibling int) bool {
	s := &t.Spans[i]
	earlier := &t.Spans[sibling]
	return t.isOwnFailure(i) && s.Start >= earlier.end() && s.Operation != earlier.Operation && t.repeats(i, sibling)
}

// isOwnFailure reports whether a failure begins in a span that is within a request.
func (t *Trace) isOwnFailure(i int) bool {
	s := &t.Spans[i]
	return t.failure[i] == i && s.isInner() && s.Service == t.Spans[s.Parent].Service
}

// repeats reports whether a span has the words of another, or of that one's failure.
func (t *Trace) repeats(i, other int) bool {
	words := t.Spans[i].Words
	return overlap(words, t.Spans[other].Words) || overlap(words, t.Spans[t.failure[other]].Words)
}

// overlap reports whether two errors have the same words, or one wraps the other. A word such as "Error" shows nothing.
func overlap(a, b string) bool {
	const minWrapped = 8
	if min(len(a), len(b)) < minWrapped {
		return a == b && a != ""
	}
	return strings.Contains(a, b) || strings.Contains(b, a)
}

// mayBeExpected reports whether a span is a refusal, such as the 404 of a lookup, of which its parent says nothing.
func (t *Trace) mayBeExpected(i int) bool {
	failure := &t.Spans[t.failure[i]]
	if t.Spans[i].Outcome == derived.OutcomeFailed || failure.Outcome != derived.OutcomeRefused || failure.IsUnusual {
		return false
	}
	parent := &t.Spans[t.Spans[i].Parent]
	return parent.Code != failure.Code && !strings.Contains(parent.Words, failure.Code.String()) && !t.repeats(t.Spans[i].Parent, i)
}

// causeAmong returns the one of some children that has made a span fail, or None. That is the last to end, because the span
// went on after the others. Those whose words the span repeats come first.
func (t *Trace) causeAmong(i int, failed []int) int {
	cause := t.lastOf(failed, func(c int) bool { return t.repeats(i, c) })
	if cause == None {
		cause = t.lastOf(failed, func(int) bool { return true })
	}
	if len(failed) < 2 || !t.wasCancelled(cause) { // the test of the words is costly
		return cause
	}
	if beside := t.lastOf(failed, func(c int) bool { return t.cutsShort(c, cause) }); beside != None {
		return beside
	}
	return cause
}

func (t *Trace) lastOf(some []int, is func(int) bool) int {
	last := None
	for _, i := range some {
		if (last == None || t.Spans[i].end() > t.Spans[last].end()) && is(i) {
			last = i
		}
	}
	return last
}

// wasCancelled reports whether the failure of a span is only that somebody has stopped waiting for it.
func (t *Trace) wasCancelled(i int) bool {
	failure := &t.Spans[t.failure[i]]
	return failure.Outcome == derived.OutcomeCancelled || spans.SaysCancelled(failure.Words)
}

// cutsShort reports whether the failure of a span explains why its sibling was cancelled. Parallel calls often end with the
// first error among them, and attempts may use up the time of a request.
func (t *Trace) cutsShort(i, cancelled int) bool {
	s := &t.Spans[i]
	cut := &t.Spans[cancelled]
	if s.Start > cut.end() || t.wasCancelled(i) {
		return false
	}
	endsWithIt := cut.end()-s.end() <= cut.Duration/2+int64(time.Millisecond)
	return s.attempt() == cut.attempt() || s.end() >= cut.Start && (endsWithIt || t.Spans[t.failure[i]].IsUnusual)
}
