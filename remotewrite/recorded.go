package remotewrite

import (
	"time"

	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// maxRecordedBytes bounds the recorded samples that wait for a target.
	maxRecordedBytes = 32 << 20
	// gatherTime is how long a recorded sample waits for others to share its request.
	gatherTime = time.Second
)

// Record has a sample sent to the targets of a tenant, if it has any. labels include __name__, and
// are not kept. It is for the process that does the tenant's duties, never waits, and may be called
// on nil. Samples of a series come in the order of their times.
//
// Unlike counters they wait in memory: what has no room there, or waits when the process ends, is lost.
func (w *Writer) Record(id tenant.ID, labels map[string]string, at time.Time, value float64) {
	if w == nil {
		return
	}
	s := sample{value: value, at: at.UnixMilli()}
	w.mu.RLock()
	defer w.mu.RUnlock()
	for _, d := range w.destinations {
		if !d.client.Load().has(id) {
			continue
		}
		if s.labels == nil {
			s.labels = make([]label, 0, len(labels))
			for name, value := range labels {
				s.labels = appendLabel(s.labels, name, value)
			}
			s.labels = sortLabels(s.labels)
		}
		d.enqueue(id, s)
	}
}

func (s *sample) bytes() int {
	n := 64
	for _, l := range s.labels {
		n += 32 + len(l.name) + len(l.value)
	}
	return n
}

func (d *destination) enqueue(id tenant.ID, s sample) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.recordedBytes+s.bytes() > maxRecordedBytes {
		d.w.m.dropped.WithLabelValues(d.name, string(id), "queue_full").Inc()
		return
	}
	d.recordedBytes += s.bytes()
	waiting, draining := d.recorded[id]
	if d.recorded[id] = append(waiting, s); !draining {
		d.w.running.Go(func() { d.drain(id) })
	}
}

// drain sends the recorded samples of a tenant until there are none.
func (d *destination) drain(id tenant.ID) {
	s := d.newSender(id, d.w.o.Logger.With("target", d.name, "tenant", id, "samples", "recorded"))
	d.mu.Lock()
	defer d.mu.Unlock()
	s.refusing.since, s.refusing.last = d.refusedSince, d.refusedLast // or each evaluation would be logged
	d.mu.Unlock()
	err := sleep(d.ctx, gatherTime)
	d.mu.Lock()
	for len(d.recorded[id]) > 0 {
		part := d.recorded[id][:min(len(d.recorded[id]), maxSamples)]
		if err == nil {
			d.mu.Unlock()
			_, err = s.send(d.ctx, part)
			d.mu.Lock()
		}
		for i := range part {
			d.recordedBytes -= part[i].bytes()
		}
		d.recorded[id] = d.recorded[id][len(part):]
		clear(part)
	}
	delete(d.recorded, id)
	d.refusedSince, d.refusedLast = s.refusing.since, s.refusing.last
}
