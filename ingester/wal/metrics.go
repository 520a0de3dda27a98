package wal

import (
	"math"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	written, records, dropped, cleaned, damaged prometheus.Counter
	refused                                     *prometheus.CounterVec
	fsync                                       prometheus.Histogram
	bytes, segments, budget, reserve            prometheus.Gauge
}

// newMetrics creates the WAL's metrics, and registers them if reg is not nil. free returns the free space
// on the WAL's disk.
func newMetrics(reg prometheus.Registerer, free func() (int64, error)) *metrics {
	f := promauto.With(reg)
	counter := func(name, help string) prometheus.Counter {
		return f.NewCounter(prometheus.CounterOpts{Name: "clew_ingester_log_" + name, Help: help})
	}
	gauge := func(name, help string) prometheus.Gauge {
		return f.NewGauge(prometheus.GaugeOpts{Name: "clew_ingester_log_" + name, Help: help})
	}
	m := &metrics{
		written: counter("written_bytes_total", "Bytes written to the WAL, including headers."),
		records: counter("records_total", "WAL entries written and fsynced."),
		dropped: counter("segments_deleted_total", "WAL segments deleted because none of their entries were needed."),
		cleaned: counter("cleaned_bytes_total", "Bytes of WAL entries that were rewritten so that their segments can be deleted."),
		damaged: counter("damaged_ranges_total", "Ranges of the WAL that could not be read."),
		refused: f.NewCounterVec(prometheus.CounterOpts{Name: "clew_ingester_log_refused_total", Help: "WAL appends refused, by reason."}, []string{"reason"}),
		fsync: f.NewHistogram(prometheus.HistogramOpts{Name: "clew_ingester_log_fsync_seconds", Help: "Duration of WAL fsyncs.",
			Buckets: prometheus.ExponentialBuckets(0.0001, 2, 14)}),
		bytes:    gauge("bytes", "Size of the WAL on disk."),
		budget:   gauge("limit_bytes", "Disk budget of the WAL (ingester.log.max_bytes)."),
		reserve:  gauge("reserved_bytes", "Space that the WAL leaves free on its disk (ingester.log.min_free_bytes)."),
		segments: gauge("segments", "Number of WAL segments."),
	}
	f.NewGaugeFunc(prometheus.GaugeOpts{Name: "clew_ingester_log_free_bytes", Help: "Free space on the WAL's disk, or NaN if it is unknown."}, func() float64 {
		n, err := free()
		if err != nil {
			return math.NaN()
		}
		return float64(n)
	})
	return m
}
