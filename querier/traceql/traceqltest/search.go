package traceqltest

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/clewtrace/clew/querier/traceql"
)

// Search answers a request. It does not set Completeness.
func (d *Data) Search(r *traceql.SearchRequest) *traceql.SearchAnswer {
	stages := r.Query.Pipeline.Stages
	var order *traceql.OrderBy
	if o, ok := stages[len(stages)-1].(*traceql.OrderBy); ok {
		order, stages = o, stages[:len(stages)-1]
	}
	fields := fieldsOf(stages)
	a := &traceql.SearchAnswer{}
	for _, t := range d.traces {
		all := slices.Clone(t.spans)
		byStart(all)
		m := traceql.TraceMatch{Summary: t.summary}
		for _, set := range run(stages, []spanset{{spans: all}}) {
			set.spans = slices.DeleteFunc(slices.Clone(set.spans), func(s *span) bool { return s.start < r.Start || r.End != 0 && s.start >= r.End })
			if len(set.spans) > 0 {
				m.Spansets = append(m.Spansets, set.answer(fields, r.SpansPerSpanset))
			}
		}
		if len(m.Spansets) > 0 && (r.After == nil || compareKeys(order, keyOfTrace(order, &m), *r.After) > 0) {
			a.Traces = append(a.Traces, m)
		}
	}
	slices.SortFunc(a.Traces, func(x, y traceql.TraceMatch) int {
		return compareKeys(order, keyOfTrace(order, &x), keyOfTrace(order, &y))
	})
	before := uint32(0)
	if r.After != nil {
		before = r.After.Nth
	}
	if order != nil && order.Limit > 0 { // the limit applies to all pages together
		a.Traces = a.Traces[:min(len(a.Traces), order.Limit-int(before))]
	}
	if len(a.Traces) > r.Limit {
		a.Traces = a.Traces[:r.Limit]
		last := keyOfTrace(order, &a.Traces[r.Limit-1])
		if order != nil {
			last.Nth = before + uint32(r.Limit)
		}
		a.Next = &last
	}
	return a
}

// keyOfTrace returns the sort key of a trace.
func keyOfTrace(o *traceql.OrderBy, m *traceql.TraceMatch) traceql.Key {
	k := traceql.Key{Start: m.Start, ID: m.ID}
	if o == nil {
		return k
	}
	switch o.Key {
	case traceql.ByStart:
		k.By = m.Start
	case traceql.ByDuration:
		k.By = m.End - m.Start
	case traceql.ByErrors:
		k.By = uint64(m.Errors)
	}
	return k
}

// compareKeys says which trace comes first in an answer.
func compareKeys(o *traceql.OrderBy, a, b traceql.Key) int {
	by := cmp.Compare(b.By, a.By)
	if o != nil && o.Asc {
		by = -by
	}
	return cmp.Or(by, cmp.Compare(b.Start, a.Start), bytes.Compare(a.ID[:], b.ID[:]))
}

// spanset holds spans of one trace, in answer order.
type spanset struct {
	spans      []*span
	attributes []traceql.Attribute
	shared     bool // some may be in other spansets as well
}

func (s spanset) answer(fields []*traceql.Field, limit int) traceql.Spanset {
	out := traceql.Spanset{Matched: len(s.spans), Attributes: s.attributes}
	for i, sp := range s.spans {
		if limit > 0 && i == limit {
			break
		}
		m := traceql.SpanMatch{ID: sp.id, Name: sp.name, Start: sp.start, End: sp.end}
		for _, f := range fields {
			v := expressible(sp.field(f))
			values := []traceql.Value{v}
			if isPerEvent(f) {
				values = v.A // one value per event or link
			}
			for _, v := range values {
				if v.Type != traceql.Nil {
					m.Attributes = append(m.Attributes, traceql.Attribute{Name: nameOf(f), Value: v})
				}
			}
		}
		out.Spans = append(out.Spans, m)
	}
	return out
}

