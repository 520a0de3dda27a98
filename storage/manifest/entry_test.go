package manifest

import (
	"bytes"
	"encoding/binary"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/trace"
)

// TestCuts uses so many trace IDs with the same first 8 bytes that they span several Bloom filter objects.
// Some clients generate such IDs within one second. The manifest must still map each ID to its object.
func TestCuts(t *testing.T) {
	id := func(n uint64) (id trace.ID) {
		id[0] = 7
		binary.BigEndian.PutUint64(id[8:], n)
		return id
	}
	m := &block.Meta{Block: ulid.ULID{1}, Format: 2, MinReader: 2}
	for n := range uint64(4) {
		m.Blooms = append(m.Blooms, block.BloomMeta{IDs: block.IDRange{Min: id(100 * n), Max: id(100*n + 99)}, Traces: 100, Probe: 200, Size: 300})
	}
	m.Blooms[3].IDs = block.IDRange{Min: trace.ID{8}, Max: trace.ID{9}}
	e, err := decodeEntry(NewEntry(m, time.Unix(1, 0)).encode())
	if err != nil {
		t.Fatal(err)
	}
	if len(e.Cuts) != 2 {
		t.Errorf("%d cuts, want 2", len(e.Cuts))
	}
	got := e.Meta("t").Blooms
	for n := range got {
		if r, own := got[n].IDs, m.Blooms[n].IDs; compare(r.Min, own.Min) > 0 || compare(r.Max, own.Max) < 0 || n > 0 && compare(got[n-1].IDs.Max, r.Min) >= 0 {
			t.Errorf("bloom-%d has %s to %s, want %s to %s", n, r.Min, r.Max, own.Min, own.Max)
		}
	}
	for _, c := range []Cut{{Bloom: 0}, {Bloom: 4}, {Bloom: -1}} {
		e.Cuts = []Cut{c}
		if _, err := decodeEntry(e.encode()); err == nil {
			t.Errorf("a cut before bloom object %d was accepted", c.Bloom)
		}
	}
}

func compare(a, b trace.ID) int { return bytes.Compare(a[:], b[:]) }
