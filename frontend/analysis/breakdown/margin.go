package breakdown

import (
	"math"
	"sort"
)

// A node's share is the ratio R = Σy / Σx over the traces that were read. x is the weighted duration of a trace's
// requests, and y is the node's part of it. If a trace was read with the probability p, the variance of R is about
// Σ (1-p)·e² / (Σx)², where e = y - R·x. What the traces of a stratum have in common does not vary between draws. So
// a stratum of which n of N traces were drawn takes c·((Σe)² - Σe²) from the sum, where c = (1 - n/N) / (n-1).

const (
	// risk is the probability that any share of a side is further from the exact one than the margin.
	risk = 0.05
	// unseen is how many traces of the usual weight a call path may deserve although the sample has none of it:
	// e^-3 is about the risk.
	unseen = 3
	// periods is the number of parts of the time whose differences give the margin of a sample of row groups.
	periods = 16
	// fewPeriods allows for the error of a variance from so few values, as Student's t does.
	fewPeriods = 1.4
	// sameShare is the difference below which a node and its parent count as one.
	sameShare = 0.005
	// roundingError is the largest variance that counts as none.
	roundingError = 1e-12
)

// stratumDraw is what the traces that were drawn from one stratum share.
type stratumDraw struct{ c float64 }

// newStratumDraw returns nil for a single trace, which cannot tell what its stratum has in common.
func newStratumDraw(drawn, of int) *stratumDraw {
	if drawn == 1 || drawn == of {
		return nil
	}
	return &stratumDraw{c: (1 - float64(drawn)/float64(of)) / float64(drawn-1)}
}

// stratumBytes is the memory of an entry of moments.byStratum.
const stratumBytes = 40

// moments are the sums for the variance of one share.
type moments struct {
	y, yy, xy float64
	byStratum map[*stratumDraw]float64
	byPeriod  [periods]float32
	// current is y of the trace that is being added.
	current float64
}

// endTrace adds the current trace, and returns by how many bytes the sums have grown.
func (m *moments) endTrace(x float64, t *listedTrace) (grown int64) {
	factor := 1 - 1/t.oneIn
	if t.stratum != nil {
		factor += t.stratum.c
	}
	m.y += m.current
	m.yy += factor * m.current * m.current
	m.xy += factor * m.current * x
	if s := t.stratum; s != nil && m.current > 0 {
		if m.byStratum == nil {
			m.byStratum = map[*stratumDraw]float64{}
		}
		if m.byStratum[s] == 0 {
			grown = stratumBytes
		}
		m.byStratum[s] += m.current
	}
	m.byPeriod[t.period] += float32(m.current)
	m.current = 0
	return grown
}

// ofTraces returns the variance of the share if no row groups were left out.
func (m *moments) ofTraces(all *moments) float64 {
	r := m.y / all.y
	sum := m.yy - 2*r*m.xy + r*r*all.yy
	for s, x := range all.byStratum {
		e := m.byStratum[s] - r*x
		sum -= s.c * e * e
	}
	return sum / (all.y * all.y)
}

// ofRowGroups returns the variance of the share if whole blocks and row groups were left out. The traces of one are
// alike because they are of the same time, so periods take the place of traces.
func (m *moments) ofRowGroups(all *moments) float64 {
	sum := 0.0
	for i := range periods {
		off := (float64(m.byPeriod[i]) - m.y/all.y*float64(all.byPeriod[i])) / all.y
		sum += off * off
	}
	return max(fewPeriods*sum, m.ofTraces(all))
}

// addCritical adds weighted critical time of the current trace to a node.
func (t *tree) addCritical(at int32, time float64) {
	if time <= 0 {
		return
	}
	t.nodes[at].alone.current += time
	for ; ; at = t.nodes[at].parent {
		n := t.nodes[at]
		if n.withCalls.current == 0 {
			t.touched = append(t.touched, n)
		}
		n.withCalls.current += time
		if at == top {
			return
		}
	}
}

// endTrace is called after all requests of a trace have been added.
func (t *tree) endTrace(of *listedTrace) {
	x := t.nodes[top].withCalls.current
	for _, n := range t.touched {
		t.bytes += n.alone.endTrace(x, of) + n.withCalls.endTrace(x, of)
	}
	t.touched = t.touched[:0]
}

// margin returns how far the shares of the side that was read last may be from the exact ones. It holds for all nodes
// at once, with and without their calls, because it bounds the sum of their risks.
func (t *tree) margin(variance func(m, all *moments) float64) float64 {
	all := &t.nodes[top].withCalls
	if all.yy == 0 {
		return 0
	}
	var scales []float64
	add := func(m *moments) {
		if v := variance(m, all); v > roundingError {
			scales = append(scales, math.Sqrt(2*v))
		}
	}
	for _, n := range t.nodes[top+1:] {
		// The server span of a call has nearly all the time of its client span, and so shares its risk.
		if n.withCalls.y < t.nodes[n.parent].withCalls.y-sameShare*all.y {
			add(&n.withCalls)
		}
		if n.children > 0 {
			add(&n.alone)
		}
	}
	const steps = 10_000
	enough := sort.Search(steps, func(step int) bool {
		sum := 0.0
		for _, scale := range scales {
			sum += math.Erfc(float64(step) / steps / scale)
		}
		return sum <= risk
	})
	return min(float64(enough)/steps+unseen*all.yy/(all.y*all.y), 1)
}