// nameOf is the name of a field in answers.
func nameOf(f *traceql.Field) string {
	if f.Intrinsic == traceql.NotIntrinsic && !f.Parent && f.Scope != traceql.ScopeTrace {
		return f.Name
	}
	return f.String()
}

// expressible returns v with nil in place of the values that the language cannot express.
func expressible(v traceql.Value) traceql.Value {
	v.A = slices.Clone(v.A)
	for i := range v.A {
		v.A[i] = expressible(v.A[i])
	}
	return unless(v.Type == opaque, v)
}

func run(stages []traceql.Stage, sets []spanset) []spanset {
	for _, stage := range stages {
		var next []spanset
		for _, set := range sets {
			next = append(next, apply(stage, set)...)
		}
		if _, ok := stage.(*traceql.Coalesce); ok {
			next = []spanset{{spans: union(sets)}}
		}
		sets = slices.DeleteFunc(next, func(s spanset) bool { return len(s.spans) == 0 })
	}
	return sets
}

// union is the spans of all sets.
func union(sets []spanset) (all []*span) {
	if len(sets) == 1 {
		return sets[0].spans
	}
	for _, set := range sets {
		all = append(all, set.spans...)
	}
	byStart(all)
	return slices.Compact(all)
}

func apply(stage traceql.Stage, set spanset) []spanset {
	switch stage := stage.(type) {
	case traceql.SpansetExpr:
		chosen := selectSpans(stage, set.spans)
		if set.shared {
			chosen = slices.Clone(chosen)
			byStart(chosen)
		}
		return []spanset{{chosen, set.attributes, set.shared}}
	case *traceql.ScalarFilter:
		l, r := scalar(stage.L, &set), scalar(stage.R, &set)
		if !compare(stage.Op, l, r) {
			return nil
		}
	case *traceql.GroupBy:
		return groupBy(stage, set)
	}
	return []spanset{set}
}

// selectSpans returns the spans of in that an expression selects. All spans must belong to one trace.
func selectSpans(e traceql.SpansetExpr, in []*span) (out []*span) {
	switch e := e.(type) {
	case *traceql.Filter:
		for _, s := range in {
			if holds(eval(e.Expr, s)) {
				out = append(out, s)
			}
		}
		return out
	case *traceql.Pipeline:
		return union(run(e.Stages, []spanset{{spans: in}}))
	}
	o := e.(*traceql.SpansetOp)
	l, r := selectSpans(o.L, in), selectSpans(o.R, in)
	switch o.Op {
	case traceql.OpAnd:
		if len(l) == 0 || len(r) == 0 {
			return nil
		}
		return smallerFirst(l, r)
	case traceql.OpOr:
		return smallerFirst(l, r)
	}
	relation, not, both := relationOf(o.Op)
	if both {
		return nearFirst(o.Op, l, r)
	}
	for _, s := range r {
		if slices.ContainsFunc(l, func(a *span) bool { return relation(a, s) }) != not {
			out = append(out, s)
		}
	}
	return out
}

// relationOf returns the relation that a structural operator tests between a left and a right span. not is
// set for the `!` operators, and both for the `&` operators.
func relationOf(op traceql.Op) (relation func(a, b *span) bool, not, both bool) {
	child := func(a, b *span) bool { return b.parent == a }
	descendant := func(a, b *span) bool {
		for p := b.parent; p != nil; p = p.parent {
			if p == a {
				return true
			}
		}
		return false
	}
	switch op {
	case traceql.OpNotChild, traceql.OpNotParent, traceql.OpNotDescendant, traceql.OpNotAncestor, traceql.OpNotSibling:
		not = true
	case traceql.OpUnionChild, traceql.OpUnionParent, traceql.OpUnionDescendant, traceql.OpUnionAncestor, traceql.OpUnionSibling:
		both = true
	}
	switch op {
	case traceql.OpChild, traceql.OpNotChild, traceql.OpUnionChild:
		return child, not, both
	case traceql.OpParent, traceql.OpNotParent, traceql.OpUnionParent:
		return func(a, b *span) bool { return child(b, a) }, not, both
	case traceql.OpDescendant, traceql.OpNotDescendant, traceql.OpUnionDescendant:
		return descendant, not, both
	case traceql.OpAncestor, traceql.OpNotAncestor, traceql.OpUnionAncestor:
		return func(a, b *span) bool { return descendant(b, a) }, not, both
	}
	return func(a, b *span) bool { return a != b && a.parent != nil && a.parent == b.parent }, not, both
}

