package verify

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// Metrics are the metrics of a continuously running Verifier.
type Metrics struct {
	checks  *prometheus.CounterVec
	seconds *prometheus.HistogramVec
	good    prometheus.Gauge
	rounds  prometheus.Gauge
}

// NewMetrics returns metrics that are registered with reg.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	f := promauto.With(reg)
	return &Metrics{
		checks:  f.NewCounterVec(prometheus.CounterOpts{Name: "clew_verify_checks_total", Help: "Checks by type and result: right, late (right after a retry), incomplete (and the response says so), failed (the request failed) or wrong."}, []string{"check", "result"}),
		seconds: f.NewHistogramVec(prometheus.HistogramOpts{Name: "clew_verify_check_seconds", Help: "Duration of a check, including its retries.", Buckets: prometheus.ExponentialBuckets(0.002, 2, 14)}, []string{"check"}),
		good:    f.NewGauge(prometheus.GaugeOpts{Name: "clew_verify_last_good_timestamp_seconds", Help: "When all checks last passed."}),
		rounds:  f.NewGauge(prometheus.GaugeOpts{Name: "clew_verify_remembered_rounds", Help: "Earlier rounds that are kept to be checked again."}),
	}
}

func (m *Metrics) observe(c *Check) {
	m.checks.WithLabelValues(c.Check, string(c.Result)).Inc()
	m.seconds.WithLabelValues(c.Check).Observe(c.Seconds)
}

// Run writes and checks a new round at the interval every, until ctx is done. Each time it also checks a
// random earlier round that is at most keep old, because spans move from memory to blocks and from block
// to block.
func (v *Verifier) Run(ctx context.Context, every, keep time.Duration, m *Metrics, log *slog.Logger) {
	var before []Round
	bad := map[string]bool{} // the kinds of checks that failed last time
	ticks := time.NewTicker(every)
	defer ticks.Stop()
	for first := true; ; first = false {
		r := NewRound()
		write := v.Write(ctx, r)
		checks := []Check{write}
		if write.Result.Good() {
			checks = append(checks, v.Read(ctx, r).Checks...)
		}
		for len(before) > 0 && time.Since(before[0].At) > keep {
			before = before[1:]
		}
		if len(before) > 0 {
			checks = append(checks, v.Read(ctx, before[rand.IntN(len(before))]).Checks...)
		}
		if ctx.Err() != nil {
			return
		}
		if write.Result.Good() {
			before = append(before, r)
		}
		m.rounds.Set(float64(len(before)))
		now := map[string]bool{}
		for i := range checks {
			c := &checks[i]
			m.observe(c)
			if c.Result.Good() {
				continue
			}
			now[c.Check] = true
			if !bad[c.Check] || c.Result == Wrong {
				log.Error("check "+string(c.Result), "check", c.Check, "about", c.About, "tries", c.Tries, "seconds", c.Seconds, "differs", strings.Join(c.Differs, "; "))
			}
		}
		if len(now) == 0 {
			m.good.SetToCurrentTime()
		}
		if len(now) == 0 && (first || len(bad) > 0) {
			log.Info("all written traces were read back correctly", "checks", len(checks))
		}
		bad = now
		select {
		case <-ctx.Done():
			return
		case <-ticks.C:
		}
	}
}
