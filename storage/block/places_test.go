package block_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/oklog/ulid/v2"
	"github.com/parquet-go/parquet-go"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/columns"
)

// mergedSample is random spans in two blocks that were merged, and the same spans as a Set.
func mergedSample(t *testing.T) (*columns.Set, blocktest.Memory, *block.Meta) {
	t.Helper()
	all := columns.New("all", columns.DefaultOptions())
	halves := [2]*columns.Set{columns.New("a", columns.DefaultOptions()), columns.New("b", columns.DefaultOptions())}
	for i, b := range blocktest.RandomRequests(t, 7, 200) {
		for _, s := range []*columns.Set{all, halves[i%2]} {
			if _, err := s.Append(b, blocktest.RandomArrival); err != nil {
				t.Fatal(err)
			}
		}
	}
	all.Seal()
	var inputs []*block.Block
	for i, s := range halves {
		opts := formattest.TestOptions()
		opts.ID = ulid.ULID{byte(i + 1)}
		objects, m := formattest.WriteSet(t, s, opts)
		b, err := block.Open(t.Context(), objects, m, nil)
		if err != nil {
			t.Fatal(err)
		}
		inputs = append(inputs, b)
	}
	out := blocktest.Memory{}
	next := func() (ulid.ULID, block.Output, error) {
		return ulid.ULID{9}, &blocktest.MemoryOutput{Objects: out}, nil
	}
	m, err := block.Merge(t.Context(), inputs, next, block.MergeOptions{Tenant: "tenant"})
	if err == nil {
		err = m.Verify(t.Context(), func(m *block.Meta) (*block.Block, error) { return block.Open(t.Context(), out, m, nil) })
	}
	if err != nil {
		t.Fatal(err)
	}
	return all, out, m.Blocks[0]
}

// describes reports whether a table in FORMAT.md has a row with the given cell.
func describes(t *testing.T, cell string) bool {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("..", "FORMAT.md"))
	if err != nil {
		t.Fatal(err)
	}
	return regexp.MustCompile(`(?m)^\|[^|]*` + regexp.QuoteMeta(cell) + `[^|]*\|`).Match(b)
}

// TestEveryColumn detects a step that was forgotten when a column was added to index.ColumnList. It passes
// the values of each column through the writer, a merge, lookups and an index rebuild.
func TestEveryColumn(t *testing.T) {
	all, objects, m := mergedSample(t)
	x, err := block.DecodeIndex(objects[block.IndexObject])
	if err != nil {
		t.Fatal(err)
	}
	f, err := parquet.OpenFile(bytes.NewReader(objects[block.DataObject]), int64(len(objects[block.DataObject])))
	if err != nil {
		t.Fatal(err)
	}
	truth := formattest.Truth(all, all.Order(), x, 0)
	for _, c := range index.ColumnList {
		if _, ok := truth[c.Name]; !ok {
			t.Errorf("%s: formattest/truth.go does not say what it must hold", c.Name)
		}
		if !describes(t, "`"+c.Name+"`") {
			t.Errorf("%s: FORMAT.md has no row for it", c.Name)
		}
		// Or a value that got lost on its way would not show below.
		if n := distinctValues(t, f, c.Name); n < 2 {
			t.Errorf("%s: all spans have the same value: blocktest.RandomRequests must set what it is made of", c.Name)
		}
	}
	formattest.CheckParquet(t, all, objects[block.DataObject], x)
	rebuilt, err := block.RebuildIndex(t.Context(), objects, m)
	if err != nil {
		t.Fatal(err)
	}
	formattest.SameIndex(t, rebuilt, objects[block.IndexObject])
	b, err := block.Open(t.Context(), objects, m, nil)
	if err != nil {
		t.Fatal(err)
	}
	parts, err := b.Parts(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	formattest.CheckBatches(t, b, formattest.Assembled(t, all))
	blocktest.EachPart(t, all, parts, func(live, block storage.Source) {
		for i := range uint32(all.NumTraces()) {
			want, _, _ := live.Fragment(t.Context(), nil, all.TraceAt(i).ID)
			got, _, err := block.Fragment(t.Context(), nil, all.TraceAt(i).ID)
			if w, g := blocktest.SpanBodies(t, want), blocktest.SpanBodies(t, got); err != nil || !slices.Equal(w, g) {
				t.Fatalf("trace %s: %d spans, want %d, or they differ: %v", all.TraceAt(i).ID, len(g), len(w), err)
			}
		}
	})
}

func distinctValues(t *testing.T, f *parquet.File, name string) int {
	t.Helper()
	leaf, ok := f.Schema().Lookup(name)
	if !ok {
		t.Fatalf("%s: not in data.parquet", name)
	}
	distinct := map[string]bool{}
	for _, g := range f.RowGroups() {
		pages := g.ColumnChunks()[leaf.ColumnIndex].Pages()
		for {
			p, err := pages.ReadPage()
			if err != nil {
				break
			}
			values := make([]parquet.Value, p.NumValues())
			n, _ := p.Values().ReadValues(values)
			for _, v := range values[:n] {
				distinct[fmt.Sprintf("%+v", v)] = true
			}
		}
		pages.Close()
	}
	return len(distinct)
}

// TestEverySection is like TestEveryColumn, but for the sections of the index.
func TestEverySection(t *testing.T) {
	_, objects, m := mergedSample(t)
	raw := formattest.RawIndex(t, objects[block.IndexObject])
	rebuilt, err := block.RebuildIndex(t.Context(), objects, m)
	if err != nil {
		t.Fatal(err)
	}
	formattest.SameIndex(t, rebuilt, objects[block.IndexObject])
	for _, err := range block.Check(t.Context(), objects, m) {
		t.Error(err)
	}
	for id := index.SectionTables; id <= index.LastSection; id++ {
		if !id.Known() {
			continue
		}
		if index.RemovedSections.Has(id) {
			raw[id] = []byte{1} // TestRemovedRollups covers their contents
		}
		if id == index.SectionMapValues && raw[id] != nil {
			raw[id] = []byte{1} // it is empty without maps; TestValueFilterOracle in querier covers its contents
		}
		if raw[id] == nil {
			t.Errorf("section %s: indexer.Builder does not make it", id)
		} else if bytes.Equal(raw[id], make([]byte, len(raw[id]))) && id != index.SectionCuts {
			t.Errorf("section %s is empty: blocktest.RandomRequests must set what it is made of", id)
		}
		if name := strings.NewReplacer("half_edges", "half-edges", "trace_ids", "trace IDs", "_", " ").Replace(id.String()); !describes(t, fmt.Sprintf("%d | %s", id, name)) {
			t.Errorf("section %s: FORMAT.md has no row for %d", id, id)
		}
	}
}
