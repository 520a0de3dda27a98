package remotewrite

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// maxRecordedBytes bounds the recorded samples that are queued for one target.
	maxRecordedBytes = 32 << 20
	// batchDelay is how long recorded samples wait for others to share their request.
	batchDelay = time.Second
)

// recordedQueue is what waits for one target and tenant. destination.mu guards all but the sender.
type recordedQueue struct {
	batches  []recordedBatch
	draining bool
	sender   *sender // used by drain only
}

// recordedBatch is a duty.Recorded, or as much of it as fits into one request.
type recordedBatch struct {
	samples []sample
	bytes   int
	resent  bool
	done    func() // may be nil
}

// Record queues samples for the targets of a tenant, and reports whether it has any. It waits only until Run
// has read the targets, and may be called on nil. The samples of a series must come in time order.
//
// The queue is in memory. The caller learns from r.Done what it need not record again after a restart.
func (w *Writer) Record(ctx context.Context, id tenant.ID, r duty.Recorded) bool {
	if w == nil {
		return false
	}
	select {
	case <-w.started:
	case <-ctx.Done():
		return true
	}
	w.mu.RLock()
	defer w.mu.RUnlock()
	var targets []*destination
	for _, d := range w.destinations {
		if d.client.Load().has(id) {
			targets = append(targets, d)
		}
	}
	if len(targets) == 0 || len(r.Samples) == 0 {
		return len(targets) > 0 || w.stopped
	}
	batches := batchesOf(&r)
	var remaining atomic.Int32
	remaining.Store(int32(len(targets)))
	batches[len(batches)-1].done = func() {
		if remaining.Add(-1) == 0 && r.Done != nil {
			r.Done()
		}
	}
	for _, d := range targets {
		d.enqueue(id, batches)
	}
	return true
}

func batchesOf(r *duty.Recorded) (out []recordedBatch) {
	for part := range slices.Chunk(r.Samples, maxSamples) {
		b := recordedBatch{resent: r.Resent}
		for _, from := range part {
			s := sample{labels: make([]label, 0, len(from.Labels)), value: from.Value, at: r.Time.UnixMilli()}
			b.bytes += 64
			for name, value := range from.Labels {
				s.labels = appendLabel(s.labels, name, value)
				b.bytes += 32 + len(name) + len(value)
			}
			s.labels = sortLabels(s.labels)
			b.samples = append(b.samples, s)
		}
		out = append(out, b)
	}
	return out
}

func (d *destination) enqueue(id tenant.ID, batches []recordedBatch) {
	d.mu.Lock()
	defer d.mu.Unlock()
	q := d.recorded[id]
	if q == nil {
		q = &recordedQueue{sender: d.newSender(id, d.w.o.Logger.With("target", d.name, "tenant", id, "samples", "recorded"))}
		d.recorded[id] = q
	}
	for _, b := range batches {
		if d.recordedBytes+b.bytes <= maxRecordedBytes {
			d.recordedBytes += b.bytes
			q.batches = append(q.batches, b)
			continue
		}
		d.w.m.dropped.WithLabelValues(d.name, string(id), "queue_full").Add(float64(len(b.samples)))
		if d.w.logLimit.Allow(d.name) {
			q.sender.log.Warn("the remote write queue is full; samples of recording rules are dropped")
		}
	}
	if !q.draining {
		q.draining = true
		d.w.running.Go(func() { d.drain(q) })
	}
}

// drain sends the batches of a queue until it is empty, or the target is gone.
func (d *destination) drain(q *recordedQueue) {
	wait.Sleep(d.ctx, batchDelay)
	for err := d.ctx.Err(); err == nil; {
		d.mu.Lock()
		n, samples := 0, 0
		for ; n < len(q.batches) && samples+len(q.batches[n].samples) <= maxSamples; n++ {
			samples += len(q.batches[n].samples)
		}
		request := slices.Clone(q.batches[:n])
		clear(q.batches[:n])
		q.batches, q.draining = q.batches[n:], n > 0
		d.mu.Unlock()
		if n == 0 {
			return
		}
		err = q.sender.sendRecorded(d.ctx, request)
		d.mu.Lock()
		for _, b := range request {
			d.recordedBytes -= b.bytes
		}
		d.mu.Unlock()
	}
}

// sendRecorded sends batches in one request. With protocol version 1, Prometheus rejects a whole request for
// one sample with a wrong time, so the batches are then sent in two halves, and so on.
func (s *sender) sendRecorded(ctx context.Context, batches []recordedBatch) error {
	var samples []sample
	for _, b := range batches {
		samples = append(samples, b.samples...)
	}
	refusal, err := s.send(ctx, samples)
	if err != nil {
		return err
	}
	wrongTime := refusal != nil && refusal.rejectsTimestamp()
	switch {
	case wrongTime && refusal.written < 0 && len(batches) > 1:
		if err := s.sendRecorded(ctx, batches[:len(batches)/2]); err != nil {
			return err
		}
		return s.sendRecorded(ctx, batches[len(batches)/2:])
	case wrongTime && slices.ContainsFunc(batches, func(b recordedBatch) bool { return b.resent }):
		s.account(max(refusal.written, 0), nil) // the receiver already has the others
	default:
		s.account(len(samples), refusal)
	}
	for _, b := range batches {
		if b.done != nil {
			b.done()
		}
	}
	return nil
}
