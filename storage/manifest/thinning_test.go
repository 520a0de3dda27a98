package manifest

import (
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/block"
)

func TestThinningIsStored(t *testing.T) {
	e := &Entry{ID: ulid.ULID{1}, Removed: 9, Thinning: &block.Thinning{Share: 50_000, Weight: 20, Policy: 1 << 31, At: time.Hour, Until: 90 * 24 * time.Hour,
		Waiting: true, Kept: []block.Kept{{Traces: 1, Spans: 2}, {Rule: 1<<32 - 1, Traces: 3, Spans: 1 << 40}}}}
	got, err := decodeEntry(e.encode())
	if err != nil || got.Removed != e.Removed || !reflect.DeepEqual(got.Thinning, e.Thinning) {
		t.Errorf("%+v, %v: want %+v", got.Thinning, err, e.Thinning)
	}
}

func TestThinIsRefusedAfterOtherRemovals(t *testing.T) {
	input, rollups := &Entry{ID: ulid.ULID{1}, Normal: Part{Rows: 1, Traces: 1}}, &Entry{ID: ulid.ULID{2}, Normal: Part{MaxEnd: 1}}
	before := &State{Blocks: []*Entry{input}}
	op := Thin{Job: ulid.ULID{9}, Inputs: []ulid.ULID{input.ID}, Outputs: []*Entry{{ID: ulid.ULID{3}, Normal: Part{MaxEnd: 1}}}, Why: Merged, OnlyAfter: before}
	for _, s := range []*State{{Blocks: before.Blocks, LastTombstone: 1}, {Blocks: []*Entry{input, rollups}}} {
		if _, err := op.Apply(s); !errors.Is(err, ErrRefused) {
			t.Errorf("%+v: %v", s, err)
		}
	}
	after, err := op.Apply(before)
	if err != nil || after.Block(input.ID) != nil {
		t.Fatal(after, err)
	}
	if again, err := op.Apply(after); again != after || err != nil {
		t.Errorf("the second time: %v, %v", again, err)
	}
}

func TestThinNeedsOnlyLinkedBlocks(t *testing.T) {
	input, linked, rollups := &Entry{ID: ulid.ULID{1}}, &Entry{ID: ulid.ULID{2}}, &Entry{ID: ulid.ULID{4}, Normal: Part{MaxEnd: 1}}
	sent := Thin{Job: ulid.ULID{9}, Inputs: []ulid.ULID{input.ID}, Outputs: []*Entry{{ID: ulid.ULID{3}}}, Why: Merged, LastTombstone: 5, Needs: []ulid.ULID{linked.ID}}
	request, ok := encodeChanges([]*change{{ops: []Op{sent}}})
	received, err := decodeChanges(request)
	if !ok || err != nil {
		t.Fatal("it cannot be forwarded:", err)
	}
	for _, op := range []Op{sent, received[0].ops[0]} {
		for s, want := range map[*State]error{
			{Blocks: []*Entry{input, linked, rollups}, LastTombstone: 5}: nil,
			{Blocks: []*Entry{input, rollups}, LastTombstone: 5}:         ErrChanged,
			{Blocks: []*Entry{input, linked}, LastTombstone: 6}:          ErrChanged,
		} {
			if _, err := op.Apply(s); !errors.Is(err, want) {
				t.Errorf("%d blocks, tombstone %d: %v, want %v", len(s.Blocks), s.LastTombstone, err, want)
			}
		}
	}
	sent.OnlyAfter = new(State)
	if _, ok := encodeChanges([]*change{{ops: []Op{sent}}}); ok {
		t.Error("a thinning that depends on the whole manifest is forwarded")
	}
}

// Blocks 1 and 2 were merged into 3 and 4, after an attempt that left 5. Block 3 was thinned into 7 and 8, after
// an attempt that left 6, and a rewrite that left 9. Block 1 is already deleted.
func TestRebuildOmitsCopiesOfThinnedBlocks(t *testing.T) {
	blocks := map[ulid.ULID]*scannedBlock{}
	add := func(n, first, last, job byte, lineage ...byte) {
		m := &block.Meta{Block: ulid.ULID{n}, Origin: &block.Origin{Job: ulid.ULID{job}}}
		if last > 0 {
			m.Rows, m.Normal = 1, block.PartMeta{Traces: 1, IDs: block.IDRange{Min: [16]byte{first}, Max: [16]byte{last}}}
		}
		for _, input := range lineage {
			m.Lineage = append(m.Lineage, ulid.ULID{input})
		}
		blocks[m.Block] = &scannedBlock{meta: m}
	}
	add(2, 1, 9, 0)
	add(3, 1, 4, 0, 1, 2)
	add(4, 5, 9, 0, 1, 2)
	add(5, 1, 4, 0, 1, 2)
	add(6, 1, 4, 1, 3)
	add(7, 1, 4, 2, 3)
	add(8, 0, 0, 2, 3)
	blocks[ulid.ULID{8}].meta.Origin.JobRows = new(uint64(1))
	blocks[ulid.ULID{8}].listed = true
	add(9, 1, 4, 0, 3)
	omitted := supersededByThinning(blocks)
	for id := range blocks {
		if _, got := omitted[id]; got == (id[0] == 4 || id[0] == 7 || id[0] == 8) {
			t.Errorf("block %d is omitted: %t", id[0], got)
		}
	}
}
