package trace

import (
	"iter"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

// These functions are not methods of Trace, because a method that names a type of pdata makes every package that
// uses a Trace compile the generic types inside pdata again.

// UndecodedAttribute marks a span, scope or resource from Decode that is partly invalid OTLP. Its value says
// what was omitted.
const UndecodedAttribute = "clew.undecoded"

// Decode returns the trace decoded: resources, scopes and spans in the order of the Trace. That takes
// several times the memory of the trace, so it is for few spans: see Parts and DecodeSpans.
//
// Fields that are unknown to this version of OTLP are in Wire only. A span that
// cannot be decoded keeps its IDs, name, kind, times and status code and gets
// UndecodedAttribute: one odd span does not make a trace unreadable.
func Decode(t *Trace) ptrace.Traces {
	td, err := (&ptrace.ProtoUnmarshaler{}).UnmarshalTraces(t.Wire())
	if err == nil {
		return td
	}
	td = ptrace.NewTraces()
	for r := range t.Resources {
		rs := td.ResourceSpans().AppendEmpty()
		DecodeResource(t, r).MoveTo(rs)
		for scope, spans := range DecodeScopes(t, r) {
			ss := rs.ScopeSpans().AppendEmpty()
			scope.MoveTo(ss)
			for s := range spans {
				s.MoveTo(ss.Spans().AppendEmpty())
			}
		}
	}
	return td
}

// DecodeResource returns t.Resources[r] as Decode does, without its scopes.
func DecodeResource(t *Trace, r int) ptrace.ResourceSpans {
	rs, ok := decodeOne(appendMessageField(nil, 1, t.Resources[r].Raw))
	if !ok {
		rs = ptrace.NewResourceSpans()
		rs.Resource().Attributes().PutStr("service.name", t.Resources[r].Service)
		rs.Resource().Attributes().PutStr(UndecodedAttribute, "resource")
	}
	return rs
}

// DecodeScope returns t.Scopes[s] as Decode does, without its spans.
func DecodeScope(t *Trace, s int) ptrace.ScopeSpans {
	raw := t.Scopes[s].Raw
	rs, ok := decodeOne(append(inScope(len(raw)), raw...))
	if ok {
		return rs.ScopeSpans().At(0)
	}
	ss := ptrace.NewScopeSpans()
	ss.Scope().Attributes().PutStr(UndecodedAttribute, "scope")
	return ss
}

// DecodeScopes yields each scope of t.Resources[r], without spans, together with an iterator over its
// spans.
func DecodeScopes(t *Trace, r int) iter.Seq2[ptrace.ScopeSpans, iter.Seq[ptrace.Span]] {
	return func(yield func(ptrace.ScopeSpans, iter.Seq[ptrace.Span]) bool) {
		for s := t.Resources[r].First; s < t.Resources[r].End; s++ {
			if !yield(DecodeScope(t, int(s)), spansOf(t, &t.Scopes[s])) {
				return
			}
		}
	}
}

func spansOf(t *Trace, scope *Scope) iter.Seq[ptrace.Span] {
	return func(yield func(ptrace.Span) bool) {
		places := make([]int32, scope.End-scope.First)
		for i := range places {
			places[i] = scope.First + int32(i)
		}
		for _, s := range DecodeSpans(t, places) {
			if !yield(s) {
				return
			}
		}
	}
}

// decodedAtOnce is about how many bytes of spans DecodeSpans decodes together.
const decodedAtOnce = 64 << 10

// DecodeSpans decodes the spans at the given indexes of t.Spans as Decode does, and yields each with its
// index. It decodes a few at a time, so it needs little memory for a trace of any size.
func DecodeSpans(t *Trace, places []int32) iter.Seq2[int, ptrace.Span] {
	return func(yield func(int, ptrace.Span) bool) {
		for rest := places; len(rest) > 0; {
			n := 0
			for size := 0; n < len(rest) && size < decodedAtOnce; n++ {
				size += len(t.Spans[rest[n]].Raw)
			}
			spans, ok := decodeTogether(t, rest[:n])
			for k, i := range rest[:n] {
				if ok && !yield(int(i), spans.At(k)) || !ok && !yield(int(i), decodeAlone(t, i)) {
					return
				}
			}
			rest = rest[n:]
		}
	}
}

// decodeTogether decodes some spans. ok is false if one of them is no OTLP.
func decodeTogether(t *Trace, places []int32) (spans ptrace.SpanSlice, ok bool) {
	size := 0
	for _, i := range places {
		size += fieldSize(len(t.Spans[i].Raw))
	}
	wire := inScope(size)
	for _, i := range places {
		wire = appendMessageField(wire, 2, t.Spans[i].Raw)
	}
	rs, ok := decodeOne(wire)
	if !ok {
		return spans, false
	}
	return rs.ScopeSpans().At(0).Spans(), true
}

// decodeAlone decodes one span. If that fails, it returns only the fields that Span holds.
func decodeAlone(t *Trace, i int32) ptrace.Span {
	if one, ok := decodeTogether(t, []int32{i}); ok {
		return one.At(0)
	}
	s, out := &t.Spans[i], ptrace.NewSpan()
	out.SetTraceID([16]byte(t.ID))
	out.SetSpanID([8]byte(s.ID))
	out.SetParentSpanID([8]byte(s.Parent))
	out.SetName(s.Name())
	out.SetKind(ptrace.SpanKind(s.Kind))
	out.SetStartTimestamp(pcommon.Timestamp(s.Start))
	out.SetEndTimestamp(pcommon.Timestamp(s.End))
	out.Status().SetCode(ptrace.StatusCode(s.Status))
	out.Attributes().PutStr(UndecodedAttribute, "attributes, events, links, status message")
	return out
}

// inScope returns the header of a TracesData that contains only one ScopeSpans of the given size.
func inScope(size int) []byte {
	return appendHeader(appendHeader(make([]byte, 0, fieldSize(fieldSize(size))), 1, fieldSize(size)), 2, size)
}

func decodeOne(tracesData []byte) (ptrace.ResourceSpans, bool) {
	td, err := (&ptrace.ProtoUnmarshaler{}).UnmarshalTraces(tracesData)
	if err != nil || td.ResourceSpans().Len() != 1 {
		return ptrace.ResourceSpans{}, false
	}
	return td.ResourceSpans().At(0), true
}

func appendMessageField(dst []byte, num byte, data []byte) []byte {
	return append(appendHeader(dst, num, len(data)), data...)
}
