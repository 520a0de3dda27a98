package compactor

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/tenant"
)

func TestPurgeReportsFailingEdgeDeltas(t *testing.T) {
	for _, recovers := range []bool{true, false} {
		l := newPurgeLab(t)
		large, _ := l.build("a", 1)
		large.Block.Normal.Rows, large.Block.Normal.MinStart = 1e6, 1 // due for edge deltas
		l.must(l.commit("a", large))
		name := corrections.Name{Block: large.Block.ID, Kind: corrections.Split, Digest: 1}
		var failure error
		l.c.env.Correct = func(ctx context.Context, _ *blocklist.List, _ *memory.Budget, _ tenant.ID, notes corrections.Sink) (bool, error) {
			if failure == nil && notes.Wants(large.Block, name) {
				return false, notes.Put(ctx, name, []byte("deltas"))
			}
			return false, failure
		}
		stored := func() map[corrections.Name]bool {
			names, err := corrections.List(t.Context(), l.store, "a")
			l.must(err)
			return names
		}
		l.must(l.c.correctAll(t.Context()))

		failure = errors.New("the store hangs")
		l.delete(true)
		if err := l.run(2 * time.Minute); !errors.Is(err, failure) || !stored()[name] {
			t.Fatalf("the purge returns %v, and leaves %v", err, stored())
		}
		l.wantOpen("the store hangs")

		name.Digest++
		if recovers {
			failure = nil
		}
		_ = l.run(2 * correctPatience) // it fails at first, unless the store has recovered
		r := l.receipt()
		noted := strings.Contains(strings.Join(r.Purge.Notes, ""), "edge deltas")
		if left := stored(); r.State != deletion.Finished || noted == recovers || left[name] != recovers || len(left) > 1 || !recovers && len(left) > 0 {
			t.Errorf("recovers %t: %s with %+v, and the deltas %v", recovers, r.State, r.Purge, left)
		}
	}
}

// TestSalvageWaitsForTheStore checks that a failed read is not taken for damage, which would cost traces.
func TestSalvageWaitsForTheStore(t *testing.T) {
	for failing := range 3 { // the reads of meta.json to check the block, for its ancestors, and for its index
		l := newPurgeLab(t)
		e, away, reads := l.blocks("a")[2], errors.New("the store is away"), 0
		l.must(l.store.Delete(t.Context(), backend.BlockPrefix("a", e.ID)+block.IndexObject))
		l.memory.Around = func(_, key string, do func() error) error {
			if strings.HasSuffix(key, block.MetaObject) {
				reads++
				if reads == failing+1 {
					return away
				}
			}
			return do()
		}
		err := l.c.tenant("a").rewriter.Salvage(t.Context(), e, func(_ context.Context, note string) error { return errors.New(note) })
		if !errors.Is(err, away) || l.blocks("a")[2].ID != e.ID {
			t.Errorf("read %d fails: got %v", failing, err)
		}
	}
}
