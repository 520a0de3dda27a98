package merge

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/read"
	"github.com/clewtrace/clew/storage/block/write"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/versions"
)

// earlierBlock returns two traces as 0.6.0 stored them. In each, "query" is a root although a link names its parent, and
// "job" has two copies, of which only the later one is below "request".
func earlierBlock(t *testing.T, pageRows int) *read.Block {
	at, batch := time.Unix(0, int64(blocktest.TestEpoch)), spans.New()
	order := &columns.Order{Normal: 2}
	for n := range uint32(2) {
		id := spans.TraceID(uint64(n + 1))
		query := batch.Add(spans.Span{Trace: id, ID: spans.ID(3), Service: "shop", Name: "query", Start: at})
		query.TraceState().FromRaw("a=b")
		spans.ChildOf(query, spans.ID(2))
		batch.Add(spans.Span{Trace: id, ID: spans.ID(2), Service: "shop", Name: "starting", Start: at.Add(2), Attributes: spans.Attributes{"queue": "slow"}})
		batch.Add(spans.Span{Trace: id, ID: spans.ID(1), Service: "shop", Name: "request", Start: at.Add(3)})
		batch.Add(spans.Span{Trace: id, ID: spans.ID(2), Parent: spans.ID(1), Service: "shop", Name: "job", Start: at.Add(2), Duration: time.Second})
		first := 4 * n
		order.Traces = append(order.Traces, columns.OrderedTrace{Trace: n, First: first, Rows: 4})
		order.Rows = append(order.Rows, first, first+1, first+2, first+3)
		order.Parent, order.Subtree = append(order.Parent, 0, 0, 0, first+3), append(order.Subtree, 1, 1, 2, 1)
	}
	const real, disguised = "child_of", "child_xx" // the columns must not see the link as it arrives
	set := columns.New("earlier", columns.DefaultOptions())
	if _, err := set.Append(bytes.ReplaceAll(batch.OTLP(), []byte(real), []byte(disguised)), blocktest.TestEpoch); err != nil {
		t.Fatal(err)
	}
	set.Seal()
	for _, r := range order.Rows {
		extra := set.ExtraOf(set.Row(r))
		copy(extra, bytes.ReplaceAll(extra, []byte(disguised), []byte(real)))
	}
	out, opts := &blocktest.MemoryOutput{Objects: blocktest.Memory{}}, formattest.TestOptions()
	opts.PageRows = pageRows
	m, err := write.Write(t.Context(), out, set, order, opts)
	if err != nil {
		t.Fatal(err)
	}
	m.Assembly = 0
	return openMemory(t, out.Objects, m, true)
}

func TestEarlierBlockIsAssembledAgain(t *testing.T) {
	for _, pageRows := range []int{1, 3, 100} {
		m := mergeBlocks(t, []*read.Block{earlierBlock(t, pageRows)}, Options{idleBytes: 1})
		x, err := index.Decode(m.objects[0][object.Index])
		if err != nil || m.Spans != 6 || m.Blocks[0].Assembly != versions.Assembly {
			t.Fatalf("pages of %d: %+v, %v", pageRows, m.Blocks[0], err)
		}
		for n, id := range x.Traces.IDs {
			if root := x.Traces.Strings[x.Traces.RootName[n]]; root != "request" || x.Traces.Orphans[n] != 0 {
				t.Errorf("pages of %d: the root is %s, beside %d orphans", pageRows, root, x.Traces.Orphans[n])
			}
			otlp, _, err := m.open(t, 0, nil).Fragment(t.Context(), nil, id)
			if err != nil {
				t.Fatal(err)
			}
			whole, err := trace.Assemble(otlp)
			if err != nil {
				t.Fatal(err)
			}
			got := ""
			for _, s := range trace.Decode(whole).ResourceSpans().At(0).ScopeSpans().At(0).Spans().All() {
				got += fmt.Sprintf("%s %t %s%v; ", s.Name(), s.ParentSpanID().IsEmpty(), s.TraceState().AsRaw(), s.Attributes().AsRaw())
			}
			if want := "query true a=bmap[]; job false map[queue:slow]; request true map[]; "; got != want {
				t.Errorf("pages of %d: the spans are %q, want %q", pageRows, got, want)
			}
		}
	}
}
