package compactor

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
)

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
