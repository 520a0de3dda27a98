package loadgen

import (
	"slices"
	"time"
)

// The effects of injected faults on the traffic. Without a fault they draw no random numbers, so that a seed
// keeps its traffic.

// applies reports whether a fault covers a span of the current trace that starts on a pod at a time.
func (g *Generator) applies(in *injected, pod int32, at uint64) bool {
	return in.has(at) && (in.pods == nil || slices.Contains(in.pods, pod)) &&
		(in.customer == 0 || in.customer == g.flow.customer()) && (in.MinPages == 0 || g.flow.pages() >= in.MinPages)
}

// affect records that a fault has changed a call, a message or a run.
func (g *Generator) affect(in *injected, at uint64) {
	in.truth.add(at)
	switch in.Kind {
	case Slow, Creep, Delay:
	case Errors:
		g.flow.disturbed = g.flow.disturbed || g.top.fleet != Shop // the Shop's traffic for a seed is fixed
	default:
		g.flow.disturbed = true
	}
}

// workWithFaults is work for an operation that has faults. Added latency is the span's self time.
func (g *Generator) workWithFaults(op *operation, pod int32, id, start uint64) (end uint64, out outcome) {
	for _, in := range op.injected {
		if (in.Kind == Status || in.Kind == Retries) && g.applies(in, pod, start) && g.rnd.happens(in.fails) {
			g.affect(in, start)
			return start + g.rnd.duration(400_000), in.outcome // before any work
		}
	}
	end, out = g.work(op, pod, id, start)
	for _, in := range op.injected {
		switch {
		case !g.applies(in, pod, start):
			continue
		case in.Kind == Slow || in.Kind == Creep:
			factor := in.Factor
			if in.Kind == Creep {
				factor = 1 + (factor-1)*min(float64(start-in.from)/float64(in.Over), 1)
			}
			end = start + uint64(min(float64(end-start)*factor, float64(24*time.Hour)))
		case in.Kind == Delay:
			end += g.jitter(in.Delay)
		case in.Kind == Errors && g.rnd.happens(in.fails):
			out = in.outcome
		default:
			continue
		}
		g.affect(in, start)
	}
	return end, out
}

// jitter returns a duration within 20 % of d, in ns.
func (g *Generator) jitter(d time.Duration) uint64 {
	return uint64(float64(d) * float64(g.rnd.between(800, 1200)) / 1000)
}

// networkFaults returns the delay of a hop to a peer, in ns, and whether the peer cannot be reached.
func (g *Generator) networkFaults(hop *operation, peer int32, at uint64) (delay uint64, down bool) {
	for _, in := range hop.injected {
		// The peer may be a sidecar, and the fault names the pods of the application.
		if (in.Kind == Delay || in.Kind == Down) && g.applies(in, g.podOn(hop.callee.service, g.pods[peer].node, at), at) {
			g.affect(in, at)
			if in.Kind == Delay {
				delay += g.jitter(in.Delay)
			}
			down = down || in.Kind == Down
		}
	}
	return delay, down
}

// surplusTrace is a trace that a Traffic fault adds.
type surplusTrace struct {
	op   *operation
	node int32
	at   uint64
}

// reaches reports whether a call, message or run of an operation takes place. In a surge it adds traces that
// begin at origin, as if they came from a client that sends no spans.
func (g *Generator) reaches(op, origin *operation, pod int32, at uint64) bool {
	for _, in := range op.injected {
		switch {
		case !g.applies(in, pod, at):
		case in.Kind == Silent || in.Kind == Down || in.Kind == Traffic && in.Factor < 1 && !g.rnd.happens(chanceOf(in.Factor)):
			g.affect(in, at)
			return false
		case in.Kind == Traffic && in.Factor > 1 && !g.flow.surplus:
			for range g.round(in.Factor - 1) {
				in.truth.add(at)
				g.surplus = append(g.surplus, surplusTrace{origin, g.pods[pod].node, at + uint64(g.rnd.below(1<<29))})
			}
		}
	}
	return true
}

// arrives is like reaches for the root of a trace. A gateway has the same traffic as the operation behind it.
func (g *Generator) arrives(root *operation, pod int32, at uint64) bool {
	to := g.top.behind(root)
	return g.reaches(root, root, pod, at) && (to == nil || g.reaches(to, root, g.podOn(to.service, g.pods[pod].node, at), at))
}

// makeSurplusTrace makes one of the traces that a surge has added, if there is one.
func (g *Generator) makeSurplusTrace() bool {
	if len(g.surplus) == 0 {
		return false
	}
	t := g.surplus[len(g.surplus)-1]
	g.surplus = g.surplus[:len(g.surplus)-1]
	g.beginTrace()
	g.flow.disturbed, g.flow.surplus = true, true
	g.visitRoot(t.op, g.podOn(t.op.service, t.node, t.at), t.at)
	return true
}

// lagOf returns how long a message that is ready at a time waits for its consumer, in ns. The backlog grows as
// it does when a consumer runs at half the producer's speed.
func (g *Generator) lagOf(consumer *operation, pod int32, at uint64) (lag uint64) {
	for _, in := range consumer.injected {
		if in.Kind == Lag && g.applies(in, pod, at) {
			g.affect(in, at)
			lag = max(lag, min(uint64(in.Delay), at-in.from))
		}
	}
	return lag
}

// callsOf returns how many calls of an operation the current request makes, where it usually makes n. Added
// calls do not add further ones, so several faults do not multiply the size of a trace.
func (g *Generator) callsOf(op *operation, n uint32, pod int32, at uint64) uint32 {
	for _, in := range op.injected {
		if in.Kind == NPlusOne && n > 0 && !g.repeating && slices.Contains(in.entries, g.entry) && g.applies(in, pod, at) {
			g.affect(in, at)
			return g.round(float64(n) * in.Factor)
		}
	}
	return n
}

// clientFailures are what clients record for a rejected call.
type clientFailures struct{ call, rpc *failure }

func (c clientFailures) of(client *operation) *failure {
	if client.library == libRPC {
		return c.rpc
	}
	return c.call
}
