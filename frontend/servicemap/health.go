package servicemap

import (
	"math"
	"time"

	"github.com/clewtrace/clew/storage/rollups"
)

// Health holds the figures of a node or an edge, and their assessment.
type Health struct {
	Now Figures `json:"now"`
	// Before holds the figures of the previous period. It is nil if that period had no such calls.
	Before *Figures `json:"before,omitempty"`
	// Trouble lists any of Failing, Slower and Gone. It is empty if the calls are healthy.
	Trouble []string `json:"trouble,omitempty"`
	// New is set if the previous period had traffic, but none of these calls.
	New bool `json:"new,omitempty"`
}

// The kinds of trouble.
const (
	Failing = "failing" // many calls fail, or clearly more than before
	Slower  = "slower"  // clearly slower than before
	Gone    = "gone"    // there were many calls before, and are none now
)

// Figures are statistics of calls. Durations are in seconds. The mean is exact, and quantiles are
// estimated from buckets.
type Figures struct {
	Calls  uint64  `json:"calls"`
	Errors uint64  `json:"errors"`
	Rate   float64 `json:"rate"` // calls per second
	Mean   float64 `json:"mean"`
	P50    float64 `json:"p50"`
	P95    float64 `json:"p95"`
}

// A map has thousands of edges and must not raise false alarms. A change therefore counts only if it is
// both large and statistically significant.
const (
	// minZScore is the number of standard deviations by which two proportions must differ.
	minZScore = 4
	// The absence of manyCalls independent calls is not chance. The absence of beyondBurst calls is not
	// chance even if one request makes dozens of them.
	manyCalls, beyondBurst = 20, 100
	// minErrors is the minimum number of errors for an error rate to be reported.
	minErrors = 3
	// Error rates in percent. A rate above alwaysFailing is trouble regardless of the previous period. A
	// rate above newlyFailing is trouble if the previous period had no calls.
	alwaysFailing, newlyFailing = 25, 5
	// An error rate of plainlyFailing percent needs no significance test.
	plainlyFailing = 40

	minErrorFactor    = 2     // minimum factor for error rates
	minDurationFactor = 1.5   // minimum factor for durations
	noticeable        = 0.001 // minimum added duration, in seconds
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

func figuresOf(p *rollups.Point, length time.Duration) Figures {
	f := Figures{Calls: uint64(p.Calls), Errors: uint64(p.Errors)}
	if length > 0 {
		f.Rate = rounded(p.Calls / length.Seconds())
	}
	if h := &p.Durations; h.Count() > 0 {
		f.Mean, f.P50, f.P95 = rounded(h.Seconds()/h.Count()), rounded(h.Quantile(.5)), rounded(h.Quantile(.95))
	}
	return f
}

// rounded rounds to nine decimals, which is nanoseconds for a duration. More digits would only make
// responses longer.
func rounded(x float64) float64 { return math.Round(x*1e9) / 1e9 }

func failing(now, before *rollups.Point) bool {
	if now.Errors < minErrors {
		return false
	}
	above := func(percent float64) bool { return larger(now.Errors, now.Calls, percent*1e10, 1e12) }
	if now.Errors >= manyCalls/2 && 100*now.Errors >= plainlyFailing*now.Calls { // too few calls for significance, but clearly unhealthy
		return true
	}
	if before.Calls == 0 {
		return above(newlyFailing)
	}
	return above(alwaysFailing) ||
		larger(now.Errors, now.Calls, before.Errors, before.Calls) && now.Errors/now.Calls >= minErrorFactor*before.Errors/before.Calls
}

func grew(now, before float64) bool {
	return now >= minDurationFactor*before && now-before >= noticeable
}

// shifted reports whether, for any bucket bound, a significantly larger share of calls exceeds it than
// before.
func shifted(now, before *rollups.Histogram) bool {
	n, m := now.Count(), before.Count()
	for e := range uint8(64) {
		if larger(n-now.UpTo(e), n, m-before.UpTo(e), m) {
			return true
		}
	}
	return false
}

// larger reports whether a/n is significantly larger than b/m. It uses the G-test, which, unlike the
// normal approximation, is not misled by a single rare call.
func larger(a, n, b, m float64) bool {
	if n == 0 || m == 0 || a/n <= b/m {
		return false
	}
	pooled := (a + b) / (n + m)
	term := func(seen, of, share float64) float64 {
		if seen == 0 {
			return 0
		}
		return seen * math.Log(seen/(of*share))
	}
	return 2*(term(a, n, pooled)+term(n-a, n, 1-pooled)+term(b, m, pooled)+term(m-b, m, 1-pooled)) >= minZScore*minZScore
}
