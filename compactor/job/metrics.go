package job

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/clewtrace/clew/compactor/inventory"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/tenant"
)

// Metrics are what the jobs count and report.
type Metrics struct {
	Merges, Blocks, Spans, Equal, Hidden             prometheus.Counter
	Expired, Deleted, Orphans, IndexedTraces         prometheus.Counter
	Compared, LeftOpen, Corrections, Upgraded        prometheus.Counter
	Failures                                         *prometheus.CounterVec
	OldestSpan, BlockBytes, BlockSpans               *prometheus.GaugeVec
	OldestRecord, RecordBytes, Records               *prometheus.GaugeVec
	ExpiredForSize                                   prometheus.Counter
	Retention, ConfiguredRetention, Excess, DiskFull *prometheus.GaugeVec
	OthersExcess                                     *prometheus.GaugeVec
	OpenDeletions, OverdueDeletions                  prometheus.Gauge
	PurgeRounds                                      prometheus.Counter
	ThinnedSpans, ThinningRewrote, ThinningRebases   prometheus.Counter
	RulesPending, Held, ThinningDue                  *prometheus.GaugeVec
	Seconds                                          prometheus.Histogram
}

func newMetrics(reg prometheus.Registerer) *Metrics {
	f := promauto.With(reg)
	counter := func(name, help string) prometheus.Counter {
		return f.NewCounter(prometheus.CounterOpts{Name: "clew_compactor_" + name, Help: help})
	}
	m := &Metrics{
		Merges:        counter("merges_total", "Completed merges (compaction jobs)."),
		Blocks:        counter("merged_blocks_total", "Blocks that merges have replaced."),
		Spans:         counter("merged_spans_total", "Spans read by merges."),
		Equal:         counter("duplicate_spans_total", "Duplicate spans removed by merges."),
		Hidden:        counter("deleted_spans_total", "Spans of deleted traces removed by merges."),
		Expired:       counter("expired_blocks_total", "Blocks whose retention has passed."),
		Deleted:       counter("deleted_blocks_total", "Blocks whose objects were deleted."),
		Orphans:       counter("orphans_total", "Unfinished blocks that sweeps have found."),
		IndexedTraces: counter("noted_traces_total", "Traces written to the trace index, which saves searches from checking every block for the spans of a trace that pauses. Each rebuild of the index counts all of its traces again."),
		Compared:      counter("compared_blocks_total", "Blocks that were checked for duplicate spans and added to the duplicate index, so that queries need not compare them."),
		LeftOpen:      counter("uncompared_pairs_total", "Pairs of blocks that queries must check for duplicates themselves, because one block is damaged, or the two share too much or have differing copies of a span."),
		Corrections:   counter("noted_corrections_total", "Precomputed edge deltas for calls that cross blocks or are known from span links, so that service graph queries need not read the block's spans."),
		Upgraded:      counter("upgraded_blocks_total", "Outdated blocks that were rewritten; see compactor.upgrade_rate_bytes."),
		Failures:      f.NewCounterVec(prometheus.CounterOpts{Name: "clew_compactor_merge_failures_total", Help: "Failed merges, by reason: damaged (an input block is damaged), refused (another compactor merged or removed an input) or failed (any other error)."}, []string{"reason"}),
		OldestSpan:    f.NewGaugeVec(prometheus.GaugeOpts{Name: "clew_compactor_oldest_span_timestamp_seconds", Help: "Start time of the oldest span in a tenant's blocks, ignoring out-of-window traces."}, []string{"tenant"}),
		BlockBytes:    f.NewGaugeVec(prometheus.GaugeOpts{Name: "clew_compactor_block_bytes", Help: "Total size of a tenant's blocks in bytes, reported by the compactor that owns the tenant."}, []string{"tenant"}),
		BlockSpans:    f.NewGaugeVec(prometheus.GaugeOpts{Name: "clew_compactor_block_spans", Help: "Spans in a tenant's blocks, reported by the compactor that owns the tenant."}, []string{"tenant"}),
		Seconds: f.NewHistogram(prometheus.HistogramOpts{Name: "clew_compactor_merge_seconds", Help: "Duration of a merge.",
			Buckets: prometheus.ExponentialBuckets(0.01, 4, 10)}),
	}
	vector := func(name, help string, labels ...string) *prometheus.GaugeVec {
		return f.NewGaugeVec(prometheus.GaugeOpts{Name: "clew_compactor_" + name, Help: help}, labels)
	}
	m.RecordBytes = vector("log_record_bytes", "Total size of a tenant's blocks of log records, reported by the compactor that owns them.", "tenant")
	m.Records = vector("log_records", "Log records in a tenant's blocks, reported by the compactor that owns them.", "tenant")
	m.OldestRecord = vector("oldest_log_record_timestamp_seconds", "Time of the oldest log record in a tenant's blocks.", "tenant")
	m.ExpiredForSize = counter("size_expired_blocks_total", "Blocks that were removed before their retention ended, to stay within a size limit.")
	m.Retention = vector("retention_seconds", "The retention that results for a tenant from the limits on age and size. It is reported only if a size limit applies.", "tenant")
	m.ConfiguredRetention = vector("configured_retention_seconds", "A tenant's retention by age, or +Inf. It is reported only if a size limit applies.", "tenant")
	m.Excess = vector("excess_bytes", "Bytes by which a tenant exceeds its byte limit, because its data is younger than compactor.min_retention.", "tenant")
	m.DiskFull = vector("disk_full_seconds", "Estimated time until the disk of a local store is full, at the rate of the last day, or +Inf.")
	m.OthersExcess = vector("other_files_excess_bytes", "Bytes by which files other than blocks exceed compactor.retention_disk_percent on their own. While it is above 0, the blocks keep their size.")
	m.PurgeRounds = counter("purge_rounds_total", "Completed rounds of removing the bytes of deleted data. Late spans of deleted traces cause further rounds.")
	m.OpenDeletions = f.NewGauge(prometheus.GaugeOpts{Name: "clew_compactor_open_deletions", Help: "Deletions whose data is hidden, but not yet removed from all disks and objects."})
	m.OverdueDeletions = f.NewGauge(prometheus.GaugeOpts{Name: "clew_compactor_overdue_deletions", Help: "Open deletions whose deadline has passed. Their receipts say what they wait for."})
	m.ThinnedSpans = counter("thinned_spans_total", "Spans that retention rules have removed. Their rollups are kept.")
	m.ThinningRewrote = counter("thinning_rewritten_spans_total", "Spans that were rewritten because retention rules removed other spans of their blocks.")
	m.ThinningRebases = counter("thinning_recounts_total", "Times that a downsampling job counted the edges of its span links again, because another compactor had replaced a linked block.")
	m.RulesPending = vector("retention_rules_pending_timestamp_seconds", "When a retention, retention rules or size limits that may delete a tenant's traces earlier take effect. It is reported only until then.", "tenant")
	m.Held = vector("retention_held_settings", "Settings that are no longer set for a tenant, and whose recorded values apply because they keep more. It is reported only above 0.", "tenant")
	m.ThinningDue = vector("thinning_due_blocks", "Blocks that retention rules must judge now. It is reported only for tenants with rules or with a longer retention of rollups.", "tenant")
	return m
}

