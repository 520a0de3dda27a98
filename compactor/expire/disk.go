package expire

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/compactor/rewrite"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	forecastTime = 24 * time.Hour
	warnEvery    = time.Hour
)

// Disk keeps the disk of a local store within its limit, which concerns all tenants together.
type Disk struct {
	*job.Env
	progress *rewrite.Progress
	removed  map[ulid.ULID]int64 // the sizes of the blocks that wait for their grace period
	warned   time.Time
	// held has the bytes that each tenant had when other files were first seen to exceed the limit. It is nil
	// while they do not.
	held map[tenant.ID]int64
}

// NewDisk returns the Disk of a compactor.
func NewDisk(e *job.Env, p *rewrite.Progress) *Disk { return &Disk{Env: e, progress: p} }

// Limit applies the limit to the tenants that this compactor owns. Only this process changes a local store, so the
// cached manifests are current. The blocks of a tenant whose manifest is unreadable count as other files.
func (dk *Disk) Limit(ctx context.Context, of func(tenant.ID) *Expirer) error {
	if dk.Disk == nil {
		return nil
	}
	states := map[tenant.ID]*manifest.State{}
	dk.Manifests.Each(func(id tenant.ID, s *manifest.State) {
		if of(id).Owned() && !of(id).Seen().Unreadable {
			states[id] = s
		}
	})
	if len(states) == 0 {
		return nil
	}
	percent, minAge := dk.limits(of, states)
	now, youngest, err := sizeTimes(ctx, dk.Env, minAge)
	if err != nil {
		return err
	}
	full, err := dk.expire(ctx, of, states, percent, now, youngest)
	for id, s := range states {
		of(id).reportSize(s, full, now)
	}
	return err
}

// limits returns the limit of the disk, or 0, and the age below which it removes nothing. A stricter value applies
// only when it does for every tenant that has blocks.
func (dk *Disk) limits(of func(tenant.ID) *Expirer, states map[tenant.ID]*manifest.State) (percent int, minAge time.Duration) {
	percent = dk.Config.RetentionDiskPercent
	minAge = dk.Config.MinRetention
	for id, s := range states {
		if len(s.Blocks) == 0 {
			continue
		}
		own := of(id).policy.Sizes()
		minAge = max(minAge, own.MinAge)
		if own.DiskPercent == 0 || percent > 0 && own.DiskPercent > percent {
			percent = own.DiskPercent
		}
	}
	return percent, minAge
}

// expire removes the oldest blocks of all tenants while the disk exceeds its share, and warns of a
// disk that will be full soon. It removes none that was stored after youngest, and updates states. full reports
// whether the disk is near its limit.
func (dk *Disk) expire(ctx context.Context, of func(tenant.ID) *Expirer, states map[tenant.ID]*manifest.State, percent int, now, youngest time.Time) (full bool, err error) {
	d, err := dk.Disk()
	if err != nil {
		return false, err
	}
	removed, err := dk.removedBytes(ctx, of, states)
	if err != nil {
		return false, err
	}
	var all, unpinned []cohort
	for id, s := range states {
		own := cohortsOf(id, s)
		all = append(all, own...)
		if len(s.Pins) == 0 { // removing pinned blocks would free nothing
			unpinned = append(unpinned, own...)
		}
	}
	used, total := d.Used-removed, d.Used+d.Free
	if m := dk.progress.Running(); m != nil { // its inputs will be freed
		used -= int64(m.Bytes)
	}
	if percent == 0 {
		remedy := "set compactor.retention_disk_percent to delete the oldest data instead, shorten compactor.retention, or enlarge the disk"
		if dk.Config.RetentionDiskPercent > 0 {
			remedy = "compactor.retention_disk_percent is new: to apply it at once, start with compactor.retention_rules_delay=0s"
		}
		dk.forecast(total-d.Reserved-used, netGrowth(of, all, now), remedy)
		return false, nil
	}
	limit := d.Limit(percent)
	dk.DiskLimit.Store(limit)
	// Removed blocks are deleted only after the grace period, and spans keep arriving meanwhile.
	excess := used - limit + int64(growth(all, now, time.Hour)*(dk.Config.Grace+2*dk.Config.Interval).Seconds())
	sortForRemoval(unpinned, youngest)
	old, lacking := oldest(unpinned, excess, youngest)
	mayFill := lacking > 0
	if dk.holdSize(all, d.Used-removed-bytesOf(all)-limit) {
		mayFill = len(old) == 0
		old = within(old, bytesOf(all)-dk.heldBytes(states))
	}
	if mayFill {
		dk.forecast(total-d.Reserved-(used-bytesOf(old)), growth(all, now, forecastTime),
			"what is left is younger than compactor.min_retention, is pinned, or is not Clew's: lower that key, release pins, or enlarge the disk")
	} else {
		dk.forecast(0, 0, "")
	}
	var errs []error
	for id, s := range states {
		own := slices.DeleteFunc(slices.Clone(old), func(k cohort) bool { return k.tenant != id })
		if s, err = of(id).expireForSize(ctx, s, own, now, "compactor.retention_disk_percent"); err != nil {
			errs = append(errs, fmt.Errorf("tenant %s: %w", id, err))
			continue
		}
		states[id] = s
	}
	return len(errs) > 0 || excess >= -bytesOf(all)/100*(100-nearlyFull), errors.Join(errs...)
}

