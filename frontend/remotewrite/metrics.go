package remotewrite

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/clewtrace/clew/storage/tenant"
)

type metrics struct {
	sent, dropped, retries, failed, resets *prometheus.CounterVec
	reached, series, overflow              *prometheus.GaugeVec
	stale                                  prometheus.Gauge
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f, of := promauto.With(reg), []string{"target", "tenant"}
	return &metrics{
		sent:     f.NewCounterVec(prometheus.CounterOpts{Name: "clew_remote_write_samples_total", Help: "Samples that a remote write receiver has accepted."}, of),
		dropped:  f.NewCounterVec(prometheus.CounterOpts{Name: "clew_remote_write_dropped_samples_total", Help: "Samples that were dropped, by reason: refused by the receiver, or queue_full for samples of recording rules."}, []string{"target", "tenant", "reason"}),
		retries:  f.NewCounterVec(prometheus.CounterOpts{Name: "clew_remote_write_retries_total", Help: "Requests that were retried because a receiver was down or busy."}, of),
		failed:   f.NewCounterVec(prometheus.CounterOpts{Name: "clew_remote_write_failures_total", Help: "Remote write steps that failed or were incomplete: count, late, exemplars, save."}, []string{"target", "tenant", "step"}),
		resets:   f.NewCounterVec(prometheus.CounterOpts{Name: "clew_remote_write_resets_total", Help: "Times that the counters of a target restarted at 0, because their saved state was missing, damaged or outdated."}, of),
		reached:  f.NewGaugeVec(prometheus.GaugeOpts{Name: "clew_remote_write_reached_timestamp_seconds", Help: "The time at which the newest sent samples were due. It falls behind while samples are delayed."}, of),
		series:   f.NewGaugeVec(prometheus.GaugeOpts{Name: "clew_remote_write_series", Help: "Series that count towards max_series of a target."}, of),
		overflow: f.NewGaugeVec(prometheus.GaugeOpts{Name: "clew_remote_write_overflow_calls", Help: "Calls of the last minute that were counted in overflow series."}, of),
		stale:    f.NewGauge(prometheus.GaugeOpts{Name: "clew_remote_write_stale_file", Help: "1 if remote_write.file is invalid and the previous targets are in use."}),
	}
}

// forget removes the gauges of a tenant that this process no longer owns.
func (m *metrics) forget(target string, id tenant.ID) {
	for _, g := range []*prometheus.GaugeVec{m.reached, m.series, m.overflow} {
		g.DeleteLabelValues(target, string(id))
	}
}
