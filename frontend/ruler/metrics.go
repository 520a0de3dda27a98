package ruler

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	evaluations, missed, posts, unsaved *prometheus.CounterVec
	alerts, failing                     *prometheus.GaugeVec
	silent                              *prometheus.GaugeVec
	seconds                             prometheus.Histogram
	stale                               prometheus.Gauge
	stored                              *prometheus.GaugeVec
	storedChanges                       *prometheus.CounterVec
	storedFailures                      prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) metrics {
	f := promauto.With(reg)
	counter := func(name, help string, labels ...string) *prometheus.CounterVec {
		return f.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
	}
	return metrics{
		evaluations: counter("clew_ruler_evaluations_total", "Evaluations of rules and of SLOs' alerts, by result: ok, incomplete or failed.", "tenant", "result"),
		missed:      counter("clew_ruler_missed_evaluations_total", "Evaluations of a group that were skipped because the previous one took too long.", "tenant"),
		posts:       counter("clew_ruler_notifications_total", "Times that the alerts of a tenant were sent to an Alertmanager, by result: ok or failed.", "alertmanager", "result"),
		unsaved:     counter("clew_ruler_save_failures_total", "Times that the state of a tenant's alerts and SLOs could not be saved.", "tenant"),
		alerts:      f.NewGaugeVec(prometheus.GaugeOpts{Name: "clew_ruler_alerts", Help: "Alerts of the tenants whose rules this process evaluates, by state: pending or firing."}, []string{"tenant", "state"}),
		failing:     f.NewGaugeVec(prometheus.GaugeOpts{Name: "clew_ruler_failing_rules", Help: "Rules whose last evaluation failed or had an incomplete answer, so that their alerts stay as they were, and rules that may miss late spans."}, []string{"tenant"}),
		silent:      f.NewGaugeVec(prometheus.GaugeOpts{Name: "clew_ruler_rules_without_calls", Help: "Rules and SLOs that name an operation, a peer or an environment that has had no calls for a long time, and SLOs that never had a call."}, []string{"tenant"}),
		seconds:     f.NewHistogram(prometheus.HistogramOpts{Name: "clew_ruler_evaluation_seconds", Help: "Duration of one evaluation of a rule or an SLO.", Buckets: prometheus.ExponentialBuckets(0.001, 4, 9)}),
		stale:       f.NewGauge(prometheus.GaugeOpts{Name: "clew_ruler_files_stale", Help: "1 while rule files are invalid and the previous rules are in use."}),

		stored:         f.NewGaugeVec(prometheus.GaugeOpts{Name: "clew_ruler_stored_rules", Help: "Alerts and SLOs that were created in the web app, as this frontend knows them."}, []string{"tenant"}),
		storedChanges:  counter("clew_ruler_stored_rule_changes_total", "Changes of stored rules through this frontend, by action: create, edit or delete.", "tenant", "action"),
		storedFailures: f.NewCounter(prometheus.CounterOpts{Name: "clew_ruler_stored_rule_read_failures_total", Help: "Times that stored rules could not be read. The previous ones stay in use."}),
	}
}
