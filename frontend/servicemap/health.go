package servicemap

import (
	"math"
	"time"

	"github.com/clewtrace/clew/engine"
	"github.com/clewtrace/clew/engine/minutes"
)

// Health is the figures of a node or an edge, and what they mean.
type Health struct {
	Now Figures `json:"now"`
	// Before is of the time before, nil if that had no such calls.
	Before *Figures `json:"before,omitempty"`
	// Trouble has Failing, Slower or Gone; nothing for the healthy.
	Trouble []string `json:"trouble,omitempty"`
	// New says that the time before had other calls, but none of these.
	New bool `json:"new,omitempty"`
}

// The kinds of trouble.
const (
	Failing = "failing" // many calls fail, or clearly more than before
	Slower  = "slower"  // clearly slower than before
	Gone    = "gone"    // there were many calls before, and are none now
)

// Figures are those of calls. Durations are seconds; the mean is exact, quantiles come from buckets.
type Figures struct {
	Calls  uint64  `json:"calls"`
	Errors uint64  `json:"errors"`
	Rate   float64 `json:"rate"` // calls a second
	Mean   float64 `json:"mean"`
	P50    float64 `json:"p50"`
	P95    float64 `json:"p95"`
}

// A map has thousands of edges, and must be calm when nothing is wrong. So a change counts only if it is
// both large and beyond chance.
const (
	// minZScore is the standard deviations by which two shares must differ.
	minZScore = 4
	// manyCalls are not absent by chance, if they come one by one; beyondBurst are not even if one
	// request makes dozens.
	manyCalls, beyondBurst = 20, 100
	// fewestErrors make a share worth telling.
	fewestErrors = 3
	// Of 100 calls, alwaysFailing errors are trouble whatever was before, and newlyFailing if nothing was.
	alwaysFailing, newlyFailing = 25, 5
	// plainlyFailing of 100 need no proof.
	plainlyFailing = 40

	moreErrors = 2     // times
	moreTime   = 1.5   // times
	noticeable = 0.001 // seconds
)

func healthOf(c *counts, periods [2]Period) Health {
	now, before := &c[0], &c[1]
	h := Health{Now: figuresOf(now, periods[0].Length)}
	if before.Calls > 0 {
		f := figuresOf(before, periods[1].Length)
		h.Before = &f
	}
	h.New = before.Calls == 0 && now.Calls >= beyondBurst && len(periods[1].Edges) > 0
	if failing(now, before) {
		h.Trouble = append(h.Trouble, Failing)
	}
	if h.Before != nil && (grew(h.Now.P95, h.Before.P95) || grew(h.Now.Mean, h.Before.Mean)) && shifted(&now.Durations, &before.Durations) {
		h.Trouble = append(h.Trouble, Slower)
	}
	if now.Calls == 0 && h.Before != nil && h.Before.Rate*periods[0].Length.Seconds() >= beyondBurst {
		h.Trouble = append(h.Trouble, Gone)
	}
	return h
}

func figuresOf(p *minutes.Point, length time.Duration) Figures {
	f := Figures{Calls: p.Calls, Errors: p.Errors}
	if length > 0 {
		f.Rate = rounded(float64(p.Calls) / length.Seconds())
	}
	if h := &p.Durations; h.Count() > 0 {
		bucket := func(i int) (float64, uint64) { return math.Ldexp(1e-9, int(h.First)+i), h.Counts[i] }
		p50, _ := engine.Quantile(.5, len(h.Counts), bucket)
		p95, _ := engine.Quantile(.95, len(h.Counts), bucket)
		f.Mean, f.P50, f.P95 = rounded(h.Seconds()/float64(h.Count())), rounded(p50), rounded(p95)
	}
	return f
}

// rounded keeps nanoseconds of a duration: more digits would only make answers longer.
func rounded(x float64) float64 { return math.Round(x*1e9) / 1e9 }

func failing(now, before *minutes.Point) bool {
	if now.Errors < fewestErrors {
		return false
	}
	above := func(percent uint64) bool { return larger(now.Errors, now.Calls, percent*1e10, 1e12) }
	if now.Errors >= manyCalls/2 && 100*now.Errors >= plainlyFailing*now.Calls { // too few to be sure, but nobody would call it healthy
		return true
	}
	if before.Calls == 0 {
		return above(newlyFailing)
	}
	return above(alwaysFailing) ||
		larger(now.Errors, now.Calls, before.Errors, before.Calls) && float64(now.Errors)/float64(now.Calls) >= moreErrors*float64(before.Errors)/float64(before.Calls)
}

func grew(now, before float64) bool { return now >= moreTime*before && now-before >= noticeable }

// shifted says whether more calls than before take longer than some bound.
func shifted(now, before *minutes.Histogram) bool {
	n, m := now.Count(), before.Count()
	for e := max(int(now.First)-1, 0); e < int(now.First)+len(now.Counts); e++ {
		if larger(n-now.UpTo(uint8(e)), n, m-before.UpTo(uint8(e)), m) {
			return true
		}
	}
	return false
}

// larger says whether a of n is surely a larger share than b of m. It is the G-test, which unlike that
// by the normal distribution is not misled by a single rare call.
func larger(a, n, b, m uint64) bool {
	if n == 0 || m == 0 || float64(a)/float64(n) <= float64(b)/float64(m) {
		return false
	}
	pooled := float64(a+b) / float64(n+m)
	term := func(seen, of uint64, share float64) float64 {
		if seen == 0 {
			return 0
		}
		return float64(seen) * math.Log(float64(seen)/(float64(of)*share))
	}
	return 2*(term(a, n, pooled)+term(n-a, n, 1-pooled)+term(b, m, pooled)+term(m-b, m, 1-pooled)) >= minZScore*minZScore
}
