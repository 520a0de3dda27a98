package merge

import (
	"slices"
	"testing"

	"github.com/oklog/ulid/v2"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/read"
	"github.com/clewtrace/clew/storage/block/write"
	"github.com/clewtrace/clew/storage/columns"
)

// blockWithKeys writes 100 traces of one span. keys returns the attribute keys of trace n.
func blockWithKeys(t *testing.T, keys func(n int) []string) *read.Block {
	td := ptrace.NewTraces()
	spans := td.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans()
	for n := range 100 {
		s := spans.AppendEmpty()
		s.SetTraceID(pcommon.TraceID{byte(n + 1)})
		s.SetSpanID(pcommon.SpanID{1})
		s.SetStartTimestamp(pcommon.Timestamp(blocktest.RandomArrival))
		for _, key := range keys(n) {
			s.Attributes().PutStr(key, "value")
		}
	}
	otlp, _ := new(ptrace.ProtoMarshaler).MarshalTraces(td) // it cannot fail
	set, objects := columns.New("test", columns.DefaultOptions()), blocktest.Memory{}
	if _, err := set.Append(otlp, blocktest.RandomArrival); err != nil {
		t.Fatal(err)
	}
	set.Seal()
	m, err := write.Write(t.Context(), &blocktest.MemoryOutput{Objects: objects}, set, set.Order(), write.Options{ID: ulid.ULID{1}, Tenant: "tenant", Promotion: write.Promotion{MinShare: 2}})
	if err != nil {
		t.Fatal(err)
	}
	return openMemory(t, objects, m, false)
}

func hasColumn(t *testing.T, b *read.Block, key string) bool {
	x, err := b.Index(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return slices.ContainsFunc(x.Columns, func(c index.Column) bool { return c.Key == key })
}

// TestMergePromotesAtTheShareOfTheRule has attributes on just above and just below 5 % of the spans.
func TestMergePromotesAtTheShareOfTheRule(t *testing.T) {
	in := blockWithKeys(t, func(n int) []string { return []string{"six", "four"}[:min(max(6-n, 0), 1)+min(max(4-n, 0), 1)] })
	if out := mergeBlocks(t, []*read.Block{in}, Options{}).open(t, 0, nil); !hasColumn(t, out, "six") || hasColumn(t, out, "four") {
		t.Errorf("a column for 6 %% of the spans: %t; for 4 %%: %t", hasColumn(t, out, "six"), hasColumn(t, out, "four"))
	}
}
