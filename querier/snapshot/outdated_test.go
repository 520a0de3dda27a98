package snapshot

import (
	"testing"

	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/manifest"
)

func TestUncheckedBlockSpoilsOnlyItsOwnResults(t *testing.T) {
	s := &Snapshot{Env: &Env{Cache: cache.New(1<<20, nil), Concurrency: 1}, usage: new(block.Usage)} // it may read nothing
	s.Sources = []Source{{Entry: new(manifest.Entry)}, {}}
	for _, source := range []int32{0, 1, 0} {
		complete := s.Watch()
		if err := s.FindOutdated(t.Context(), []int32{source}); err != nil || complete() != (source == 1) {
			t.Errorf("a result of source %d may be cached: %t, %v", source, complete(), err)
		}
	}
}
