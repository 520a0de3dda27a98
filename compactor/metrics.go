package compactor

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

type metrics struct {
	merges, blocks, spans, equal, hidden     prometheus.Counter
	expired, deleted, orphans, indexedTraces prometheus.Counter
	compared, leftOpen, corrections          prometheus.Counter
	failures                                 *prometheus.CounterVec
	oldestSpan, blockBytes, blockSpans       *prometheus.GaugeVec
	unlisted                                 prometheus.Gauge
	seconds                                  prometheus.Histogram
}

func newMetrics(reg prometheus.Registerer, c *Compactor) *metrics {
	f := promauto.With(reg)
	counter := func(name, help string) prometheus.Counter {
		return f.NewCounter(prometheus.CounterOpts{Name: "clew_compactor_" + name, Help: help})
	}
	m := &metrics{
		merges:        counter("merges_total", "Merges done."),
		blocks:        counter("merged_blocks_total", "Blocks that merges have replaced."),
		spans:         counter("merged_spans_total", "Spans read by merges."),
		equal:         counter("duplicate_spans_total", "Equal spans removed by merges."),
		hidden:        counter("deleted_spans_total", "Spans of deleted traces removed by merges."),
		expired:       counter("expired_blocks_total", "Blocks whose retention has passed."),
		deleted:       counter("deleted_blocks_total", "Blocks whose objects were deleted."),
		orphans:       counter("orphans_total", "Unfinished blocks that sweeps have found."),
		indexedTraces: counter("noted_traces_total", "Traces of which was noted which blocks have them, so that searches need not ask all blocks for the spans of a trace that pauses. Each time that the notes are renewed, all count."),
		compared:      counter("compared_blocks_total", "Blocks of which was noted which of their spans other blocks have too, so that queries need not compare them."),
		leftOpen:      counter("uncompared_pairs_total", "Pairs of blocks that are left to queries to compare: one is damaged, or they share too much."),
		corrections:   counter("noted_corrections_total", "Notes of the calls that a block has with other blocks, or by links, so that queries for the service graph need not read its spans."),
		failures:      f.NewCounterVec(prometheus.CounterOpts{Name: "clew_compactor_merge_failures_total", Help: "Merges that failed, by reason: damaged (an input), refused (another has merged or removed an input), failed (all else)."}, []string{"reason"}),
		oldestSpan:    f.NewGaugeVec(prometheus.GaugeOpts{Name: "clew_compactor_oldest_span_timestamp_seconds", Help: "Start of the oldest span in blocks, without those out of window."}, []string{"tenant"}),
		blockBytes:    f.NewGaugeVec(prometheus.GaugeOpts{Name: "clew_compactor_block_bytes", Help: "Bytes of a tenant's blocks, told by the compactor that looks after them."}, []string{"tenant"}),
		blockSpans:    f.NewGaugeVec(prometheus.GaugeOpts{Name: "clew_compactor_block_spans", Help: "Spans in a tenant's blocks, told by the compactor that looks after them."}, []string{"tenant"}),
		unlisted:      f.NewGauge(prometheus.GaugeOpts{Name: "clew_compactor_unlisted_blocks", Help: "Whole blocks that no list has and that may be the only ones with their spans."}),
		seconds: f.NewHistogram(prometheus.HistogramOpts{Name: "clew_compactor_merge_seconds", Help: "Duration of a merge.",
			Buckets: prometheus.ExponentialBuckets(0.01, 4, 10)}),
	}
	gauge := func(name, help string, of func() float64) {
		f.NewGaugeFunc(prometheus.GaugeOpts{Name: "clew_compactor_" + name, Help: help}, of)
	}
	gauge("debt_blocks", "Blocks that wait to be merged.", func() float64 { return float64(c.debt().Blocks) })
	gauge("debt_bytes", "Bytes of the blocks that wait to be merged.", func() float64 { return float64(c.debt().Bytes) })
	gauge("debt_seconds", "How long a tenant has had blocks that wait to be merged, without a break; that of the one that waits longest.", func() float64 { return c.debtAge().Seconds() })
	gauge("damaged_blocks", "Blocks that are left out of merges because they cannot be read.", func() float64 { return float64(c.damaged()) })
	return m
}

// stored notes what a tenant has in blocks.
func (m *metrics) stored(id tenant.ID, s *manifest.State) {
	var bytes, spans uint64
	for _, e := range s.Blocks {
		bytes, spans = bytes+e.Bytes(), spans+e.Rows()
	}
	m.blockBytes.WithLabelValues(string(id)).Set(float64(bytes))
	m.blockSpans.WithLabelValues(string(id)).Set(float64(spans))
	first := oldestSpan(s)
	if first.IsZero() {
		m.oldestSpan.DeleteLabelValues(string(id))
		return
	}
	m.oldestSpan.WithLabelValues(string(id)).Set(float64(first.UnixNano()) / 1e9)
}

// forget leaves a tenant to another compactor.
func (m *metrics) forget(id tenant.ID) {
	for _, g := range []*prometheus.GaugeVec{m.oldestSpan, m.blockBytes, m.blockSpans} {
		g.DeleteLabelValues(string(id))
	}
}

// oldestSpan is the smallest start of a span in the blocks of a list, without those
// out of window; zero if there is none.
func oldestSpan(s *manifest.State) time.Time {
	first := uint64(0)
	for _, e := range s.Blocks {
		if e.Normal.Rows > 0 && (first == 0 || e.Normal.MinStart < first) {
			first = e.Normal.MinStart
		}
	}
	if first == 0 {
		return time.Time{}
	}
	return time.Unix(0, int64(first)).UTC()
}