// sortForRemoval sorts cohorts by age, but puts log records first unless they were stored after youngest.
func sortForRemoval(list []cohort, youngest time.Time) {
	turn := func(k cohort) int {
		if k.tenant.IsLogs() && k.committed <= youngest.UnixNano() {
			return 0
		}
		return 1
	}
	slices.SortFunc(list, func(a, b cohort) int {
		return cmp.Or(cmp.Compare(turn(a), turn(b)), cmp.Compare(a.committed, b.committed))
	})
}

// holdSize reports whether other files alone exceed the limit, given by how much. Deleting cannot reach the limit
// then, so the blocks keep the size that they have.
func (dk *Disk) holdSize(all []cohort, othersExcess int64) bool {
	dk.Metrics.OthersExcess.WithLabelValues().Set(float64(max(othersExcess, 0)))
	if othersExcess <= 0 {
		if dk.held != nil {
			dk.Logger.Info("compactor.retention_disk_percent can be reached again")
		}
		dk.held = nil
		return false
	}
	if dk.held == nil {
		dk.held = map[tenant.ID]int64{}
		dk.Logger.Warn("other files alone exceed compactor.retention_disk_percent, so the blocks keep their present size: free some space, or raise the limit",
			"excess_bytes", othersExcess, "block_bytes", bytesOf(all))
	}
	sizes := map[tenant.ID]int64{}
	for i := range all {
		sizes[all[i].tenant] += all[i].bytes
	}
	maps.Copy(sizes, dk.held) // only the tenants that were not seen before are added
	dk.held = sizes
	return true
}

// heldBytes returns the size that the blocks of some tenants keep together.
func (dk *Disk) heldBytes(of map[tenant.ID]*manifest.State) (bytes int64) {
	for id := range of {
		bytes += dk.held[id]
	}
	return bytes
}

// within returns as many of the first cohorts as have at most some bytes together.
func within(list []cohort, bytes int64) []cohort {
	n := 0
	for ; n < len(list) && list[n].bytes <= bytes; n++ {
		bytes -= list[n].bytes
	}
	return list[:n]
}

// removedBytes returns the bytes of the blocks that wait for their grace period.
func (dk *Disk) removedBytes(ctx context.Context, of func(tenant.ID) *Expirer, states map[tenant.ID]*manifest.State) (bytes int64, err error) {
	sizes := map[ulid.ULID]int64{}
	for id, s := range states {
		for i := range s.Removed {
			r := &s.Removed[i]
			if s.IsPinned(r) || of(id).sweeper.IsDeleted(r.ID) {
				continue
			}
			size, known := dk.removed[r.ID]
			if !known {
				err := dk.Store.List(ctx, backend.BlockPrefix(id, r.ID), func(o backend.Object) error { size += o.Size; return nil })
				if err != nil {
					return 0, err
				}
			}
			sizes[r.ID], bytes = size, bytes+size
		}
	}
	dk.removed = sizes
	return bytes, nil
}
