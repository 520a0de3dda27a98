package forward

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/clewtrace/clew/storage/tenant"
)

// sendersPerQueue is the number of concurrent requests per tenant and target.
const sendersPerQueue = 4

// Options configure a Forwarder.
type Options struct {
	// QueueBytes limits the queued bytes per tenant and target.
	QueueBytes   int64
	Multitenancy bool
	Logger       *slog.Logger
	Registerer   prometheus.Registerer // may be nil
}

// Forwarder sends copies of requests. It is safe for concurrent use.
type Forwarder struct {
	o      Options
	m      metrics
	all    sync.WaitGroup // queues
	ctx    context.Context
	cancel context.CancelFunc

	mu     sync.RWMutex // held for writing while queues change
	queues map[tenant.ID][]*queue
	closed bool
}

type request struct {
	wire  []byte
	spans int
}

type metrics struct {
	sent, dropped *prometheus.CounterVec
	waiting       *prometheus.GaugeVec
	stale         prometheus.Gauge
}

func newMetrics(reg prometheus.Registerer) metrics {
	f := promauto.With(reg)
	return metrics{
		sent:    f.NewCounterVec(prometheus.CounterOpts{Name: "clew_distributor_forwarded_spans_total", Help: "Forwarded spans that the target accepted."}, []string{"target", "tenant"}),
		dropped: f.NewCounterVec(prometheus.CounterOpts{Name: "clew_distributor_forward_dropped_spans_total", Help: "Spans that could not be forwarded to the target, by reason."}, []string{"target", "tenant", "reason"}),
		waiting: f.NewGaugeVec(prometheus.GaugeOpts{Name: "clew_distributor_forward_queue_bytes", Help: "Bytes of spans that are queued for forwarding to the target."}, []string{"target", "tenant"}),
		stale:   f.NewGauge(prometheus.GaugeOpts{Name: "clew_distributor_forward_stale_file", Help: "1 if distributor.forward_file failed to load, so its last valid version stays in effect."}),
	}
}

// New returns a Forwarder. It connects to a target when there is something to send.
func New(targets []Target, o Options) (*Forwarder, error) {
	f := &Forwarder{o: o, m: newMetrics(o.Registerer)}
	f.ctx, f.cancel = context.WithCancel(context.Background())
	if _, err := f.Update(targets); err != nil {
		f.cancel()
		return nil, err
	}
	return f, nil
}

// Update replaces the targets and reports whether any changed. Queued requests move to a changed target's
// new settings, and are dropped for a removed target. After an error, nothing has changed.
func (f *Forwarder) Update(targets []Target) (changed bool, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return false, nil
	}
	type queueKey struct {
		target string
		tenant tenant.ID
	}
	old := map[queueKey]*queue{}
	for _, queues := range f.queues {
		for _, p := range queues {
			old[queueKey{p.to.Name, p.tenant}] = p
		}
	}
	next := map[tenant.ID][]*queue{}
	var begun []*queue
	for _, t := range targets {
		for _, id := range t.Tenants {
			p := old[queueKey{t.Name, id}]
			if p == nil || !p.to.sameSettings(&t) {
				if p, err = f.newQueue(t, id); err != nil {
					for _, p := range begun {
						p.end()
					}
					return false, fmt.Errorf("target %q: %w", t.Name, err)
				}
				begun = append(begun, p)
			} else {
				delete(old, queueKey{t.Name, id})
			}
			next[id] = append(next[id], p)
		}
	}
	f.queues = next
	for _, p := range begun {
		p.start()
		if was := old[queueKey{p.to.Name, p.tenant}]; was != nil {
			was.replaceBy(p)
			delete(old, queueKey{p.to.Name, p.tenant})
		}
	}
	for _, p := range old {
		p.replaceBy(nil)
	}
	return len(begun)+len(old) > 0, nil
}

// Forward queues a copy of a protobuf ExportTraceServiceRequest for each of the tenant's targets. It never
// blocks: if a queue is full, the request is dropped and counted.
func (f *Forwarder) Forward(id tenant.ID, req []byte, spans int) {
	if f == nil || spans == 0 {
		return
	}
	f.mu.RLock()
	defer f.mu.RUnlock()
	if len(f.queues[id]) == 0 {
		return
	}
	r := request{append([]byte(nil), req...), spans}
	for _, p := range f.queues[id] {
		p.enqueue(r)
	}
}

// Close sends queued requests until the timeout, and logs how many spans each target has not got.
func (f *Forwarder) Close(timeout time.Duration) {
	if f == nil {
		return
	}
	f.mu.Lock()
	f.closed = true
	for _, queues := range f.queues {
		for _, p := range queues {
			p.mu.Lock()
			p.closed = true
			if p.bytes > 0 {
				f.o.Logger.Info("forwarding queued spans before the stop", "target", p.to.Name, "tenant", p.tenant, "bytes", p.bytes, "timeout", timeout.Round(time.Second))
			}
			p.mu.Unlock()
			p.arrived.Broadcast()
		}
	}
	f.mu.Unlock()
	cancel := time.AfterFunc(timeout, f.cancel)
	f.all.Wait()
	cancel.Stop()
	f.cancel()
}
