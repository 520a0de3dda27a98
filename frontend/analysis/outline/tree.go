// Package outline finds what matters in one trace, for a reader who cannot take all of it: a person at a terminal, or
// a language model. It corrects clocks, follows the critical path, folds repeated siblings, and chooses spans to show.
package outline

import (
	"slices"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/origin"
	"github.com/clewtrace/clew/frontend/analysis/request"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

// BytesPerSpan is about the most memory that a Tree and its methods take for a span.
const BytesPerSpan = 600 + origin.BytesPerSpan

// Tree has the spans of a trace. Siblings are ordered by their start.
type Tree struct {
	All []*Node // in depth-first order
	// Roots has the true root before the spans whose parent is missing.
	Roots []*Node
	// Request says by which span the trace is known.
	Request request.Choice
	// Origin is where the failure of the request arises, or else the first failure. It is nil if no span has failed.
	Origin *Node
}

// Node is a span in the tree of its trace.
type Node struct {
	*trace.Span
	Index    int32 // in Trace.Spans
	Service  string
	Resource int32
	Above    *Node // its parent, or nil
	Children []*Node

	// Outcome is span:outcome, or what the tenant makes of it, and Code is span:code. Failed is short for one outcome.
	Outcome derived.Outcome
	Code    derived.Code
	Failed  bool
	// IsOrigin is set if the failure of some span arises here. After a timeout, the span need not have failed itself.
	IsOrigin bool
	Records  int           // the number of its log records
	Shift    time.Duration // corrects its clock
	// Spans and Failures count in the subtree, including the node.
	Spans, Failures int

	// Choose sets the rest. Repeats are the siblings for which the node stands, the shortest first. FoldedInto is the
	// same link from their side. An Outlier has many siblings of its shape, and takes much longer.
	Shown, Outlier bool
	Repeats        []*Node
	FoldedInto     *Node

	shape  uint64        // is equal for subtrees that do the same with the same outcome
	over   time.Time     // when the last span of the subtree ends
	extent time.Duration // until then: work may go on after the span, as a consumer's does after its producer
}

// Timed reports whether the span has a start. One without would stretch the trace back to 1970.
func (n *Node) Timed() bool { return n.Start != 0 }

// Begin returns the corrected start.
func (n *Node) Begin() time.Time { return n.At(n.Start) }

// At returns a time of the span's clock, corrected.
func (n *Node) At(nanos uint64) time.Time { return time.Unix(0, int64(nanos)).Add(n.Shift) }

// Duration is 0 for a span without a start.
func (n *Node) Duration() time.Duration {
	if !n.Timed() {
		return 0
	}
	return time.Duration(trace.Duration(n.Start, n.End))
}

// IsOrphan reports whether the span names a parent that the trace lacks.
func (n *Node) IsOrphan() bool { return n.Above == nil && !n.Parent.IsZero() }

// New returns the tree of a trace that has a span, with corrected clocks.
func New(t *trace.Trace, rules *derived.Rules, endingOf origin.Ending) *Tree {
	links := spans.TreeOf(t)
	order, sizes := links.Preorder()
	nodes := make([]Node, len(t.Spans))
	all := make([]*Node, 0, len(nodes))
	var roots, orphans []*Node
	for i, decoded := range trace.DecodeSpans(t, order) {
		s := &t.Spans[i]
		n := &nodes[i]
		*n = Node{Span: s, Index: int32(i), Service: t.Service(s), Resource: t.Scopes[s.Scope].Resource, Spans: int(sizes[len(all)])}
		n.Outcome, n.Code = endingOf(i, decoded)
		n.Failed = n.Outcome == derived.OutcomeFailed
		n.shape = n.ownShape(decoded)
		for _, e := range decoded.Events().All() {
			if _, ok := e.Attributes().Get(semconv.LogKind); ok {
				n.Records++
			}
		}
		all = append(all, n)
		switch {
		case links.Parent(i) != spans.None:
		case n.IsOrphan():
			orphans = append(orphans, n)
		default:
			roots = append(roots, n)
		}
	}
	spans.Attach(links, func(i int) *Node { return &nodes[i] }, func(n, parent *Node, children []*Node) { n.Above, n.Children = parent, children })
	alignClocks(t, all)
	tree := &Tree{All: all, Roots: append(roots, orphans...), Request: request.InTrace(t, links, rules, endingOf)}
	tree.Origin = markOrigins(t, links, nodes, tree.Request.Ended)
	for _, n := range slices.Backward(all) {
		n.addChildren()
	}
	return tree
}

// markOrigins sets IsOrigin, and returns Tree.Origin. nodes are in the order of t.Spans.
func markOrigins(t *trace.Trace, links *spans.Tree, nodes []Node, ended int) *Node {
	if !slices.ContainsFunc(nodes, func(n Node) bool { return n.Failed }) {
		return nil
	}
	causes := origin.OfTree(t, links, func(i int, _ ptrace.Span) (derived.Outcome, derived.Code) { return nodes[i].Outcome, nodes[i].Code })
	for i, is := range causes.Origins() {
		nodes[i].IsOrigin = is
	}
	return &nodes[causes.OfRequest(ended)]
}

// addChildren completes a node whose children are complete.
func (n *Node) addChildren() {
	slices.SortStableFunc(n.Children, func(a, b *Node) int { return a.Begin().Compare(b.Begin()) })
	if n.Failed {
		n.Failures++
	}
	n.over = n.Begin().Add(n.Duration())
	for _, c := range n.Children {
		n.Failures += c.Failures
		if n.Timed() && c.over.After(n.over) {
			n.over = c.over
		}
	}
	n.extent = n.over.Sub(n.Begin())
	n.shape = n.subtreeShape()
}

// Bounds returns when the first span begins, and the time until the last one ends.
func (t *Tree) Bounds() (begin time.Time, length time.Duration) {
	var end time.Time
	for _, n := range t.All {
		if !n.Timed() {
			continue
		}
		if begin.IsZero() || n.Begin().Before(begin) {
			begin = n.Begin()
		}
		if n.over.After(end) {
			end = n.over
		}
	}
	return begin, end.Sub(begin)
}
