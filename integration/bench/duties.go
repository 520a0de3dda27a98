package main

import (
	"cmp"
	"context"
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

const (
	// findingsRate is the spans a second of all environments together.
	findingsRate = 50
	// The tenant is young, so that no release looks at steps of an hour. That is where a round has gained the least.
	// findingsLive more are not in blocks yet, which is longer than a round looks back: the seam is no change.
	findingsPast, findingsLive = 100 * time.Minute, 15 * time.Minute
	// findingsAhead is the time that the spans reach into the future, within which the rounds must end.
	findingsAhead              = 4 * time.Minute
	warmRounds, measuredRounds = 3, 15
)

// findingsPart compares the CPU of a round of findings in the background with that of the binary of -against. Both
// servers have the same spans, and run a round each second, at the same time.
func findingsPart(l *lab, out io.Writer) error {
	if l.Against == "" {
		return errors.New("name the binary to compare with: -against BINARY")
	}
	fmt.Fprintf(out, "\nMachine: %s. %d spans a second since %v, without faults.\n\n", host.Describe(l.Dir), findingsRate, findingsPast+findingsLive)
	fmt.Fprint(out, "| environments | CPU-ms of a round |\n|---|---|\n")
	for _, environments := range []int{1, 3} {
		if l.Rows != nil && !l.Rows.MatchString(fmt.Sprint(environments)) {
			continue
		}
		cpu, err := l.roundsSideBySide(environments)
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "| %d | %.0f = %.2f × %.0f |\n", environments, 1000*cpu[0], cpu[0]/cpu[1], 1000*cpu[1])
	}
	return nil
}

// roundsSideBySide returns the CPU seconds of a round, of this binary and of the other.
func (l *lab) roundsSideBySide(environments int) ([]float64, error) {
	binaries, built := []string{l.Binary, l.Against}, time.Now().Add(-findingsLive)
	defer func() { l.Binary = binaries[0] }()
	var servers []*harness.Server
	for _, binary := range binaries {
		l.Binary = binary
		dir, err := l.youngTenant(environments, built)
		if err != nil {
			return nil, err
		}
		s, err := l.NewServer(dir, "findings.history_interval=1s", "limits.findings.retention=336h")
		if err != nil {
			return nil, err
		}
		defer l.Discard(s)
		servers = append(servers, s)
	}
	cpu := make([]float64, len(servers))
	return cpu, inParallel(servers, func(i int, s *harness.Server) error {
		// Each round must find new spans, as it does at the usual interval.
		ctx, stop := context.WithCancel(l.Ctx)
		trickle := harness.Traffic{To: []*harness.Server{s}, Seed: l.Seed, Sequel: 2, Environment: "stage-0", Rate: 5, PerRequest: 5, Spans: 10_000}
		sent := make(chan error, 1)
		go func() {
			_, err := l.Send(ctx, trickle)
			sent <- err
		}()
		var err error
		cpu[i], err = cpuOfRound(ctx, s)
		stop()
		ended := <-sent
		if errors.Is(ended, context.Canceled) {
			return err
		}
		return errors.Join(err, ended)
	})
}

// youngTenant returns a data folder with the spans of some environments. Those before a time are in blocks.
func (l *lab) youngTenant(environments int, built time.Time) (dir string, err error) {
	s, err := l.NewServer("")
	if err != nil {
		return "", err
	}
	defer s.Kill()
	send := func(sequel uint64, from, to time.Time) (err error) {
		t := harness.Traffic{To: []*harness.Server{s}, Sequel: sequel, Window: to.Sub(from), End: to}
		t.Spans = int64(findingsRate*t.Window.Seconds()) / int64(environments)
		for i := 0; i < environments && err == nil; i++ {
			t.Seed, t.Environment = l.Seed+uint64(i), fmt.Sprint("stage-", i)
			_, err = l.Send(l.Ctx, t)
		}
		return err
	}
	return s.DataDir, errors.Join(send(0, built.Add(-findingsPast), built), s.Build(l.Ctx), send(1, built, built.Add(findingsLive+findingsAhead)))
}

// cpuOfRound returns the mean CPU seconds of the rounds after a warm-up.
func cpuOfRound(ctx context.Context, s *harness.Server) (float64, error) {
	var rounds, open float64
	await := func(more float64) (time.Duration, error) {
		wanted := rounds + more
		err := s.WaitFor(ctx, "compute findings", findingsAhead, 2*time.Second, func() bool {
			values, _ := s.Metrics() // a failure counts as no round
			rounds, open = values["clew_frontend_findings_evaluations_total"], values["clew_frontend_findings_open_incidents"]
			return rounds >= wanted
		})
		cpu, failed := host.CPU(s.PID())
		return cpu, errors.Join(err, failed)
	}
	var cpu, at [3]float64
	for i, more := range []float64{0, warmRounds, measuredRounds} {
		used, err := await(more)
		if err != nil {
			return 0, err
		}
		cpu[i], at[i] = used.Seconds(), rounds
	}
	if open > 0 {
		return 0, errors.New("calm spans have an incident: the machine may be too busy")
	}
	return (cpu[2] - cpu[1]) / (at[2] - at[1]), nil
}
