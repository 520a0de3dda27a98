package spans

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/clewtrace/clew/storage/trace"
)

// None stands for no span in a Tree.
const None = -1

// TreeBytesPerSpan is about the most memory that TreeOf takes for a span.
const TreeBytesPerSpan = 100

// Tree arranges a list of spans of one trace, which it names by their indexes. Each of its Link methods replaces the tree,
// and they differ only in what the list says about parents. All follow these rules:
//
//   - Every span is in the tree once. One whose parent is not in the list is a root, so there may be several.
//   - If spans share an ID, as Zipkin's do, the SERVER span is the child of the CLIENT span, and a SERVER or CONSUMER span
//     gets the children. This is the rule of trace.Linker, by which queriers have made the nested set numbers too.
//   - Queriers have removed duplicates. If a list has a span twice all the same, one of the two gets the children.
//   - A cycle is cut at one span, which becomes a root. For IDs that is the earliest, and otherwise the first in the list.
//   - Siblings and roots keep the order of the list until SortSiblings. A search lists spans by their start.
//
// Nothing recurses. Apart from sorting, the time is linear in the spans. The zero value is ready, and reuses its memory, so
// results are valid until the next Link. It is not safe for concurrent use.
type Tree struct {
	parents []int32
	// The children of span i are children[first[i+1]:first[i+2]]. The roots come before them, as the children of None.
	first, children []int32
	order, sizes    []int32 // see Preorder; the Link methods use order for their own work
	memory          []int32 // of the slices above

	byLeft []int32 // 1 + the index of the span with each nested set number, or 0
	nodes  []trace.Node
	linker trace.Linker
}

// Link takes the parents of n spans as indexes, or None.
func (t *Tree) Link(n int, parentOf func(i int) int) {
	t.reset(n)
	for i := range n {
		t.parents[i] = int32(parentOf(i))
	}
	t.cutCycles()
	t.listChildren()
}

// LinkTrace takes the spans of a whole trace.
func (t *Tree) LinkTrace(whole *trace.Trace) {
	t.nodes = whole.Nodes(slices.Grow(t.nodes[:0], len(whole.Spans)))
	t.linkNodes(whole.Less)
}

// LinkIDs takes n spans by their IDs. If the rule for shared IDs leaves a choice, the last in the list gets the children.
func (t *Tree) LinkIDs(n int, nodeOf func(i int) trace.Node) {
	t.nodes = slices.Grow(t.nodes[:0], n)
	for i := range n {
		t.nodes = append(t.nodes, nodeOf(i))
	}
	t.linkNodes(func(i, j int32) bool { return i > j })
}

func (t *Tree) linkNodes(less func(i, j int32) bool) {
	t.reset(len(t.nodes))
	copy(t.parents, t.linker.Parents(t.nodes, less))
	t.listChildren()
}

// LinkNumbers takes n spans by Span.Left and Span.ParentLeft. It is for most spans of a trace, because its time and memory
// are linear in the highest number. It calls numbersOf once for each span, in order.
func (t *Tree) LinkNumbers(n int, numbersOf func(i int) (left, parentLeft int64)) {
	t.reset(n)
	t.byLeft = t.byLeft[:0]
	highest := int32(0)
	for i := range n {
		left, parentLeft := numbersOf(i)
		t.order[i], t.parents[i] = int32(left), int32(parentLeft)
		highest = max(highest, t.order[i])
	}
	t.byLeft = append(t.byLeft, make([]int32, highest+1)...)
	for i, left := range t.order {
		t.byLeft[max(left, 0)] = int32(i) + 1
	}
	for i, parentLeft := range t.parents {
		t.parents[i] = None
		if parentLeft > 0 && parentLeft <= highest {
			t.parents[i] = t.byLeft[parentLeft] - 1
		}
	}
	t.cutCycles()
	t.listChildren()
}

// LinkAncestors takes some spans of a trace by Span.Left and Span.Right. The nearest ancestor in the list stands in for
// a parent that the search has left out.
func (t *Tree) LinkAncestors(list []Span) {
	t.reset(len(list))
	for i := range t.order {
		t.order[i] = int32(i)
	}
	slices.SortFunc(t.order, func(a, b int32) int { return cmp.Compare(list[a].Left, list[b].Left) })
	above := int32(None)
	for _, i := range t.order {
		for above != None && list[above].Right <= list[i].Left {
			above = t.parents[above]
		}
		t.parents[i] = above
		above = i
	}
	t.listChildren()
}

