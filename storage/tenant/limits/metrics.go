package limits

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// Where limits come from, as metrics name it.
const (
	fileSource  = "file"
	storeSource = "store"
)

type metrics struct {
	reloads *prometheus.CounterVec
	stale   prometheus.Gauge
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	return &metrics{
		reloads: f.NewCounterVec(prometheus.CounterOpts{Name: "clew_storage_limits_reloads_total", Help: "Reloads of changed limits, by source (file, store) and outcome (ok, error)."}, []string{"from", "outcome"}),
		stale:   f.NewGauge(prometheus.GaugeOpts{Name: "clew_storage_limits_stale", Help: "Overrides files and objects that failed to load. Their last valid version stays in effect."}),
	}
}
