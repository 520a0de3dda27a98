package instrumentation

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/naming"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

// A sign is how a span shows a failure. The lower ones say more.
type sign int

const (
	errorWords     sign = iota + 1 // an event or an attribute tells of an error
	stateWords                     // an attribute has a state such as "failed", which may also be that of an order
	failedStep                     // a span that is no call has failed
	failedCall                     // a call or the sending of a message has failed
	exceptionEvent                 // a span has recorded an exception, and has not failed
	rerun                          // the message of a run may have run again
)

// A strength says how well a sign shows that a request has failed. See Hidden.Counts.
type strength int

const (
	none strength = iota
	weak
	strong
)

// A protocol says how much the success of a request proves.
type protocol int

const (
	// A run has no status code, so it succeeds unless its instrumentation knows better.
	run protocol = iota
	// The status of an envelope is known to say nothing of what it carries.
	envelope
	// A POST may be an envelope.
	post
	// Any other request has a status that its application has chosen.
	coded
)

// The strength of each sign by protocol, on the span of the request and on a span below it.
var (
	onRequest = map[sign][4]strength{
		errorWords:     {run: strong, envelope: strong, post: strong, coded: weak},
		stateWords:     {run: strong, envelope: strong},
		exceptionEvent: {run: weak, envelope: strong, post: weak},
	}
	belowRequest = map[sign][4]strength{
		errorWords:     {run: weak, envelope: strong, post: weak},
		stateWords:     {run: weak, envelope: strong},
		failedStep:     {run: weak, envelope: strong, post: strong, coded: weak},
		failedCall:     {run: weak, envelope: strong, post: weak, coded: weak},
		exceptionEvent: {run: weak, envelope: strong, post: weak},
	}
)

var evidenceFields = "span:operation, span:class, kind, resource.service.name, resource.service.namespace, nestedSetLeft, nestedSetRight, " +
	spans.OutcomeFields + ", " + semconv.Fields(semconv.HTTPMethod, semconv.RPCSystem, semconv.Callee, semconv.DBSystem)

func classOf(s *spans.Span) derived.Class { return derived.Class(s.AsText("span:class")) }

func isOutgoing(s *spans.Span) bool {
	return s.Kind == ptrace.SpanKindClient || s.Kind == ptrace.SpanKindProducer
}

func protocolOf(request *spans.Span) protocol {
	method := request.Text(semconv.HTTPMethod)
	switch class := classOf(request); {
	case class == derived.ClassGraphQLHTTP:
		return envelope
	case request.Text(semconv.RPCSystem) != "":
		return coded
	case class == derived.ClassGraphQL || strings.EqualFold(method, "POST"):
		return post
	case method != "" || class == derived.ClassProxy:
		return coded
	}
	return run
}

// judged has the spans of one service in a trace.
type judged struct {
	spans    []spans.Span
	tree     spans.Tree
	roles    []derived.Role
	outcomes []derived.Outcome
	signs    map[trace.SpanID]sign
	// successes has the spans that have succeeded without a sign, the latest start first.
	successes []int
	// runs has the requests of consumers by the ID of their parent.
	runs map[string][]int
	keys messageKeys
}

// hiddenIn returns the requests of a trace that have an unexplained failure, each with its best evidence. The trace must have
// all spans of the service, with evidenceFields and the fields of keys. It stops early if ctx ends.
func hiddenIn(ctx context.Context, t *traceql.TraceMatch, p *traffic.Profile, signs map[trace.SpanID]sign, keys messageKeys) (found []Hidden) {
	if len(t.Spansets) != 1 || t.Spansets[0].Matched > len(t.Spansets[0].Spans) { // the explanation may be among the others
		return nil
	}
	j := &judged{spans: spans.In(t), signs: signs, keys: keys}
	j.tree.LinkAncestors(j.spans)
	for i := range j.spans {
		s := &j.spans[i]
		node := rollups.Node{Name: cmp.Or(s.Service, trace.UnknownService), Namespace: s.Namespace}
		j.roles = append(j.roles, p.RoleOf(node, s.Operation, int32(s.Kind), classOf(s)))
		j.outcomes = append(j.outcomes, p.OutcomeOf(node, s.Operation, s.Outcome(), s.Code()))
		if j.outcomes[i] == derived.OutcomeOK && signs[s.ID] == 0 {
			j.successes = append(j.successes, i)
		}
	}
	j.listRuns()
	slices.SortFunc(j.successes, func(a, b int) int { return cmp.Compare(j.spans[b].Start, j.spans[a].Start) })
	for i := 0; i < len(j.spans) && ctx.Err() == nil; i++ {
		r, how := j.weigh(i)
		if how == none {
			continue
		}
		h := Hidden{Trace: t.ID, Operation: j.spans[r].Operation, request: j.spans[r], evidence: j.spans[i], sign: signs[j.spans[i].ID], strength: how}
		switch at := slices.IndexFunc(found, func(other Hidden) bool { return other.request.ID == h.request.ID }); {
		case at < 0:
			found = append(found, h)
		case how > found[at].strength || how == found[at].strength && h.sign < found[at].sign:
			found[at] = h
		}
	}
	return found
}

