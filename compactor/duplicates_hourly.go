package compactor

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/compactor/inventory"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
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

// compareLargeTenants updates this compactor's duplicate indexes of the large tenants. One compactor needs most of an
// hour for the index of an hour, mostly to wait for the store. In the merge loop, that would take many hours.
func (c *Compactor) compareLargeTenants(ctx context.Context) error {
	for {
		more := false
		err := eachTenant(ctx, c.largeTenants(), func(id tenant.ID) error {
			s, err := c.readManifest(ctx, id)
			if err != nil {
				return err
			}
			clock, err := c.clock.Read(ctx)
			if err != nil {
				return err
			}
			worked, err := c.compareNextHour(ctx, id, s, clock.Latest, func(h *inventory.Hour) bool { return awaitsMerge(h, clock.Latest) })
			more = more || worked
			return err
		})
		if !more || err != nil {
			return err
		}
	}
}

// awaitsMerge reports whether some compactor is about to merge the blocks of an hour of a large tenant.
func awaitsMerge(h *inventory.Hour, now time.Time) bool {
	return now.Sub(duplicates.Hour(h.Number).End()) < overdueAfter && len(below(h.Blocks, hour.level)) > 1
}

// compareNextHour works on the index of the newest of this compactor's hours whose blocks have changed, for
// compareTime. It reports whether there was one. It skips the hours for which waits is true.
func (c *Compactor) compareNextHour(ctx context.Context, id tenant.ID, s *manifest.State, now time.Time, waits func(*inventory.Hour) bool) (worked bool, err error) {
	if c.segmentsOf(id) == nil {
		return false, nil
	}
	defer c.comparing.hold()()
	c.mu.Lock()
	w := &c.state(id).hourly
	c.mu.Unlock()
	if c.now().Before(w.next) {
		return false, nil
	}
	owns := func(int64) bool { return c.owns(id) }
	if c.isLarge(id) {
		owns = c.ownerOf(id, "compare")
	}
	var hours []duplicates.Hour
	var needed []*manifest.Entry // the blocks of those hours, and of the hour before each
	all := c.inventoryOf(id, s).Hours()
	for i, h := range all {
		if owns(h.Number) && !waits(h) {
			hours = append(hours, duplicates.Hour(h.Number))
		}
		if owns(h.Number) || i+1 < len(all) && owns(all[i+1].Number) {
			needed = append(needed, h.Blocks...)
		}
	}
	byHour := duplicates.ByHour(needed)
	hours = slices.DeleteFunc(hours, func(h duplicates.Hour) bool { return byHour[h] == nil || now.Before(h.End().Add(arrivalGrace)) })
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
		done, err := c.compareBlocks(ctx, id, h.Key(id), list, compareTime)
		if err != nil {
			w.next = c.now().Add(hourlyInterval)
			return false, err
		}
		if done.Full || !slices.ContainsFunc(list, func(e *manifest.Entry) bool { return !done.Table.Has(e.ID) }) {
			w.current[h] = digest
		}
		if done.Blocks > 0 {
			return true, nil
		}
	}
	w.next = c.now().Add(hourlyInterval)
	return false, nil
}
