package atscale

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/frontend/remotewrite"
	"github.com/clewtrace/clew/frontend/ruler"
	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// duties is a frontend with the real ruler and the real remote write, whose queries go to modelled queriers.
type duties struct {
	w          *world
	queriers   *queriers
	objectives int
	metrics    *prometheus.Registry
	pass       func(time.Duration) // lets the time of a phase pass

	// Sampled every 5 s.
	sampleDelay durations // how long the oldest unsent sample of span metrics has been due
	ruleDelay   durations // how long the oldest result of a rule or an objective's last minute has been due

	mu       sync.Mutex
	recorded map[string]time.Time // the time of the newest sample, by series
}

// receiver is a remote write receiver that accepts everything.
type receiver struct{}

func (receiver) RoundTrip(r *http.Request) (*http.Response, error) {
	defer r.Body.Close()
	if !sleep(r.Context(), latency) {
		return nil, r.Context().Err()
	}
	return &http.Response{StatusCode: http.StatusNoContent, Body: io.NopCloser(strings.NewReader(""))}, nil
}

// knownTenants lists the tenants without a delay. duty.Runner holds a mutex meanwhile, and the virtual clock
// stands still while a goroutine waits for one.
type knownTenants struct{ backend.Store }

func (knownTenants) Folders(context.Context, string) ([]string, error) {
	return []string{string(big)}, nil
}

func (w *world) writeFile(name, text string) string {
	path := filepath.Join(w.t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		w.t.Fatal(err)
	}
	return path
}

func (w *world) remoteWrite(cfg remotewrite.Config, q *queriers, runner *duty.Runner, reg prometheus.Registerer) *remotewrite.Writer {
	cfg.File = w.writeFile("targets.yaml", fmt.Sprintf("targets:\n- {name: prometheus, endpoint: 'http://receiver.invalid/write', version: 1, tenants: [%s]}\n", big))
	return must(remotewrite.New(cfg, remotewrite.Options{Source: q, Duties: runner, Limits: must(limits.New(limits.DefaultConfig(), limits.Options{})).Of,
		Multitenancy: true, Transport: receiver{}, Registerer: reg}))
}

// ageRemoteWrite is a setup.before. It leaves a state of remote write that checks all of remote_write.max_lateness
// for late spans, as it does after three days.
func ageRemoteWrite(w *world) {
	cfg := remotewrite.DefaultConfig()
	cfg.MaxBacklog = time.Minute
	end := time.Now().Add(cfg.MaxLateness)
	for _, at := range []time.Time{time.Now(), end.Add(-time.Minute)} {
		time.Sleep(time.Until(at))
		ctx, stop := context.WithTimeout(w.ctx, time.Minute)
		w.remoteWrite(cfg, new(queriers), duty.New(duty.Options{Store: w.server.instantClient()}), nil).Run(ctx)
		stop()
	}
}

// rules returns a rule file with objectives of 30 days, half of them with a latency threshold, and four rules.
func rules(objectives int) string {
	text := `groups:
- name: errors
  rules:
  - {record: 'service:calls:rate5m', expr: 'sum by (service) (rate(traces_spanmetrics_calls_total[5m]))'}
  - {alert: Quiet, expr: 'service:calls:rate5m < 1'}
- name: others
  rules:
  - {record: 'client:calls:rate5m', expr: 'sum by (client) (rate(traces_service_graph_request_total[5m]))'}
  - {alert: Throttled, expr: '{ span.http.response.status_code = 429 } | count_over_time() by (resource.service.name) > 100', range: 5m}
objectives:
`
	for n := range objectives {
		text += fmt.Sprintf("- {service: %s, target: 99.9%%%s}\n", serviceName(n), []string{"", ", faster_than: 300ms"}[n%2])
	}
	return text
}

// startDuties starts a frontend whose objectives are new, and queriers whose caches are empty.
func (w *world) startDuties(queriersCount, objectives int) *duties {
	p := w.start("frontend", ring.Frontend)
	d := &duties{w: w, pass: w.run, objectives: objectives, metrics: prometheus.NewRegistry(), recorded: map[string]time.Time{},
		queriers: &queriers{p: w.start("querier", ring.Querier), count: queriersCount, cpu: make(chan struct{}, 1)}}
	runner := duty.New(duty.Options{Store: knownTenants{p.store}, Owns: func(id tenant.ID) bool { return p.owns(string(id)) }})
	writer := w.remoteWrite(remotewrite.DefaultConfig(), d.queriers, runner, d.metrics)
	cfg := ruler.DefaultConfig()
	cfg.Path = w.t.TempDir()
	if err := os.Rename(filepath.Dir(w.writeFile("rules.yaml", rules(objectives))), filepath.Join(cfg.Path, string(big))); err != nil {
		w.t.Fatal(err)
	}
	r := must(ruler.New(cfg, ruler.Options{Querier: d.queriers, PromQL: promeval.DefaultConfig(), Store: p.store, Multitenancy: true, Registerer: d.metrics,
		Limits: must(limits.New(limits.DefaultConfig(), limits.Options{})),
		Record: func(ctx context.Context, id tenant.ID, samples duty.Recorded) bool {
			d.noteRecorded(samples)
			return writer.Record(ctx, id, samples)
		}}))
	p.spawn(writer.Run)
	p.spawn(func(ctx context.Context) { r.Run(ctx, runner) })
	p.spawn(d.sample)
	return d
}

// noteRecorded keeps the time of each recording rule, of each objective's burn rate over 5 minutes, and of each
// objective's budget. An objective sends only series that are exact.
func (d *duties) noteRecorded(samples duty.Recorded) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range samples.Samples {
		if window := s.Labels["window"]; window == "" || window == "5m" {
			key := s.Labels["__name__"] + " " + s.Labels["objective"]
			if samples.Time.After(d.recorded[key]) {
				d.recorded[key] = samples.Time
			}
		}
	}
}

