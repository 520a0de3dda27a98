package querier_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestRollupsOfAnAdaptiveSampler gives every trace another weight. The answers must equal brute force while
// the spans are live, in blocks, duplicated and merged, and must not need memory for each weight.
func TestRollupsOfAnAdaptiveSampler(t *testing.T) {
	f := newFleet(t, rand.New(rand.NewPCG(testseed.New(t), 0)))
	f.spans = nil
	for i := range 1500 {
		td := ptrace.NewTraces()
		rs := td.ResourceSpans().AppendEmpty()
		rs.Resource().Attributes().PutStr("service.name", "shop")
		s := rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
		s.SetTraceID(pcommon.TraceID{byte(i), byte(i >> 8), 1})
		s.SetSpanID(pcommon.SpanID{1})
		s.SetKind(ptrace.SpanKindServer)
		s.Status().SetCode(ptrace.StatusCode(i % 3))
		s.TraceState().FromRaw(fmt.Sprintf("ot=th:%04x", f.rng.IntN(0xf000)))
		s.SetStartTimestamp(pcommon.NewTimestampFromTime(minutesBegin.Add(time.Duration(1+i%100) * time.Second)))
		s.SetEndTimestamp(s.StartTimestamp() + pcommon.Timestamp(1e6+f.rng.IntN(1e6)))
		raw, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
		if err != nil {
			t.Fatal(err)
		}
		f.spans = append(f.spans, raw)
	}
	check := func(where string) {
		t.Helper()
		all := f.traces(nil)
		for _, subject := range []rollups.Subject{rollups.Operations, rollups.Edges} {
			for _, weighted := range []bool{false, true} {
				req := allMinutes(subject)
				req.Weighted, req.Percentiles, req.MaxBytes = weighted, true, 256<<10
				got, err := f.querier.Rollups(t.Context(), tenant.Single, req)
				if err != nil {
					t.Fatalf("%s: %v", where, err)
				}
				if how := f.differs(t.Context(), req, got, all); how != "" {
					t.Fatalf("%s: %.2000s", where, how)
				}
			}
		}
		from := rollups.Of(minutesBegin)
		want, _ := all.Rollups(t.Context(), tenant.Single, &rollups.Request{From: from, To: from + 5, Step: 5, Weighted: true, Percentiles: true})
		total := want.Series[0].Total()
		calls, _ := total.Stored()
		for query, want := range map[string][2]float64{ // the value and the tolerance
			"count_over_time()": {calls, 0}, "count_over_time()" + extrapolate: {total.Calls, 0},
			"quantile_over_time(duration, .9)" + extrapolate: {total.Durations.Quantile(.9), 0.011},
		} {
			start := uint64(minutesBegin.UnixNano())
			got, err := f.querier.QueryMetrics(t.Context(), tenant.Single, &traceql.MetricsRequest{Query: parse(t, "{ } | "+query), Start: start, End: start + 300e9, Instant: true})
			if err != nil || math.Abs(got.Series[0].Points[0].Value/want[0]-1) > want[1] {
				t.Fatalf("%s, %s: %+v, %v; want %v", where, query, got, err, want[0])
			}
		}
	}
	if _, err := f.live.sets[0].Append(slices.Concat(f.spans...), base); err != nil {
		t.Fatal(err)
	}
	f.inLive[0] = f.spans
	check("live")
	f.live.sets[0], f.inLive[0], f.inBlock[nil] = setOf(t, nil), nil, f.spans
	for _, some := range [][][]byte{f.spans[:1000], f.spans[600:]} {
		f.blocks.writeGroups(t, f.rng, setOf(t, slices.Concat(some...)), 500, 0)
	}
	check("in blocks with duplicates")
	f.blocks.merge(t, f.rng)
	check("merged")
}
