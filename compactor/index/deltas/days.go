package deltas

import (
	"context"
	"slices"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/manifest"
)

// The summaries of a day have names and counts from all of its blocks, but are named after only one, the anchor.
// They neither go with the other blocks nor depend only on the anchor's neighbors.

// anchorsOf returns the anchor of each day, by the number of the day.
func anchorsOf(s *manifest.State) map[uint64]*manifest.Entry {
	anchors := map[uint64]*manifest.Entry{}
	for _, e := range s.Blocks {
		best := anchors[dayOf(e)]
		if e.Normal.Traces > 0 && (best == nil || corrections.CompareAnchors(e, best) > 0) {
			anchors[dayOf(e)] = e
		}
	}
	return anchors
}

func dayOf(e *manifest.Entry) uint64 { return e.Normal.MaxStart / corrections.DayLength }

// deleteOutdatedDays deletes the stored summaries of days that are not shown to be current. That includes a day
// with an unreadable block: queries can do without its summaries, and a deletion must not wait for them.
func (ix *Index) deleteOutdatedDays(ctx context.Context, known *correctedBlocks) error {
	checks := map[ulid.ULID]*corrections.DayCheck{}
	for n := range known.stored {
		if !n.Kind.IsDay() || checks[n.Block] != nil {
			continue
		}
		checks[n.Block] = &corrections.DayCheck{Anchor: n.Block}
		if ix.Correct == nil {
			continue
		}
		if _, err := ix.runCorrector(ctx, checks[n.Block], correctTime); err != nil {
			return err
		}
	}
	return ix.keepCorrections(ctx, known, func(n corrections.Name) bool {
		return !n.Kind.IsDay() || slices.Contains(checks[n.Block].Current, n)
	})
}

// lastExpiry returns the latest version in which a block has expired, or 0 if the manifest records none.
func lastExpiry(s *manifest.State) (version uint64) {
	for _, r := range s.Removed {
		if r.Why == manifest.Expired {
			version = max(version, r.Version)
		}
	}
	return version
}