// elementsOf returns the distinct non-nil values of list, or a single nil if there are none.
func elementsOf(list []traceql.Value) (out []traceql.Value) {
	for _, v := range list {
		if v.Type != traceql.Nil && !slices.ContainsFunc(out, func(o traceql.Value) bool { return keyOf(o) == keyOf(v) }) {
			out = append(out, v)
		}
	}
	if len(out) == 0 {
		out = []traceql.Value{{}}
	}
	return out
}

func groupBy(g *traceql.GroupBy, set spanset) (out []spanset) {
	at := map[string]int{}
	shared := set.shared
	valuesOf := func(s *span) []traceql.Value { return elementsOf(values(g.Expr, expressible(eval(g.Expr, s)))) }
	for _, s := range inPreorder(set.spans) {
		list := valuesOf(s)
		shared = shared || len(list) > 1
		for _, v := range list {
			if _, there := at[keyOf(v)]; !there {
				at[keyOf(v)] = len(out)
				out = append(out, spanset{attributes: withAttribute(set.attributes, g.String(), v)})
			}
		}
	}
	for _, s := range set.spans {
		for _, v := range valuesOf(s) {
			i := at[keyOf(v)]
			out[i].spans = append(out[i].spans, s)
		}
	}
	for i := range out {
		if out[i].shared = shared; shared {
			byStart(out[i].spans)
		}
	}
	return out
}

// withAttribute returns a copy of list in which name has the value v. An existing attribute keeps its
// position.
func withAttribute(list []traceql.Attribute, name string, v traceql.Value) []traceql.Attribute {
	list = slices.Clone(list)
	for i := range list {
		if list[i].Name == name {
			list[i].Value = v
			return list
		}
	}
	return append(list, traceql.Attribute{Name: name, Value: v})
}

// fieldsOf returns the distinct fields of a query in text order, except those that an answer already has
// elsewhere.
func fieldsOf(stages []traceql.Stage) (fields []*traceql.Field) {
	elsewhere := []traceql.Intrinsic{traceql.SpanName, traceql.SpanDuration, traceql.SpanID, traceql.TraceDuration, traceql.TraceRootName, traceql.TraceRootService, traceql.TraceID}
	var walk func(node any)
	walk = func(node any) {
		switch n := node.(type) {
		case *traceql.Field:
			same := func(f *traceql.Field) bool { return *f == *n }
			if (n.Parent || !slices.Contains(elsewhere, n.Intrinsic)) && !slices.ContainsFunc(fields, same) {
				fields = append(fields, n)
			}
		case *traceql.Unary:
			walk(n.X)
		case *traceql.Binary:
			walk(n.L)
			walk(n.R)
		case *traceql.Filter:
			walk(n.Expr)
		case *traceql.SpansetOp:
			walk(n.L)
			walk(n.R)
		case *traceql.Pipeline:
			for _, s := range n.Stages {
				walk(s)
			}
		case *traceql.Select:
			for _, f := range n.Fields {
				walk(f)
			}
		case *traceql.GroupBy:
			walk(n.Expr)
		case *traceql.ScalarFilter:
			walk(n.L)
			walk(n.R)
		case *traceql.ScalarOp:
			walk(n.L)
			walk(n.R)
		case *traceql.Aggregate:
			walk(n.Expr)
		}
	}
	walk(&traceql.Pipeline{Stages: stages})
	return fields
}
