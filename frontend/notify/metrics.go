package notify

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// The results of a request.
const resultOK, resultFailed, resultRefused = "ok", "failed", "refused"

// The reasons for which the notifications of an alert are dropped.
const droppedMuted, droppedRefused, droppedExpired, droppedFull = "muted", "refused", "expired", "full"

type metrics struct {
	requests, dropped *prometheus.CounterVec
	storeFailures     prometheus.Counter
	pending, stale    prometheus.Gauge
}

func newMetrics(reg prometheus.Registerer) metrics {
	f := promauto.With(reg)
	m := metrics{
		requests:      f.NewCounterVec(prometheus.CounterOpts{Name: "clew_notify_requests_total", Help: "Messages that were sent to a receiver, by result: ok, failed (it is sent again) or refused."}, []string{"receiver", "result"}),
		dropped:       f.NewCounterVec(prometheus.CounterOpts{Name: "clew_notify_dropped_total", Help: "Resolved alerts whose notifications were given up, by reason: muted, refused, expired or full."}, []string{"reason"}),
		storeFailures: f.NewCounter(prometheus.CounterOpts{Name: "clew_notify_store_failures_total", Help: "Times that the outbox of a tenant could not be read or saved. Its notifications wait meanwhile."}),
		pending:       f.NewGauge(prometheus.GaugeOpts{Name: "clew_notify_pending", Help: "Notifications that are due and not delivered yet, for the tenants that this process owns. Muted ones do not count."}),
		stale:         f.NewGauge(prometheus.GaugeOpts{Name: "clew_notify_file_stale", Help: "1 while the receivers file is invalid and the previous receivers are in use."}),
	}
	for _, reason := range []string{droppedMuted, droppedRefused, droppedExpired, droppedFull} {
		m.dropped.WithLabelValues(reason)
	}
	return m
}
