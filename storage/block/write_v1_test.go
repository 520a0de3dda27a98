package block

import (
	"bytes"
	"encoding/binary"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/block/write"
	"github.com/clewtrace/clew/storage/columns"
)

// TestWriteVersion1 rewrites the golden block of version 1 and compares every byte, because no reader of
// that version is available to test with.
func TestWriteVersion1(t *testing.T) {
	formattest.AsReleased(t)
	kept := blocktest.ReadFolder(t, filepath.Join("testdata", "v1"))
	requests, err := page.Decoder.DecodeAll(kept[keptRequests], make([]byte, 0, 1<<20))
	if err != nil {
		t.Fatal(err)
	}
	s := columns.New("kept", columns.DefaultOptions())
	for b := requests; len(b) > 0; {
		n, k := binary.Uvarint(b)
		if _, err := s.Append(b[k:k+int(n)], blocktest.TestEpoch); err != nil {
			t.Fatal(err)
		}
		b = b[k+int(n):]
	}
	written := formattest.TestMeta()
	objects, _ := formattest.WriteSet(t, s, write.Options{Format: 1, ID: ulid.MustParse("01KE5B3PT000000000000000V1"), Tenant: "tenant", ClusterID: "cluster", Level: 1,
		Created: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC), Lineage: written.Lineage, Coverage: written.Coverage, Quarantined: written.Coverage,
		Promotion: write.Promotion{MaxColumns: 6, MinShare: 0.03, OperationShare: 2, ConventionShare: 2}, RowGroupRows: 40, PageRows: 11, ShardTraces: 6})
	for name, want := range kept {
		switch name {
		case keptRequests, keptAnswers, object.Meta: // it has the checksum of the index
		case object.Index:
			h, err := index.ParseHeader(objects[name])
			if err != nil {
				t.Fatal(err)
			}
			var early []index.Packed // without a section that came later
			for _, p := range h.Sections {
				if p.ID != index.SectionCuts {
					early = append(early, index.Packed{ID: p.ID, Codec: p.Codec, Raw: p.RawLength, Stored: objects[name][p.Offset : p.Offset+p.Length]})
				}
			}
			if !bytes.Equal(index.Append(nil, early), want) {
				t.Errorf("%s differs", name)
			}
		default:
			if !bytes.Equal(objects[name], want) {
				t.Errorf("%s has %d bytes, want %d, or they differ", name, len(objects[name]), len(want))
			}
		}
	}
	got, err := meta.Parse(objects[object.Meta])
	if err != nil {
		t.Fatal(err)
	}
	want, err := meta.Parse(kept[object.Meta])
	if err != nil {
		t.Fatal(err)
	}
	if got.Format != 1 || got.MinReader != 1 || !slices.Equal(got.Blooms, want.Blooms) {
		t.Errorf("format %d for readers of %d, bloom objects %+v, want %+v", got.Format, got.MinReader, got.Blooms, want.Blooms)
	}
}
