package s3

import (
	"context"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	requests      *prometheus.CounterVec
	errors        *prometheus.CounterVec
	seconds       *prometheus.HistogramVec
	read, written *prometheus.CounterVec
	retries       prometheus.Counter
	hedges        prometheus.Counter
	clock         prometheus.Gauge
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	opts := func(name, help string) prometheus.CounterOpts {
		return prometheus.CounterOpts{Name: "clew_storage_s3_" + name, Help: help}
	}
	return &metrics{
		requests: f.NewCounterVec(opts("requests_total", "Requests to the S3 server, by operation and tenant (empty for objects that belong to no tenant). Writing and reading blocks needs no list requests."), []string{"operation", "tenant"}),
		errors:   f.NewCounterVec(opts("errors_total", "Requests to the S3 server that failed, by reason: docs/storage.md has a remedy for each."), []string{"operation", "reason"}),
		seconds: f.NewHistogramVec(prometheus.HistogramOpts{Name: "clew_storage_s3_request_seconds", Help: "Duration of requests to the S3 server, until the last byte.",
			Buckets: prometheus.ExponentialBuckets(0.002, 2, 14)}, []string{"operation"}),
		read:    f.NewCounterVec(opts("read_bytes_total", "Bytes received from the S3 server, by operation and tenant."), []string{"operation", "tenant"}),
		written: f.NewCounterVec(opts("written_bytes_total", "Bytes sent to the S3 server, by operation and tenant."), []string{"operation", "tenant"}),
		retries: f.NewCounter(opts("retries_total", "Retries of S3 operations.")),
		hedges:  f.NewCounter(opts("hedges_total", "Hedged requests: second requests sent for slow reads.")),
		clock:   f.NewGauge(prometheus.GaugeOpts{Name: "clew_storage_s3_clock_offset_seconds", Help: "How far the S3 server's clock is ahead of this machine's, from its last response. Correct the clock if the offset exceeds a few seconds."}),
	}
}

// request records a finished request. k is the kind of its error, or nil.
func (m *metrics) request(op, tenant string, took time.Duration, k *kind) {
	m.requests.WithLabelValues(op, tenant).Inc()
	m.seconds.WithLabelValues(op).Observe(took.Seconds())
	if k != nil && !k.expected {
		m.errors.WithLabelValues(op, k.name).Inc()
	}
}

type tenantKey struct{}

// withTenant attributes the requests in ctx to the tenant that owns a key or key prefix.
func withTenant(ctx context.Context, key string) context.Context {
	tenant, _, inFolder := strings.Cut(key, "/")
	if !inFolder {
		return ctx
	}
	return context.WithValue(ctx, tenantKey{}, tenant)
}

func tenantOf(ctx context.Context) string {
	tenant, _ := ctx.Value(tenantKey{}).(string)
	return tenant
}
