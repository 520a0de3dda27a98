package errorgroups

import (
	"net/http"
	"slices"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/analysis/spans"
	"github.com/clewtrace/clew/engine/errorkind"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

// node is a span of a trace that was read whole.
type node struct {
	span
	work      spans.Work
	namespace string
	status    float64 // of HTTP, or 0
	// probe is the span itself if it is in Request.Apart, or the probe that it repeats.
	probe *node
	// isRefusal is set if it was refused, and has recorded that as an error. It does not count, but can be an origin.
	isRefusal bool
	// classes has the kinds of its errors, the last one last.
	classes []*errorkind.Class

	left, parentLeft int64 // nested set numbers
	children         []*node
	// origin is the span in which the error of this one arose, or that it passes on. It may be the span itself, and
	// is nil if the span has ended well.
	origin *node
}

// nodesOf returns the spans of a trace with their origins.
func (t *tracer) nodesOf(id trace.ID, matches []traceql.SpanMatch) []*node {
	nodes, byLeft := make([]*node, len(matches)), map[int64]*node{}
	for i := range matches {
		n := t.nodeOf(id, &matches[i])
		nodes[i], byLeft[n.left] = n, n
	}
	for _, n := range nodes { // in the order of their starts
		if parent := byLeft[n.parentLeft]; parent != nil && n.parentLeft > 0 {
			parent.children = append(parent.children, n)
		}
	}
	slices.SortFunc(nodes, func(a, b *node) int { return int(b.left - a.left) }) // children first
	for _, n := range nodes {
		n.foldPreparations()
		n.setOrigin()
	}
	for _, n := range slices.Backward(nodes) {
		n.claimRepeats()
	}
	return nodes
}

func (t *tracer) nodeOf(id trace.ID, m *traceql.SpanMatch) *node {
	const maxTime = 1 << 61 // so that sums of absurd timestamps do not overflow
	of := spans.Of(m)
	n := &node{span: t.judged(id, m), namespace: of.Namespace, status: httpStatusOf(&of), left: of.Left, parentLeft: of.ParentLeft}
	n.work = spans.Work{Kind: of.Kind, Start: int64(min(m.Start, 2*maxTime)), Duration: min(trace.Duration(m.Start, m.End), maxTime)}
	if t.Apart.has(&of) {
		n.probe = n
	}
	n.classes = t.joined[n.key()]
	if n.classes == nil {
		n.classes = n.span.classes(t.classifier)
	}
	if !n.hasError() && t.wantsErrors() && t.outcomeOf(&of) == derived.OutcomeRefused {
		sent := spanOf(id, m)
		sent.failed = !sent.Unmarked
		n.isRefusal = sent.hasError()
		n.classes = sent.classes(t.classifier)
	}
	// To Awaits, a failed span has waited for a child of any length. That is true only if it has given up.
	n.work.Failed = n.failed && t.gaveUp(n)
	return n
}

// httpStatusOf prefers span:code, which also finds the code in a library's own attribute.
func httpStatusOf(s *spans.Span) float64 {
	if code := s.Code(); code != 0 && !code.IsGRPC() {
		return float64(code)
	}
	return s.Number(semconv.HTTPStatus)
}

// givingUpStatuses are what servers and proxies answer after a timeout. 499 says that the client has left.
var givingUpStatuses = []float64{http.StatusRequestTimeout, 499, http.StatusServiceUnavailable, http.StatusGatewayTimeout}

// gaveUp reports whether the error of a span says that it has stopped waiting. It must have one.
func (t *tracer) gaveUp(n *node) bool {
	c := n.class()
	says, known := t.givesUp[c]
	if !known {
		says = slices.ContainsFunc([]string{c.Type, c.Message, c.Cause.Type, c.Cause.Message}, spans.SaysGivingUp)
		if len(t.givesUp) < t.groups {
			t.givesUp[c] = says
		}
	}
	return slices.Contains(givingUpStatuses, n.status) || says
}

func (n *node) end() int64 { return n.work.Start + n.work.Duration }

// class returns the kind of the error with which a span has ended. It must have one.
func (n *node) class() *errorkind.Class { return n.classes[len(n.classes)-1] }

// setOrigin needs the origins of the children.
func (n *node) setOrigin() {
	if cause := n.cause(); cause != nil && n.passesOn(cause.origin) {
		n.origin = cause.origin
	} else if n.hasError() || n.isRefusal {
		n.origin = n
	}
}

// claimRepeats makes a failed probe the origin of the SERVER spans that repeat it. A framework's span lacks the user
// agent, so no condition can count it with the probes.
func (n *node) claimRepeats() {
	if n.probe == nil || !n.hasError() {
		return
	}
	for _, c := range n.children {
		if c.probe == nil && c.Kind == ptrace.SpanKindServer {
			c.probe = n.probe
			c.origin = n.probe
		}
	}
}

// wrapsOrigin reports whether a span and the origin of its error are SERVER spans of one request, such as those of an
// HTTP server and of its framework.
func (n *node) wrapsOrigin() bool {
	return n.Kind == ptrace.SpanKindServer && slices.ContainsFunc(n.children, func(c *node) bool {
		return c.Kind == ptrace.SpanKindServer && c.Service == n.Service && c.origin == n.origin
	})
}

// passesOn reports whether a span has not dealt with a failure below it. Many spans inside a service never get a
// status. A status such as 402 is no error in a server's span, but may repeat the answer of its own callee.
func (n *node) passesOn(origin *node) bool {
	isInner := n.Kind == ptrace.SpanKindInternal || n.Kind == ptrace.SpanKindUnspecified
	return n.hasError() || n.isRefusal || isInner || n.status >= 500 || n.status >= 400 && n.status == origin.status
}

// attempt is what the attempts of one call have in common.
type attempt struct {
	operation string
	callee    errorkind.Callee
}

// cause returns the child whose failure was the last that a span waited for, or nil. A call that was repeated
// with success is no cause.
func (n *node) cause() (last *node) {
	if !slices.ContainsFunc(n.children, func(c *node) bool { return c.origin != nil }) {
		return nil
	}
	succeeded := map[attempt]int64{} // the start of the latest such call
	for _, c := range slices.Backward(n.children) {
		key := attempt{c.Operation, c.Callee}
		if c.origin == nil {
			if c.IsCall() {
				succeeded[key] = max(succeeded[key], c.work.Start)
			}
			continue
		}
		awaited := spans.Awaits(n.work, c.work, n.Service == c.Service && n.namespace == c.namespace)
		if awaited && succeeded[key] < c.end() && (last == nil || c.end() > last.end()) {
			last = c
		}
	}
	return last
}

// foldPreparations makes a failed DNS lookup or TCP connect part of the failed call to the same peer, if both are
// children of n. Node's instrumentations record them side by side.
func (n *node) foldPreparations() {
	calls := map[string]*node{} // by peer
	for _, c := range n.children {
		if c.IsCall() && c.hasError() && c.class().Peer != "" {
			for _, address := range c.class().PeerAddresses() {
				calls[address] = c
			}
		}
	}
	for _, c := range n.children {
		if c.origin != c || c.Kind != ptrace.SpanKindInternal {
			continue
		}
		if call := calls[c.class().Peer]; call != nil {
			c.origin = call.origin
		}
	}
}
