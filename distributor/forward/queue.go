package forward

import (
	"context"
	"strings"
	"sync"
	"time"

	"go.opentelemetry.io/otel/exporters/otlp/otlptrace"
	collectortrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// drainBatchBytes limits the requests that a closed queue sends as one, so that a slow target gets them in time. gRPC
// servers accept 4 MiB by default.
const drainBatchBytes = 3 << 20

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
	lost    int // spans that were dropped after the queue was closed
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
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.lost > 0 && p.next == nil {
			p.f.o.Logger.Error("queued spans were not forwarded; only Clew has them", "target", p.to.Name, "tenant", p.tenant, "spans", p.lost)
		}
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
		batch, bytes := p.take()
		if len(batch) == 0 {
			return
		}
		p.send(batch)
		p.mu.Lock()
		p.addBytes(-int64(bytes))
		p.mu.Unlock()
	}
}

// take waits for the next requests to send. It returns none when the queue is closed and empty.
func (p *queue) take() (batch []request, bytes int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.waiting) == 0 && !p.closed {
		p.arrived.Wait()
	}
	for _, r := range p.waiting {
		if len(batch) > 0 && (!p.closed || bytes+len(r.wire) > drainBatchBytes) {
			break
		}
		batch = append(batch, r)
		bytes += len(r.wire)
	}
	clear(p.waiting[:len(batch)])
	p.waiting = p.waiting[len(batch):]
	return batch, bytes
}

// send sends some requests as one. If the target refuses them, it tries each half: a proxy may allow less than
// drainBatchBytes, and one bad request must not cost the others.
func (p *queue) send(batch []request) {
	var readable []request
	var spans []*tracepb.ResourceSpans
	for _, r := range batch {
		var m collectortrace.ExportTraceServiceRequest
		if p.ctx.Err() != nil {
			p.requeue(r)
		} else if err := proto.Unmarshal(r.wire, &m); err != nil {
			p.drop(r, reasons.ForwardUnreadable, err.Error()) // invalid text, which Clew stores as received
		} else {
			readable = append(readable, r)
			spans = append(spans, m.ResourceSpans...)
		}
	}
	if len(readable) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(p.ctx, maxElapsedTime)
	defer cancel()
	err := p.client.UploadTraces(ctx, spans)
	if err != nil && len(readable) > 1 && !isPartialSuccess(err) {
		p.send(readable[:len(readable)/2])
		p.send(readable[len(readable)/2:])
		return
	}
	for _, r := range readable {
		switch {
		case err == nil:
			p.f.m.sent.WithLabelValues(p.to.Name, string(p.tenant)).Add(float64(r.spans))
		case p.ctx.Err() != nil:
			p.requeue(r)
		default:
			p.drop(r, reasons.ForwardRefused, err.Error())
		}
	}
}

// isPartialSuccess reports whether the target has kept a part of a request, which must then not be sent again. The
// exporter does not export the type of that error.
func isPartialSuccess(err error) bool { return strings.Contains(err.Error(), "OTLP partial success") }

// drop counts a dropped request, and logs at most once a minute.
func (p *queue) drop(r request, reason, detail string) {
	p.f.m.dropped.WithLabelValues(p.to.Name, string(p.tenant), reason).Add(float64(r.spans))
	p.mu.Lock()
	if p.closed {
		p.lost += r.spans
	}
	due := time.Since(p.logged) >= time.Minute
	if due {
		p.logged = time.Now()
	}
	p.mu.Unlock()
	if due {
		p.f.o.Logger.Warn("forwarded spans dropped", "target", p.to.Name, "tenant", p.tenant, "reason", reason, "spans", r.spans, "detail", detail)
	}
}
