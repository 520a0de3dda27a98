package cache

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	requests, evictions *prometheus.CounterVec
	bytes               *prometheus.GaugeVec
}

func newMetrics(reg prometheus.Registerer) metrics {
	f := promauto.With(reg)
	return metrics{
		requests: f.NewCounterVec(prometheus.CounterOpts{
			Name: "clew_querier_result_cache_requests_total",
			Help: "Lookups in the cache of derived results, by kind of entry and by result (hit, miss).",
		}, []string{"kind", "result"}),
		evictions: f.NewCounterVec(prometheus.CounterOpts{
			Name: "clew_querier_result_cache_evictions_total",
			Help: "Entries that were evicted from the cache of derived results, by kind.",
		}, []string{"kind"}),
		bytes: f.NewGaugeVec(prometheus.GaugeOpts{
			Name: "clew_querier_result_cache_bytes",
			Help: "Memory in the cache of derived results, by kind of entry.",
		}, []string{"kind"}),
	}
}

// kindStats are the metrics of one kind.
type kindStats struct {
	hits, misses, evictions prometheus.Counter
	gauge                   prometheus.Gauge
	bytes                   int64
}

func (s *kindStats) grow(bytes int64) {
	s.bytes += bytes
	s.gauge.Set(float64(s.bytes))
}

func (c *Cache) statsOf(kind string) *kindStats {
	if m := &c.metrics; c.stats[kind] == nil {
		c.stats[kind] = &kindStats{hits: m.requests.WithLabelValues(kind, "hit"), misses: m.requests.WithLabelValues(kind, "miss"),
			evictions: m.evictions.WithLabelValues(kind), gauge: m.bytes.WithLabelValues(kind)}
	}
	return c.stats[kind]
}

// Bytes returns the memory of the entries of some kinds, given by name.
func (c *Cache) Bytes(kinds ...string) (n int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, kind := range kinds {
		n += c.statsOf(kind).bytes
	}
	return n
}
