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
		sent:     f.NewCounterVec(prometheus.CounterOpts{Name: "clew_remote_write_samples_total", Help: "Samples that a receiver of remote write has taken."}, of),
		dropped:  f.NewCounterVec(prometheus.CounterOpts{Name: "clew_remote_write_dropped_samples_total", Help: "Samples that a receiver did not get, by reason: refused, or queue_full for those of rules that had no room to wait."}, []string{"target", "tenant", "reason"}),
		retries:  f.NewCounterVec(prometheus.CounterOpts{Name: "clew_remote_write_retries_total", Help: "Requests that are sent again, because a receiver was away or busy."}, of),
		failed:   f.NewCounterVec(prometheus.CounterOpts{Name: "clew_remote_write_failures_total", Help: "Steps of remote write that failed or lacked spans: count, late, exemplars, save."}, []string{"target", "tenant", "step"}),
		resets:   f.NewCounterVec(prometheus.CounterOpts{Name: "clew_remote_write_resets_total", Help: "Times that the counters of a target restarted at 0, because their saved state was missing, damaged or outdated."}, of),
		reached:  f.NewGaugeVec(prometheus.GaugeOpts{Name: "clew_remote_write_reached_timestamp_seconds", Help: "When the newest samples that were sent were due. It falls behind while samples wait."}, of),
		series:   f.NewGaugeVec(prometheus.GaugeOpts{Name: "clew_remote_write_series", Help: "Series that count towards max_series of a target."}, of),
		overflow: f.NewGaugeVec(prometheus.GaugeOpts{Name: "clew_remote_write_overflow_calls", Help: "Calls of the last minute that have no series of their own."}, of),
		stale:    f.NewGauge(prometheus.GaugeOpts{Name: "clew_remote_write_stale_file", Help: "1 if remote_write.file cannot be used as it is now, and what it said before is in force."}),
	}
}

// forget takes away the gauges of a tenant that is no longer this process's.
func (m *metrics) forget(target string, id tenant.ID) {
	for _, g := range []*prometheus.GaugeVec{m.reached, m.series, m.overflow} {
		g.DeleteLabelValues(target, string(id))
	}
}
