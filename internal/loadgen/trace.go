package loadgen

import (
	"cmp"
	"container/heap"
	"encoding/binary"
	"math"
)

// flow holds the state that all spans of the current trace share.
type flow struct {
	id      [16]byte
	user    uint32 // rank of the user
	order   uint64
	session uint64
	late    bool // some of its spans arrive late
	resumed bool // after a pause
	// disturbed is set once a fault has changed the size of the trace. Its further spans do not advance the
	// clock.
	disturbed bool
	surplus   bool // added by a Traffic fault
	root      uint64
	spans     int
	kept      *sampleClass // with Config.Sampling; nil if the trace is dropped
}

// producerSpan identifies the span that produced a message, for links.
type producerSpan struct {
	trace [16]byte
	span  uint64
}

// makeTrace makes one trace, whose spans end up in the batches of their nodes.
func (g *Generator) makeTrace() {
	now := g.clock()
	if g.sampler != nil {
		g.releaseLate(&g.sampler.unsampled, now)
		g.flushOld(&g.sampler.unsampled, now)
	}
	g.releaseLate(&g.out, now)
	g.flushOld(&g.out, now)
	g.releaseRetries(now)
	g.resume(now)
	g.maybeAssist(now)

	if g.makeSurplusTrace() || g.runJob(now) {
		return
	}

	r := &g.top.roots[g.top.rootPick[g.rnd.below(uint32(len(g.top.rootPick)))]]
	g.beginTrace()
	node := int32(g.rnd.below(podsPerService))
	// Start the trace far enough in the past that it is complete by now.
	start := now - r.lead - uint64(g.rnd.below(1<<30))
	pod := g.podOn(r.op.service, node, start)
	before, arrives := g.spans, g.arrives(r.op, pod, start)
	if arrives {
		g.visitRoot(r.op, pod, start)
	}
	g.traces++
	if g.flow.disturbed {
		g.spans = max(g.spans, before+int64(g.round(r.op.usualSpans)))
	}
	if arrives {
		g.maybePause(now, pod)
	}
}

// beginTrace draws the state of a new trace.
func (g *Generator) beginTrace() {
	f := &g.flow
	binary.BigEndian.PutUint64(f.id[:], g.rnd.uint64())
	binary.BigEndian.PutUint64(f.id[8:], g.rnd.uint64()|1)
	f.user = g.users.draw(&g.rnd)
	f.order = g.rnd.uint64()
	f.session = uint64(f.user)*0x9e3779b97f4a7c15 ^ uint64(g.rnd.below(4))
	f.late = g.rnd.happens(g.lateTrace)
	f.resumed, f.disturbed, f.surplus, f.spans = false, false, false, 0
}

// visitRoot generates the spans of a new trace.
func (g *Generator) visitRoot(op *operation, pod int32, start uint64) {
	g.beginSample()
	g.visit(op, pod, pod, 0, flagsLocal, start)
	g.stats.Traces++
	g.endTrace()
}

// endTrace is called after a trace is generated or resumed.
func (g *Generator) endTrace() {
	g.stats.LargestTrace = max(g.stats.LargestTrace, g.flow.spans)
	g.endSample()
	for _, p := range g.lagging {
		p.flow = g.flow // with the sampling decision
		heap.Push(&g.paused, p)
	}
	g.lagging = g.lagging[:0]
}

// round rounds up or down at random, so that the mean is x.
func (g *Generator) round(x float64) uint32 {
	whole, fraction := math.Modf(x)
	if g.rnd.happens(chanceOf(fraction)) {
		whole++
	}
	return uint32(whole)
}

// visit generates the span of an operation, after the spans of its callees, and returns its end time and
// outcome. Children lie within their parents, except for consumers, which start after the producer has
// ended.
func (g *Generator) visit(op *operation, pod, peer int32, parent uint64, flags uint32, start uint64) (end uint64, out outcome) {
	id, caller := g.rnd.uint64()|1<<63, peer
	outer, outerEntry := g.entered, g.entry
	if parent == 0 || flags == flagsRemote {
		g.entered, g.entry = start, op
	}
	switch {
	case op.target != nil:
		peer, end, out = g.forward(op, pod, id, start)
	case op.injected != nil:
		end, out = g.workWithFaults(op, pod, id, start)
	default:
		end, out = g.work(op, pod, id, start)
	}
	state := spanState{op: op, pod: pod, peer: peer, caller: caller, outcome: out}
	if out.rejected && op.kind == kindClient && g.top.services[op.service].language != "cpp" {
		state.outcome.fault = g.rejections[out.http].of(op)
	}
	g.emit(op, &state, id, parent, flags, start, end)
	out.unreachable = false
	g.entered, g.entry = outer, outerEntry
	for _, consumer := range op.consumers {
		at := end + g.rnd.duration(6_000_000)
		to := g.podFor(pod, consumer.service, at)
		if !g.reaches(consumer, consumer, to, at) {
			continue
		}
		if lag := g.lagOf(consumer, to, at); lag > 0 {
			g.lagging = append(g.lagging, pausedTrace{due: at + lag + resumedLead, pod: pod, consumer: consumer, at: at + lag, parent: id})
			continue
		}
		g.visit(consumer, to, pod, id, flagsRemote, at)
	}
	if op.kind == kindProducer {
		g.producers[g.producerAt%len(g.producers)] = producerSpan{g.flow.id, id}
		g.producerAt++
	}
	return end, out
}

