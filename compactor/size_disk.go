package compactor

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/storeclock"
	"github.com/clewtrace/clew/storage/tenant"
)

// Disk describes the disk of a local store, in bytes.
type Disk struct {
	Used, Free int64
	// Reserved is the part of Free that merges leave to the WAL.
	Reserved int64
}

// Limit returns how many bytes may be in use with a value of Config.RetentionDiskPercent.
func (d Disk) Limit(percent int) int64 {
	total := d.Used + d.Free
	return max(min(total/100*int64(percent), total-d.Reserved), 1)
}

// diskState is what the compactor knows of that disk. Only the retention loop uses it, except for limit.
type diskState struct {
	limit   atomic.Int64        // how many bytes may be in use; 0 if there is no limit
	removed map[ulid.ULID]int64 // the sizes of the blocks that wait for their grace period
	warned  time.Time
	// held has the bytes that each tenant had when other files were first seen to exceed the limit. It is nil
	// while they do not.
	held map[tenant.ID]int64
}

const (
	forecastTime = 24 * time.Hour
	warnEvery    = time.Hour
)

// retireForDisk removes the oldest blocks of all tenants while the disk exceeds its share, and warns of a
// disk that will be full soon. It removes none that was stored after youngest, and updates states. full reports
// whether the disk is near its limit.
func (c *Compactor) retireForDisk(ctx context.Context, states map[tenant.ID]*manifest.State, now, youngest time.Time) (full bool, err error) {
	d, err := c.opts.Disk()
	if err != nil {
		return false, err
	}
	removed, err := c.removedBytes(ctx, states)
	if err != nil {
		return false, err
	}
	var all, unpinned []cohort
	for id, s := range states {
		own := cohortsOf(id, s)
		if all = append(all, own...); len(s.Pins) == 0 { // removing pinned blocks would free nothing
			unpinned = append(unpinned, own...)
		}
	}
	used, total := d.Used-removed-c.mergingBytes(), d.Used+d.Free
	if c.cfg.RetentionDiskPercent == 0 {
		c.forecast(total-d.Reserved-used, c.netGrowth(all, now), "set compactor.retention_disk_percent to delete the oldest data instead, shorten compactor.retention, or enlarge the disk")
		return false, nil
	}
	limit := d.Limit(c.cfg.RetentionDiskPercent)
	c.disk.limit.Store(limit)
	// Removed blocks are deleted only after the grace period, and spans keep arriving meanwhile.
	excess := used - limit + int64(growth(all, now, time.Hour)*(c.cfg.Grace+2*c.cfg.Interval).Seconds())
	slices.SortFunc(unpinned, func(a, b cohort) int { return cmp.Compare(a.committed, b.committed) })
	old, lacking := oldest(unpinned, excess, youngest)
	mayFill := lacking > 0
	if c.holdSize(all, d.Used-removed-bytesOf(all)-limit) {
		mayFill = len(old) == 0
		old = within(old, bytesOf(all)-c.disk.heldBytes(states))
	}
	if mayFill {
		c.forecast(total-d.Reserved-(used-bytesOf(old)), growth(all, now, forecastTime),
			"what is left is younger than compactor.min_retention, is pinned, or is not Clew's: lower that key, release pins, or enlarge the disk")
	} else {
		c.forecast(0, 0, "")
	}
	for id, s := range states {
		own := slices.DeleteFunc(slices.Clone(old), func(k cohort) bool { return k.tenant != id })
		if s, err = c.expireForSize(ctx, id, s, own, now, "compactor.retention_disk_percent"); err != nil {
			return true, err
		}
		states[id] = s
	}
	return excess >= -bytesOf(all)/100*(100-nearlyFull), nil
}

// holdSize reports whether other files alone exceed the limit, given by how much. Deleting cannot reach the limit
// then, so the blocks keep the size that they have.
func (c *Compactor) holdSize(all []cohort, othersExcess int64) bool {
	c.m.othersExcess.WithLabelValues().Set(float64(max(othersExcess, 0)))
	if othersExcess <= 0 {
		if c.disk.held != nil {
			c.log.Info("compactor.retention_disk_percent can be reached again")
		}
		c.disk.held = nil
		return false
	}
	if c.disk.held == nil {
		c.disk.held = map[tenant.ID]int64{}
		c.log.Warn("other files alone exceed compactor.retention_disk_percent, so the blocks keep their present size: free some space, or raise the limit",
			"excess_bytes", othersExcess, "block_bytes", bytesOf(all))
	}
	sizes := map[tenant.ID]int64{}
	for i := range all {
		sizes[all[i].tenant] += all[i].bytes
	}
	maps.Copy(sizes, c.disk.held) // only the tenants that were not seen before are added
	c.disk.held = sizes
	return true
}

