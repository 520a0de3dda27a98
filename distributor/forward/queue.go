package forward

import (
	"context"
	"sync"
	"time"

	"go.opentelemetry.io/otel/exporters/otlp/otlptrace"
	collectortrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// queue buffers and sends one tenant's spans to one target.
type queue struct {
	f      *Forwarder
	to     Target
	tenant tenant.ID
	client otlptrace.Client
	ctx    context.Context // ends when the target is changed or removed
	cancel context.CancelFunc

	mu      sync.Mutex // guards all below
	arrived sync.Cond
	waiting []request
	bytes   int64
	closed  bool
	next    *queue // the replacement queue, which takes over unsent requests
	logged  time.Time
}

// newQueue returns a queue that is idle until start is called.
func (f *Forwarder) newQueue(to Target, of tenant.ID) (*queue, error) {
	c, err := to.client(of, f.o.Multitenancy)
	if err != nil {
		return nil, err
	}
	if err := c.Start(f.ctx); err != nil {
		return nil, err
	}
	p := &queue{f: f, to: to, tenant: of, client: c}
	p.arrived.L = &p.mu
	p.ctx, p.cancel = context.WithCancel(f.ctx)
	return p, nil
}

func (p *queue) start() {
	p.f.all.Go(func() {
		var all sync.WaitGroup
		for range sendersPerQueue {
			all.Go(p.run)
		}
		all.Wait()
		p.end()
	})
}

// end closes the connection. No request may be in flight.
func (p *queue) end() {
	_ = p.client.Stop(context.WithoutCancel(p.ctx))
	p.cancel()
}

// replaceBy closes the queue. Unsent requests move to next, or are dropped if next is nil.
func (p *queue) replaceBy(next *queue) {
	p.mu.Lock()
	left := p.waiting
	p.waiting, p.closed, p.next = nil, true, next
	for _, r := range left {
		p.addBytes(-int64(len(r.wire)))
	}
	p.mu.Unlock()
	p.cancel()
	p.arrived.Broadcast()
	for _, r := range left {
		p.requeue(r)
	}
}

// requeue moves a request from a closed queue to its replacement, or drops it.
func (p *queue) requeue(r request) {
	p.mu.Lock()
	next := p.next
	p.mu.Unlock()
	switch {
	case next != nil:
		next.enqueue(r)
	case p.ctx.Err() != nil && p.f.ctx.Err() == nil:
		p.drop(r, reasons.ForwardTargetGone, "the target was removed from distributor.forward_file")
	default:
		p.drop(r, reasons.ForwardStopping, "the process ends")
	}
}

func (p *queue) enqueue(r request) {
	p.mu.Lock()
	closed, full := p.closed, p.bytes+int64(len(r.wire)) > p.f.o.QueueBytes
	if !closed && !full {
		p.waiting = append(p.waiting, r)
		p.addBytes(int64(len(r.wire)))
	}
	p.mu.Unlock()
	switch {
	case closed:
		p.requeue(r)
	case full:
		p.drop(r, reasons.ForwardQueueFull, "spans arrive faster than the target accepts them (distributor.forward_queue_bytes)")
	default:
		p.arrived.Signal()
	}
}

// addBytes adjusts the count of queued and in-flight bytes. mu must be held.
func (p *queue) addBytes(n int64) {
	p.bytes += n
	p.f.m.waiting.WithLabelValues(p.to.Name, string(p.tenant)).Add(float64(n))
}

func (p *queue) run() {
	for {
		p.mu.Lock()
		for len(p.waiting) == 0 && !p.closed {
			p.arrived.Wait()
		}
		if len(p.waiting) == 0 {
			p.mu.Unlock()
			return
		}
		r := p.waiting[0]
		p.waiting[0] = request{}
		p.waiting = p.waiting[1:]
		p.mu.Unlock()
		p.send(r)
		p.mu.Lock()
		p.addBytes(-int64(len(r.wire)))
		p.mu.Unlock()
	}
}

func (p *queue) send(r request) {
	if p.ctx.Err() != nil {
		p.requeue(r)
		return
	}
	var m collectortrace.ExportTraceServiceRequest
	if err := proto.Unmarshal(r.wire, &m); err != nil {
		p.drop(r, reasons.ForwardUnreadable, err.Error()) // invalid text, which Clew stores as received
		return
	}
	ctx, cancel := context.WithTimeout(p.ctx, maxElapsedTime)
	defer cancel()
	err := p.client.UploadTraces(ctx, m.ResourceSpans)
	switch {
	case err == nil:
		p.f.m.sent.WithLabelValues(p.to.Name, string(p.tenant)).Add(float64(r.spans))
	case p.ctx.Err() != nil:
		p.requeue(r)
	default:
		p.drop(r, reasons.ForwardRefused, err.Error())
	}
}

// drop counts a dropped request, and logs at most once a minute.
func (p *queue) drop(r request, reason, detail string) {
	p.f.m.dropped.WithLabelValues(p.to.Name, string(p.tenant), reason).Add(float64(r.spans))
	p.mu.Lock()
	due := time.Since(p.logged) >= time.Minute
	if due {
		p.logged = time.Now()
	}
	p.mu.Unlock()
	if due {
		p.f.o.Logger.Warn("forwarded spans dropped", "target", p.to.Name, "tenant", p.tenant, "reason", reason, "spans", r.spans, "detail", detail)
	}
}
