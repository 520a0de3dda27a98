package loadgen

import "encoding/binary"

// flow holds the state that all spans of the current trace share.
type flow struct {
	id      [16]byte
	user    uint32 // rank of the user
	order   uint64
	session uint64
	late    bool // some of its spans arrive late
	resumed bool // after a pause
	root    uint64
	spans   int
	kept    *sampleClass // with Config.Sampling; nil if the trace is dropped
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

	r := &g.top.roots[g.top.rootPick[g.rnd.below(uint32(len(g.top.rootPick)))]]
	f := &g.flow
	binary.BigEndian.PutUint64(f.id[:], g.rnd.uint64())
	binary.BigEndian.PutUint64(f.id[8:], g.rnd.uint64()|1)
	f.user = g.users.draw(&g.rnd)
	f.order = g.rnd.uint64()
	f.session = uint64(f.user)*0x9e3779b97f4a7c15 ^ uint64(g.rnd.below(4))
	f.late = g.rnd.happens(g.lateTrace)
	f.resumed, f.spans = false, 0

	node := int32(g.rnd.below(podsPerService))
	// Start the trace far enough in the past that it is complete by now.
	start := now - r.lead - uint64(g.rnd.below(1<<30))
	pod := g.podOn(r.op.service, node, start)
	g.beginSample()
	g.visit(r.op, pod, pod, 0, flagsLocal, start)
	g.traces++
	g.stats.Traces++
	g.stats.LargestTrace = max(g.stats.LargestTrace, f.spans)
	g.endSample()
	g.maybePause(now, pod)
}

// visit generates the span of an operation, after the spans of its callees, and returns its end time and
// outcome. Children lie within their parents, except for consumers, which start after the producer has
// ended.
func (g *Generator) visit(op *operation, pod, peer int32, parent uint64, flags uint32, start uint64) (end uint64, out outcome) {
	id, caller := g.rnd.uint64()|1<<63, peer
	outer := g.entered
	if parent == 0 || flags == flagsRemote {
		g.entered = start
	}
	switch {
	case op.target != nil:
		peer = g.podFor(pod, op.target.service, start)
		wire := g.rnd.duration(180_000)
		end, out = g.visit(op.target, peer, pod, id, flagsRemote, start+wire)
		end += wire - wire>>2
		if out.fault != nil {
			out.fault = clientFault(op, out)
		}
	default:
		end, out = g.work(op, pod, id, start)
		if op.injected != nil {
			end, out = g.injectFaults(op, pod, start, end, out)
		}
	}
	g.emit(op, &spanState{op: op, pod: pod, peer: peer, caller: caller, outcome: out}, id, parent, flags, start, end)
	g.entered = outer
	for _, consumer := range op.consumers {
		at := end + g.rnd.duration(6_000_000)
		to := g.podFor(pod, consumer.service, at)
		g.visit(consumer, to, pod, id, flagsRemote, at)
	}
	if op.kind == kindProducer {
		g.producers[g.producerAt%len(g.producers)] = producerSpan{g.flow.id, id}
		g.producerAt++
	}
	return end, out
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
		latest := now
		for k := range n {
			at := now
			if st.parallel {
				at += uint64(k) * 27_000
			}
			childEnd, child := g.visit(st.op, pod, pod, id, flagsLocal, at)
			if child.fault != nil && g.rnd.happens(retries) {
				childEnd, child = g.visit(st.op, pod, pod, id, flagsLocal, childEnd+g.rnd.duration(2_000_000))
			}
			latest = max(latest, childEnd)
			if !st.parallel {
				now = latest + own>>6
			}
			if child.fault != nil && !op.tolerant && g.rnd.happens(givesUp) {
				up := g.top.services[op.service].upstream
				return latest + own>>2, outcome{up.http, up.grpc, up}
			}
		}
		now = max(now, latest) + own>>6
	}
	end = now + own - own>>2
	if g.rnd.happens(op.fails) {
		f := op.faults[g.rnd.below(uint32(len(op.faults)))]
		return end, outcome{f.http, f.grpc, f}
	}
	out.http = op.okStatus[g.rnd.small(uint32(len(op.okStatus)))]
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
