package expire

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// Retention by size removes the oldest blocks of a tenant that exceeds its byte limit, and the oldest
// blocks of all tenants if a local disk exceeds its share (disk.go). It never removes data that is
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
func cohortsOf(of tenant.ID, s *manifest.State) (list []cohort) {
	for _, e := range slices.SortedFunc(slices.Values(s.Blocks), func(a, b *manifest.Entry) int { return cmp.Compare(a.Committed, b.Committed) }) {
		if len(list) == 0 || list[len(list)-1].committed != e.Committed {
			list = append(list, cohort{tenant: of, committed: e.Committed})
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

const (
	// A tenant's retention counts as shortened for limitedFor after blocks were removed for size, and while
	// it uses nearlyFull percent of its limit. The latter survives a restart.
	limitedFor = 24 * time.Hour
	nearlyFull = 90
)

// Retention returns the retention that results from the size limits, or 0 if none applies.
func (ex *Expirer) Retention() time.Duration { return time.Duration(ex.retention.Load()) }

// sizeTimes returns the present, and the time after which a block must have been stored to be safe from size limits.
// Unlike retention by age, these wait neither for the clock to settle nor for a jump to count: the excess is real,
// and may fill the disk.
func sizeTimes(ctx context.Context, e *job.Env, minAge time.Duration) (now, youngest time.Time, err error) {
	clock, err := e.Clock.Read(ctx)
	return clock.Latest, clock.Earliest.Add(-minAge), err
}

// bySize applies the tenant's byte limit.
func (ex *Expirer) bySize(ctx context.Context) error {
	limits := ex.policy.Sizes()
	if limits.Bytes == 0 && limits.DiskPercent == 0 {
		return nil
	}
	now, youngest, err := sizeTimes(ctx, ex.Env, limits.MinAge)
	if err != nil {
		return err
	}
	s, err := ex.Manifest(ctx)
	if err != nil {
		return err
	}
	if ex.ID.IsLogs() {
		old, err := ex.outlived(ctx, s, youngest)
		if err == nil {
			s, err = ex.expireForSize(ctx, s, old, now, "the limit that has removed their spans")
		}
		if err != nil {
			return err
		}
	}
	if limit := limits.Bytes; limit > 0 {
		blocks := ex.Inventory(s)
		excess := int64(blocks.Totals().Bytes) - limit
		var old []cohort
		old, ex.lacking = oldest(cohortsOf(ex.ID, &manifest.State{Blocks: blocks.Oldest(excess)}), excess, youngest)
		if s, err = ex.expireForSize(ctx, s, old, now, "compactor.retention_bytes"); err != nil {
			return err
		}
	}
	if ex.Disk == nil { // otherwise Disk.Limit reports, which knows whether the disk is full
		ex.reportSize(s, false, now)
	}
	return nil
}

// expireForSize removes some cohorts of a tenant from its manifest, and returns the new manifest.
func (ex *Expirer) expireForSize(ctx context.Context, s *manifest.State, old []cohort, now time.Time, key string) (*manifest.State, error) {
	if len(old) == 0 {
		return s, nil
	}
	op := manifest.Expire{Job: job.NewID(now)}
	for i := range old {
		op.Blocks = append(op.Blocks, old[i].blocks...)
	}
	if err := ex.keepArchivedOfExpired(ctx, s, op.Blocks); err != nil {
		return nil, err
	}
	s, err := ex.Manifests.Commit(ctx, ex.ID, op)
	if err != nil {
		return nil, err
	}
	ex.Metrics.Expired.Add(float64(len(op.Blocks)))
	ex.Metrics.ExpiredForSize.Add(float64(len(op.Blocks)))
	ex.Metrics.Stored(ex.ID, ex.Inventory(s).Totals())
	ex.Logger.Info("blocks have expired to stay within a size limit", "tenant", ex.ID, "blocks", len(op.Blocks), "bytes", bytesOf(old),
		"age", now.Sub(time.Unix(0, old[len(old)-1].committed)).Round(time.Minute), "key", key)
	ex.shortened = ex.Now()
	return s, nil
}

// reportSize exports the retention that results for a tenant, and by how much it exceeds its limit.
func (ex *Expirer) reportSize(s *manifest.State, diskIsFull bool, now time.Time) {
	limits := ex.policy.Sizes()
	limit := limits.Bytes
	if limit == 0 && limits.DiskPercent == 0 {
		return
	}
	configured, blocks := job.OrZero(ex.policy.Known().Longest()), ex.Inventory(s)
	resulting := configured
	if diskIsFull || limit > 0 && int64(blocks.Totals().Bytes) >= limit/100*nearlyFull || !ex.shortened.IsZero() && ex.Now().Sub(ex.shortened) < limitedFor {
		age := limits.MinAge
		for _, e := range blocks.Oldest(0) {
			age = max(age, now.Sub(time.Unix(0, e.Committed)))
		}
		if configured == 0 || age < configured {
			resulting = max(age, time.Second) // 0 would mean forever
		}
	}
	ex.retention.Store(int64(resulting))
	if ex.ID.IsLogs() { // the gauges and their alerts are about spans
		return
	}
	ex.Metrics.Retention.WithLabelValues(string(ex.ID)).Set(secondsOrForever(resulting))
	ex.Metrics.ConfiguredRetention.WithLabelValues(string(ex.ID)).Set(secondsOrForever(configured))
	ex.Metrics.Excess.WithLabelValues(string(ex.ID)).Set(float64(ex.lacking))
	if ex.lacking > 0 && !ex.warned {
		ex.Logger.Warn("a tenant exceeds its byte limit with data that is younger than the minimum retention: raise compactor.retention_bytes, or lower compactor.min_retention",
			"tenant", ex.ID, "excess_bytes", ex.lacking)
	}
	ex.warned = ex.lacking > 0
}
