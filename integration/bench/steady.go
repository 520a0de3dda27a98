package main

import (
	"bytes"
	"fmt"
	"os/exec"
	"syscall"
	"time"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/integration/bench/host"
)

// The load of a typical server.
const (
	steadyRate    = 3000 // spans a second
	steadyRequest = 300  // spans
	steadyVerify  = 10 * time.Second
	// steadyWindow is the length of the measurement. steadyBefore is the age of the live columns when it
	// begins, which is their average age: half of ingester.block.max_age.
	steadyWindow = time.Minute
	steadyBefore = 150 * time.Second
)

// steadyCPU measures a server's CPU use at a low rate, where the costs of requests, timers and queries of
// live spans matter. It represents hours of operation, except for compaction. Building the final block
// counts in proportion to the spans that arrived during the measurement.
func steadyCPU(l *lab) (measured, error) {
	s, err := l.NewServer("", "self_tracing.enabled=true", "ingester.block.max_age=1h")
	if err != nil {
		return measured{}, err
	}
	defer l.Discard(s)
	if err := s.WaitRead(l.Ctx); err != nil {
		return measured{}, err
	}
	before := int64(steadyRate * steadyBefore.Seconds())
	steady := harness.Traffic{To: []*harness.Server{s}, Seed: l.Seed, Spans: before, Window: steadyBefore, End: time.Now(), PerRequest: steadyRequest}
	if _, err := l.Send(l.Ctx, steady); err != nil {
		return measured{}, err
	}
	stop, err := l.verify(s)
	if err != nil {
		return measured{}, err
	}
	cpu := [3]time.Duration{}
	if cpu[0], err = host.CPU(s.PID()); err != nil {
		return measured{}, err
	}
	steady.Seed, steady.Spans = l.Seed+1, int64(steadyRate*steadyWindow.Seconds())
	steady.Window, steady.Rate = 0, steadyRate
	rep, err := l.Send(l.Ctx, steady)
	if err == nil {
		cpu[1], err = host.CPU(s.PID())
	}
	if err := stop(err); err != nil {
		return measured{}, err
	}
	if err := s.Build(l.Ctx); err != nil {
		return measured{}, err
	}
	if cpu[2], err = host.CPU(s.PID()); err != nil {
		return measured{}, err
	}
	acked := float64(rep.Spans.Acked)
	taken, built := (cpu[1] - cpu[0]).Seconds(), (cpu[2]-cpu[1]).Seconds()*acked/(acked+float64(before))
	return measured{values: []float64{(taken + built) * 1e6 / acked}, format: "%.1f CPU-s",
		note: fmt.Sprintf("%.1f %% of a core, of which %.1f %% build blocks; ack p50 %.1f ms, p99 %.1f ms",
			100*(taken+built)/rep.Seconds, 100*built/rep.Seconds, rep.AckMS.P50, rep.AckMS.P99)}, nil
}

// verify runs clew verify against a server until stop is called. stop returns its argument if that is not
// nil, and otherwise the result of the command.
func (l *lab) verify(s *harness.Server) (stop func(err error) error, err error) {
	cmd := exec.CommandContext(l.Ctx, l.Binary, "verify", "--otlp-url", s.Addr(harness.PortOTLPGRPC), "--url", s.URL(harness.PortTempo, ""), "--every", steadyVerify.String(), "--listen", "")
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start clew verify: %w", err)
	}
	return func(err error) error {
		_ = cmd.Process.Signal(syscall.SIGTERM) // fails only if the process has already exited
		ended := cmd.Wait()
		if err != nil {
			return err
		}
		if ended != nil {
			return fmt.Errorf("clew verify: %w: %s", ended, harness.FirstLine(out.String()))
		}
		return nil
	}, nil
}
