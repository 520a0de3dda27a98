package querier_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

// linkingSpan returns a one-span trace with span ID 1 and links to the spans of other traces.
func linkingSpan(t *testing.T, service string, id byte, second uint64, to ...byte) []byte {
	td := ptrace.NewTraces()
	rs := td.ResourceSpans().AppendEmpty()
	rs.Resource().Attributes().PutStr("service.name", service)
	span := rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
	span.SetTraceID(pcommon.TraceID{id})
	span.SetSpanID(pcommon.SpanID{1})
	span.SetStartTimestamp(pcommon.Timestamp(base + second*1e9))
	span.SetEndTimestamp(span.StartTimestamp() + 1000)
	for _, id := range to {
		l := span.Links().AppendEmpty()
		l.SetTraceID(pcommon.TraceID{id})
		l.SetSpanID(pcommon.SpanID{1})
	}
	raw, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

// TestRollupsOfLinksToLiveSpans adds live spans that change the targets of a block's links, and the
// reverse. The block's links must be read only once.
func TestRollupsOfLinksToLiveSpans(t *testing.T) {
	f := newFleet(t, rand.New(rand.NewPCG(testseed.New(t), 0)))
	q := newCaching(f.live, f.blocks, 64<<20)
	f.inBlock[nil] = [][]byte{linkingSpan(t, "mail", 1, 30, 2, 3, 4), linkingSpan(t, "shop", 2, 20), linkingSpan(t, "stock", 3, 20), linkingSpan(t, "first", 5, 10)}
	f.blocks.writeGroups(t, f.rng, setOf(t, slices.Concat(f.inBlock[nil]...)), 100, 0)
	for n, step := range []struct {
		comes   []byte
		callers []string
	}{
		{linkingSpan(t, "other", 9, 40), []string{"shop", "stock"}},
		{linkingSpan(t, "late", 4, 20), []string{"late", "shop", "stock"}},
		{linkingSpan(t, "earlier", 2, 10), []string{"earlier", "late", "stock"}},
		{slices.Concat(linkingSpan(t, "second", 5, 20), linkingSpan(t, "audit", 6, 40, 5)), []string{"earlier", "first", "late", "stock"}},
	} {
		if _, err := f.live.sets[0].Append(step.comes, base); err != nil {
			t.Fatal(err)
		}
		got, err := q.Rollups(t.Context(), tenant.Single, allMinutes(rollups.Edges))
		if err != nil {
			t.Fatal(err)
		}
		var callers []string
		for _, s := range got.Series {
			callers = append(callers, s.Client.Name)
		}
		read := 0
		for _, s := range got.Plan {
			if s.Step == "read links" {
				read++
			}
		}
		if want := 2 - min(n, 1); !slices.Equal(callers, step.callers) || read != want {
			t.Errorf("step %d: %v call, want %v; the links of %d sources were read, want %d", n, callers, step.callers, read, want)
		}
	}
}

// The targets of links are read with a few requests for each row group, however many links it has.
func TestCostOfLinks(t *testing.T) {
	const groups = 20
	readsOf := func(tracesInGroup int) int64 {
		td := ptrace.NewTraces()
		for k, service := range []string{"shop", "mail"} {
			rs := td.ResourceSpans().AppendEmpty()
			rs.Resource().Attributes().PutStr("service.name", service)
			spans := rs.ScopeSpans().AppendEmpty().Spans()
			for i := range groups * tracesInGroup / 2 {
				s := spans.AppendEmpty()
				s.SetTraceID(pcommon.TraceID{byte(i), byte(1 + k)})
				s.SetSpanID(pcommon.SpanID{1})
				s.SetStartTimestamp(pcommon.Timestamp(base + uint64(i)))
				if k == 0 {
					s.SetKind(ptrace.SpanKindProducer)
					continue
				}
				l := s.Links().AppendEmpty()
				l.SetTraceID(pcommon.TraceID{byte(i), 1})
				l.SetSpanID(pcommon.SpanID{1})
			}
		}
		raw, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
		if err != nil {
			t.Fatal(err)
		}
		var reads atomic.Int64
		blocks := newMemoryBlocks(nil)
		blocks.read = func() { reads.Add(1) }
		blocks.writeGroups(t, rand.New(rand.NewPCG(1, 1)), setOf(t, raw), tracesInGroup, 0)
		got, err := newQuerier(sets(nil), blocks).Rollups(t.Context(), tenant.Single, allMinutes(rollups.Edges))
		if err != nil || len(got.Series) != 1 || got.Series[0].Client.Name != "shop" || got.Series[0].Points[0].Calls != float64(groups*tracesInGroup/2) {
			t.Fatalf("%d traces in a row group: %+v, %v", tracesInGroup, got, err)
		}
		return reads.Load()
	}
	if few, many := readsOf(4), readsOf(24); many > few+groups/2 || many > 8*groups {
		t.Errorf("%d row groups take %d reads with 2 links in each, and %d with 12", groups, few, many)
	}
}

// TestLinksToOneID simulates a client that always generates the same IDs, in linking spans and in their
// targets. The query must not hang.
func TestLinksToOneID(t *testing.T) {
	n := effort.Size(t, 2000, 150_000)
	td := ptrace.NewTraces()
	for k, service := range []string{"shop", "mail"} {
		rs := td.ResourceSpans().AppendEmpty()
		rs.Resource().Attributes().PutStr("service.name", service)
		spans := rs.ScopeSpans().AppendEmpty().Spans()
		for i := range n {
			s := spans.AppendEmpty()
			s.SetTraceID(pcommon.TraceID{byte(1 + k)})
			s.SetSpanID(pcommon.SpanID{1})
			if s.SetStartTimestamp(pcommon.Timestamp(base + uint64(i))); k == 1 {
				l := s.Links().AppendEmpty()
				l.SetTraceID(pcommon.TraceID{1})
				l.SetSpanID(pcommon.SpanID{1})
			}
		}
	}
	raw, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	got, err := newQuerier(sets{setOf(t, raw)}, newMemoryBlocks(nil)).Rollups(ctx, tenant.Single, allMinutes(rollups.Edges))
	if err != nil || ctx.Err() != nil || len(got.Series) != 1 || got.Series[0].Client.Name != "shop" || got.Series[0].Points[0].Calls != float64(n) {
		t.Fatalf("%+v, %v, %v", got, err, ctx.Err())
	}
}
