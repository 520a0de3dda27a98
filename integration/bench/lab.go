package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"time"

	"github.com/clewtrace/clew/loadgen"
	"github.com/clewtrace/clew/loadgen/drive"
)

// lab holds the state that figures share. Each run is performed once, by the first figure that needs it.
type lab struct {
	*options
	ctx    context.Context
	dir    string
	binary string
	began  time.Time
	log    io.Writer
	count  int // servers started so far, for unique names

	writes     []writeRun
	writesErr  error
	big        *dataset
	bigErr     error
	recovery   *recovery
	recovErr   error
	merged     once[[]*compaction]
	bucket     once[*bucket]
	stamps     once[stamps]
	archive    once[*remote]
	manyBlocks once[*remote]
	listing    once[*listing]
	distant    once[*distantStore]
	three      once[*clusterRun]
	guarded    once[*gatewaySetup]
	one        once[*clusterRun]
}

// once makes a value at its first use.
type once[T any] struct {
	made  bool
	value T
	err   error
}

func (o *once[T]) get(make func() (T, error)) (T, error) {
	if !o.made {
		o.made = true
		o.value, o.err = make()
	}
	return o.value, o.err
}

func (l *lab) close() {
	if l.big != nil && l.big.server != nil {
		l.big.server.kill()
	}
	for _, r := range []*remote{l.archive.value, l.manyBlocks.value} {
		if r != nil && r.server != nil {
			r.server.kill()
		}
	}
	if d := l.distant.value; d != nil {
		d.close()
	}
	if g := l.guarded.value; g != nil {
		g.server.kill()
		g.gateway.kill()
	}
	for _, r := range []*clusterRun{l.three.value, l.one.value} {
		if r != nil {
			r.kill()
		}
	}
	if b := l.bucket.value; b != nil {
		// If this fails, the S3 server still ends with this process.
		_ = b.stop.Close()
	}
}

func (l *lab) progress(format string, args ...any) {
	fmt.Fprintf(l.log, "  %6.1fs "+format+"\n", append([]any{time.Since(l.began).Seconds()}, args...)...)
}

// newServer starts a server on an empty data folder, or on dataDir if it is
// given, and waits until it answers.
func (l *lab) newServer(dataDir string, settings ...string) (*server, error) {
	l.count++
	if dataDir == "" {
		dataDir = filepath.Join(l.dir, fmt.Sprintf("data-%d", l.count))
	}
	all := append(append(append([]string(nil), baseSettings...), settings...), l.settings...)
	s, err := start(l.binary, dataDir, filepath.Join(l.dir, fmt.Sprintf("server-%d.log", l.count)), all...)
	if err != nil {
		return nil, err
	}
	if err := s.waitUp(l.ctx); err != nil {
		s.kill()
		return nil, err
	}
	return s, nil
}

// discard ends a server and removes its data.
func (l *lab) discard(s *server) {
	s.kill()
	if !l.keep {
		// Anything left is removed with the benchmark's directory.
		_ = os.RemoveAll(s.dataDir)
	}
}

// traffic describes the load that is sent to servers. By default it is 500 spans per request on 4
// connections, encoded in advance.
type traffic struct {
	to    []*server
	seed  uint64
	spans int64
	rate  float64 // spans per second; 0 means as fast as possible
	// perRequest is how many spans a full request has, 500 if it is 0.
	perRequest int
	watch      func(*loadgen.Span)
	// whole disables traces in which some spans arrive minutes late.
	whole bool
	// port receives the spans, and defaults to portOTLPGRPC. headers are sent with each request.
	port    port
	headers map[string]string
	// window, if set, spreads the spans over that duration, up to end.
	window time.Duration
	end    time.Time
	// fleet retries some requests and pauses some traces, as real fleets do.
	fleet bool
	// idsInNames is the share of spans with an ID in their name.
	idsInNames float64
	// wrap, if set, is applied to each connection.
	wrap func(drive.Sender) drive.Sender
}

// The fractions of retried requests and paused traces in fleet traffic.
const (
	retriedShare = 0.01
	pausedShare  = 0.001
)

// feed sends spans as fast as possible. Their timestamps end at the start of the benchmark.
func (l *lab) feed(s *server, spans int64, watch func(*loadgen.Span)) (*drive.Report, error) {
	return l.send(l.ctx, traffic{to: []*server{s}, seed: l.seed, spans: spans, watch: watch})
}

// config returns the generator configuration for the traffic.
func (l *lab) config(t *traffic) loadgen.Config {
	cfg := loadgen.DefaultConfig()
	cfg.Seed, cfg.Spans, cfg.Watch = t.seed, t.spans, t.watch
	if t.idsInNames > 0 {
		cfg.IDsInNames, cfg.IDsWithoutRoute = t.idsInNames, 0.5
	}
	if t.whole {
		cfg.LateTraces = 0
	}
	if t.perRequest > 0 {
		cfg.SpansPerRequest = t.perRequest
	}
	if t.rate > 0 {
		cfg.SpansPerSecond, cfg.Origin = t.rate, time.Now()
	} else {
		cfg.Origin = l.began.Add(-time.Duration(float64(t.spans) / cfg.SpansPerSecond * 1e9))
	}
	if t.window > 0 {
		cfg.SpansPerSecond, cfg.Origin = float64(t.spans)/t.window.Seconds(), t.end.Add(-t.window)
	}
	if t.fleet {
		cfg.Retried, cfg.PausedTraces = retriedShare, pausedShare
	}
	return cfg
}

// send returns when all spans are acknowledged, or ctx is done, which is an error.
func (l *lab) send(ctx context.Context, t traffic) (*drive.Report, error) {
	cfg := l.config(&t)
	gen, err := loadgen.New(cfg)
	if err != nil {
		return nil, err
	}
	meter := drive.NewMeter()
	var senders []drive.Sender
	for _, s := range t.to {
		target := &drive.Target{Endpoint: s.addr(t.port), Headers: t.headers, Protocol: drive.GRPC, Compression: "none", Timeout: 30 * time.Second, RetryFor: time.Minute}
		if err := target.Validate(); err != nil {
			return nil, err
		}
		some, err := drive.Open(ctx, target, meter, 4/len(t.to), true)
		if err != nil {
			return nil, err
		}
		senders = append(senders, some...)
	}
	for n := 0; n < len(senders) && t.wrap != nil; n++ {
		senders[n] = t.wrap(senders[n])
	}
	rep, err := drive.Run(ctx, gen, senders, meter, drive.Config{
		Paced: t.rate > 0, Origin: cfg.Origin, AheadBytes: 256 << 20, Grace: time.Second,
		Progress: func(p drive.Progress) {
			if int(p.Elapsed.Seconds())%5 == 0 {
				l.progress("%d of %d spans, %.0f/s, ack p50 %v", p.Acked, t.spans, p.AckedPerSecond, p.P50.Round(10*time.Microsecond))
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
