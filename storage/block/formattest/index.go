package formattest

import (
	"bytes"
	"testing"

	"github.com/clewtrace/clew/storage/block/index"
)

// SameIndex compares the sections of two index objects before compression: another version of
// zstd may compress them differently.
func SameIndex(t testing.TB, got, want []byte) {
	t.Helper()
	g, w := RawIndex(t, got), RawIndex(t, want)
	for id := index.SectionTables; id <= index.LastSection; id++ {
		if !bytes.Equal(g[id], w[id]) {
			t.Errorf("section %s: %d bytes, want %d, or they differ", id, len(g[id]), len(w[id]))
		}
	}
}

// RawIndex returns the sections of an index before compression.
func RawIndex(t testing.TB, b []byte) (raw index.RawSections) {
	t.Helper()
	h, err := index.ParseHeader(b)
	if err != nil {
		t.Fatal(err)
	}
	for i := range h.Sections {
		if raw[h.Sections[i].ID], err = h.Sections[i].Unpack(b, 0); err != nil {
			t.Fatal(err)
		}
	}
	return raw
}
