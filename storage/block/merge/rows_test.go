package merge

import (
	"fmt"
	"testing"

	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// TestBatchesOfMerge reads merged blocks by column.
func TestBatchesOfMerge(t *testing.T) {
	for seed := range uint64(effort.Rounds(t, 4, 5, 10)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			c := newMergeCase(t, 1000+seed)
			m := mergeBlocks(t, c.inputs, c.options(t))
			formattest.CheckBatches(t, m.open(t, 0, mergeCache(t, 64<<20)), formattest.Assembled(t, c.all))
		})
	}
}
