package frontend

import (
	"context"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/clewtrace/clew/internal/exemplar"
	"github.com/clewtrace/clew/internal/loglimit"
)

// Metrics are the Prometheus metrics of the query APIs of a process.
type Metrics struct {
	duration   *prometheus.HistogramVec
	incomplete *prometheus.CounterVec
	inflight   prometheus.Gauge
	panics     prometheus.Counter
	refused    *prometheus.CounterVec
	logLimit   loglimit.Limiter // rate-limits the log lines about refusals
}

// NewMetrics returns Metrics, registered with reg unless it is nil.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	f := promauto.With(reg)
	m := &Metrics{
		duration: f.NewHistogramVec(prometheus.HistogramOpts{
			Name: "clew_frontend_request_seconds", Help: "Time to answer query requests, by API, route and HTTP status.",
			Buckets: []float64{.005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30},
		}, []string{"api", "route", "status"}),
		incomplete: f.NewCounterVec(prometheus.CounterOpts{
			Name: "clew_frontend_incomplete_answers_total", Help: "Query results that were marked incomplete, by API and reason: replaying (an ingester is replaying its WAL), failed (a block or an ingester could not be read).",
		}, []string{"api", "reason"}),
		inflight: f.NewGauge(prometheus.GaugeOpts{Name: "clew_frontend_in_flight_requests", Help: "Query requests in progress."}),
		panics:   f.NewCounter(prometheus.CounterOpts{Name: "clew_frontend_panics_total", Help: "Query requests that panicked and failed with status 500."}),
	}
	m.refused = f.NewCounterVec(prometheus.CounterOpts{Name: "clew_frontend_queries_refused_total", Help: "Queries refused because of a tenant limit, by reason (range, results, concurrency)."}, []string{"tenant", "reason"})
	return m
}

// observe records a finished request. A request that matched no route gets the route "other".
func (m *Metrics) observe(ctx context.Context, q *query, status int, took time.Duration) {
	route := q.route
	if route == "" {
		route = "other"
	}
	exemplar.Observe(ctx, m.duration.WithLabelValues(q.api, route, strconv.Itoa(status)), took.Seconds())
	if why := q.incomplete.Load(); why != nil {
		m.incomplete.WithLabelValues(q.api, *why).Inc()
	}
}
