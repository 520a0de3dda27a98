package manifest

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/tenant"
)

type metrics struct {
	reads, swaps, refusals, forwards *prometheus.CounterVec
	version, rootBytes, intervals    *prometheus.GaugeVec
	listMode                         prometheus.Gauge
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	counter := func(name, help string, label string) *prometheus.CounterVec {
		return f.NewCounterVec(prometheus.CounterOpts{Name: "clew_storage_manifest_" + name, Help: help}, []string{label})
	}
	gauge := func(name, help string) *prometheus.GaugeVec {
		return f.NewGaugeVec(prometheus.GaugeOpts{Name: "clew_storage_manifest_" + name, Help: help}, []string{"tenant"})
	}
	m := &metrics{
		reads:     counter("reads_total", "Reads of a manifest from the store, by result (changed, unchanged, failed).", "result"),
		swaps:     counter("swaps_total", "Compare-and-swap updates of a manifest, by result (done, conflict, unknown). Conflicts and unknown outcomes are retried.", "result"),
		refusals:  counter("refused_total", "Manifest changes that were refused, by reason (covered, aborted, other).", "reason"),
		forwards:  counter("forwards_total", "Requests that forward a busy tenant's manifest changes to its committer, by result (done, failed). After a failure, this process writes the changes itself.", "result"),
		version:   gauge("version", "Newest manifest version that this process knows."),
		rootBytes: gauge("root_bytes", "Size of the manifest's root object, which every update rewrites."),
		intervals: gauge("coverage_intervals", "Intervals of portions in the manifest's coverage. More than 10,000 suggest that blocks are built out of order or that portions are lost."),
	}
	m.listMode = f.NewGauge(prometheus.GaugeOpts{Name: "clew_storage_manifest_list_mode", Help: "1 if the store has no conditional writes, so that each manifest version is a separate object (LIST mode)."})
	return m
}

func (m *metrics) read(err error) {
	result := "changed"
	if errors.Is(err, backend.ErrNotModified) {
		result = "unchanged"
	} else if err != nil {
		result = "failed"
	}
	m.reads.WithLabelValues(result).Inc()
}

func (m *metrics) swap(err error) {
	result := "done"
	if errors.Is(err, backend.ErrConflict) {
		result = "conflict"
	} else if err != nil {
		result = "unknown"
	}
	m.swaps.WithLabelValues(result).Inc()
}

func (m *metrics) forwarded(err error) {
	result := "done"
	if err != nil {
		result = "failed"
	}
	m.forwards.WithLabelValues(result).Inc()
}

func (m *metrics) refused(err error) {
	switch {
	case errors.Is(err, ErrCovered):
		m.refusals.WithLabelValues("covered").Inc()
	case errors.Is(err, ErrAborted):
		m.refusals.WithLabelValues("aborted").Inc()
	case errors.Is(err, ErrRefused):
		m.refusals.WithLabelValues("other").Inc()
	}
}

// manyIntervals is the threshold for a warning. Coverage has few intervals as long as blocks contain
// contiguous runs of portions.
const manyIntervals = 10_000

func intervals(s *State) (n int) {
	for i := range s.Coverage {
		n += len(s.Coverage[i].Intervals)
	}
	return n
}

// observe updates the metrics for a new version.
func (m *Manifests) observe(id tenant.ID, old, s *State) {
	n := intervals(s)
	if n > manyIntervals && intervals(old) <= manyIntervals {
		m.log.Warn("the manifest's coverage is highly fragmented: check that distributors can reach all ingesters", "tenant", id, "intervals", n)
	}
	m.m.version.WithLabelValues(string(id)).Set(float64(s.Version))
	m.m.rootBytes.WithLabelValues(string(id)).Set(float64(s.rootBytes))
	m.m.intervals.WithLabelValues(string(id)).Set(float64(n))
}
