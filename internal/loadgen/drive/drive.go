// Package drive sends the traffic of a loadgen.Generator and measures the responses. It sends either
// through the exporters of the OpenTelemetry SDK, as applications do, or as pre-encoded requests over
// plain gRPC or HTTP connections, which uses little CPU besides the server's. A Meter counts during a run,
// and Run returns its Report.
package drive

import (
	"context"
	"fmt"
	"io"
	"runtime"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/internal/wait"
)

// Sender sends requests over one connection, one at a time. It retries after retryable errors, and counts
// each attempt in its Meter.
type Sender interface {
	// Send returns nil when the request is acknowledged, even if some of its spans were rejected. It does
	// not use the request after it has returned nil.
	Send(ctx context.Context, r loadgen.Request) error
	io.Closer
}

// Config configures a run.
type Config struct {
	// Paced sends each request at its virtual time, relative to Origin. Otherwise requests are sent as
	// fast as possible.
	Paced bool
	// Origin is the generator's Origin.
	Origin time.Time
	// Duration limits the run. If it is 0, the run ends when the generator does.
	Duration time.Duration
	// AheadBytes limits the size of the requests that are generated in advance. The run starts when that
	// much is ready.
	AheadBytes int64
	// Grace is how long requests in flight may take after the run is stopped.
	Grace time.Duration
	// Progress, if set, is called each second.
	Progress func(Progress)
}

// queueLength limits the number of requests that are generated in advance, in case they are very small.
const queueLength = 1 << 14

// run is what the goroutines of one Run share.
type run struct {
	cfg   Config
	gen   *loadgen.Generator
	meter *Meter
	queue chan loadgen.Request
	ahead *semaphore.Weighted
	done  chan []byte   // bodies to reuse
	ready chan struct{} // closed when enough requests are generated
	began time.Time     // set before the senders start
	cpu   time.Duration // of the generator; read after queue is closed
}

// Run sends the traffic of gen until gen ends, Duration has passed or ctx is done. The last two are not
// errors, and the report says what was sent. Run returns an error if it gave up on any spans. It does not
// close the senders.
func Run(ctx context.Context, gen *loadgen.Generator, senders []Sender, meter *Meter, cfg Config) (*Report, error) {
	if len(senders) == 0 {
		return nil, fmt.Errorf("no connection to send on")
	}
	r := &run{
		cfg: cfg, gen: gen, meter: meter, queue: make(chan loadgen.Request, queueLength),
		ahead: semaphore.NewWeighted(cfg.AheadBytes), done: make(chan []byte, 256), ready: make(chan struct{}),
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	before := processCPU()
	var making sync.WaitGroup
	making.Go(func() { r.make(ctx) })
	select {
	case <-r.ready:
	case <-ctx.Done():
	}

	r.began = time.Now()
	meter.start(r.began)
	if cfg.Duration > 0 {
		timer := time.AfterFunc(cfg.Duration, cancel)
		defer timer.Stop()
	}
	// Requests in flight may outlive ctx by the grace period.
	sendCtx, cutOff := context.WithCancel(context.WithoutCancel(ctx))
	defer cutOff()
	stopGrace := context.AfterFunc(ctx, func() { time.AfterFunc(cfg.Grace, cutOff) })
	defer stopGrace()

	var sending sync.WaitGroup
	for _, s := range senders {
		sending.Go(func() { r.send(ctx, sendCtx, s) })
	}
	finished := make(chan struct{})
	go func() { sending.Wait(); close(finished) }()
	r.report(finished)
	elapsed := time.Since(r.began)
	cancel()
	making.Wait()

	rep := meter.report(elapsed)
	rep.CPU = CPUSeconds{Generator: r.cpu.Seconds(), Process: (processCPU() - before).Seconds()}
	if n := rep.Spans.GivenUp; n > 0 {
		return rep, fmt.Errorf("%d spans were not delivered; the last error: %s", n, rep.LastError)
	}
	return rep, nil
}

// make fills the queue until the generator ends or ctx is done. It measures its own CPU time separately.
func (r *run) make(ctx context.Context) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	before := threadCPU()
	defer func() {
		r.cpu = threadCPU() - before
		close(r.queue)
	}()
	started := sync.OnceFunc(func() { close(r.ready) })
	defer started()
	for {
		var buf []byte
		select {
		case buf = <-r.done:
		default:
		}
		req, ok := r.gen.Next(buf)
		if !ok {
			return
		}
		n := min(int64(len(req.Body)), r.cfg.AheadBytes)
		if !r.ahead.TryAcquire(n) {
			started()
			if r.ahead.Acquire(ctx, n) != nil {
				return
			}
		}
		select {
		case r.queue <- req:
			continue
		default:
			started()
		}
		select {
		case r.queue <- req:
		case <-ctx.Done():
			return
		}
	}
}

// send sends requests from the queue until there are no more or ctx is done.
func (r *run) send(ctx, sendCtx context.Context, s Sender) {
	for {
		select {
		case <-ctx.Done():
			return
		default:
		}
		req, ok := <-r.queue
		if !ok {
			return
		}
		early := time.Until(r.began.Add(time.Duration(req.Clock - r.cfg.Origin.UnixNano())))
		if r.cfg.Paced && early > 0 && !wait.Sleep(ctx, early) {
			return
		}
		r.meter.sent(req)
		err := s.Send(sendCtx, req)
		r.ahead.Release(min(int64(len(req.Body)), r.cfg.AheadBytes))
		if err != nil {
			r.meter.gaveUp(req, err)
			continue
		}
		r.meter.acked(req)
		select {
		case r.done <- req.Body:
		default:
		}
	}
}

// report calls Progress each second until finished is closed.
func (r *run) report(finished <-chan struct{}) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-finished:
			return
		case now := <-tick.C:
			p := r.meter.progress(now)
			if r.cfg.Progress != nil {
				r.cfg.Progress(p)
			}
		}
	}
}