func (t *Tree) reset(n int) {
	const moreFirsts = 3 // see listChildren
	if needed := 5*n + moreFirsts; len(t.memory) < needed {
		t.memory = make([]int32, needed)
	}
	t.parents, t.children = t.memory[:n], t.memory[n:2*n]
	t.order, t.sizes = t.memory[2*n:3*n], t.memory[3*n:4*n]
	t.first = t.memory[4*n : 5*n+moreFirsts]
}

// cutCycles walks up from each span, and marks the spans with the number of the walk. A walk that meets its own mark has
// gone round a cycle.
func (t *Tree) cutCycles() {
	marks := t.order
	clear(marks)
	for i := range t.parents {
		walk, at := int32(i)+1, int32(i)
		for at != None && marks[at] == 0 {
			marks[at] = walk
			at = t.parents[at]
		}
		if at == None || marks[at] != walk {
			continue
		}
		lowest := at
		for other := t.parents[at]; other != at; other = t.parents[other] {
			lowest = min(lowest, other)
		}
		t.parents[lowest] = None
	}
}

// listChildren sorts the spans by their parents, by counting. The start of each list is kept one place further on while
// the list is filled, and has then become the start of the next.
func (t *Tree) listChildren() {
	clear(t.first)
	for _, parent := range t.parents {
		t.first[parent+3]++
	}
	for k := 1; k < len(t.first); k++ {
		t.first[k] += t.first[k-1]
	}
	for i, parent := range t.parents {
		t.children[t.first[parent+2]] = int32(i)
		t.first[parent+2]++
	}
}

// SortSiblings sorts the roots, and the children of each span. Those that compare as equal have the order of the list.
func (t *Tree) SortSiblings(compare func(a, b int32) int) {
	for i := None; i < len(t.parents); i++ {
		if siblings := t.Children(i); len(siblings) > 1 {
			slices.SortFunc(siblings, func(a, b int32) int { return cmp.Or(compare(a, b), int(a-b)) })
		}
	}
}

// TreeOf returns the tree of a whole trace, with siblings in the order in which blocks store them: by start, and then by ID.
func TreeOf(whole *trace.Trace) *Tree {
	t := new(Tree)
	t.LinkTrace(whole)
	t.SortSiblings(func(a, b int32) int {
		x, y := &t.nodes[a], &t.nodes[b]
		switch {
		case x.Start != y.Start:
			return cmp.Compare(x.Start, y.Start)
		case x.ID != y.ID:
			return bytes.Compare(x.ID[:], y.ID[:])
		case whole.Less(a, b):
			return -1
		case whole.Less(b, a):
			return 1
		}
		return 0
	})
	return t
}

// Parent returns the parent of a span, or None.
func (t *Tree) Parent(i int) int { return int(t.parents[i]) }

// Children returns the children of a span, or the roots for None. The caller must not modify them.
func (t *Tree) Children(i int) []int32 { return slices.Clip(t.children[t.first[i+1]:t.first[i+2]]) }

// Preorder returns all spans depth first, so that each comes before its descendants. sizes has, for each place in that
// order, the number of spans of the subtree that begins there. Each call computes them again.
func (t *Tree) Preorder() (order, sizes []int32) {
	// The spans that are still to be visited wait at the end of order. Each span is in only one of its two parts.
	waiting := len(t.order)
	wait := func(siblings []int32) {
		waiting -= len(siblings)
		copy(t.order[waiting:], siblings)
	}
	wait(t.Children(None))
	for k := range t.order {
		t.order[k] = t.order[waiting]
		waiting++
		wait(t.Children(int(t.order[k])))
	}
	for k, i := range slices.Backward(t.order) {
		size := int32(1)
		for range t.Children(int(i)) {
			size += t.sizes[k+int(size)]
		}
		t.sizes[k] = size
	}
	return t.order, t.sizes
}

// Attach gives the nodes of an analysis pointers to each other. It calls set for each node with its parent and its
// children, which may be nil. The children belong to the node.
func Attach[T any](t *Tree, nodeAt func(i int) *T, set func(node, parent *T, children []*T)) {
	all := make([]*T, len(t.children))
	for k, i := range t.children {
		all[k] = nodeAt(int(i))
	}
	for i, above := range t.parents {
		var parent *T
		if above != None {
			parent = nodeAt(int(above))
		}
		var children []*T
		if from, to := t.first[i+1], t.first[i+2]; from < to {
			children = all[from:to:to]
		}
		set(nodeAt(i), parent, children)
	}
}
