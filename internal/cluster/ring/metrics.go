package ring

import (
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	members *prometheus.GaugeVec
	roles   *prometheus.GaugeVec
	owned   prometheus.Gauge
	last    prometheus.Gauge
	refused prometheus.Counter
	updates *prometheus.CounterVec
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	gauge := func(name, help string) prometheus.GaugeOpts {
		return prometheus.GaugeOpts{Name: "clew_ingester_ring_" + name, Help: help}
	}
	return &metrics{
		members: f.NewGaugeVec(gauge("members", "Ingesters in the ring, by zone and state: joining, active, leaving, stopped (to be started again) or dead."), []string{"zone", "state"}),
		roles:   f.NewGaugeVec(gauge("live_members", "Active processes in the cluster, by role. A process with several roles counts once for each."), []string{"role"}),
		owned:   f.NewGauge(gauge("owned_ratio", "Fraction of all traces for which this ingester is the builder.")),
		last:    f.NewGauge(gauge("gossip_timestamp_seconds", "Time of the last gossip message from another ring member.")),
		refused: f.NewCounter(prometheus.CounterOpts{Name: "clew_ingester_ring_refused_records_total", Help: "Ring entries that were ignored because they were invalid or from a newer version. The reason is logged at debug level."}),
		updates: f.NewCounterVec(prometheus.CounterOpts{Name: "clew_ingester_ring_news_total", Help: "Notifications that a tenant's limits, manifest or deletion requests changed, or that it has new spans, by topic (limits, blocks, deletions, spans) and by whether this process sent them (told) or received them (heard)."}, []string{"of", "way"}),
	}
}

// show updates the gauges from a view. name is this member's name.
func (m *metrics) show(v *View, name string) {
	m.members.Reset()
	m.roles.Reset()
	m.owned.Set(0)
	for i, name := range roleNames {
		m.roles.WithLabelValues(name).Set(float64(len(v.With(1 << i))))
	}
	for i := range v.members {
		member := &v.members[i]
		m.members.WithLabelValues(member.Zone, strings.ToLower(member.Condition())).Inc()
		if member.Name == name {
			m.owned.Set(member.Share)
		}
	}
}

func (m *metrics) setLastUpdate(at time.Time) {
	if !at.IsZero() {
		m.last.Set(float64(at.UnixMilli()) / 1000)
	}
}
