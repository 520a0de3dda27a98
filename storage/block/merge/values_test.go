package merge

import (
	"bytes"
	"fmt"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/indexer"
	"github.com/clewtrace/clew/storage/block/write"
	"github.com/clewtrace/clew/storage/columns"
)

// The chunk, the rollups and the value filter all ask for an attribute, and gathering it is a tenth of a merge.
func TestAttributeIsGatheredOnce(t *testing.T) {
	o := &outputWriter{l: &indexer.Layout{Columns: []index.Column{{Attr: true, Type: columns.Int}}}, attrs: make([]gatheredAttribute, 1)}
	ask := func() (gathered bool) {
		o.attrs[0].Nums = []uint64{7} // gathering a row group without rows removes it
		a, err := o.attribute(t.Context(), 0)
		if err != nil {
			t.Fatal(err)
		}
		return len(a.Nums) == 0
	}
	for group := range 2 {
		o.open(0)
		first, second := ask(), ask()
		if !first || second {
			t.Errorf("row group %d: gathered at the first call: %t; at the second: %t", group, first, second)
		}
	}
}

// The dictionary of the input outlives several tables of texts, each of which reuses the memory of the last.
func TestMergeReplacesTablesOfTexts(t *testing.T) {
	const valueBytes = 1000
	const distinct = 3 * maxTextBytes / valueBytes / 2
	td := ptrace.NewTraces()
	spans := td.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans()
	for n := range 3 * distinct {
		s := spans.AppendEmpty()
		s.SetTraceID(pcommon.TraceID{0: byte(n >> 8), 1: byte(n), 15: 1})
		s.SetSpanID(pcommon.SpanID{1})
		s.SetStartTimestamp(pcommon.Timestamp(blocktest.TestEpoch))
		s.Attributes().PutStr("key", fmt.Sprintf("%0*d", valueBytes, n%distinct))
	}
	otlp, _ := new(ptrace.ProtoMarshaler).MarshalTraces(td) // it cannot fail
	inputs := cutIntoFolders(t, [][]byte{otlp}, 1, write.Options{Tenant: "tenant"})
	out := mergeBlocks(t, inputs, Options{rowGroupRows: 200}).open(t, 0, nil)
	if !hasColumn(t, out, "key") || !bytes.Equal(spansIn(t, out), spansIn(t, inputs...)) {
		t.Error("the output has other spans than the input, or no column for their attribute")
	}
}