// Stored updates the gauges that describe a tenant's blocks.
func (m *Metrics) Stored(id tenant.ID, t inventory.Totals) {
	bytes, rows, oldest := m.storedGauges(id)
	name := string(id.Owner())
	bytes.WithLabelValues(name).Set(float64(t.Bytes))
	rows.WithLabelValues(name).Set(float64(t.Spans))
	if t.FirstStart == 0 {
		oldest.DeleteLabelValues(name)
		return
	}
	oldest.WithLabelValues(name).Set(float64(t.FirstStart) / 1e9)
}

// storedGauges returns those of spans, or for a companion those of log records. Both name the tenant.
func (m *Metrics) storedGauges(id tenant.ID) (bytes, rows, oldest *prometheus.GaugeVec) {
	if id.IsLogs() {
		return m.RecordBytes, m.Records, m.OldestRecord
	}
	return m.BlockBytes, m.BlockSpans, m.OldestSpan
}

// SetDue records how many of a tenant's blocks wait for thinning.
func (m *Metrics) SetDue(id tenant.ID, p *retention.Policy, blocks int) {
	if p.Shortest() == p.Longest() || id.IsLogs() {
		m.ThinningDue.DeleteLabelValues(string(id))
	} else {
		m.ThinningDue.WithLabelValues(string(id)).Set(float64(blocks))
	}
}

// Forget deletes the gauges of a tenant that another compactor owns.
func (m *Metrics) Forget(id tenant.ID) {
	bytes, rows, oldest := m.storedGauges(id)
	for _, g := range []*prometheus.GaugeVec{bytes, rows, oldest} {
		g.DeleteLabelValues(string(id.Owner()))
	}
	for _, g := range []*prometheus.GaugeVec{m.Retention, m.ConfiguredRetention, m.Excess, m.RulesPending, m.Held, m.ThinningDue} {
		g.DeleteLabelValues(string(id))
	}
}
