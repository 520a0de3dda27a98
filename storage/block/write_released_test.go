package block

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/block/write"
	"github.com/clewtrace/clew/storage/columns"
)

// TestWriteAsReleased writes the requests of the golden block of 0.6.0 again and compares every byte, so that
// 0.6.0 can use whatever is written during an upgrade. The index has one more section and meta.json one more
// field, which 0.6.0 skips. The rollups name another table of dialects, so 0.6.0 counts the spans itself.
func TestWriteAsReleased(t *testing.T) {
	kept := blocktest.ReadFolder(t, "testdata/v7")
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
	removed, err := openStored(t, kept).Removed(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	written := formattest.TestMeta()
	objects, _ := formattest.WriteSet(t, s, write.Options{ID: m.Block, Tenant: "tenant", ClusterID: "cluster", Level: 1, Rules: formattest.TestRules(t), Removed: removed,
		Created: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC), Lineage: written.Lineage, Coverage: written.Coverage, Quarantined: written.Coverage,
		Promotion: write.Promotion{MaxColumns: 6, MinShare: 0.03, OperationShare: 2, ConventionShare: 2}, RowGroupRows: 40, PageRows: 11, ShardTraces: 6})
	sections, keptSections := formattest.RawIndex(t, objects[object.Index]), formattest.RawIndex(t, kept[object.Index])
	for id := index.SectionTables; id <= index.LastSection; id++ {
		differs := id == index.SectionRollupInfo || id == index.SectionMapValues
		if !differs && !bytes.Equal(sections[id], keptSections[id]) {
			t.Errorf("section %s differs", id)
		}
	}
	for name, want := range kept {
		if name != keptRequests && name != keptAnswers && name != object.Meta && name != object.Index && !bytes.Equal(objects[name], want) {
			t.Errorf("%s has %d bytes, want %d, or they differ", name, len(objects[name]), len(want))
		}
	}
	written, err = meta.Parse(objects[object.Meta])
	if err != nil {
		t.Fatal(err)
	}
	at := slices.IndexFunc(m.Objects, func(o object.Info) bool { return o.Name == object.Index })
	written.Objects[at], written.Assembly, written.Rules = m.Objects[at], 0, m.Rules
	if got, err := written.Encode(); err != nil || !bytes.Equal(got, kept[object.Meta]) {
		t.Errorf("%s is %s: %v", object.Meta, got, err)
	}
}
