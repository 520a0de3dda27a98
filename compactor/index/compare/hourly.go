package compare

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/compactor/inventory"
	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/compactor/plan"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/manifest"
)

// A tenant with a segmented trace index has a duplicate index for each hour. Each stays small, and the
// compactors divide the hours among themselves.

// hourlyInterval is how often a compactor looks for hours whose blocks have changed.
const hourlyInterval = 5 * time.Minute

// hourlyState is what the compactor knows of the duplicate indexes of its hours.
type hourlyState struct {
	current map[duplicates.Hour]cache.Digest // of the blocks that each index was last completed for
	next    time.Time
}

// awaitsMerge reports whether some compactor is about to merge the blocks of an hour.
func awaitsMerge(h *inventory.Hour, now time.Time) bool {
	return now.Sub(duplicates.Hour(h.Number).End()) < job.OverdueAfter && len(plan.Below(h.Blocks, manifest.HourLevel)) > 1
}

// UpdateNextHour works on the index of the newest of this compactor's hours whose blocks have changed, for
// compareTime. It reports whether there was one. Calls must not overlap. They need no other lock, because they mostly
// wait for the store: one compactor needs most of an hour for the index of an hour.
func (ix *Index) UpdateNextHour(ctx context.Context) (worked bool, err error) {
	w := &ix.hourly
	if ix.traces.Segments() == nil || ix.Now().Before(w.next) {
		return false, nil
	}
	s, err := ix.Manifest(ctx)
	if err != nil {
		return false, err
	}
	clock, err := ix.Clock.Read(ctx)
	if err != nil {
		return false, err
	}
	owns, now := ix.OwnerOf("compare"), clock.Latest
	var hours []duplicates.Hour
	var needed []*manifest.Entry // the blocks of those hours, and of the hour before each
	all := ix.Inventory(s).Hours()
	for i, h := range all {
		if owns(h.Number) && !awaitsMerge(h, now) {
			hours = append(hours, duplicates.Hour(h.Number))
		}
		if owns(h.Number) || i+1 < len(all) && owns(all[i+1].Number) {
			needed = append(needed, h.Blocks...)
		}
	}
	byHour := duplicates.ByHour(needed)
	hours = slices.DeleteFunc(hours, func(h duplicates.Hour) bool { return byHour[h] == nil || now.Before(h.End().Add(plan.ArrivalGrace)) })
	if w.current == nil {
		w.current = map[duplicates.Hour]cache.Digest{}
	}
	maps.DeleteFunc(w.current, func(h duplicates.Hour, _ cache.Digest) bool { return byHour[h] == nil })
	for _, h := range slices.Backward(hours) {
		var digest cache.Digest
		list := h.Blocks(byHour)
		for _, e := range list {
			digest.Add(cache.DigestOf(e.ID))
		}
		if w.current[h] == digest {
			continue
		}
		done, err := ix.compareBlocks(ctx, h.Key(ix.ID), list)
		if err != nil {
			w.next = ix.Now().Add(hourlyInterval)
			return false, err
		}
		if done.Full || !slices.ContainsFunc(list, func(e *manifest.Entry) bool { return !done.Table.Has(e.ID) }) {
			w.current[h] = digest
		}
		if done.Blocks > 0 {
			return true, nil
		}
	}
	w.next = ix.Now().Add(hourlyInterval)
	return false, nil
}
