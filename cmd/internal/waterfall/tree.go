package waterfall

import (
	"cmp"
	"slices"
	"time"

	"github.com/clewtrace/clew/analysis/spans"
	"github.com/clewtrace/clew/storage/trace"
)

// node is a span in the tree of its trace.
type node struct {
	*trace.Span
	index    int32 // in Trace.Spans
	service  string
	resource int32
	parent   *node
	children []*node

	failed  bool
	records int           // the number of its log records
	shift   time.Duration // corrects its clock
	shown   bool
	// spans and failures count in the subtree, including the node.
	spans, failures int
}

// timed reports whether the span has a start. One without would stretch the picture back to 1970.
func (n *node) timed() bool { return n.Start != 0 }

func (n *node) begin() time.Time { return n.at(n.Start) }

// at returns a time of the span's clock, corrected.
func (n *node) at(nanos uint64) time.Time { return time.Unix(0, int64(nanos)).Add(n.shift) }

func (n *node) duration() time.Duration {
	if !n.timed() {
		return 0
	}
	return time.Duration(trace.Duration(n.Start, n.End))
}

// isOrigin reports whether a failure began in the span.
func (n *node) isOrigin() bool {
	return n.failed && !slices.ContainsFunc(n.children, func(c *node) bool { return c.failed })
}

func (n *node) isOrphan() bool { return n.parent == nil && !n.Parent.IsZero() }

// buildTree returns the spans in depth-first order, and the roots among them. Siblings are ordered by their start.
func buildTree(t *trace.Trace) (all, roots []*node) {
	var linker trace.Linker
	links := t.Nodes(nil)
	parents := linker.Parents(links, t.Less)
	order, sizes := linker.Preorder(links, parents, t.Less)
	nodes := make([]node, len(t.Spans))
	for i, decoded := range trace.DecodeSpans(t, order) {
		s, n := &t.Spans[i], &nodes[i]
		*n = node{Span: s, index: int32(i), service: t.Service(s), resource: t.Scopes[s.Scope].Resource, spans: int(sizes[len(all)])}
		n.failed, n.records = spans.HasFailed(decoded), countRecords(decoded)
		all = append(all, n)
		if parents[i] == trace.NoParent {
			roots = append(roots, n)
			continue
		}
		n.parent = &nodes[parents[i]]
		n.parent.children = append(n.parent.children, n)
	}
	alignClocks(t, all)
	for _, n := range slices.Backward(all) {
		slices.SortStableFunc(n.children, func(a, b *node) int { return a.begin().Compare(b.begin()) })
		if n.failed {
			n.failures++
		}
		if n.parent != nil {
			n.parent.failures += n.failures
		}
	}
	// The true root comes before the spans whose parent is missing.
	slices.SortStableFunc(roots, func(a, b *node) int { return cmp.Compare(oneIf(a.isOrphan()), oneIf(b.isOrphan())) })
	return all, roots
}

func oneIf(holds bool) int {
	if holds {
		return 1
	}
	return 0
}

// choose marks at most limit spans as shown, each with its ancestors: the focus, failures for half of the limit, and
// then the longest. The focus is shown however deep it is.
func choose(all []*node, focus *node, limit int) {
	count := 0
	show := func(n *node, most int) {
		var path []*node
		for ; n != nil && !n.shown; n = n.parent {
			path = append(path, n)
			if count+len(path) > most {
				return
			}
		}
		for _, step := range path {
			step.shown = true
		}
		count += len(path)
	}
	show(focus, len(all))
	for _, n := range all {
		if n.isOrigin() {
			show(n, limit/2)
		}
	}
	for _, n := range slices.SortedStableFunc(slices.Values(all), func(a, b *node) int { return cmp.Compare(b.duration(), a.duration()) }) {
		show(n, limit)
	}
}