// weigh returns the request of a span, and how well the span shows that it has failed.
func (j *judged) weigh(i int) (request int, _ strength) {
	s := j.signs[j.spans[i].ID]
	if s == 0 {
		return spans.None, none
	}
	r := j.requestOf(i)
	if r == spans.None || j.isCounted(r) {
		return r, none
	}
	p := protocolOf(&j.spans[r])
	isFailure := s == failedStep || s == failedCall
	switch {
	case j.outcomes[r] != derived.OutcomeOK || j.spans[r].Code() != 0:
		// A refusal or a redirect explains an error of the application or of its database, but not that of a callee.
		if s == failedCall && j.spans[i].Text(semconv.DBSystem) == "" && !j.isHandled(i, r, p) {
			return r, weak
		}
		return r, none
	case s == rerun && j.runsAgain(r):
		return r, weak
	case isFailure && j.isHandled(i, r, p), !isFailure && (i != r && j.isRetried(i) || j.hasOnlyRetries(i)):
		return r, none
	case i == r:
		return r, onRequest[s][p]
	}
	return r, belowRequest[s][p]
}

// requestOf returns the request that is a span or waits for it. There is none for a part of a call that has succeeded.
func (j *judged) requestOf(i int) int {
	work := func(s *spans.Span) spans.Work {
		return spans.Work{Kind: s.Kind, Start: int64(s.Start), Duration: int64(s.End - s.Start)}
	}
	for at := i; at != spans.None; at = j.tree.Parent(at) {
		if run := j.runBeside(at); run != spans.None && (!isOutgoing(&j.spans[at]) || j.outcomes[at] == derived.OutcomeFailed) {
			return run
		}
		switch role := j.roles[at]; {
		case role == derived.RoleRequest:
			if at == i || spans.Awaits(work(&j.spans[at]), work(&j.spans[i]), true) {
				return at
			}
			return spans.None
		case role == derived.RoleProbe || role == derived.RoleWait, isOutgoing(&j.spans[at]) && j.outcomes[at] != derived.OutcomeFailed:
			return spans.None
		}
	}
	return spans.None
}

func (j *judged) contains(outer, inner int) bool {
	return j.spans[outer].Left <= j.spans[inner].Left && j.spans[inner].Right <= j.spans[outer].Right
}

// isCounted reports whether a request already counts as failed or cancelled, by its own span or by one that repeats it.
func (j *judged) isCounted(r int) bool {
	for i, outcome := range j.outcomes {
		standsFor := i == r || j.roles[i] == derived.RoleRepeat || classOf(&j.spans[i]) == derived.ClassResolver
		if standsFor && (outcome == derived.OutcomeFailed || outcome == derived.OutcomeCancelled) && (j.contains(i, r) || j.contains(r, i)) {
			return true
		}
	}
	return false
}

// rounding is by how much a span may seem to begin before the end of the one that it follows.
const rounding = uint64(time.Millisecond)

// anyLater reports whether a span that passes a test has begun after another. among must be ordered like successes.
func (j *judged) anyLater(i int, among []int, passes func(later int) bool) bool {
	failed := &j.spans[i]
	for _, k := range among {
		if start := j.spans[k].Start; start <= failed.Start || start+rounding < failed.End {
			break
		}
		if !j.contains(i, k) && passes(k) {
			return true
		}
	}
	return false
}

// isRetried reports whether the trace has a later attempt that has succeeded, at a span or at a failed span around it.
func (j *judged) isRetried(i int) bool {
	for at := i; at != spans.None && (at == i || j.outcomes[at] == derived.OutcomeFailed); at = j.tree.Parent(at) {
		first := &j.spans[at]
		if j.anyLater(at, j.successes, func(k int) bool {
			next := &j.spans[k]
			return next.Kind == first.Kind && next.Operation == first.Operation && next.Text(semconv.Callee) == first.Text(semconv.Callee)
		}) {
			return true
		}
	}
	return false
}

// isHandled reports whether the trace shows that a request has got over a failed span. Programs expect a cache to fail. A call
// after a failed one is a fallback only if a status vouches for it: a failed run makes calls too, to clean up.
func (j *judged) isHandled(i, r int, p protocol) bool {
	if slices.Contains(naming.CacheSystems, strings.ToLower(j.spans[i].Text(semconv.DBSystem))) || j.isRetried(i) {
		return true
	}
	mayFallBack := isOutgoing(&j.spans[i]) && (p == coded || p == post)
	return mayFallBack && j.anyLater(i, j.successes, func(k int) bool { return isOutgoing(&j.spans[k]) && j.contains(r, k) })
}

// hasOnlyRetries reports whether the words of a span are about failures below it that were all retried within it.
func (j *judged) hasOnlyRetries(i int) (has bool) {
	within := map[string][]int{} // by operation
	for _, k := range j.successes {
		if operation := j.spans[k].Operation; j.contains(i, k) {
			within[operation] = append(within[operation], k)
		}
	}
	for k, outcome := range j.outcomes {
		if outcome != derived.OutcomeFailed || !j.contains(i, k) {
			continue
		}
		if !j.anyLater(k, within[j.spans[k].Operation], func(int) bool { return true }) {
			return false
		}
		has = true
	}
	return has
}