// heldBytes returns the size that the blocks of some tenants keep together.
func (d *diskState) heldBytes(of map[tenant.ID]*manifest.State) (bytes int64) {
	for id := range of {
		bytes += d.held[id]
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
func (c *Compactor) removedBytes(ctx context.Context, states map[tenant.ID]*manifest.State) (bytes int64, err error) {
	sizes := map[ulid.ULID]int64{}
	for id, s := range states {
		for i := range s.Removed {
			r := &s.Removed[i]
			if s.IsPinned(r) || c.isDeleted(id, r.ID) {
				continue
			}
			size, known := c.disk.removed[r.ID]
			if !known {
				err := c.store.List(ctx, backend.BlockPrefix(id, r.ID), func(o backend.Object) error { size += o.Size; return nil })
				if err != nil {
					return 0, err
				}
			}
			sizes[r.ID], bytes = size, bytes+size
		}
	}
	c.disk.removed = sizes
	return bytes, nil
}

// mergingBytes returns the bytes of the inputs of the running merge, which will be freed.
func (c *Compactor) mergingBytes() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running == nil {
		return 0
	}
	return int64(c.running.Bytes)
}

// isDeleted reports whether this process has deleted the objects of a removed block.
func (c *Compactor) isDeleted(id tenant.ID, b ulid.ULID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.state(id).removed[b]
	return r != nil && r.deleted
}

// growth returns the bytes a second that were stored during the last period. For a young store it takes
// the time since its first block, but at least an hour. Blocks from the future say nothing about it.
func growth(all []cohort, now time.Time, period time.Duration) float64 {
	bytes, age := int64(0), time.Hour
	for i := range all {
		own := now.Sub(time.Unix(0, all[i].committed))
		if age = max(age, own); own < period && own >= -storeclock.MaxSkew {
			bytes += all[i].bytes
		}
	}
	return float64(bytes) / min(age, period).Seconds()
}

// netGrowth returns the bytes a second by which the blocks will grow during the next day, given the
// retention and the byte limit of each tenant.
func (c *Compactor) netGrowth(all []cohort, now time.Time) (perSecond float64) {
	for len(all) > 0 {
		id, n := all[0].tenant, 1
		for n < len(all) && all[n].tenant == id {
			n++
		}
		own, kept := all[:n], forecastTime
		bytes := 0.0
		policy := c.knownPolicy(id)
		if freed, ok := freedByRules(own, policy, now); ok {
			bytes = -float64(freed)
		} else if longest := orZero(policy.Longest()); longest > 0 {
			expiring, _ := oldest(own, math.MaxInt64, now.Add(forecastTime-longest))
			bytes, kept = -float64(bytesOf(expiring)), min(kept, longest+time.Hour)
		}
		bytes += growth(own, now, forecastTime) * kept.Seconds()
		if limit := c.cfg.retentionBytes(id); limit > 0 {
			bytes = min(bytes, float64(limit-bytesOf(own)))
		}
		perSecond, all = perSecond+bytes/forecastTime.Seconds(), all[n:]
	}
	return perSecond
}

// freedByRules estimates the bytes that a tenant's retention rules will free during the next day. ok is false
// until they have thinned a day of data. From then on, steady traffic keeps the bytes of each age as they are,
// so the blocks grow only by what is left of the oldest day, until that reaches the longest retention.
func freedByRules(own []cohort, p *retention.Policy, now time.Time) (bytes int64, ok bool) {
	first := time.Unix(0, own[0].committed)
	if p.Shortest() == p.Longest() || now.Sub(first)-forecastTime < max(p.Shortest(), forecastTime) {
		return 0, false
	}
	storedBy := func(t time.Time) int64 {
		some, _ := oldest(own, math.MaxInt64, t)
		return bytesOf(some)
	}
	bytes = storedBy(now.Add(-forecastTime)) - storedBy(now.Add(-2*forecastTime))
	if now.Sub(first)+forecastTime < p.Longest() {
		bytes -= storedBy(first.Add(forecastTime - 1))
	}
	return bytes, true
}

// forecast exports when the disk will be full, and warns if that is within a day.
func (c *Compactor) forecast(room int64, perSecond float64, remedy string) {
	seconds := math.Inf(1)
	if perSecond > 0 {
		seconds = float64(max(room, 0)) / perSecond
	}
	c.m.diskFull.WithLabelValues().Set(seconds)
	if seconds < forecastTime.Seconds() && (c.disk.warned.IsZero() || c.now().Sub(c.disk.warned) >= warnEvery) {
		c.disk.warned = c.now()
		c.log.Warn("the disk will be full within a day, and pushes will then be refused; "+remedy, "in", (time.Duration(seconds) * time.Second).Round(time.Minute))
	}
}

func secondsOrForever(retention time.Duration) float64 {
	if retention == 0 {
		return math.Inf(1)
	}
	return retention.Seconds()
}
