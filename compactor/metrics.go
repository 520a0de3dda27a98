package compactor

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/clewtrace/clew/compactor/inventory"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/tenant"
)

type metrics struct {
	merges, blocks, spans, equal, hidden             prometheus.Counter
	expired, deleted, orphans, indexedTraces         prometheus.Counter
	compared, leftOpen, corrections, upgraded        prometheus.Counter
	failures                                         *prometheus.CounterVec
	oldestSpan, blockBytes, blockSpans               *prometheus.GaugeVec
	expiredForSize                                   prometheus.Counter
	retention, configuredRetention, excess, diskFull *prometheus.GaugeVec
	othersExcess                                     *prometheus.GaugeVec
	unlisted, openDeletions, overdueDeletions        prometheus.Gauge
	purgeRounds                                      prometheus.Counter
	thinnedSpans, thinningRewrote, thinningRebases   prometheus.Counter
	rulesPending, thinningDue                        *prometheus.GaugeVec
	seconds                                          prometheus.Histogram
}

func newMetrics(reg prometheus.Registerer, c *Compactor) *metrics {
	f := promauto.With(reg)
	counter := func(name, help string) prometheus.Counter {
		return f.NewCounter(prometheus.CounterOpts{Name: "clew_compactor_" + name, Help: help})
	}
	m := &metrics{
		merges:        counter("merges_total", "Completed merges (compaction jobs)."),
		blocks:        counter("merged_blocks_total", "Blocks that merges have replaced."),
		spans:         counter("merged_spans_total", "Spans read by merges."),
		equal:         counter("duplicate_spans_total", "Duplicate spans removed by merges."),
		hidden:        counter("deleted_spans_total", "Spans of deleted traces removed by merges."),
		expired:       counter("expired_blocks_total", "Blocks whose retention has passed."),
		deleted:       counter("deleted_blocks_total", "Blocks whose objects were deleted."),
		orphans:       counter("orphans_total", "Unfinished blocks that sweeps have found."),
		indexedTraces: counter("noted_traces_total", "Traces written to the trace index, which saves searches from checking every block for the spans of a trace that pauses. Each rebuild of the index counts all of its traces again."),
		compared:      counter("compared_blocks_total", "Blocks that were checked for duplicate spans and added to the duplicate index, so that queries need not compare them."),
		leftOpen:      counter("uncompared_pairs_total", "Pairs of blocks that queries must check for duplicates themselves, because one block is damaged or the two share too much."),
		corrections:   counter("noted_corrections_total", "Precomputed edge deltas for calls that cross blocks or are known from span links, so that service graph queries need not read the block's spans."),
		upgraded:      counter("upgraded_blocks_total", "Outdated blocks that were rewritten; see compactor.upgrade_rate_bytes."),
		failures:      f.NewCounterVec(prometheus.CounterOpts{Name: "clew_compactor_merge_failures_total", Help: "Failed merges, by reason: damaged (an input block is damaged), refused (another compactor merged or removed an input) or failed (any other error)."}, []string{"reason"}),
		oldestSpan:    f.NewGaugeVec(prometheus.GaugeOpts{Name: "clew_compactor_oldest_span_timestamp_seconds", Help: "Start time of the oldest span in a tenant's blocks, ignoring out-of-window traces."}, []string{"tenant"}),
		blockBytes:    f.NewGaugeVec(prometheus.GaugeOpts{Name: "clew_compactor_block_bytes", Help: "Total size of a tenant's blocks in bytes, reported by the compactor that owns the tenant."}, []string{"tenant"}),
		blockSpans:    f.NewGaugeVec(prometheus.GaugeOpts{Name: "clew_compactor_block_spans", Help: "Spans in a tenant's blocks, reported by the compactor that owns the tenant."}, []string{"tenant"}),
		unlisted:      f.NewGauge(prometheus.GaugeOpts{Name: "clew_compactor_unlisted_blocks", Help: "Complete blocks that are missing from the manifest and may hold the only copy of their spans."}),
		seconds: f.NewHistogram(prometheus.HistogramOpts{Name: "clew_compactor_merge_seconds", Help: "Duration of a merge.",
			Buckets: prometheus.ExponentialBuckets(0.01, 4, 10)}),
	}
	vector := func(name, help string, labels ...string) *prometheus.GaugeVec {
		return f.NewGaugeVec(prometheus.GaugeOpts{Name: "clew_compactor_" + name, Help: help}, labels)
	}
	m.expiredForSize = counter("size_expired_blocks_total", "Blocks that were removed before their retention ended, to stay within a size limit.")
	m.retention = vector("retention_seconds", "The retention that results for a tenant from the limits on age and size. It is reported only if a size limit applies.", "tenant")
	m.configuredRetention = vector("configured_retention_seconds", "A tenant's retention by age, or +Inf. It is reported only if a size limit applies.", "tenant")
	m.excess = vector("excess_bytes", "Bytes by which a tenant exceeds its byte limit, because its data is younger than compactor.min_retention.", "tenant")
	m.diskFull = vector("disk_full_seconds", "Estimated time until the disk of a local store is full, at the rate of the last day, or +Inf.")
	m.othersExcess = vector("other_files_excess_bytes", "Bytes by which files other than blocks exceed compactor.retention_disk_percent on their own. While it is above 0, the blocks keep their size.")
	m.purgeRounds = counter("purge_rounds_total", "Completed rounds of removing the bytes of deleted data. Late spans of deleted traces cause further rounds.")
	m.openDeletions = f.NewGauge(prometheus.GaugeOpts{Name: "clew_compactor_open_deletions", Help: "Deletions whose data is hidden, but not yet removed from all disks and objects."})
	m.overdueDeletions = f.NewGauge(prometheus.GaugeOpts{Name: "clew_compactor_overdue_deletions", Help: "Open deletions whose deadline has passed. Their receipts say what they wait for."})
	m.thinnedSpans = counter("thinned_spans_total", "Spans that retention rules have removed. Their rollups are kept.")
	m.thinningRewrote = counter("thinning_rewritten_spans_total", "Spans that were rewritten because retention rules removed other spans of their blocks.")
	m.thinningRebases = counter("thinning_recounts_total", "Times that a thinning counted the edges of its span links again, because another compactor had replaced a linked block.")
	m.rulesPending = vector("retention_rules_pending_timestamp_seconds", "When retention rules that may delete a tenant's traces earlier take effect. It is reported only until then.", "tenant")
	m.thinningDue = vector("thinning_due_blocks", "Blocks that retention rules must judge now. It is reported only for tenants with rules or with a longer retention of rollups.", "tenant")
	gauge := func(name, help string, of func() float64) {
		f.NewGaugeFunc(prometheus.GaugeOpts{Name: "clew_compactor_" + name, Help: help}, of)
	}
	gauge("debt_blocks", "Compaction backlog: blocks that are waiting to be merged.", func() float64 { return float64(c.debt().Blocks) })
	gauge("debt_bytes", "Compaction backlog: bytes of the blocks that are waiting to be merged.", func() float64 { return float64(c.debt().Bytes) })
	gauge("debt_seconds", "The longest time for which any tenant has continuously had a compaction backlog.", func() float64 { return c.debtAge().Seconds() })
	gauge("outdated_blocks", "Blocks that are waiting to be rewritten in the current format, or under their tenant's current operation patterns and weight attribute.", func() float64 { return float64(c.outdated()) })
	gauge("retention_rules_invalid", "1 if the file of retention rules cannot be read or is invalid. The previous rules then still apply.", func() float64 {
		if c.rulesFile.Err() != nil {
			return 1
		}
		return 0
	})
	gauge("ignored_size_limits", "Byte limits that are ignored, because they are below 1 MiB and have no unit.", func() float64 { return float64(len(c.cfg.IgnoredLimits())) })
	gauge("clock_offset_seconds", "How far the store's clock is ahead of this machine's. Data expires only when it is due by both.", func() float64 { return c.clock.Offset().Seconds() })
	gauge("clock_jump_seconds", "Time by which the clock of a local store has jumped ahead, or for which Clew was not running, while it does not count toward retention yet.", func() float64 { return c.clock.Jump().Seconds() })
	gauge("damaged_blocks", "Blocks that are excluded from merges because they cannot be read.", func() float64 { return float64(c.damaged()) })
	return m
}

// stored updates the gauges that describe a tenant's blocks.
func (m *metrics) stored(id tenant.ID, t inventory.Totals) {
	m.blockBytes.WithLabelValues(string(id)).Set(float64(t.Bytes))
	m.blockSpans.WithLabelValues(string(id)).Set(float64(t.Spans))
	if t.FirstStart == 0 {
		m.oldestSpan.DeleteLabelValues(string(id))
		return
	}
	m.oldestSpan.WithLabelValues(string(id)).Set(float64(t.FirstStart) / 1e9)
}

// setDue records how many of a tenant's blocks wait for thinning.
func (m *metrics) setDue(id tenant.ID, p *retention.Policy, blocks int) {
	if p.Shortest() == p.Longest() {
		m.thinningDue.DeleteLabelValues(string(id))
	} else {
		m.thinningDue.WithLabelValues(string(id)).Set(float64(blocks))
	}
}

// forget deletes the gauges of a tenant that another compactor owns.
func (m *metrics) forget(id tenant.ID) {
	for _, g := range []*prometheus.GaugeVec{m.oldestSpan, m.blockBytes, m.blockSpans, m.retention, m.configuredRetention, m.excess, m.rulesPending, m.thinningDue} {
		g.DeleteLabelValues(string(id))
	}
}
