// Package background measures what findings cost a process that nobody asks for them.
package background

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/integration/bench/host"
	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/internal/wait"
)

const (
	// rate is the spans a second of each environment.
	rate = 40
	// The tenant is young, so that no release looks at steps of an hour. That is where a round has gained the least.
	past = 2 * time.Hour
	// loading is the time for storing the past. Its spans reach that far into the future, so they leave no gap.
	loading = 3 * time.Minute
	// The window has four rounds at the longest default interval. It has the whole of theFault, and the time in
	// which its incident gets its final form.
	warmUp, window = 3 * time.Minute, 20 * time.Minute
	theFault       = "errors service=payment share=0.8 from=4m until=10m"
)

// measured is a server with its result.
type measured struct {
	*harness.Server
	environments int
	cpu          float64 // in the window
}

// Run compares the CPU of findings in the background with that of the binary of -against, at the default
// intervals. All servers get their spans at the same time. Those that compute no findings show what to subtract.
// Against release 0.6.0, no ratio may exceed 1.
func Run(l *harness.Rig, out io.Writer) error {
	if l.Against == "" {
		return errors.New("name the binary to compare with: -against BINARY")
	}
	alertmanager := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer alertmanager.Close()
	const kept = "limits.findings.retention=336h"
	names := []string{"off", "recorded", "with notifications"}
	modes := [][]string{{"limits.findings.retention=0s"}, {kept}, {kept, "limits.findings.notify=true", "ruler.alertmanager.urls=[" + alertmanager.URL + "]"}}

	binaries, origin := []string{l.Binary, l.Against}, time.Now().Add(loading)
	defer func() { l.Binary = binaries[0] }()
	var all []*measured
	for _, environments := range []int{1, 3} {
		var dirs []string
		for _, l.Binary = range binaries {
			first, err := youngTenant(l, environments, origin)
			if err != nil {
				return err
			}
			defer l.Discard(first)
			dirs = append(dirs, first.DataDir)
		}
		// The first round comes some minutes after a start, and costs the most. Both binaries start together, so that
		// the window has it for both or for neither.
		for i, dir := range dirs {
			l.Binary = binaries[i]
			servers, err := startOnCopies(l, dir, modes)
			for _, s := range servers {
				defer l.Discard(s)
				all = append(all, &measured{Server: s, environments: environments})
			}
			if err != nil {
				return err
			}
		}
	}
	if time.Now().After(origin) {
		return fmt.Errorf("storing the spans took more than %v: the machine is too busy", loading)
	}
	time.Sleep(time.Until(origin))
	fault, err := loadgen.ParseFault(theFault, origin)
	if err != nil {
		return err
	}
	jobs, ctx := errgroup.WithContext(l.Ctx)
	for _, m := range all {
		jobs.Go(func() error { return m.measure(ctx) })
		for n := range m.environments {
			jobs.Go(func() error { return m.send(ctx, l, n, fault) })
		}
	}
	if err := jobs.Wait(); err != nil {
		return err
	}

	fmt.Fprintf(out, "\nMachine: %s. %d spans a second in each environment since %v, and a fault in one of them.\n\n", host.Describe(l.Dir), rate, past)
	fmt.Fprintf(out, "| environments | findings | CPU-s in %v |\n|---|---|---|\n", window)
	for both := range slices.Chunk(all, 2*len(modes)) {
		own, other := both[:len(modes)], both[len(modes):]
		for mode := 1; mode < len(modes); mode++ {
			if err := own[mode].checkIncident(); err != nil {
				return err
			}
			now, before := own[mode].cpu-own[0].cpu, other[mode].cpu-other[0].cpu
			fmt.Fprintf(out, "| %d | %s | %.1f = %.2f × %.1f |\n", own[0].environments, names[mode], now, now/before, before)
		}
	}
	return nil
}

// youngTenant returns a server that has ended. Its blocks have the spans of some environments up to a time.
func youngTenant(l *harness.Rig, environments int, end time.Time) (*harness.Server, error) {
	s, err := l.NewServer("")
	if err != nil {
		return nil, err
	}
	defer s.Kill()
	for n := range environments {
		t := trafficOf(l, s, n)
		t.Window, t.End, t.Spans = past, end, int64(rate*past.Seconds())
		if _, err := l.Send(l.Ctx, t); err != nil {
			return nil, err
		}
	}
	return s, s.Build(l.Ctx)
}

// startOnCopies starts a server for each list of settings, on a copy of a data folder.
func startOnCopies(l *harness.Rig, data string, settings [][]string) (servers []*harness.Server, err error) {
	for n, some := range settings {
		dir := fmt.Sprintf("%s-%d", data, n)
		if err := os.CopyFS(dir, os.DirFS(data)); err != nil {
			return servers, err
		}
		s, err := l.NewServer(dir, some...)
		if err != nil {
			return servers, err
		}
		servers = append(servers, s)
	}
	return servers, nil
}

// trafficOf returns what all spans of an environment have in common.
func trafficOf(l *harness.Rig, to *harness.Server, environment int) harness.Traffic {
	return harness.Traffic{To: []*harness.Server{to}, Seed: l.Seed + uint64(environment), Environment: fmt.Sprint("stage-", environment)}
}

// send sends the spans of an environment as they end. Only the first environment has the fault.
func (m *measured) send(ctx context.Context, l *harness.Rig, environment int, fault loadgen.Fault) error {
	t := trafficOf(l, m.Server, environment)
	t.Sequel, t.Rate = 1, rate
	t.BatchTimeout = 5 * time.Second // as in the SDKs
	t.Spans = int64(rate * (warmUp + window + time.Minute).Seconds())
	if environment == 0 {
		t.Faults = []loadgen.Fault{fault}
	}
	_, err := l.Send(ctx, t)
	return err
}

// measure sets m.cpu.
func (m *measured) measure(ctx context.Context) error {
	var cpu [2]time.Duration
	for i, pause := range []time.Duration{warmUp, window} {
		if !wait.Sleep(ctx, pause) {
			return ctx.Err()
		}
		used, err := host.CPU(m.PID())
		if err != nil {
			return err
		}
		cpu[i] = used
	}
	m.cpu = (cpu[1] - cpu[0]).Seconds()
	return nil
}

// checkIncident fails unless the background has recorded the fault.
func (m *measured) checkIncident() error {
	answer, err := m.Get(harness.PortJaeger, "/api/clew/incidents?service=payment", nil)
	if err != nil {
		return err
	}
	if !bytes.Contains(answer, []byte(`"kind":"errors"`)) || bytes.Contains(answer, []byte(`"onDemand"`)) {
		return fmt.Errorf("the fault was not recorded: %.300s", answer)
	}
	return nil
}
