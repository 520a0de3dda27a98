package tracediff

import (
	"cmp"
	"slices"

	"github.com/clewtrace/clew/storage/trace"
)

const statusError = 2 // of OTLP

// Tree is the spans of a trace, or those from one span down, in preorder. Spans are known by their place
// in that order.
type Tree struct {
	t     *trace.Trace
	order []int32  // places in t.Spans
	size  []uint32 // of the subtree that begins at a place
	root  int      // the one whose duration counts; a trace has more if parents are missing
}

// NewTree returns the tree of a whole trace, which must have a span.
func NewTree(t *trace.Trace) *Tree {
	var l trace.Linker
	nodes := t.Nodes(nil)
	order, size := l.Preorder(nodes, l.Parents(nodes, t.Less), t.Less)
	tr := &Tree{t: t, order: order, size: size}
	for i := 0; i < len(order); i += int(size[i]) {
		if tr.span(i).Parent.IsZero() {
			tr.root = i
			break
		}
	}
	return tr
}

func (tr *Tree) span(i int) *trace.Span { return &tr.t.Spans[tr.order[i]] }
func (tr *Tree) service(i int) string   { return tr.t.Service(tr.span(i)) }
func (tr *Tree) failed(i int) bool      { return tr.span(i).Status == statusError }
func (tr *Tree) duration(i int) int64   { return trace.Duration(tr.span(i).Start, tr.span(i).End) }
func (tr *Tree) end(i int) uint64       { return trace.EndOf(tr.span(i).Start, tr.span(i).End) }

// children calls back for those of a span, by start.
func (tr *Tree) children(i int) func(yield func(int) bool) {
	return func(yield func(int) bool) {
		for c := i + 1; c < i+int(tr.size[i]) && yield(c); {
			c += int(tr.size[c])
		}
	}
}

func (tr *Tree) from(i int) *Tree {
	if i == tr.root {
		return tr
	}
	end := i + int(tr.size[i])
	return &Tree{t: tr.t, order: tr.order[i:end], size: tr.size[i:end]}
}

// Below returns the tree of a span, nil if there is no such span. That of the root is the whole trace.
// Zipkin's client and server share an ID: the client is taken.
func (tr *Tree) Below(id trace.SpanID) *Tree {
	return tr.longest(func(i int) bool { return tr.span(i).ID == id })
}

// Like returns the tree of the longest span that has the operation of another tree's root, nil if there is none.
func (tr *Tree) Like(other *Tree) *Tree {
	want := other.operation(other.root)
	return tr.longest(func(i int) bool { return tr.service(i) == want.service && tr.operation(i) == want })
}

func (tr *Tree) longest(fits func(int) bool) *Tree {
	best := -1
	for i := range tr.order {
		if (best < 0 || tr.duration(i) > tr.duration(best)) && fits(i) {
			best = i
		}
	}
	if best < 0 {
		return nil
	}
	return tr.from(best)
}

func (tr *Tree) whole() bool { return len(tr.order) == len(tr.t.Spans) }

func (tr *Tree) side() Side {
	root := tr.span(tr.root)
	s := Side{
		Trace: tr.t.ID.String(), Span: root.ID.String(), Service: cut(tr.service(tr.root)), Name: cut(root.Name()),
		Start: int64(root.Start / 1e6), Duration: float64(tr.duration(tr.root)) / 1e9, Whole: tr.whole(), Spans: len(tr.order),
	}
	for i := range tr.order {
		if tr.failed(i) {
			s.Errors++
		}
	}
	return s
}

// own returns the nanoseconds of a span in which none of its children runs.
func (tr *Tree) own(i int) uint64 {
	at, end, own := tr.span(i).Start, tr.end(i), uint64(tr.duration(i))
	for c := range tr.children(i) {
		if from, to := max(tr.span(c).Start, at), min(tr.end(c), end); to > from {
			own, at = own-(to-from), to
		}
	}
	return own
}

// critical divides the root's duration among the spans, in nanoseconds. Going back from its end, a span
// waits for the child that ends last, then for what ran before that began. Nobody waits for a consumer.
func (tr *Tree) critical() []uint64 {
	parts := make([]uint64, len(tr.order))
	type stretch struct {
		span     int
		from, to uint64
	}
	var children []int
	start := tr.span(tr.root).Start
	for todo := []stretch{{tr.root, start, max(start, tr.end(tr.root))}}; len(todo) > 0; {
		s := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		children = slices.AppendSeq(children[:0], tr.children(s.span))
		slices.SortStableFunc(children, func(a, b int) int { return cmp.Compare(tr.end(b), tr.end(a)) })
		for _, c := range children {
			if from, to := max(tr.span(c).Start, s.from), min(tr.end(c), s.to); to > from && tr.span(c).Kind != trace.KindConsumer {
				parts[s.span] += s.to - to
				todo, s.to = append(todo, stretch{c, from, to}), from
			}
		}
		parts[s.span] += s.to - s.from
	}
	return parts
}
