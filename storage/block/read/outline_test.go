package read

import (
	"bytes"
	"context"
	"reflect"
	"slices"
	"testing"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/block/load"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/trace"
)

// outlines returns the normalized outlines of all traces of a source, by ID. Span IDs are sorted, and only
// parent IDs that match no span are kept.
func outlines(t *testing.T, s storage.Source, ids []trace.ID) map[trace.ID]storage.Outline {
	t.Helper()
	places, err := s.Locate(t.Context(), ids)
	if err != nil {
		t.Fatal(err)
	}
	var ordinals []uint32
	for i := range places {
		if places[i].Found {
			ordinals = append(ordinals, places[i].Ordinal)
		}
	}
	list, err := s.(storage.Outliner).Outlines(t.Context(), ordinals, true)
	if err != nil {
		t.Fatal(err)
	}
	compare := func(a, b trace.SpanID) int { return bytes.Compare(a[:], b[:]) }
	out := map[trace.ID]storage.Outline{}
	for _, o := range list {
		slices.SortFunc(o.IDs, compare)
		o.Parents = slices.DeleteFunc(o.Parents, func(id trace.SpanID) bool { return slices.Contains(o.IDs, id) })
		slices.SortFunc(o.Parents, compare)
		if len(o.Parents) != o.Orphans || len(o.IDs) != o.Spans {
			t.Errorf("trace %s: %d parents of %d orphans, %d IDs of %d spans", o.ID, len(o.Parents), o.Orphans, len(o.IDs), o.Spans)
		}
		if len(o.Parents) == 0 {
			o.Parents = nil
		}
		out[o.ID] = o
	}
	return out
}

// TestOutlines compares the outlines of a block with those of the live columns that
// it was made of. Row groups and pages are small, so that traces lie in several.
func TestOutlines(t *testing.T) {
	s := blocktest.RandomSet(t, 11, effort.Size(t, 60, 300))
	var ids []trace.ID
	for i := range uint32(s.NumTraces()) {
		ids = append(ids, s.TraceAt(i).ID)
	}
	opts := formattest.TestOptions()
	opts.RowGroupRows, opts.PageRows = 40, 7
	objects, meta := formattest.WriteSet(t, s, opts)
	for _, from := range []object.Objects{objects, blocktest.LocalMemory{Memory: objects}} {
		b, err := Open(t.Context(), from, meta, nil)
		if err != nil {
			t.Fatal(err)
		}
		parts, err := b.Parts(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		blocktest.EachPart(t, s, parts, func(live, block storage.Source) {
			if got, want := outlines(t, block, ids), outlines(t, live, ids); !reflect.DeepEqual(got, want) {
				t.Errorf("outlines of %d traces differ from those of %d", len(got), len(want))
			}
		})
	}
}

// TestOutlineReads checks that the outline of one trace among many reads only a few pages of span IDs.
func TestOutlineReads(t *testing.T) {
	s := blocktest.RandomSet(t, 12, 2000)
	opts := formattest.TestOptions()
	opts.PageRows = 200
	objects, meta := formattest.WriteSet(t, s, opts)
	l := openLookup(t, objects, meta)
	if _, err := l.part.Summaries(t.Context(), []uint32{0}); err != nil { // reads the index
		t.Fatal(err)
	}
	if _, err := l.part.b.Index(t.Context()); err != nil {
		t.Fatal(err)
	}
	l.cache.Wait()
	var u load.Usage
	o, err := l.part.Outlines(load.WithUsage(context.Background(), &u), []uint32{7}, false)
	if err != nil || len(o) != 1 {
		t.Fatal(err)
	}
	data, _ := meta.Object(object.Data)
	if gets, n := u.Gets.Load(), u.Bytes.Load(); gets > 2 || n == 0 || uint64(n)*20 > data.Size {
		t.Errorf("%d requests, %d bytes of %d", gets, n, data.Size)
	}
}
