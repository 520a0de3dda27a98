package block

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"path/filepath"
	"reflect"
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
	"github.com/clewtrace/clew/storage/derived"
)

// TestWriteVersion1 rewrites the golden block of version 1 and compares every byte, because no reader of
// that version is available to test with.
func TestWriteVersion1(t *testing.T) {
	formattest.AsReleased(t)
	kept, objects := writeAgain(t, 1)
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

// TestWriteVersion3 checks that writes and merges in format 3 give exactly the bytes that bf2859b0 gave,
// because a cluster can be kept on that format in order to roll back. The digests were computed by that
// release. The golden block cannot serve here, because it predates sections 16 and 17.
func TestWriteVersion3(t *testing.T) {
	kept, written := writeAgain(t, 3)
	var inputs []*Block
	for _, objects := range []blocktest.Memory{kept, written} {
		m, err := meta.Parse(objects[object.Meta])
		if err != nil {
			t.Fatal(err)
		}
		b, err := Open(t.Context(), objects, m, nil)
		if err != nil {
			t.Fatal(err)
		}
		inputs = append(inputs, b)
	}
	merged := blocktest.Memory{}
	next := func() (ulid.ULID, Output, error) { return ulid.ULID{9}, &blocktest.MemoryOutput{Objects: merged}, nil }
	if _, err := Merge(t.Context(), inputs, next, MergeOptions{Tenant: "tenant", Format: 3, Created: time.Unix(1, 0)}); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name    string
		objects blocktest.Memory
		want    string
	}{
		{"written", written, "af5f0640e068b8fb78e28ee9d779c769b4b916a74d0923171092227a582c572f"},
		{"merged", merged, "07f28feab7d259e2f8da6fed1cdb3dc84951e2a85e92f3524e41e8c513e2fc2a"},
	} {
		if got := digestOf(c.objects); got != c.want {
			t.Errorf("the %s block has the digest %s, want %s", c.name, got, c.want)
		}
	}
}

// TestWriteVersion5 checks that format 5 gets the rollups that 5d311dea wrote, which refuses longer keys. Nothing else
// differs from format 6.
func TestWriteVersion5(t *testing.T) {
	kept, written := writeAgain(t, 5)
	if !reflect.DeepEqual(builtOf(t, openStored(t, written)), builtOf(t, openStored(t, kept))) {
		t.Error("the rollups differ from those of the golden block")
	}
}

// writeAgain returns the golden block of a format, and a block that is written now from the same requests.
func writeAgain(t *testing.T, format int) (kept, objects blocktest.Memory) {
	t.Helper()
	kept = blocktest.ReadFolder(t, filepath.Join("testdata", fmt.Sprint("v", format)))
	m, err := meta.Parse(kept[object.Meta])
	if err != nil {
		t.Fatal(err)
	}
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
	var rules *derived.Rules
	if m.Rules != "" {
		rules = formattest.TestRules(t)
	}
	written := formattest.TestMeta()
	objects, _ = formattest.WriteSet(t, s, write.Options{Format: format, ID: m.Block, Tenant: "tenant", ClusterID: "cluster", Level: 1, Rules: rules,
		Created: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC), Lineage: written.Lineage, Coverage: written.Coverage, Quarantined: written.Coverage,
		Promotion: write.Promotion{MaxColumns: 6, MinShare: 0.03, OperationShare: 2, ConventionShare: 2}, RowGroupRows: 40, PageRows: 11, ShardTraces: 6})
	return kept, objects
}
