package compactor

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// Retention by size removes the oldest blocks of a tenant that exceeds its byte limit, and the oldest
// blocks of all tenants if a local disk exceeds its share (size_disk.go). It never removes data that is
// younger than Config.MinRetention.

// cohort is the blocks of a tenant that have the same age. They expire together, because the outputs of a
// merge divide one period by trace ID, and half of them would give half the counts.
type cohort struct {
	tenant    tenant.ID
	committed int64
	blocks    []ulid.ULID
	bytes     int64
}

// cohortsOf returns the cohorts of a tenant, oldest first.
func cohortsOf(id tenant.ID, s *manifest.State) (list []cohort) {
	for _, e := range slices.SortedFunc(slices.Values(s.Blocks), func(a, b *manifest.Entry) int { return cmp.Compare(a.Committed, b.Committed) }) {
		if len(list) == 0 || list[len(list)-1].committed != e.Committed {
			list = append(list, cohort{tenant: id, committed: e.Committed})
		}
		last := &list[len(list)-1]
		last.blocks, last.bytes = append(last.blocks, e.ID), last.bytes+int64(e.Bytes())
	}
	return list
}

func bytesOf(list []cohort) (n int64) {
	for i := range list {
		n += list[i].bytes
	}
	return n
}

// oldest returns as many of the first cohorts as are needed to free some bytes, but none that was stored
// after a time. lacking is what is still to be freed then.
func oldest(list []cohort, bytes int64, before time.Time) (some []cohort, lacking int64) {
	n := 0
	for ; n < len(list) && bytes > 0 && list[n].committed <= before.UnixNano(); n++ {
		bytes -= list[n].bytes
	}
	return list[:n], max(bytes, 0)
}

// sizeState is what retention by size has last found for a tenant.
type sizeState struct {
	expired time.Time // when it last removed blocks, on the local clock
	warned  bool      // the tenant exceeds its limit, and that has been logged
}

const (
	// A tenant's retention counts as shortened for limitedFor after blocks were removed for size, and while
	// it uses nearlyFull percent of its limit. The latter survives a restart.
	limitedFor = 24 * time.Hour
	nearlyFull = 90
	// blocksPerLimit keeps merged blocks small enough that removing one frees only a part of a limit.
	blocksPerLimit = 4
)

// retireBySize applies the byte limits of some tenants, and then the limit of the disk.
func (c *Compactor) retireBySize(ctx context.Context, ids []tenant.ID) error {
	if len(ids) == 0 || c.opts.Disk == nil && c.cfg.RetentionBytes == 0 && len(c.cfg.TenantRetentionBytes) == 0 {
		return nil
	}
	// Unlike retention by age, this waits neither for the clock to settle nor for a jump to count: the excess is
	// real, and may fill the disk.
	clock, err := c.clock.Read(ctx)
	if err != nil {
		return err
	}
	now, youngest := clock.Latest, clock.Earliest.Add(-c.cfg.MinRetention)
	states, lacking := map[tenant.ID]*manifest.State{}, map[tenant.ID]int64{}
	failed := eachTenant(ctx, ids, func(id tenant.ID) error {
		s, err := c.readManifest(ctx, id)
		if limit := c.cfg.retentionBytes(id); err == nil && limit > 0 {
			blocks := c.inventoryOf(id, s)
			excess := int64(blocks.Totals().Bytes) - limit
			var old []cohort
			old, lacking[id] = oldest(cohortsOf(id, &manifest.State{Blocks: blocks.Oldest(excess)}), excess, youngest)
			s, err = c.expireForSize(ctx, id, s, old, now, "compactor.retention_bytes")
		}
		if err == nil {
			states[id] = s
		}
		return err
	})
	diskIsFull := false
	if c.opts.Disk != nil {
		diskIsFull, err = c.retireForDisk(ctx, states, now, youngest)
	}
	for _, id := range slices.Sorted(maps.Keys(states)) {
		c.reportSize(id, states[id], lacking[id], diskIsFull, now)
	}
	return cmp.Or(failed, err)
}

// expireForSize removes some cohorts of a tenant from its manifest, and returns the new manifest.
func (c *Compactor) expireForSize(ctx context.Context, id tenant.ID, s *manifest.State, old []cohort, now time.Time, key string) (*manifest.State, error) {
	if len(old) == 0 {
		return s, nil
	}
	op := manifest.Expire{Job: newJob(now)}
	for i := range old {
		op.Blocks = append(op.Blocks, old[i].blocks...)
	}
	if err := c.keepArchivedOfExpired(ctx, id, s, op.Blocks); err != nil {
		return nil, err
	}
	s, err := c.manifests.Commit(ctx, id, op)
	if err != nil {
		return nil, err
	}
	c.m.expired.Add(float64(len(op.Blocks)))
	c.m.expiredForSize.Add(float64(len(op.Blocks)))
	c.m.stored(id, c.inventoryOf(id, s).Totals())
	c.log.Info("blocks have expired to stay within a size limit", "tenant", id, "blocks", len(op.Blocks), "bytes", bytesOf(old),
		"age", now.Sub(time.Unix(0, old[len(old)-1].committed)).Round(time.Minute), "key", key)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.state(id).size.expired = c.now()
	return s, nil
}

// reportSize exports the retention that results for a tenant, and by how much it exceeds its limit.
func (c *Compactor) reportSize(id tenant.ID, s *manifest.State, lacking int64, diskIsFull bool, now time.Time) {
	limit := c.cfg.retentionBytes(id)
	if limit == 0 && c.cfg.RetentionDiskPercent == 0 {
		return
	}
	configured, blocks := orZero(c.knownPolicy(id).Longest()), c.inventoryOf(id, s)
	c.mu.Lock()
	defer c.mu.Unlock()
	w := c.state(id)
	w.retention = configured
	if diskIsFull || limit > 0 && int64(blocks.Totals().Bytes) >= limit/100*nearlyFull || !w.size.expired.IsZero() && c.now().Sub(w.size.expired) < limitedFor {
		age := c.cfg.MinRetention
		for _, e := range blocks.Oldest(0) {
			age = max(age, now.Sub(time.Unix(0, e.Committed)))
		}
		if configured == 0 || age < configured {
			w.retention = max(age, time.Second) // 0 would mean forever
		}
	}
	c.m.retention.WithLabelValues(string(id)).Set(secondsOrForever(w.retention))
	c.m.configuredRetention.WithLabelValues(string(id)).Set(secondsOrForever(configured))
	c.m.excess.WithLabelValues(string(id)).Set(float64(lacking))
	if lacking > 0 && !w.size.warned {
		c.log.Warn("a tenant exceeds its byte limit with data that is younger than the minimum retention: raise compactor.retention_bytes, or lower compactor.min_retention",
			"tenant", id, "excess_bytes", lacking)
	}
	w.size.warned = lacking > 0
}

// blockBytes returns the size of a tenant's full blocks.
func (c *Compactor) blockBytes(id tenant.ID) uint64 {
	size := int64(c.cfg.BlockBytes)
	for _, limit := range []int64{c.cfg.retentionBytes(id), c.disk.limit.Load()} {
		if limit > 0 {
			size = min(size, max(limit/blocksPerLimit, 1<<20))
		}
	}
	return uint64(size)
}
