package main

import (
	"fmt"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/internal/loadgen/drive"
)

// clusterRun is a cluster that received two phases of traffic: first at the maximum rate ("flat out"), and
// then at a steady, everyday rate.
type clusterRun struct {
	*cluster
	truth               knownSpans
	flat, steady        *drive.Report
	flatCPU, steadyCPU  map[string]float64 // CPU seconds per role and million spans, until they are in blocks
	portions, promotion float64            // counted in the steady phase
	flatHeld, held      bucketUsage        // bucket usage after each phase
}

// steadyShare is the steady rate as a fraction of the maximum rate. steadyTime is the length of the steady
// phase in seconds.
const (
	steadyShare = 1.0 / 3
	steadyTime  = 15
)

// newClusterRun starts a cluster and sends both phases. rate is the steady rate, or 0 for steadyShare of
// the measured maximum.
func (l *lab) newClusterRun(replicas int, rate float64) (r *clusterRun, err error) {
	c, err := l.newCluster(replicas)
	if err != nil {
		return nil, err
	}
	r = &clusterRun{cluster: c, truth: newKnownSpans()}
	defer func() {
		if err != nil {
			r.kill()
		}
	}()
	if r.flat, r.flatCPU, err = r.feed(l, harness.Traffic{Seed: l.Seed, Spans: l.Spans}); err != nil {
		return nil, err
	}
	if r.flatHeld, err = r.holds(l.Ctx); err != nil {
		return nil, err
	}
	if rate == 0 {
		rate = r.flat.SpansPerSecond * steadyShare
	}
	distributors := r.of("distributor")
	portions, err := counted(distributors, harness.PortionsSent)
	if err != nil {
		return nil, err
	}
	promotions, err := counted(distributors, harness.PortionsPromoted)
	if err != nil {
		return nil, err
	}
	if r.steady, r.steadyCPU, err = r.feed(l, harness.Traffic{Seed: l.Seed + 1, Spans: int64(rate * steadyTime), Rate: rate}); err != nil {
		return nil, err
	}
	if r.portions, err = counted(distributors, harness.PortionsSent); err != nil {
		return nil, err
	}
	if r.promotion, err = counted(distributors, harness.PortionsPromoted); err != nil {
		return nil, err
	}
	r.portions, r.promotion = r.portions-portions, r.promotion-promotions
	r.truth.endTrace()
	if r.held, err = r.holds(l.Ctx); err != nil {
		return nil, err
	}
	l.Progress("%d replicas: %.0f spans/s, %.2f CPU-s a million and %.1f MB flat out; %.2f and %.1f MB at %.0f/s", replicas, r.flat.SpansPerSecond,
		total(r.flatCPU), float64(r.flatHeld.bytes)/1e6, total(r.steadyCPU), float64(r.held.bytes-r.flatHeld.bytes)/1e6, rate)
	return r, nil
}

// feed sends spans, flushes them to blocks, and returns the CPU use per role.
func (r *clusterRun) feed(l *lab, t harness.Traffic) (*drive.Report, map[string]float64, error) {
	before, err := r.spent()
	if err != nil {
		return nil, nil, err
	}
	t.To, t.Watch, t.Whole = r.of("distributor"), r.truth.watch, true
	rep, err := l.Send(l.Ctx, t)
	if err != nil {
		return nil, nil, err
	}
	if err := r.flush(l.Ctx); err != nil {
		return nil, nil, err
	}
	after, err := r.spent()
	if err != nil {
		return nil, nil, err
	}
	return rep, after.since(before, rep.Spans.Acked), r.settle(l.Ctx)
}

// replicated is the cluster with three replicas.
func (l *lab) replicated() (*clusterRun, error) {
	return l.three.get(func() (*clusterRun, error) { return l.newClusterRun(3, 0) })
}

// single returns the cluster with one replica. It stops the cluster with three replicas first.
func (l *lab) single() (three, one *clusterRun, err error) {
	if three, err = l.replicated(); err != nil {
		return nil, nil, err
	}
	one, err = l.one.get(func() (*clusterRun, error) {
		three.kill()
		return l.newClusterRun(1, three.flat.SpansPerSecond*steadyShare)
	})
	return three, one, err
}

func clusterAck(l *lab) (measured, error) {
	r, err := l.replicated()
	if err != nil {
		return measured{}, err
	}
	return measured{values: []float64{r.steady.AckMS.P99}, format: "%.1f ms", note: fmt.Sprintf("%.0f spans/s, p50 %.1f ms; flat out %.0f spans/s, p50 %.1f ms, p99 %.1f ms",
		r.steady.SpansPerSecond, r.steady.AckMS.P50, r.flat.SpansPerSecond, r.flat.AckMS.P50, r.flat.AckMS.P99)}, nil
}

func clusterPromotions(l *lab) (measured, error) {
	r, err := l.replicated()
	if err != nil {
		return measured{}, err
	}
	return measured{values: []float64{100 * r.promotion / r.portions}, format: "%.2f %%", note: fmt.Sprintf("%.0f of %.0f", r.promotion, r.portions)}, nil
}

// againstOne reports a value with three replicas divided by the value with one replica.
func againstOne(value func(*clusterRun) float64, note func(three, one *clusterRun) string) func(*lab) (measured, error) {
	return func(l *lab) (measured, error) {
		three, one, err := l.single()
		if err != nil {
			return measured{}, err
		}
		return measured{values: []float64{value(three) / value(one)}, format: "%.2f ×", note: note(three, one)}, nil
	}
}

var (
	clusterCPU = againstOne(func(r *clusterRun) float64 { return total(r.steadyCPU) }, func(three, one *clusterRun) string {
		return fmt.Sprintf("CPU-s a million spans at %.0f spans/s: %s; flat out: %s", three.steady.SpansPerSecond, compared(three.steadyCPU, one.steadyCPU), compared(three.flatCPU, one.flatCPU))
	})
	clusterObjects = againstOne(func(r *clusterRun) float64 { return float64(r.held.objects - r.flatHeld.objects) }, func(three, one *clusterRun) string {
		return fmt.Sprintf("%d and %d more; %d and %d after the part flat out", three.held.objects-three.flatHeld.objects, one.held.objects-one.flatHeld.objects, three.flatHeld.objects, one.flatHeld.objects)
	})
	clusterBytes = againstOne(func(r *clusterRun) float64 { return float64(r.held.bytes - r.flatHeld.bytes) }, func(three, one *clusterRun) string {
		mb := func(n int64) float64 { return float64(n) / 1e6 }
		return fmt.Sprintf("%.1f and %.1f MB; %.1f and %.1f MB after the part flat out", mb(three.held.bytes-three.flatHeld.bytes), mb(one.held.bytes-one.flatHeld.bytes), mb(three.flatHeld.bytes), mb(one.flatHeld.bytes))
	})
)
