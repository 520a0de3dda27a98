package traceqltest

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/clewtrace/clew/querier/traceql"
)

// byStart sorts spans into the default order.
func byStart(spans []*span) {
	slices.SortFunc(spans, func(a, b *span) int {
		return cmp.Or(cmp.Compare(a.start, b.start), bytes.Compare(a.id[:], b.id[:]), cmp.Compare(a.left, b.left))
	})
}

func inPreorder(spans []*span) []*span {
	return slices.SortedFunc(slices.Values(spans), func(a, b *span) int { return cmp.Compare(a.left, b.left) })
}

// add appends the spans that are not there yet.
func add(to []*span, spans ...*span) []*span {
	for _, s := range spans {
		if !slices.Contains(to, s) {
			to = append(to, s)
		}
	}
	return to
}

// smallerFirst returns the union of two sides in the order of `&&` and `||`.
func smallerFirst(l, r []*span) []*span {
	if len(l) < len(r) {
		return add(slices.Clone(l), r...)
	}
	return add(slices.Clone(r), l...)
}

// nearFirst evaluates a union structural operator such as `&>`, which selects spans of both sides.
func nearFirst(op traceql.Op, l, r []*span) (out []*span) {
	l, r = inPreorder(l), inPreorder(r)
	switch op {
	case traceql.OpUnionParent:
		return nearFirst(traceql.OpUnionChild, r, l)
	case traceql.OpUnionAncestor:
		return nearFirst(traceql.OpUnionDescendant, r, l)
	case traceql.OpUnionChild:
		for _, parent := range l {
			children := selected(r, func(s *span) bool { return s.parent == parent })
			if len(children) > 0 {
				out = add(add(out, children...), parent)
			}
		}
	case traceql.OpUnionDescendant:
		above := func(s *span) []*span { return selected(l, func(a *span) bool { return levels(s, a) > 0 }) }
		r = selected(r, func(s *span) bool { return len(above(s)) > 0 })
		for i, s := range r {
			out = add(out, s)
			if i+1 == len(r) || levels(r[i+1], s) < 0 { // the end of a path
				out = add(out, above(s)...)
			}
		}
	case traceql.OpUnionSibling:
		var parents []*span
		for _, s := range inPreorder(append(slices.Clone(l), r...)) {
			if s.parent != nil {
				parents = add(parents, s.parent)
			}
		}
		for _, parent := range inPreorder(parents) {
			for _, s := range r {
				others := selected(l, func(o *span) bool { return o != s && o.parent == parent })
				if s.parent == parent && len(others) > 0 {
					out = add(add(out, others...), s)
				}
			}
		}
	}
	return out
}

func selected(spans []*span, by func(*span) bool) (out []*span) {
	for _, s := range spans {
		if by(s) {
			out = append(out, s)
		}
	}
	return out
}
