package rollupstest

import (
	"math/rand/v2"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

// WithCopies returns the result of RandomSpans with further copies of some of spans[from:to], a few places before them.
// Some are what a sender reports when a span starts. Others add values to the span, or overrule it by ending later.
func WithCopies(rng *rand.Rand, spans [][]byte, from, to int) (out [][]byte) {
	for i, b := range spans {
		td, err := new(ptrace.ProtoUnmarshaler).UnmarshalTraces(b)
		if err != nil {
			panic(err)
		}
		out = append(out, b)
		s := firstSpan(td)
		switch {
		case i < from || i >= to || rng.IntN(5) > 0 || s.EndTimestamp() <= s.StartTimestamp():
			continue
		case rng.IntN(3) == 0:
			s.SetEndTimestamp(pick(rng, 0, s.StartTimestamp()))
			s.Status().SetCode(ptrace.StatusCodeUnset)
		default:
			s.SetEndTimestamp(pick(rng, 0, s.EndTimestamp(), s.StartTimestamp()+1e9))
			s.SetName(pick(rng, "", "get", "GET /users/8"))
			s.Status().SetCode(ptrace.StatusCode(rng.IntN(3)))
			s.Attributes().Clear()
			s.Attributes().PutInt("http.response.status_code", pick[int64](rng, 200, 503))
			s.Links().RemoveIf(func(ptrace.SpanLink) bool { return rng.IntN(2) == 0 })
		}
		if b, err = new(ptrace.ProtoMarshaler).MarshalTraces(td); err != nil {
			panic(err)
		}
		out = append(out, b)
		last := len(out) - 1
		earlier := max(0, last-rng.IntN(40))
		out[last], out[earlier] = out[earlier], out[last]
	}
	return out
}

func firstSpan(td ptrace.Traces) ptrace.Span {
	return td.ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0)
}

// keepApart moves the starts of spans that would be copies of others.
func keepApart(spans []ptrace.Span) {
	type sameSpan struct {
		trace pcommon.TraceID
		id    pcommon.SpanID
		start pcommon.Timestamp
		kind  ptrace.SpanKind
	}
	seen := map[sameSpan]bool{}
	for _, s := range spans {
		key := sameSpan{s.TraceID(), s.SpanID(), s.StartTimestamp(), s.Kind()}
		for seen[key] {
			key.start++
		}
		seen[key] = true
		s.SetStartTimestamp(key.start)
	}
}
