package columns_test

import (
	"encoding/binary"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
)

// TestShardOf checks that the shards of several batches have each span once, and that a late span changes the
// mark of one batch of one shard.
func TestShardOf(t *testing.T) {
	const traces, shards, epoch = 20_000, 3, uint64(1.7e18)
	set := columns.New("set", columns.DefaultOptions())
	push := func(from, to int, span byte) {
		td := ptrace.NewTraces()
		list := td.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans()
		for n := from; n < to; n++ {
			var id pcommon.TraceID
			binary.BigEndian.PutUint64(id[:], uint64(n+1)*0x9e3779b97f4a7c15)
			s := list.AppendEmpty()
			s.SetTraceID(id)
			s.SetSpanID(pcommon.SpanID{span})
			s.SetStartTimestamp(pcommon.Timestamp(epoch + uint64(n)))
			s.SetEndTimestamp(s.StartTimestamp() + 5)
		}
		b, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
		if err == nil {
			_, err = set.Append(b, epoch)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	marksOf := func(spans int) map[uint64]bool {
		all, err := set.Parts()[0].(storage.Scanner).Batches(t.Context())
		if err != nil || len(all) <= shards {
			t.Fatalf("%d batches, %v", len(all), err)
		}
		marks, rows := map[uint64]bool{}, 0
		for n := range uint32(shards) {
			shard := storage.Shard{N: n, Of: shards}
			some, _ := columns.ShardOf(all, shard)
			for _, described := range some {
				b := described.Build()
				own, _ := b.Traces(t.Context())
				starts, err := b.Column(t.Context(), storage.Field{Of: storage.OfStart})
				if got := b.Times(); err != nil || b.Rows() != described.Rows || own.Mark != described.Mark || got.MinStart < described.Times.MinStart || got.MaxStart > described.Times.MaxStart {
					t.Fatalf("%d rows in %+v, described as %+v: %v", b.Rows(), got, described, err)
				}
				for at := range own.IDs { // a trace starts as many nanoseconds after the epoch as its ordinal says
					if !shard.Has(&own.IDs[at]) || uint64(starts.Ints()[own.First[at]]) != epoch+uint64(own.OrdinalOf(uint32(at))) {
						t.Fatalf("shard %d has trace %s with the ordinal %d", n, own.IDs[at], own.OrdinalOf(uint32(at)))
					}
				}
				marks[own.Mark], rows = true, rows+b.Rows()
			}
		}
		if rows != spans {
			t.Fatalf("the shards have %d of %d spans", rows, spans)
		}
		return marks
	}
	for span := range byte(4) {
		push(0, traces, 1+span)
	}
	before := marksOf(4 * traces)
	push(7, 8, 9)
	changed := 0
	for mark := range marksOf(4*traces + 1) {
		if !before[mark] {
			changed++
		}
	}
	if changed != 1 {
		t.Errorf("a late span has changed %d of %d batches", changed, len(before))
	}
}