// forward simulates one hop of a call, and returns the pod at its other end.
func (g *Generator) forward(op *operation, pod int32, id, start uint64) (peer int32, end uint64, out outcome) {
	if op.sameNode {
		peer = g.podOn(op.target.service, g.pods[pod].node, start)
	} else {
		peer = g.podFor(pod, op.target.service, start)
	}
	wire := g.rnd.duration(180_000)
	delay, down := g.networkFaults(op, peer, start)
	if down {
		switch {
		case op.library == libMesh:
			out = failedCalls[503].outcome()
		case op.target.rpc[0] != "":
			out = refusedRPC.outcome()
		default:
			out = refusedCall.outcome()
		}
		out.unreachable = true
		return peer, start + delay + 2*wire, out
	}
	end, out = g.visit(op.target, peer, pod, id, flagsRemote, start+wire+delay/2)
	if out.fault != nil {
		out.fault = clientFault(op, out)
	}
	return peer, end + wire - wire>>2 + delay/2, out
}

// work simulates an operation's self time and its calls. When a call fails even after a retry, most
// operations give up and fail too.
func (g *Generator) work(op *operation, pod int32, id, start uint64) (end uint64, out outcome) {
	own := g.rnd.duration(op.work)
	if g.cfg.Daily {
		own = uint64(float64(own) * g.daily.slowing)
	}
	now := start + own>>2
	for i := range op.steps {
		st := &op.steps[i]
		if !g.rnd.happens(st.p) {
			continue
		}
		n := st.lo + g.rnd.small(st.hi-st.lo+1)
		latest, repeating := now, g.repeating
		for k := range g.callsOf(st.op, n, pod, now) {
			at := now
			if st.parallel {
				at += uint64(k) * 27_000
			}
			// A gateway's calls were decided when the trace began.
			if to := st.op.callee; to != nil && to.injected != nil && !g.top.services[op.service].gateway &&
				!g.reaches(to, cmp.Or(to.inbound, to), g.podOn(to.service, g.pods[pod].node, at), at) {
				continue
			}
			g.repeating = repeating || k >= n
			childEnd, child := g.call(st.op, pod, id, at)
			g.repeating = repeating
			latest = max(latest, childEnd)
			if !st.parallel {
				now = latest + own>>6
			}
			if child.rejected && !op.tolerant {
				return latest + own>>2, child
			}
			if child.fault != nil && !op.tolerant && g.rnd.happens(givesUp) {
				up := g.top.services[op.service].upstream
				return latest + own>>2, up.outcome()
			}
		}
		now = max(now, latest) + own>>6
	}
	end = now + own - own>>2
	if g.rnd.happens(op.fails) && !g.repeating { // more calls must not mean more errors
		f := op.faults[g.rnd.below(uint32(len(op.faults)))]
		return end, f.outcome()
	}
	out.http = op.okStatus[g.rnd.small(uint32(len(op.okStatus)))]
	return end, out
}

// call makes one call of an operation, with its retries.
func (g *Generator) call(op *operation, pod int32, parent, start uint64) (end uint64, out outcome) {
	end, out = g.visit(op, pod, pod, parent, flagsLocal, start)
	again := out.fault != nil && out.attempts == 0 && g.rnd.happens(retries)
	for attempt := uint8(1); again || attempt < out.attempts; attempt++ {
		end, out = g.visit(op, pod, pod, parent, flagsLocal, end+g.rnd.duration(2_000_000))
		again = false
	}
	return end, out
}

// clientFault returns the failure that the caller of a failed call records.
func clientFault(op *operation, out outcome) *failure {
	if op.target.rpc[0] != "" {
		if f := failedRPCs[out.grpc]; f != nil {
			return f
		}
		return failedRPCs[grpcInternal]
	}
	if f := failedCalls[out.http]; f != nil {
		return f
	}
	return failedCalls[500]
}
