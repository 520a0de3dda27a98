package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/integration/bench/host"
	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/internal/loadgen/drive"
)

// recovery is the time that a server took to recover after kill -9.
type recovery struct {
	spans      int64
	push, read []float64 // seconds since the start of the process
	cpu        float64   // CPU seconds of the last run, until the replay ended
}

// recover fills a WAL, kills the server, and starts new servers on copies of its data directory. They use
// the default settings, so they cut blocks during the replay.
func (l *lab) recover() (*recovery, error) {
	return l.recovery.get(l.newRecovery)
}

func (l *lab) newRecovery() (*recovery, error) {
	s, err := l.NewServer("", harness.HoldBlocks...)
	if err != nil {
		return nil, err
	}
	filled := s.DataDir
	defer func() { l.Discard(s) }()
	known := newKnownSpans()
	rep, err := l.Feed(s, l.Spans*5/2, known.watch)
	if err != nil {
		return nil, err
	}
	if _, files, err := s.BlockBytes(); err != nil {
		return nil, err
	} else if files > 0 {
		return nil, fmt.Errorf("the server wrote %d block files, although it was set to keep all spans in the WAL", files)
	}
	r := &recovery{spans: rep.Spans.Acked}
	s.Kill()
	for n := range l.Runs {
		left := fmt.Sprintf("%s-restart-%d", filled, n)
		if err := os.CopyFS(left, os.DirFS(filled)); err != nil {
			return nil, fmt.Errorf("copy the WAL: %w", err)
		}
		// NewServer waits for the server to respond, but times are measured from the start of the process.
		if s, err = l.NewServer(left); err != nil {
			return nil, err
		}
		pushed := make(chan error, 1)
		var push time.Duration
		go func() {
			err := l.pushOne(s)
			push = time.Since(s.Started)
			pushed <- err
		}()
		err := s.WaitRead(l.Ctx)
		read := time.Since(s.Started)
		if err := errors.Join(err, <-pushed); err != nil {
			return nil, err
		}
		cpu, err := host.CPU(s.PID())
		if err != nil {
			return nil, err
		}
		r.push, r.read, r.cpu = append(r.push, push.Seconds()), append(r.read, read.Seconds()), cpu.Seconds()
		b := &dataset{server: s, truth: known}
		for n := range 20 {
			q := b.byIDJaeger(true)
			body, err := s.Get(q.port, q.path(n), nil)
			if _, err := q.check(n, body, err); err != nil {
				return nil, fmt.Errorf("after replaying the WAL: %w", err)
			}
		}
		if n < l.Runs-1 {
			s.Kill()
		}
	}
	return r, nil
}

// pushOne sends one small request until it is acknowledged.
func (l *lab) pushOne(s *harness.Server) error {
	cfg := loadgen.DefaultConfig()
	cfg.Seed, cfg.Traces, cfg.Origin = l.Seed+1000+uint64(s.Ports[harness.PortOTLPGRPC]), 1, l.Began
	gen, err := loadgen.New(cfg)
	if err != nil {
		return err
	}
	target := &drive.Target{Endpoint: s.Addr(harness.PortOTLPGRPC), Protocol: drive.GRPC, Compression: "none", Timeout: 10 * time.Second, RetryFor: time.Minute}
	meter := drive.NewMeter()
	senders, err := drive.Open(l.Ctx, target, meter, 1, true)
	if err != nil {
		return err
	}
	defer func() { _ = senders[0].Close() }()
	ctx, cancel := context.WithTimeout(l.Ctx, time.Minute)
	defer cancel()
	_, err = drive.Run(ctx, gen, senders, meter, drive.Config{AheadBytes: 1 << 20})
	return err
}

func logPush(l *lab) (measured, error) {
	r, err := l.recover()
	if err != nil {
		return measured{}, err
	}
	return measured{values: r.push, format: "%.2f s", note: fmt.Sprintf("%d spans", r.spans)}, nil
}

func logSearch(l *lab) (measured, error) {
	r, err := l.recover()
	if err != nil {
		return measured{}, err
	}
	return measured{values: r.read, format: "%.2f s", note: fmt.Sprintf("%.2f CPU-s", r.cpu)}, nil
}
