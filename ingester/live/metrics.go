package live

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	spans, quarantined, buildFailures, addFailures prometheus.Counter
	rejected, cuts, large                          *prometheus.CounterVec
}

func newMetrics(reg prometheus.Registerer, s *Spans) *metrics {
	f := promauto.With(reg)
	f.NewGaugeFunc(prometheus.GaugeOpts{Name: "clew_ingester_live_bytes", Help: "Memory used by live spans."}, func() float64 { return float64(s.Bytes()) })
	f.NewGaugeFunc(prometheus.GaugeOpts{Name: "clew_ingester_retained_bytes", Help: "The part of clew_ingester_live_bytes that is already in blocks, but that running queries still read."}, func() float64 { return float64(s.ofSpans.retained.Load() + s.ofRecords.retained.Load()) })
	f.NewGauge(prometheus.GaugeOpts{Name: "clew_ingester_live_limit_bytes", Help: "Memory budget for live spans (ingester.max_live_bytes)."}).Set(float64(s.opts.MaxBytes))
	f.NewGaugeFunc(prometheus.GaugeOpts{Name: "clew_ingester_live_spans", Help: "Spans that are in no block yet, duplicates included."}, func() float64 { return float64(s.rows.Load()) })
	f.NewGaugeFunc(prometheus.GaugeOpts{Name: "clew_ingester_heads_waiting", Help: "Sealed heads whose blocks are queued or being built."}, func() float64 { return float64(s.Waiting()) })
	f.NewGaugeFunc(prometheus.GaugeOpts{Name: "clew_ingester_blocks_staged", Help: "Blocks on the local disk that are not in the manifest yet."}, func() float64 { return float64(len(s.adds.pending())) })
	return &metrics{
		spans:         f.NewCounter(prometheus.CounterOpts{Name: "clew_ingester_spans_total", Help: "Spans decoded into live columns, replayed ones included."}),
		quarantined:   f.NewCounter(prometheus.CounterOpts{Name: "clew_ingester_quarantined_portions_total", Help: "Portions that could not be decoded because of a bug."}),
		buildFailures: f.NewCounter(prometheus.CounterOpts{Name: "clew_ingester_block_failures_total", Help: "Failed attempts to build a block. Each is retried."}),
		addFailures:   f.NewCounter(prometheus.CounterOpts{Name: "clew_ingester_add_failures_total", Help: "Failed attempts to upload a block and add it to the manifest. Each is retried."}),
		cuts:          f.NewCounterVec(prometheus.CounterOpts{Name: "clew_ingester_heads_cut_total", Help: "Heads of live columns sealed to become a block, by reason (size, age, idle, memory, log, flush, asked, leave, lost, deletion)."}, []string{"reason"}),
		large:         f.NewCounterVec(prometheus.CounterOpts{Name: "clew_ingester_large_traces_total", Help: "Traces that exceeded their tenant's limits.ingest.max_trace_bytes. They are still stored in full."}, []string{"tenant"}),
		rejected:      f.NewCounterVec(prometheus.CounterOpts{Name: "clew_ingester_spans_rejected_total", Help: "Spans that could not be decoded, by reason."}, []string{"reason"}),
	}
}
