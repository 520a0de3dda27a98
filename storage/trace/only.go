package trace

import (
	"slices"
)

// Only returns a trace with the spans t.Spans[i] for which keep[i] is true, in the same order. It omits
// scopes and resources without spans. It does not modify t, and returns t if all spans are kept.
func (t *Trace) Only(keep []bool) *Trace {
	if !slices.Contains(keep, false) {
		return t
	}
	return t.only(0, len(t.Spans), func(i int) bool { return keep[i] })
}

// slice is Only for t.Spans[from:to].
func (t *Trace) slice(from, to int) *Trace {
	if to-from == len(t.Spans) {
		return t
	}
	return t.only(from, to, func(int) bool { return true })
}

// only is Only of t.Spans[from:to].
func (t *Trace) only(from, to int, keep func(int) bool) *Trace {
	out := &Trace{ID: t.ID}
	scope, resource := int32(-1), int32(-1) // of the last span that is kept, in t
	for i := from; i < to; i++ {
		span := t.Spans[i]
		if !keep(i) {
			continue
		}
		if span.Scope != scope {
			scope = span.Scope
			if r := t.Scopes[scope].Resource; r != resource {
				resource = r
				out.Resources = append(out.Resources, Resource{Raw: t.Resources[r].Raw, Service: t.Resources[r].Service, First: int32(len(out.Scopes))})
			}
			out.Scopes = append(out.Scopes, Scope{Raw: t.Scopes[scope].Raw, Resource: int32(len(out.Resources) - 1), First: int32(len(out.Spans))})
			out.Resources[len(out.Resources)-1].End = int32(len(out.Scopes))
		}
		span.Scope = int32(len(out.Scopes) - 1)
		out.Spans = append(out.Spans, span)
		out.Scopes[span.Scope].End = int32(len(out.Spans))
	}
	return out
}
