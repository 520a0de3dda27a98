// Package harness starts clew processes for the benchmarks, sends them traffic, and times their answers.
package harness

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"time"

	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/internal/loadgen/drive"
)

// Rig starts the servers of one binary, and sends them traffic.
type Rig struct {
	*Options
	Ctx    context.Context
	Dir    string
	Binary string
	Began  time.Time
	Log    io.Writer
	Count  int // servers started so far, for unique names
}

func (r *Rig) Progress(format string, args ...any) {
	fmt.Fprintf(r.Log, "  %6.1fs "+format+"\n", append([]any{time.Since(r.Began).Seconds()}, args...)...)
}

// NewServer starts a server on an empty data folder, or on dataDir if it is
// given, and waits until it answers.
func (r *Rig) NewServer(dataDir string, settings ...string) (*Server, error) {
	r.Count++
	if dataDir == "" {
		dataDir = filepath.Join(r.Dir, fmt.Sprintf("data-%d", r.Count))
	}
	all := append(append(append([]string(nil), BaseSettings...), settings...), r.Settings...)
	s, err := Start(r.Binary, dataDir, filepath.Join(r.Dir, fmt.Sprintf("server-%d.log", r.Count)), all...)
	if err != nil {
		return nil, err
	}
	if err := s.waitUp(r.Ctx); err != nil {
		s.Kill()
		return nil, err
	}
	return s, nil
}

// Discard ends a server and removes its data.
func (r *Rig) Discard(s *Server) {
	s.Kill()
	if !r.Keep {
		// Anything left is removed with the benchmark's directory.
		_ = os.RemoveAll(s.DataDir)
	}
}

// Traffic describes the load that is sent to servers. By default it is 500 spans per request on 4
// connections, encoded in advance.
type Traffic struct {
	To    []*Server
	Seed  uint64
	Spans int64
	Rate  float64 // spans per second; 0 means as fast as possible
	// PerRequest is how many spans a full request has, 500 if it is 0.
	PerRequest int
	// BatchTimeout, if set, is how long a request waits to become full. At a low rate that would take minutes.
	BatchTimeout time.Duration
	Watch        func(*loadgen.Span)
	// Whole disables traces in which some spans arrive minutes late.
	Whole bool
	// Port receives the spans, and defaults to PortOTLPGRPC. Headers are sent with each request.
	Port    Port
	Headers map[string]string
	// Window, if set, spreads the spans over that duration, up to End.
	Window time.Duration
	End    time.Time
	// Fleet retries some requests and pauses some traces, as real fleets do.
	Fleet bool
	// System is the simulated system. The zero value means the shop.
	System loadgen.Fleet
	// IDsInNames is the share of spans with an ID in their name.
	IDsInNames float64
	// Environment is that of all services, or production if it is empty.
	Environment string
	// Sequel and Faults are as in loadgen.Config.
	Sequel uint64
	Faults []loadgen.Fault
	// Wrap, if set, is applied to each connection.
	Wrap func(drive.Sender) drive.Sender
}

// The fractions of retried requests and paused traces in fleet traffic.
const (
	retriedShare = 0.01
	pausedShare  = 0.001
)

// Feed sends spans as fast as possible. Their timestamps end at the start of the benchmark.
func (r *Rig) Feed(s *Server, spans int64, watch func(*loadgen.Span)) (*drive.Report, error) {
	return r.Send(r.Ctx, Traffic{To: []*Server{s}, Seed: r.Seed, Spans: spans, Watch: watch})
}

// Config returns the generator configuration for the traffic.
func (r *Rig) Config(t *Traffic) loadgen.Config {
	cfg := loadgen.DefaultConfig()
	cfg.Seed, cfg.Spans, cfg.Watch = t.Seed, t.Spans, t.Watch
	cfg.Environment, cfg.Sequel, cfg.Faults = t.Environment, t.Sequel, t.Faults
	cfg.Fleet = t.System
	cfg.BatchTimeout = t.BatchTimeout
	if t.IDsInNames > 0 {
		cfg.IDsInNames, cfg.IDsWithoutRoute = t.IDsInNames, 0.5
	}
	if t.Whole {
		cfg.LateTraces = 0
	}
	if t.PerRequest > 0 {
		cfg.SpansPerRequest = t.PerRequest
	}
	if t.Rate > 0 {
		cfg.SpansPerSecond, cfg.Origin = t.Rate, time.Now()
	} else {
		cfg.Origin = r.Began.Add(-time.Duration(float64(t.Spans) / cfg.SpansPerSecond * 1e9))
	}
	if t.Window > 0 {
		cfg.SpansPerSecond, cfg.Origin = float64(t.Spans)/t.Window.Seconds(), t.End.Add(-t.Window)
	}
	if t.Fleet {
		cfg.Retried, cfg.PausedTraces = retriedShare, pausedShare
	}
	return cfg
}

// Send returns when all spans are acknowledged, or ctx is done, which is an error.
func (r *Rig) Send(ctx context.Context, t Traffic) (*drive.Report, error) {
	cfg := r.Config(&t)
	gen, err := loadgen.New(cfg)
	if err != nil {
		return nil, err
	}
	meter := drive.NewMeter()
	var senders []drive.Sender
	for _, s := range t.To {
		target := &drive.Target{Endpoint: s.Addr(t.Port), Headers: t.Headers, Protocol: drive.GRPC, Compression: "none", Timeout: 30 * time.Second, RetryFor: time.Minute}
		if err := target.Validate(); err != nil {
			return nil, err
		}
		some, err := drive.Open(ctx, target, meter, 4/len(t.To), true)
		if err != nil {
			return nil, err
		}
		senders = append(senders, some...)
	}
	for n := 0; n < len(senders) && t.Wrap != nil; n++ {
		senders[n] = t.Wrap(senders[n])
	}
	rep, err := drive.Run(ctx, gen, senders, meter, drive.Config{
		Paced: t.Rate > 0, Origin: cfg.Origin, AheadBytes: 256 << 20, Grace: time.Second,
		Progress: func(p drive.Progress) {
			if int(p.Elapsed.Seconds())%5 == 0 {
				r.Progress("%d of %d spans, %.0f/s, ack p50 %v", p.Acked, t.Spans, p.AckedPerSecond, p.P50.Round(10*time.Microsecond))
			}
		},
	})
	for _, s := range senders {
		err = errors.Join(err, s.Close())
	}
	debug.FreeOSMemory() // free the requests that were encoded in advance
	if err == nil {
		err = ctx.Err()
	}
	if made := gen.Stats(); err == nil && rep.Spans.Acked != made.Spans+made.RetriedSpans {
		err = fmt.Errorf("%d of %d spans were acknowledged: %s", rep.Spans.Acked, made.Spans+made.RetriedSpans, rep.LastError)
	}
	return rep, err
}

// Build compiles the server of the module that the command runs in.
func Build(ctx context.Context, dir string) (string, error) {
	binary := filepath.Join(dir, "clew")
	cmd := exec.CommandContext(ctx, "go", "build", "-o", binary, "github.com/clewtrace/clew/cmd/clew")
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build clew: %w\n%s", err, out)
	}
	return binary, nil
}
