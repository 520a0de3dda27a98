package servicemap

import (
	"math"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
)

// Change is a figure that differs substantially and significantly from that of another period or version.
type Change struct {
	// Of names the figure: "errors" (the error rate), "p95", "mean" or "rate".
	Of     string  `json:"of" enum:"errors,p95,mean,rate"`
	Before float64 `json:"before"`
	Now    float64 `json:"now"`
	Worse  bool    `json:"worse"`
	// times is the ratio of the larger figure to the smaller, so it is at least 1. A count of 0 is treated
	// as half a call.
	times float64
}

// weight ranks changes. Any regression ranks above all other changes.
func (c *Change) weight() float64 {
	switch {
	case c == nil:
		return 0
	case c.Worse:
		return 1000 + math.Log2(c.times)
	}
	return math.Log2(c.times)
}

// changeOf returns the largest change in errors or durations, or nil.
func changeOf(c *counts, h *Health) (most *Change) {
	if c[0].Calls == 0 || c[1].Calls == 0 {
		return nil
	}
	figures := [2]*Figures{&h.Now, h.Before}
	for high, low := range []int{1, 0} { // worse, then better
		p, q, f, g := &c[high], &c[low], figures[high], figures[low]
		note := func(of string, times float64, figure func(*Figures) float64) {
			if found := (&Change{of, figure(h.Before), figure(&h.Now), high == 0, times}); found.weight() > most.weight() {
				most = found
			}
		}
		scale := traffic.ErrorScale(&p.Sample, &q.Sample)
		times := p.Errors / p.Calls / (max(q.Errors, scale.Bad/2) / q.Calls)
		if p.Errors/scale.Bad >= minErrors && times >= minErrorFactor && larger(scale, p.Errors, p.Calls, q.Errors, q.Calls) {
			note("errors", times, (*Figures).errorShare)
		}
		switch {
		case !grew(f.P95, g.P95) && !grew(f.Mean, g.Mean) || !shifted(p, q):
		case grew(f.P95, g.P95):
			note("p95", f.P95/max(g.P95, 1e-9), func(f *Figures) float64 { return f.P95 })
		default:
			note("mean", f.Mean/max(g.Mean, 1e-9), func(f *Figures) float64 { return f.Mean })
		}
	}
	return most
}

func (f *Figures) errorShare() float64 { return float64(f.Errors) / float64(f.Calls) }

// minRateFactor is the minimum factor by which a call rate must change.
const minRateFactor = 1.5

func changeOfRate(c *counts, h *Health, periods [2]extent) *Change {
	if h.Before == nil || !periods[1].hasTraffic {
		return nil
	}
	weight := traffic.CallScale(&c[0].Sample, &c[1].Sample).Good
	calls := [2]float64{c[0].Calls / weight, c[1].Calls / weight}
	rate := func(i int) float64 { return max(calls[i], .5) / periods[i].length.Seconds() }
	times := max(rate(0)/rate(1), rate(1)/rate(0))
	gone := slices.Contains(h.Trouble, Gone)
	// At a constant rate, the probability that a call is in the later period is that period's share of the
	// total time.
	n, share := calls[0]+calls[1], float64(periods[0].length)/float64(periods[0].length+periods[1].length)
	if !gone && (times < minRateFactor || math.Abs(calls[0]-n*share) < minZScore*math.Sqrt(n*share*(1-share)) || n < 2*manyCalls) {
		return nil
	}
	return &Change{"rate", h.Before.Rate, h.Now.Rate, gone, times}
}
