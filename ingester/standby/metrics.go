package standby

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/clewtrace/clew/ingester/ledger"
)

type metrics struct {
	takenOver               prometheus.Counter
	keptPortions, keptBytes *prometheus.GaugeVec
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	return &metrics{
		takenOver:    f.NewCounter(prometheus.CounterOpts{Name: "clew_ingester_portions_taken_over_total", Help: "Portions taken over from a builder that was unavailable for too long or did not have them."}),
		keptPortions: f.NewGaugeVec(prometheus.GaugeOpts{Name: "clew_ingester_kept_portions", Help: "Portions that are only in the WAL because another ingester builds their blocks, by builder and state (building, unknown, or taken over by this ingester)."}, []string{"builder", "state"}),
		keptBytes:    f.NewGaugeVec(prometheus.GaugeOpts{Name: "clew_ingester_kept_bytes", Help: "Size in the WAL of the portions in clew_ingester_kept_portions."}, []string{"builder", "state"}),
	}
}

// show updates the gauges for kept portions.
func (m *metrics) show(of []ledger.Stats) {
	m.keptPortions.Reset()
	m.keptBytes.Reset()
	for _, s := range of {
		m.keptPortions.WithLabelValues(s.Builder.Name, s.State).Add(float64(s.Portions))
		m.keptBytes.WithLabelValues(s.Builder.Name, s.State).Add(float64(s.Bytes))
	}
}
