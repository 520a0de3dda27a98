package trace

import (
	"slices"

	"go.opentelemetry.io/collector/pdata/ptrace"
)

// A span's parent ID is its parent_span_id. Spans from OpenTracing may have none, and name their parent in a link
// instead. Their parent ID is the span ID of the first link into their own trace that has this attribute.
const (
	RefTypeKey = "opentracing.ref_type"
	ChildOf    = "child_of"
)

// IsChildOf reports whether a link is a child_of reference of OpenTracing.
func IsChildOf(l ptrace.SpanLink) bool {
	v, ok := l.Attributes().Get(RefTypeKey)
	return ok && v.Str() == ChildOf
}

// ParentOf returns the parent ID of a decoded span, as in Span.Parent.
func ParentOf(s ptrace.Span) SpanID {
	parent := s.ParentSpanID()
	for i := 0; i < s.Links().Len() && parent.IsEmpty(); i++ {
		if l := s.Links().At(i); l.TraceID() == s.TraceID() && IsChildOf(l) {
			parent = l.SpanID()
		}
	}
	return SpanID(parent)
}

// LinkedParent returns the parent ID of a span of the trace own that has no parent_span_id. fields are fields of the span
// on the wire, including its links.
func LinkedParent(own ID, fields []byte) (parent SpanID) {
	EachOccurrence(fields, 13, func(link []byte) {
		if !parent.IsZero() {
			return
		}
		var traceID, spanID []byte
		EachOccurrence(link, 1, func(id []byte) { traceID = id })
		EachOccurrence(link, 2, func(id []byte) { spanID = id })
		if string(traceID) == string(own[:]) && len(spanID) == len(parent) && isChildOf(link) {
			parent = SpanID(spanID)
		}
	})
	return parent
}

// isChildOf is IsChildOf for a link on the wire.
func isChildOf(link []byte) (yes bool) {
	eachKeyValue(link, 4, func(key, value []byte) bool {
		if string(key) != RefTypeKey {
			return true
		}
		yes = string(textOf(value)) == ChildOf
		return false
	})
	return yes
}

// withLinkedParents returns the trace with a parent_span_id in each span whose parent a link names, or else t itself.
func (t *Trace) withLinkedParents() *Trace {
	if !slices.ContainsFunc(t.Spans, func(s Span) bool { return s.isParentLinked }) {
		return t
	}
	out := &Trace{ID: t.ID, Resources: t.Resources, Scopes: t.Scopes, Spans: slices.Clone(t.Spans)}
	for i := range out.Spans {
		if s := &out.Spans[i]; s.isParentLinked {
			s.Raw, s.isParentLinked = withSpanIDs(s.Raw, s.ID, s.Parent), false
		}
	}
	return out
}
