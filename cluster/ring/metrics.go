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
		roles:   f.NewGaugeVec(gauge("live_members", "Processes of the cluster that take work, by role. One with several roles counts for each."), []string{"role"}),
		owned:   f.NewGauge(gauge("owned_ratio", "Share of all traces that this ingester builds blocks of.")),
		last:    f.NewGauge(gauge("gossip_timestamp_seconds", "When another member of the ring was last heard of.")),
		refused: f.NewCounter(prometheus.CounterOpts{Name: "clew_ingester_ring_refused_records_total", Help: "Records of the ring that could not be used, as they were damaged or of a newer version. The log says why at level debug."}),
		updates: f.NewCounterVec(prometheus.CounterOpts{Name: "clew_ingester_ring_news_total", Help: "Tenants whose limits or lists of blocks have changed in the store, by what it was (limits, blocks) and whether this process has told another one of it or heard of it (told, heard)."}, []string{"of", "way"}),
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