// status returns how long the oldest recent result has been due, and how many objectives know their budget.
func (d *duties) status(began time.Time) (delay time.Duration, budgets int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	const recordingRules = 2
	known := 0
	for key, at := range d.recorded {
		if strings.HasPrefix(key, rulefile.MetricBudgetLeft) {
			budgets++
		} else {
			known, delay = known+1, max(delay, time.Since(at.Add(time.Minute+ruler.DefaultConfig().QueryOffset)))
		}
	}
	if known < d.objectives+recordingRules {
		delay = time.Since(began)
	}
	return delay, budgets
}

const sampleEvery = 5 * time.Second

func (d *duties) sample(ctx context.Context) {
	for began := time.Now(); sleep(ctx, sampleEvery); {
		delay, _ := d.status(began)
		d.ruleDelay.add(delay)
		if reached := d.metric("clew_remote_write_reached_timestamp_seconds"); reached > 0 {
			d.sampleDelay.add(max(time.Since(time.Unix(int64(reached), 0).Add(time.Minute)), 0))
		}
	}
}

// metric returns the sum of a counter's or a gauge's series.
func (d *duties) metric(name string) (sum float64) {
	for _, f := range must(d.metrics.Gather()) {
		for _, m := range f.GetMetric() {
			if f.GetName() == name {
				sum += m.GetCounter().GetValue() + m.GetGauge().GetValue()
			}
		}
	}
	return sum
}

// check lets time pass, reports on it, and fails the test if results were due for longer than a limit.
func (d *duties) check(phase string, took, ruleLimit, sampleLimit time.Duration) {
	w := d.w
	w.t.Helper()
	d.ruleDelay.reset()
	d.sampleDelay.reset()
	missed, cpu, reads := d.metric("clew_ruler_missed_evaluations_total"), d.queriers.cpuTime.Load(), d.queriers.reads.Load()
	d.pass(took)
	missed = d.metric("clew_ruler_missed_evaluations_total") - missed
	_, budgets := d.status(time.Now())
	w.report(phase+": delay of rules and objectives", "%s; %.0f evaluations missed; %d of %d objectives have counted their whole window", &d.ruleDelay, missed, budgets, d.objectives)
	w.report(phase+": delay of remote write", "%s; %.0f series", &d.sampleDelay, d.metric("clew_remote_write_series"))
	w.report(phase+": queriers", "%.1f of %d cores, %.0f reads per second", float64(d.queriers.cpuTime.Load()-cpu)/float64(took), d.queriers.count*coresEach, float64(d.queriers.reads.Load()-reads)/took.Seconds())
	if d.ruleDelay.quantile(1) > ruleLimit || missed > 0 {
		w.t.Errorf("%s: rules do not keep up: %s; %.0f evaluations were missed", phase, &d.ruleDelay, missed)
	}
	if d.sampleDelay.count() == 0 || d.sampleDelay.quantile(1) > sampleLimit {
		w.t.Errorf("%s: remote write does not keep up: %s", phase, &d.sampleDelay)
	}
}

// awaitBudgets lets time pass until every objective knows its budget, and fails the test if that takes longer than a
// limit.
func (d *duties) awaitBudgets(began time.Time, limit time.Duration) {
	d.w.t.Helper()
	for time.Since(began) < limit {
		if _, budgets := d.status(began); budgets == d.objectives {
			d.w.report("objectives with a latency threshold", "counted after %s", time.Since(began).Round(time.Minute))
			return
		}
		d.pass(10 * time.Minute)
	}
	d.w.t.Errorf("some objectives have not counted their whole window after %s", limit)
}

// Limits for the delay of rules and of remote write. Samples wait while remote write checks three days for late
// spans. They keep their times, so they are only late.
const (
	warmRules, warmSamples = time.Minute, 2 * time.Minute
	coldRules, coldSamples = 3 * time.Minute, 5 * time.Minute
)

// The queriers are the recommended ones, two for each 250,000 spans per second. The short test has a quarter of
// the spans, and so the same work for each querier.
func TestRulesAndRemoteWriteKeepUp(t *testing.T) {
	effort.Require(t, effort.Full)
	s := setup{spansPerSecond: 250_000, days: 14, before: ageRemoteWrite}
	if full() {
		s.spansPerSecond = 1e6
	}
	const objectives = 20
	simulate(t, s, func(w *world) {
		w.startHourlyBlocks()
		began := time.Now()
		d := w.startDuties(int(s.spansPerSecond/125_000), objectives)
		d.check("new objectives and empty caches", lasting(6*time.Minute, 70*time.Minute), coldRules, coldSamples)
		if !full() {
			return
		}
		if _, budgets := d.status(time.Now()); budgets < objectives/2 { // deciding the calls near a threshold takes longer
			t.Errorf("%d of %d objectives have counted their whole window", budgets, objectives)
		}
		d.check("steady", 2*time.Hour, warmRules, warmSamples)
		d.queriers.restart()
		d.check("after a restart of all queriers", 30*time.Minute, coldRules, coldSamples)
		d.awaitBudgets(began, 12*time.Hour)
	})
}

func TestRulesAndRemoteWriteAtTenMillion(t *testing.T) {
	effort.Require(t, effort.Soak)
	simulate(t, setup{spansPerSecond: 10e6, days: 14, before: ageRemoteWrite}, func(w *world) {
		w.startHourlyBlocks()
		w.startDuties(80, 20).check("new objectives and empty caches", 10*time.Minute, coldRules, coldSamples)
	})
}
