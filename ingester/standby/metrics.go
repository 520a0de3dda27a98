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
		takenOver:    f.NewCounter(prometheus.CounterOpts{Name: "clew_ingester_portions_taken_over_total", Help: "Portions built in place of an ingester that was away for long, or did not have them."}),
		keptPortions: f.NewGaugeVec(prometheus.GaugeOpts{Name: "clew_ingester_kept_portions", Help: "Portions that are in the log alone, because another ingester builds their blocks, by its name and what is known of it (building, unknown, taken over: this one will)."}, []string{"builder", "state"}),
		keptBytes:    f.NewGaugeVec(prometheus.GaugeOpts{Name: "clew_ingester_kept_bytes", Help: "Bytes of the log with these portions."}, []string{"builder", "state"}),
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
