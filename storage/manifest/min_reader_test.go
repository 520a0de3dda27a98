package manifest_test

import (
	"encoding/binary"
	"testing"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/manifest"
)

// The chunk of a dropped redaction has live blocks too. Earlier releases refuse such a chunk.
func TestDroppedTombstoneLeavesNoLaterFormat(t *testing.T) {
	store := &backendtest.Memory{}
	m := open(t, store)
	m.Shrink()
	commit := func(op manifest.Op) *manifest.State {
		s, err := m.Commit(t.Context(), "x", op)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	laterChunks := func(s *manifest.State) (n int) {
		for _, c := range s.Chunks() {
			b, _, err := store.Read(t.Context(), "x/manifest/"+c.Name.String(), "")
			if err != nil {
				t.Fatal(err)
			}
			if binary.LittleEndian.Uint16(b[10:]) > 1 {
				n++
			}
		}
		return n
	}
	s := commit(manifest.AddTombstone{ID: ulid.Make(), Attribute: "span.token", StartedBefore: 1})
	for laterChunks(s) == 0 {
		s = commit(manifest.Add{Block: &manifest.Entry{ID: ulid.Make()}})
	}
	if s.MinReader() != 2 {
		t.Errorf("a manifest with a redaction needs a reader of format %d", s.MinReader())
	}
	blocks := len(s.Blocks)
	commit(manifest.DropTombstone{Seq: 1})
	s, err := open(t, store).Read(t.Context(), "x", 0)
	if err != nil || laterChunks(s) > 0 || s.MinReader() != 1 || len(s.Blocks) != blocks || len(s.Tombstones) > 0 {
		t.Errorf("%d chunks of a later format, %d of %d blocks, %v", laterChunks(s), len(s.Blocks), blocks, err)
	}
}
