package tracediff

import (
	"cmp"
	"slices"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/origin"
	"github.com/clewtrace/clew/frontend/analysis/request"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/trace"
)

// Tree holds the spans of a trace, or of one subtree, in preorder. A span is identified by its position in
// that order.
type Tree struct {
	t         *trace.Trace
	rules     *derived.Rules
	overrules traffic.Overrules
	// operations and endings have an entry for each of t.Spans. So has origins, if any span has failed.
	operations []string
	endings    []derived.Facts
	origins    []bool
	order      []int32 // indexes into t.Spans
	size       []int32 // size of the subtree at each position
	waits      []int64 // how long the span at each position waited in a queue; see waitOf
	root       int     // the root whose duration counts; a trace with missing parents has several roots
	// request is the span by which a whole trace is known, and chosen says more of it. In a subtree it is the root.
	request int
	chosen  request.Choice
}

// NewTree returns the tree of a whole trace, which must have a span.
func NewTree(t *trace.Trace, rules *derived.Rules, overrules traffic.Overrules) *Tree {
	links := spans.TreeOf(t)
	order, size := links.Preorder()
	tr := &Tree{t: t, rules: rules, overrules: overrules, operations: make([]string, len(t.Spans)), endings: make([]derived.Facts, len(t.Spans)), order: order, size: size}
	endings := derived.EndingsOf(t)
	for i, s := range trace.DecodeSpans(t, order) {
		tr.operations[i] = derived.SpanOperation(rules, s)
		own := endings.Of(i, s)
		tr.endings[i] = own.WithOutcome(overrules.Of(t.Service(&t.Spans[i]), tr.operations[i], own.Outcome(), own.Code()))
	}
	endingOf := func(i int, _ ptrace.Span) (derived.Outcome, derived.Code) {
		return tr.endings[i].Outcome(), tr.endings[i].Code()
	}
	if slices.ContainsFunc(tr.endings, func(f derived.Facts) bool { return f.Has(derived.Failed) }) {
		tr.origins = failuresOf(origin.OfTree(t, links, endingOf))
	}
	tr.chosen = request.InTrace(t, links, rules, endingOf)
	tr.root = slices.Index(order, int32(tr.chosen.Root))
	tr.request = slices.Index(order, int32(tr.chosen.Span))
	tr.waits = make([]int64, len(order))
	for i := range order {
		for c := range tr.children(i) {
			tr.waits[c] = tr.waitOf(i, c)
		}
	}
	return tr
}

// failuresOf marks the last failed span of each chain of causes. A comparison shows the times of the others anyway.
func failuresOf(causes *origin.Trace) []bool {
	hasFailed := func(i int) bool { return causes.Spans[i].Outcome == derived.OutcomeFailed }
	last := causes.LastCauses(hasFailed)
	marked := make([]bool, len(last))
	for i := range marked {
		marked[i] = last[i] == i
	}
	return marked
}

func (tr *Tree) span(i int) *trace.Span { return &tr.t.Spans[tr.order[i]] }
func (tr *Tree) service(i int) string   { return tr.t.Service(tr.span(i)) }
func (tr *Tree) failed(i int) bool      { return tr.endings[tr.order[i]].Has(derived.Failed) }
func (tr *Tree) duration(i int) int64   { return trace.Duration(tr.span(i).Start, tr.span(i).End) }
func (tr *Tree) end(i int) uint64       { return trace.EndOf(tr.span(i).Start, tr.span(i).End) }

// waitOf returns the time from the end of a span to the start of its child. No span covers that time: a message
// or a task spent it in a queue. For the server of a remote call it would be clock skew instead.
func (tr *Tree) waitOf(parent, child int) int64 {
	if tr.span(parent).Kind == int32(ptrace.SpanKindClient) && tr.span(child).Kind == int32(ptrace.SpanKindServer) {
		return 0
	}
	return trace.Duration(tr.end(parent), tr.span(child).Start)
}

// children iterates over the children of span i in order of start time.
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
	below := *tr
	below.order, below.size, below.waits, below.root = tr.order[i:end], tr.size[i:end], tr.waits[i:end], 0
	below.request, below.chosen = 0, request.Choice{}
	return &below
}

// Below returns the subtree of a span, or nil if there is no such span. For the root it returns the whole
// trace. If a Zipkin client span and server span share the ID, it uses the client span.
func (tr *Tree) Below(id trace.SpanID) *Tree {
	return tr.longest(func(i int) bool { return tr.span(i).ID == id })
}

// Like returns the subtree of the longest span that has the same operation as the root of other, or nil if
// there is none.
func (tr *Tree) Like(other *Tree) *Tree {
	want := other.operation(other.root)
	return tr.longest(func(i int) bool { return tr.service(i) == want.service && tr.operation(i) == want })
}

// Pair returns the parts to compare, of a and of the whole trace b that has a's typical call. These are both as they are if
// the same proxies carry both requests, and otherwise the subtrees of the calls. The second is nil if b lacks the call.
func (t *Typical) Pair(a, b *Tree) (_, _ *Tree) {
	isRequest := b.span(b.request).ID == t.Span
	switch {
	case a.request == a.root: // its spans without a parent stay
		return a, b.Below(t.Span)
	case isRequest && a.operation(a.root) == b.operation(b.root):
		return a, b
	}
	return a.from(a.request), b.Below(t.Span)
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
	if tr.request != tr.root {
		s.Service, s.Name = cut(tr.chosen.Service), cut(tr.chosen.Operation)
	}
	extent := 0.0
	for i := range tr.order {
		if extent = max(extent, float64(trace.Duration(root.Start, tr.end(i)))/1e9); tr.failed(i) {
			s.Errors++
		}
	}
	if extent > similarRatio*s.Duration {
		s.Extent = extent
	}
	return s
}

// own returns the self time of a span: the nanoseconds during which none of its children runs.
func (tr *Tree) own(i int) uint64 {
	at, end, own := tr.span(i).Start, tr.end(i), uint64(tr.duration(i))
	for c := range tr.children(i) {
		if from, to := max(tr.span(c).Start, at), min(tr.end(c), end); to > from {
			own, at = own-(to-from), to
		}
	}
	return own
}

// critical computes the critical path, and returns each span's share of the root's duration in
// nanoseconds. Working backwards from its end, a span waits for the child that ends last, and then for
// whatever ran before that child began. No span waits for a consumer span.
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
