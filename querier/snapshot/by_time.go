package snapshot

import (
	"math"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/manifest"
)

// EntriesIn returns those of Entries that were active in a time range, as manifest.State.Overlapping
// defines it. Its cost does not depend on the number of other blocks.
func (s *Snapshot) EntriesIn(t storage.TimeRange) (out []*manifest.Entry) {
	for _, m := range s.Manifests {
		out = appendEntriesIn(out, m.State, t)
	}
	if len(s.Manifests) > 1 {
		slices.SortFunc(out, func(a, b *manifest.Entry) int { return a.ID.Compare(b.ID) })
	}
	return out
}

func appendEntriesIn(out []*manifest.Entry, state *manifest.State, t storage.TimeRange) []*manifest.Entry {
	to := t.End // including it costs nothing, and suits callers whose range has both ends
	if to == 0 {
		to = math.MaxUint64
	}
	found := state.Overlapping(t.Start, to)
	out = slices.Grow(out, len(found))
	for _, i := range found {
		out = append(out, state.Blocks[i])
	}
	return out
}
