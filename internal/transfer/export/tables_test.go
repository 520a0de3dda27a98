package export

import (
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/spans"
)

func TestParentColumnFollowsLinks(t *testing.T) {
	for named, want := range map[uint64][8]byte{0: spans.ID(7), 5: spans.ID(5)} {
		batch := spans.New()
		spans.ChildOf(batch.Add(spans.Span{Trace: spans.TraceID(1), ID: spans.ID(9), Parent: spans.ID(named)}), spans.ID(7))
		raw := batch.Assemble()[0].Spans[0].Raw
		f := fieldsOf(raw)
		if got := parentOf(raw, f[spanTraceID], f[spanParent]).Data; string(got) != string(want[:]) {
			t.Errorf("with the parent_span_id %d, the column has %x, want %x", named, got, want)
		}
	}
}
