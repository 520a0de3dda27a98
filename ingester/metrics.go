package ingester

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	refused *prometheus.CounterVec
}

func newMetrics(reg prometheus.Registerer, i *Ingester) *metrics {
	f := promauto.With(reg)
	f.NewGaugeFunc(prometheus.GaugeOpts{Name: "clew_ingester_replaying", Help: "1 while the WAL is being replayed."}, func() float64 {
		if i.Replaying() {
			return 1
		}
		return 0
	})
	f.NewGaugeFunc(prometheus.GaugeOpts{Name: "clew_ingester_lost_for_good", Help: "Lost ingesters that may have held the only replicas of some spans. Query results report them as missing until they are given up (POST /ring/forget with spans=lost) or the retention has passed."},
		func() float64 {
			c := i.member.Cluster()
			return float64(len(c.Roster.Known().PermanentlyLost(c.Quorum())))
		})
	return &metrics{
		refused: f.NewCounterVec(prometheus.CounterOpts{Name: "clew_ingester_pushes_refused_total", Help: "Pushes refused with a retryable error, by reason."}, []string{"reason"}),
	}
}
