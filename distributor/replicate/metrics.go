package replicate

import (
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/clewtrace/clew/storage/tenant/reasons"
)

type metrics struct {
	portions, promotions, misses *prometheus.CounterVec
	sending                      *prometheus.GaugeVec
	seconds                      prometheus.Histogram
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	vec := func(name, help, label string) *prometheus.CounterVec {
		return f.NewCounterVec(prometheus.CounterOpts{Name: "clew_distributor_" + name, Help: help}, []string{label})
	}
	return &metrics{
		portions:   vec("portions_total", "Portions by outcome: safe, refused by the builder, or given up (no quorum).", "outcome"),
		promotions: vec("promotions_total", "Followers promoted to builder, by reason (late, failed, full).", "reason"),
		misses:     vec("ingester_misses_total", "Portions that an ingester did not have on disk in time.", "ingester"),
		sending:    f.NewGaugeVec(prometheus.GaugeOpts{Name: "clew_distributor_sending_bytes", Help: "Compressed bytes in flight to an ingester."}, []string{"ingester"}),
		seconds: f.NewHistogram(prometheus.HistogramOpts{Name: "clew_distributor_quorum_seconds", Help: "Time until a quorum of ingesters had a portion on disk.",
			Buckets: prometheus.ExponentialBuckets(0.0005, 2, 13)}),
	}
}

// decided counts a portion by its outcome.
func (m *metrics) decided(err error, took time.Duration) {
	switch r := refusal(err); {
	case err == nil:
		m.portions.WithLabelValues("safe").Inc()
		m.seconds.Observe(took.Seconds())
	case r != nil && r.Reason != reasons.Quorum:
		m.portions.WithLabelValues("refused").Inc()
	default:
		m.portions.WithLabelValues("given_up").Inc()
	}
}

// promoted counts a promotion by how the builder failed.
func (m *metrics) promoted(builder *owner) {
	reason := "failed"
	switch {
	case errors.Is(builder.err, errFull), errors.Is(builder.err, errShareFull):
		reason = "full"
	case builder.push == waiting:
		reason = "late"
	}
	m.promotions.WithLabelValues(reason).Inc()
}
