package errorgroups

import (
	"cmp"
	"slices"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/origin"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

// node is a span of a trace that was read whole.
type node struct {
	span
	namespace string
	// probe is the span itself if it is in Request.Apart, or the probe that it repeats.
	probe *node
	// isRefusal is set if it was refused, and has recorded that as an error. It does not count, but can be an origin.
	isRefusal bool
	// classes has the kinds of its errors, the last one last.
	classes []*errorkind.Class

	children []*node
	// origin is the last of its causes that has an error or is a refusal. It may be the span itself, and is nil if
	// there is none.
	origin *node
}

// nodesOf returns the spans of a trace with their origins. It leaves out most of those that are no part of any failure.
func (t *tracer) nodesOf(id trace.ID, matches []traceql.SpanMatch) []*node {
	read := t.aroundErrors(matches)
	nodes := make([]*node, len(read))
	list := make([]origin.Span, len(read))
	judged := make([]span, len(read))
	idAt := make(map[int64]trace.SpanID, len(read)) // by Left
	for i := range read {
		idAt[read[i].Left] = read[i].ID
	}
	for i := range read {
		judged[i] = t.judged(id, read[i].SpanMatch)
		judged[i].parent = idAt[read[i].ParentLeft]
	}
	t.settleTrace(judged)
	for i := range read {
		nodes[i] = t.nodeOf(&judged[i], &read[i])
		list[i] = origin.OfMatch(&read[i], t.outcomeOf(&read[i]))
	}
	origin.Link(list, read)
	causes := origin.New(list)
	for i, last := range causes.LastCauses(func(i int) bool { return nodes[i].hasError() || nodes[i].isRefusal }) {
		if last != origin.None {
			nodes[i].origin = nodes[last]
		}
	}
	spans.Attach(&causes.Tree, func(i int) *node { return nodes[i] }, func(n, _ *node, children []*node) { n.children = children })
	order, _ := causes.Tree.Preorder()
	for _, i := range order {
		nodes[i].foldPreparations()
		nodes[i].claimRepeats()
	}
	return nodes
}

// aroundErrors returns the spans that went wrong, their ancestors, and the children of all these. Others are no cause, and most
// spans are such. If a trace has several parts it returns all, because origin.Adopt needs to know which calls have answers.
func (t *tracer) aroundErrors(matches []traceql.SpanMatch) []spans.Span {
	read := make([]spans.Span, len(matches))
	var wrong []int64 // their Left
	tops := 0
	for i := range matches {
		s := &read[i]
		*s = spans.Of(&matches[i])
		if s.Outcome() != derived.OutcomeOK || t.outcomeOf(s) != derived.OutcomeOK || slices.ContainsFunc(s.Attributes, mayBeException) {
			wrong = append(wrong, s.Left)
		}
		if s.ParentLeft <= 0 {
			tops++
		}
	}
	if tops > 1 {
		return read
	}
	slices.Sort(wrong)
	isAbove := map[int64]bool{} // by Left
	for i := range read {
		next, _ := slices.BinarySearch(wrong, read[i].Left)
		if next < len(wrong) && wrong[next] < read[i].Right {
			isAbove[read[i].Left] = true
		}
	}
	// A span counts by itself too, because its parent may have begun before the time range.
	return slices.DeleteFunc(read, func(s spans.Span) bool { return s.ParentLeft > 0 && !isAbove[s.ParentLeft] && !isAbove[s.Left] })
}

func mayBeException(a traceql.Attribute) bool {
	switch a.Name {
	case semconv.ExceptionType, semconv.ExceptionMessage, errorkind.LogKindKey, errorkind.LogObjectKey:
		return true
	}
	return false
}

func (t *tracer) nodeOf(s *span, of *spans.Span) *node {
	n := &node{span: *s, namespace: of.Namespace}
	if t.Apart.has(of) {
		n.probe = n
	}
	n.classes = t.joined[n.key()]
	if n.classes == nil {
		n.classes = n.span.classes(t.classifier)
	}
	if !n.hasError() && t.wantsErrors() && t.outcomeOf(of) == derived.OutcomeRefused {
		sent := spanOf(s.trace, of.SpanMatch)
		sent.failed = !sent.Unmarked
		n.isRefusal = sent.hasError()
		n.classes = sent.classes(t.classifier)
	}
	return n
}

// class returns the kind of the error with which a span has ended. It must have one.
func (n *node) class() *errorkind.Class { return n.classes[len(n.classes)-1] }

// claimRepeats makes a failed probe the origin of the SERVER spans that repeat it. A framework's span lacks the user
// agent, so no condition can count it with the probes. Parents must claim before their children.
func (n *node) claimRepeats() {
	for _, c := range n.children {
		if n.probe != nil && n.hasError() && c.probe == nil && c.Kind == ptrace.SpanKindServer {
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

// foldPreparations makes a failed DNS lookup or TCP connect part of the failed call to the same peer, if both are
// children of n. Node's instrumentations record them side by side.
func (n *node) foldPreparations() {
	calls := map[string]*node{} // by peer, and by message for a peer whose port is in no name
	for _, c := range n.children {
		if c.IsCall() && c.hasError() && errorkind.IsAboutNetwork(c.StatusMessage) {
			calls[c.StatusMessage] = c
		}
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
		if call := cmp.Or(calls[c.class().Peer], calls[c.StatusMessage]); call != nil {
			c.origin = call.origin
		}
	}
}
