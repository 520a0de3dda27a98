package inventory

import (
	"cmp"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

func byID(a, b *manifest.Entry) int { return a.ID.Compare(b.ID) }

func randomEntry(rng *rand.Rand) *manifest.Entry {
	e := &manifest.Entry{Committed: rng.Int64N(int64(8 * time.Hour)), Level: uint8(rng.IntN(3)), DataBytes: rng.Uint64N(100), AppliedTombstones: rng.Uint64N(2),
		Normal: manifest.Part{Rows: rng.Uint64N(3), MinStart: 1 + rng.Uint64N(1000), MaxEnd: 2000}}
	e.Normal.Traces = e.Normal.Rows
	binary.BigEndian.PutUint64(e.ID[:], rng.Uint64())
	if rng.IntN(3) == 0 {
		e.Thinning = &block.Thinning{Until: time.Duration(rng.IntN(2)), Waiting: rng.IntN(2) == 0}
	}
	return e
}

// TestUpdates compares an inventory that follows random changes with a scan of all blocks.
func TestUpdates(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	filters := []Filter{
		func(e *manifest.Entry) bool { return e.Level == 2 && e.DataBytes < 20 },
		func(e *manifest.Entry) bool { return e.AppliedTombstones == 0 && e.Committed < int64(3*time.Hour) },
		func(e *manifest.Entry) bool { return e.Thinning != nil && e.Thinning.Waiting && e.Thinning.Until == 0 },
		(*manifest.Entry).RollupsOnly,
	}
	var blocks []*manifest.Entry
	var v *Inventory
	for range 300 {
		blocks = slices.DeleteFunc(slices.Clone(blocks), func(*manifest.Entry) bool { return rng.IntN(12) == 0 })
		for range rng.IntN(5) {
			if e := randomEntry(rng); len(blocks) > 0 && rng.IntN(3) == 0 { // an entry changes
				i := rng.IntN(len(blocks))
				e.ID, blocks[i] = blocks[i].ID, e
			} else {
				blocks = append(blocks, e)
			}
		}
		slices.SortFunc(blocks, byID)
		v = v.Update(blocks)
		for n, f := range filters {
			want := slices.DeleteFunc(slices.Clone(blocks), func(e *manifest.Entry) bool { return !f(e) })
			slices.SortStableFunc(want, func(a, b *manifest.Entry) int { return cmp.Compare(hourOf(a), hourOf(b)) })
			newest := slices.Collect(v.Newest(f))
			if slices.Reverse(newest); !slices.Equal(v.Select(f), want) || !slices.Equal(newest, want) {
				t.Fatalf("filter %d selects %d and %d blocks, want %d", n, len(v.Select(f)), len(newest), len(want))
			}
		}
		var want Totals
		for _, e := range blocks {
			want.add(Totals{e.Bytes(), e.Rows(), min(e.Normal.Rows, 1) * e.Normal.MinStart})
		}
		if got := v.Totals(); got != want {
			t.Fatalf("%+v, want %+v", got, want)
		}
	}
}

// TestWorkFollowsTheChanges checks that a new block changes one hour, and that a filter sees only the blocks of
// that hour, and one of each other hour.
func TestWorkFollowsTheChanges(t *testing.T) {
	const hours, each = 14 * 24, 290
	blocks := make([]*manifest.Entry, hours*each+1)
	for n := range blocks {
		blocks[n] = &manifest.Entry{Committed: int64(n/each) * int64(time.Hour), Level: 2}
		binary.BigEndian.PutUint64(blocks[n].ID[:], uint64(n))
	}
	young := blocks[hours*each]
	young.Level, young.Committed = 0, young.Committed-1
	before := Of(blocks[:hours*each])
	after, asked := before.Update(blocks), 0
	if !slices.Equal(before.hours[:hours-1], after.hours[:hours-1]) {
		t.Error("hours without changes were built again")
	}
	found := after.Select(func(e *manifest.Entry) bool { asked++; return e.Level == 0 })
	if len(found) != 1 || asked > hours+each+2 {
		t.Errorf("the filter saw %d blocks and selected %d", asked, len(found))
	}
}
