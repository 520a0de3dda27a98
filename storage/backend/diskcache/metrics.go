package diskcache

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	hits, misses               prometheus.Counter
	evictions, dropped, errors prometheus.Counter
	bytes, limit               prometheus.Gauge
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	requests := f.NewCounterVec(prometheus.CounterOpts{
		Name: "clew_storage_disk_cache_requests_total",
		Help: "Range reads of blocks by queries, by result: hit if the whole range was in the disk cache, otherwise miss.",
	}, []string{"result"})
	counter := func(name, help string) prometheus.Counter {
		return f.NewCounter(prometheus.CounterOpts{Name: "clew_storage_disk_cache_" + name, Help: help})
	}
	gauge := func(name, help string) prometheus.Gauge {
		return f.NewGauge(prometheus.GaugeOpts{Name: "clew_storage_disk_cache_" + name, Help: help})
	}
	return &metrics{
		hits: requests.WithLabelValues("hit"), misses: requests.WithLabelValues("miss"),
		evictions: counter("evictions_total", "Files evicted from the disk cache to stay within its size limit."),
		dropped:   counter("dropped_total", "Parts of blocks that were not cached because they were too large, the write queue was full or the disk had failed."),
		errors:    counter("errors_total", "Disk cache files that were damaged or could not be read or written. Queries read from the bucket instead."),
		bytes:     gauge("bytes", "Current size of the disk cache."),
		limit:     gauge("limit_bytes", "Size limit of the disk cache: storage.disk_cache_bytes, or less if the disk is short of space."),
	}
}
