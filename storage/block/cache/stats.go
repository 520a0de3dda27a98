package cache

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	dto "github.com/prometheus/client_model/go"
)

// CacheStats reports the size of a Cache and its usage since it was created.
type CacheStats struct {
	Bytes    int64            `json:"bytes"`
	MaxBytes int64            `json:"max_bytes"`
	Parts    []CachePartStats `json:"parts"`
}

// CachePartStats reports the size, hits and misses of one kind of cache entry.
type CachePartStats struct {
	Part   string `json:"part"`
	Bytes  int64  `json:"bytes"`
	Hits   uint64 `json:"hits"`
	Misses uint64 `json:"misses"`
}

// Stats returns the current statistics for every kind of entry.
func (c *Cache) Stats() CacheStats {
	var st CacheStats
	for _, s := range c.partitions {
		st.MaxBytes += s.MaxCost()
	}
	for p := range numParts {
		part := CachePartStats{p.String(), int64(metricValue(c.metrics.held[p])), uint64(metricValue(c.metrics.hits[p])), uint64(metricValue(c.metrics.misses[p]))}
		st.Bytes += part.Bytes
		st.Parts = append(st.Parts, part)
	}
	return st
}

// metricValue returns the value of a counter or gauge.
func metricValue(c prometheus.Metric) float64 {
	var m dto.Metric
	if err := c.Write(&m); err != nil {
		return 0
	}
	return m.GetCounter().GetValue() + m.GetGauge().GetValue()
}

type cacheMetrics struct {
	hits, misses [numParts]prometheus.Counter
	held         [numParts]prometheus.Gauge
}

func newCacheMetrics(reg prometheus.Registerer) *cacheMetrics {
	f := promauto.With(reg)
	requests := f.NewCounterVec(prometheus.CounterOpts{
		Name: "clew_storage_cache_requests_total",
		Help: "Lookups in the in-memory cache of decoded block data, by part of the block and result (hit, miss).",
	}, []string{"part", "result"})
	held := f.NewGaugeVec(prometheus.GaugeOpts{
		Name: "clew_storage_cache_bytes",
		Help: "Bytes in the in-memory cache of decoded block data, by part of the block.",
	}, []string{"part"})
	m := &cacheMetrics{}
	for p := range numParts {
		m.hits[p] = requests.WithLabelValues(p.String(), "hit")
		m.misses[p] = requests.WithLabelValues(p.String(), "miss")
		m.held[p] = held.WithLabelValues(p.String())
	}
	return m
}
