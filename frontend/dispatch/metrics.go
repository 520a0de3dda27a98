package dispatch

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// metrics are the dispatcher's Prometheus metrics.
type metrics struct {
	queueSeconds prometheus.Histogram
	shards       prometheus.Histogram
	retries      *prometheus.CounterVec
	unsharded    *prometheus.CounterVec
}

func newMetrics(r prometheus.Registerer) *metrics {
	f := promauto.With(r)
	return &metrics{
		queueSeconds: f.NewHistogram(prometheus.HistogramOpts{
			Name: "clew_frontend_queue_seconds", Help: "Time that query shards waited in the queue for a querier.",
			Buckets: prometheus.ExponentialBuckets(0.001, 4, 8),
		}),
		shards: f.NewHistogram(prometheus.HistogramOpts{
			Name: "clew_frontend_query_shards", Help: "Number of shards that each query was split into. Lookups by ID and Jaeger searches do not count.",
			Buckets: prometheus.ExponentialBuckets(1, 2, 8),
		}),
		retries: f.NewCounterVec(prometheus.CounterOpts{
			Name: "clew_frontend_retries_total", Help: "Query shards that were sent again, by reason: to another querier (slow, unavailable, incomplete), or because the shards of a query had used different blocks (manifest, failed_block).",
		}, []string{"reason"}),
		unsharded: f.NewCounterVec(prometheus.CounterOpts{
			Name: "clew_frontend_unsharded_queries_total",
			Help: "Large queries that one querier had to answer alone, by reason: manifest if the queriers kept using different versions of the manifest or of the tenant's rules, and copies if differing copies of a span lie in several blocks.",
		}, []string{"reason"}),
	}
}
