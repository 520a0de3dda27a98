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
}

func newMetrics(r prometheus.Registerer) *metrics {
	f := promauto.With(r)
	return &metrics{
		queueSeconds: f.NewHistogram(prometheus.HistogramOpts{
			Name: "clew_frontend_queue_seconds", Help: "Time that query shards waited in the queue for a querier.",
			Buckets: prometheus.ExponentialBuckets(0.001, 4, 8),
		}),
		shards: f.NewHistogram(prometheus.HistogramOpts{
			Name: "clew_frontend_query_shards", Help: "Number of shards that each TraceQL query was split into.",
			Buckets: prometheus.ExponentialBuckets(1, 2, 8),
		}),
		retries: f.NewCounterVec(prometheus.CounterOpts{
			Name: "clew_frontend_retries_total", Help: "Query shards that were sent to another querier, by reason (slow, unavailable).",
		}, []string{"reason"}),
	}
}
