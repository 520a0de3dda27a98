package thin

import (
	"slices"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/manifest"
)

// A deletion has rewritten the outputs of two merges in turns, so their IDs alternate.
func TestThinningKeepsTheOutputsOfAMergeTogether(t *testing.T) {
	var due, want []*manifest.Entry
	for n := range 8 {
		e := &manifest.Entry{ID: ulid.ULID{byte(n)}, Committed: int64(time.Hour + time.Duration(2-n%2)*time.Minute)}
		e.Normal.Traces = thinnedAtOnce / 4
		due = append(due, e)
		if n%2 == 1 {
			want = append(want, e)
		}
	}
	if got := oldestHour(due); !slices.Equal(got, want) {
		t.Errorf("a thinning takes %v, want the blocks of the older merge: %v", got, want)
	}
}
