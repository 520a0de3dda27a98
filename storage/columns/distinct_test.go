package columns

import (
	"testing"

	"go.opentelemetry.io/collector/pdata/ptrace"
)

// askedSpans counts the identities that a tree asks for.
type askedSpans struct {
	*orderer
	asked int
}

func (s *askedSpans) Identity(i uint32) [32]byte {
	s.asked++
	return s.orderer.Identity(i)
}

// TestDistinct uses two spans with the same ID. Computing an identity takes ten times as long as all other
// work on a span, so retries and Zipkin's shared IDs must be resolved without it.
func TestDistinct(t *testing.T) {
	for name, c := range map[string]struct {
		change          func(ptrace.ResourceSpans, ptrace.Span)
		distinct, asked int
	}{
		"retry": {func(ptrace.ResourceSpans, ptrace.Span) {}, 1, 0},
		"server of a call": {func(_ ptrace.ResourceSpans, s ptrace.Span) {
			s.SetKind(ptrace.SpanKindServer)
			s.SetStartTimestamp(s.StartTimestamp() + 1)
		}, 2, 0},
		"other order": {func(_ ptrace.ResourceSpans, s ptrace.Span) {
			s.Attributes().Remove("text")
			s.Attributes().PutStr("text", "a")
		}, 1, 2},
		"text":     {func(_ ptrace.ResourceSpans, s ptrace.Span) { s.Attributes().PutStr("text", "b") }, 2, 2},
		"number":   {func(_ ptrace.ResourceSpans, s ptrace.Span) { s.Attributes().PutInt("number", 1<<40|1) }, 2, 2},
		"event":    {func(_ ptrace.ResourceSpans, s ptrace.Span) { s.Events().At(0).SetName("b") }, 2, 2},
		"end":      {func(_ ptrace.ResourceSpans, s ptrace.Span) { s.SetEndTimestamp(9) }, 2, 2},
		"resource": {func(r ptrace.ResourceSpans, _ ptrace.Span) { r.SetSchemaUrl("b") }, 2, 2},
	} {
		data := ptrace.NewTraces()
		for i := range 2 {
			r := data.ResourceSpans().AppendEmpty()
			s := r.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
			s.SetTraceID([16]byte{1})
			s.SetSpanID([8]byte{1})
			s.SetKind(ptrace.SpanKindClient)
			s.Attributes().PutStr("text", "a")
			s.Attributes().PutInt("number", 1)
			if s.Events().AppendEmpty().SetName("a"); i == 1 {
				c.change(r, s)
			}
		}
		raw, err := new(ptrace.ProtoMarshaler).MarshalTraces(data)
		if err != nil {
			t.Fatal(err)
		}
		w := askedSpans{orderer: &orderer{s: New(name, Options{}), rows: []uint32{0, 1}}}
		if _, err := w.s.Append(raw, 0); err != nil {
			t.Fatal(err)
		}
		w.fill()
		if err := w.tree.Build(t.Context(), &w); err != nil || len(w.tree.Order) != c.distinct || w.asked != c.asked {
			t.Errorf("%s: %d spans with %d identities, %v; want %d with %d", name, len(w.tree.Order), w.asked, err, c.distinct, c.asked)
		}
	}
}
