package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/integration/bench/host"
)

const (
	dutiesRate = steadyRate // spans a second
	// When the measurement begins, dutiesPast of spans are in blocks and more have been arriving for
	// dutiesBefore. By then traces continue across blocks, as they do in the steady state. dutiesWindow is
	// twice ingester.block.max_age, and includes two checks for late spans.
	dutiesPast, dutiesBefore, dutiesWindow = 6 * time.Minute, 6 * time.Minute, 10 * time.Minute
)

// dutiesRules are typical rules of a small team.
const dutiesRules = `
objectives:
  - {service: checkout, target: 99.9%, faster_than: 300ms}
  - {service: storefront, target: 99.5%}
groups:
  - name: shop
    rules:
      - record: service:errors:ratio5m
        expr: sum by (service) (rate(traces_spanmetrics_calls_total{status_code="STATUS_CODE_ERROR"}[5m])) / sum by (service) (rate(traces_spanmetrics_calls_total[5m]))
      - {alert: ManyErrors, expr: "service:errors:ratio5m > 0.05", for: 10m}
      - alert: Slow
        expr: histogram_quantile(0.95, sum by (service, le) (rate(traces_spanmetrics_latency_bucket{span_kind="SPAN_KIND_SERVER"}[5m]))) > 1
      - alert: Throttled
        expr: '{ span.http.response.status_code = 429 } | count_over_time() by (resource.service.name) > 100'
`

// dutiesCPU sends the same spans to several servers at the same time, with and without remote write and
// rules. Other load on the machine therefore affects all of them equally.
func dutiesCPU(l *lab, out io.Writer) error {
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("X-Prometheus-Remote-Write-Samples-Written", "2000")
		w.WriteHeader(http.StatusNoContent)
	}))
	defer receiver.Close()
	targets, rules := filepath.Join(l.Dir, "remote-write.yaml"), filepath.Join(l.Dir, "rules.yaml")
	if err := errors.Join(os.WriteFile(targets, fmt.Appendf(nil, "targets: [{name: bench, endpoint: %q}]", receiver.URL), 0o600), os.WriteFile(rules, []byte(dutiesRules), 0o600)); err != nil {
		return err
	}
	writes := "remote_write.file=" + targets
	names := []string{"ingest alone", "… once more, which shows the noise", "with remote write", "… from the rollups of blocks (`remote_write.delay=7m`)", "with remote write, 2 objectives and 4 rules"}
	cpu, last, err := l.sideBySide(nil, nil, []string{writes}, []string{writes, "remote_write.delay=7m"}, []string{writes, "ruler.path=" + rules, "ruler.alertmanager.urls=[" + receiver.URL + "]"})
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "| %d spans a second, %.0f series | CPU-s per million spans | overhead |\n|---|---|---|\n", dutiesRate, last["clew_remote_write_series"])
	for i, name := range names {
		fmt.Fprintf(out, "| %s | %.2f | %.1f %% |\n", name, cpu[i]*1e6/(dutiesRate*dutiesWindow.Seconds()), 100*(cpu[i]/cpu[0]-1))
	}
	for _, name := range []string{"clew_remote_write_samples_total", "clew_ruler_evaluations_total"} {
		if last[name] == 0 {
			return fmt.Errorf("%s is 0: see the log of the last server, with -keep", name)
		}
	}
	for _, name := range []string{"clew_remote_write_failures_total", "clew_ruler_failing_rules"} {
		if last[name] > 0 {
			return fmt.Errorf("%s is %v: see the log of the last server, with -keep", name, last[name])
		}
	}
	return nil
}

// sideBySide runs one server per list of settings. It returns the CPU seconds of each, and the metrics of
// the last.
func (l *lab) sideBySide(settings ...[]string) (cpu []float64, last map[string]float64, err error) {
	var servers []*harness.Server
	for _, some := range settings {
		s, err := l.NewServer("", some...)
		if err != nil {
			return nil, nil, err
		}
		defer l.Discard(s)
		if err := s.WaitRead(l.Ctx); err != nil {
			return nil, nil, err
		}
		servers = append(servers, s)
	}
	// Start each phase on all servers together. Otherwise they drift apart, and see different machine
	// load.
	end := time.Now()
	err = inParallel(servers, func(_ int, s *harness.Server) error {
		if _, err := l.Send(l.Ctx, harness.Traffic{To: []*harness.Server{s}, Seed: l.Seed + 2, Spans: int64(dutiesRate * dutiesPast.Seconds()), Window: dutiesPast, End: end}); err != nil {
			return err
		}
		return s.Build(l.Ctx)
	})
	if err != nil {
		return nil, nil, err
	}
	cpu = make([]float64, len(servers))
	err = inParallel(servers, func(i int, s *harness.Server) (err error) {
		cpu[i], err = l.cpuInWindow(s)
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	last, err = servers[len(servers)-1].Metrics()
	return cpu, last, err
}

// inParallel calls do for all items concurrently.
func inParallel[T any](items []T, do func(i int, item T) error) error {
	errs := make([]error, len(items))
	var wg sync.WaitGroup
	for i, item := range items {
		wg.Go(func() { errs[i] = do(i, item) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// cpuInWindow returns the CPU seconds that a server uses during dutiesWindow. The warm-up and the window
// are one stream of spans, because the generator sends all late spans at once when a stream ends.
func (l *lab) cpuInWindow(s *harness.Server) (seconds float64, err error) {
	var before time.Duration
	read := make(chan error, 1)
	timer := time.AfterFunc(dutiesBefore, func() {
		var err error
		before, err = host.CPU(s.PID())
		read <- err
	})
	_, err = l.Send(l.Ctx, harness.Traffic{To: []*harness.Server{s}, Seed: l.Seed, Spans: int64(dutiesRate * (dutiesBefore + dutiesWindow).Seconds()), Rate: dutiesRate})
	if timer.Stop() {
		return 0, cmp.Or(err, errors.New("the spans were sent before the measuring began"))
	}
	if err = errors.Join(err, <-read); err != nil {
		return 0, err
	}
	after, err := host.CPU(s.PID())
	return (after - before).Seconds(), err
}
