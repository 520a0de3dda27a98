package loadgen

import (
	"container/heap"
	"math"
	"time"
)

// Some traces pause, such as an order that waits for delivery, or a message whose consumer returns after
// the weekend. A paused trace is generated like any other. Hours or days later it resumes with a consumer
// span that is a child of its root.

// Limits on the length of a pause. If the traffic ends sooner, a pause is shortened to fit.
const (
	shortestPause = time.Hour
	longestPause  = 72 * time.Hour
)

// resumedLead is how long before it is sent the resumed part of a trace starts, in ns. It has nearly
// always ended by then.
const resumedLead = 4e9

// pausedTrace is a trace that will resume.
type pausedTrace struct {
	due  uint64
	flow flow
	pod  int32 // of the root, or of the producer

	// With a Lag fault, the trace resumes with a consumer that starts at a time under a producer span.
	consumer   *operation
	at, parent uint64
}

// endOf estimates the virtual time at which the traffic ends. It returns MaxUint64 for endless traffic.
func endOf(c *Config) uint64 {
	spans := math.Inf(1)
	if c.Spans > 0 {
		spans = float64(c.Spans)
	}
	if c.Traces > 0 {
		spans = min(spans, float64(c.Traces)*c.Fleet.MeanTrace())
	}
	length := spans * (1e9 / c.SpansPerSecond)
	if length > math.MaxInt64/2 {
		return math.MaxUint64
	}
	return uint64(c.Origin.UnixNano()) + uint64(length)
}

// maybePause decides whether the trace that was just generated resumes later. So that blocks are cut in
// between, a pause lasts at least an hour, or 1/24 of the traffic's duration if that is less. No pause
// outlasts the traffic.
func (g *Generator) maybePause(now uint64, pod int32) {
	if !g.rnd.happens(g.pause) {
		return
	}
	least, most := uint64(shortestPause), uint64(longestPause)
	if g.end != math.MaxUint64 {
		least = min(least, (g.end-uint64(g.cfg.Origin.UnixNano()))/24)
		most = min(most, g.end-min(g.end, now))
	}
	if most <= least {
		return
	}
	heap.Push(&g.paused, pausedTrace{due: now + g.rnd.logUniform(least, most), flow: g.flow, pod: pod})
}

// resume continues the traces whose pause is over.
func (g *Generator) resume(now uint64) {
	for len(g.paused) > 0 && g.paused[0].due <= now {
		p := heap.Pop(&g.paused).(pausedTrace)
		g.flow = p.flow
		g.flow.late, g.flow.resumed = false, true
		afterPause := p.consumer == nil
		if afterPause {
			p.consumer, p.at, p.parent = g.top.consumers[g.rnd.below(uint32(len(g.top.consumers)))], now-resumedLead, g.flow.root
			g.flow.disturbed = false
		}
		to := g.podFor(p.pod, p.consumer.service, p.at)
		if afterPause && !g.reaches(p.consumer, p.consumer, to, p.at) {
			continue
		}
		g.beginSample()
		g.visit(p.consumer, to, p.pod, p.parent, flagsRemote, p.at)
		if afterPause {
			g.stats.Resumed++
		}
		g.endTrace()
	}
}

// pausedHeap is a min-heap of paused traces by due time.
type pausedHeap []pausedTrace

func (h pausedHeap) Len() int           { return len(h) }
func (h pausedHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h pausedHeap) Less(i, j int) bool { return h[i].due < h[j].due }
func (h *pausedHeap) Push(x any)        { *h = append(*h, x.(pausedTrace)) }
func (h *pausedHeap) Pop() any {
	old := *h
	p := old[len(old)-1]
	*h = old[:len(old)-1]
	return p
}
