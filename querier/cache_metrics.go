package querier

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/querier/exec"
	"github.com/clewtrace/clew/querier/rollup"
	"github.com/clewtrace/clew/storage/cache"
)

// cacheMetrics exports the statistics of the cache of derived results.
type cacheMetrics struct{ *cache.Cache }

var (
	cacheRequests  = prometheus.NewDesc("clew_querier_result_cache_requests_total", "Lookups in the cache of derived results, by kind of entry and by result (hit, miss).", []string{"kind", "result"}, nil)
	cacheEvictions = prometheus.NewDesc("clew_querier_result_cache_evictions_total", "Entries that were evicted from the cache of derived results, by kind.", []string{"kind"}, nil)
	cacheBytes     = prometheus.NewDesc("clew_querier_result_cache_bytes", "Memory in the cache of derived results, by kind of entry.", []string{"kind"}, nil)
	partialBytes   = prometheus.NewDesc("clew_querier_counts_cache_bytes", "Memory for the partial aggregates of metrics queries (querier.counts_cache_bytes).", nil, nil)
)

// Describe implements prometheus.Collector.
func (m cacheMetrics) Describe(out chan<- *prometheus.Desc) { prometheus.DescribeByCollect(m, out) }

// Collect implements prometheus.Collector.
func (m cacheMetrics) Collect(out chan<- prometheus.Metric) {
	stats := m.Stats()
	traceQL, rollups := stats[exec.MetricsPartials], stats[rollup.Partials]
	stats[exec.MetricsPartials], stats[rollup.Partials] = traceQL, rollups // so that they exist from the start
	out <- prometheus.MustNewConstMetric(partialBytes, prometheus.GaugeValue, float64(traceQL.Bytes+rollups.Bytes))
	for kind, s := range stats {
		out <- prometheus.MustNewConstMetric(cacheRequests, prometheus.CounterValue, float64(s.Hits), kind, "hit")
		out <- prometheus.MustNewConstMetric(cacheRequests, prometheus.CounterValue, float64(s.Misses), kind, "miss")
		out <- prometheus.MustNewConstMetric(cacheEvictions, prometheus.CounterValue, float64(s.Evictions), kind)
		out <- prometheus.MustNewConstMetric(cacheBytes, prometheus.GaugeValue, float64(s.Bytes), kind)
	}
}
