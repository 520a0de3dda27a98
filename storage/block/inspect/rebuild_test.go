package inspect

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/read"
	"github.com/clewtrace/clew/storage/columns"
)

// TestRebuildIndex checks that the index rebuilt from data.parquet is identical to the original.
func TestRebuildIndex(t *testing.T) {
	formattest.WriteCases(t, func(t *testing.T, _ *columns.Set, objects blocktest.Memory, m *meta.Meta, _ *index.Index) {
		formattest.SameIndex(t, rebuilt(t, objects, m), objects[object.Index])
	})
}

// TestRebuildKept checks that the rows of every format give the sections that their release wrote. Their counts
// followed other rules.
func TestRebuildKept(t *testing.T) {
	for _, dir := range formattest.KeptFolders() {
		objects := blocktest.ReadFolder(t, dir)
		m, err := meta.Parse(objects[object.Meta])
		if err != nil {
			t.Fatal(err)
		}
		got, want := formattest.RawIndex(t, rebuilt(t, objects, m)), formattest.RawIndex(t, objects[object.Index])
		for id := index.SectionTables; id <= index.LastSection; id++ {
			differs := want[id] == nil || index.CountedSections.Has(id)
			if id.Known() && !differs && !bytes.Equal(got[id], want[id]) && (id != index.SectionTraces || !sameTraces(&got, &want)) {
				t.Errorf("%s: section %s differs", dir, id)
			}
		}
	}
}

// TestBloomTables compares the tables in version 1 bloom objects with the tables in the footer of
// data.parquet. Very large tables are only in the bloom objects.
func TestBloomTables(t *testing.T) {
	objects := blocktest.ReadFolder(t, formattest.KeptFolders()[0])
	m, err := meta.Parse(objects[object.Meta])
	if err != nil {
		t.Fatal(err)
	}
	b, err := read.Open(t.Context(), objects, m, nil)
	if err != nil {
		t.Fatal(err)
	}
	f, err := footerOf(t.Context(), b)
	if err != nil {
		t.Fatal(err)
	}
	want, err := tablesOf(t.Context(), b, f, 1)
	if err != nil {
		t.Fatal(err)
	}
	f.KeyValues = nil
	got, err := tablesOf(t.Context(), b, f, 1)
	if err != nil {
		t.Fatal(err)
	}
	for _, x := range []*index.Index{got, want} {
		for i := range x.Tables.Shapes {
			x.Tables.Shapes[i].Rows = 0 // counted again
		}
	}
	if len(want.Tables.Shapes) == 0 || !reflect.DeepEqual(got, want) {
		t.Errorf("%d resources, %d scopes, %d shapes: want %d, %d, %d, or they differ", len(got.Tables.Resources), len(got.Tables.Scopes), len(got.Tables.Shapes),
			len(want.Tables.Resources), len(want.Tables.Scopes), len(want.Tables.Shapes))
	}
}

// rebuilt returns the index rebuilt from data.parquet alone, and from the old index only if the block has
// rollups of removed rows.
func rebuilt(t testing.TB, objects blocktest.Memory, m *meta.Meta) []byte {
	t.Helper()
	if m.Removed == 0 {
		objects = blocktest.Memory{object.Data: objects[object.Data]}
	}
	got, err := RebuildIndex(t.Context(), objects, m)
	if err != nil {
		t.Fatal(err)
	}
	return got
}
