package servicemap

import (
	"math"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/rollups"
)

// Health holds the figures of a node or an edge, and their assessment.
type Health struct {
	Now Figures `json:"now"`
	// Before holds the figures of the previous period. It is nil if that period had no such calls, or if the tenant's
	// spans cover only a sliver of it.
	Before *Figures `json:"before,omitempty"`
	// Trouble lists any of Failing, Slower and Gone. It is empty if the calls are healthy. They are failing or slower if
	// their figures are, and they are a part of an incident. They are also failing if they have always been.
	Trouble []string `json:"trouble,omitempty" enum:"failing,slower,gone"`
	// Ended has those kinds of Trouble that were over before the end of the period: of each the worst incident, and then
	// the last if that is another.
	Ended []Ended `json:"ended,omitempty"`
	// New is set if the previous period had traffic, but none of these calls.
	New bool `json:"new,omitempty"`
	// FailedStage is set if more stages than calls have failed in the current period.
	FailedStage *FailedStage `json:"failedStage,omitempty"`
	// Probes counts the health checks that a service receives. They are in no other figure.
	Probes *Apart `json:"probes,omitempty"`
	// Waits counts the waits for work and the open streams, which are in no duration. They are among the calls of an edge
	// or a dependency, but not among those of a service.
	Waits *Apart `json:"waits,omitempty"`
}

// setFailing adds Failing, which also explains Gone.
func (h *Health) setFailing() {
	others := slices.DeleteFunc(h.Trouble, func(trouble string) bool { return trouble != Slower })
	h.Trouble = slices.Insert(others, 0, Failing)
}

// The kinds of trouble.
const (
	Failing = "failing" // many calls fail, or clearly more than before
	Slower  = "slower"  // clearly slower than before
	Gone    = "gone"    // there were many calls before, and are none now
)

// Figures are statistics of calls, in which sampled spans count by their weights. Durations are in seconds.
// The mean is exact, and percentiles are within 1.1 %.
type Figures struct {
	Calls uint64 `json:"calls"`
	// Errors counts the calls with the outcome failed.
	Errors uint64 `json:"errors"`
	// Refused counts the calls whose answer blames the client, and Cancelled those whose client has left. Neither are errors.
	Refused   uint64  `json:"refused,omitempty"`
	Cancelled uint64  `json:"cancelled,omitempty"`
	Rate      float64 `json:"rate"` // calls per second
	Mean      float64 `json:"mean"`
	P50       float64 `json:"p50"`
	P95       float64 `json:"p95"`
	// HTTPErrors is the part of Errors that lacks the error status, such as a 5xx without one. Edges lack it.
	HTTPErrors uint64 `json:"httpErrors,omitempty"`
	// Stored is set if the figures are estimates from sampled spans.
	Stored *Stored `json:"stored,omitempty"`
}

// Stored has the numbers of stored spans behind an estimate.
type Stored struct {
	Calls  uint64 `json:"calls"`
	Errors uint64 `json:"errors"`
}

// EstimatedFrom returns the number of stored calls behind the figures of a list, or 0 if none of them is an
// estimate.
func EstimatedFrom[T any](list []T, of func(*T) *Figures) (stored uint64) {
	estimated := false
	for i := range list {
		if f := of(&list[i]); f.Stored != nil {
			stored, estimated = stored+f.Stored.Calls, true
		} else {
			stored += f.Calls
		}
	}
	if !estimated {
		return 0
	}
	return stored
}

// total sums calls.
type total struct {
	traffic.Sample
	refused, cancelled float64
	httpErrors         float64
	durations          rollups.Histogram
}

// addSpans adds a point of an operation's series.
func (t *total) addSpans(k *rollups.Key, p *rollups.Point) {
	t.add(k, p, &p.Durations)
	t.httpErrors += traffic.HTTPErrors(k, p)
}

func (t *total) add(k *rollups.Key, p *rollups.Point, durations *rollups.Histogram) {
	t.count(k, p)
	t.durations.Add(durations)
}

// count adds a point without its durations. Its series must be grouped by traffic.ByReason.
func (t *total) count(k *rollups.Key, p *rollups.Point) {
	t.AddPoint(p)
	refused, cancelled := traffic.Outcomes(k, p)
	t.refused += refused
	t.cancelled += cancelled
}

// counts holds the calls of the current period and of the previous period.
type counts [2]total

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

// extent is the length of a period, and whether anything at all had calls in it.
type extent struct {
	length     time.Duration
	hasTraffic bool
}

func healthOf(c *counts, periods [2]extent) Health {
	now, before := &c[0], &c[1]
	h := Health{Now: figuresOf(now, periods[0].length)}
	if before.Calls > 0 {
		f := figuresOf(before, periods[1].length)
		h.Before = &f
	}
	h.New = before.Calls == 0 && now.Calls/now.Weight() >= beyondBurst && periods[1].hasTraffic
	if failing(now, before) {
		h.Trouble = append(h.Trouble, Failing)
	}
	if h.Before != nil && (grew(h.Now.P95, h.Before.P95) || grew(h.Now.Mean, h.Before.Mean)) && shifted(now, before) {
		h.Trouble = append(h.Trouble, Slower)
	}
	if now.Calls == 0 && h.Before != nil && h.Before.Rate*periods[0].length.Seconds()/before.Weight() >= beyondBurst {
		h.Trouble = append(h.Trouble, Gone)
	}
	return h
}

func figuresOf(p *total, length time.Duration) Figures {
	f := Figures{Calls: whole(p.Calls), Errors: whole(p.Errors), HTTPErrors: whole(p.httpErrors)}
	f.Refused = whole(p.refused)
	f.Cancelled = whole(p.cancelled)
	if p.Estimated() {
		f.Stored = &Stored{whole(p.StoredCalls), whole(p.StoredErrors)}
	}
	if length > 0 {
		f.Rate = rounded(p.Calls / length.Seconds())
	}
	if h := &p.durations; h.Count() > 0 {
		f.Mean, f.P50, f.P95 = rounded(h.Seconds()/h.Count()), rounded(h.Quantile(.5)), rounded(h.Quantile(.95))
	}
	return f
}

// whole rounds a weighted count to an integer that a 64-bit client can read.
func whole(count float64) uint64 { return uint64(min(max(math.Round(count), 0), 1<<62)) }

// rounded rounds to nine decimals, which is nanoseconds for a duration. More digits would only make
// responses longer.
func rounded(x float64) float64 { return math.Round(x*1e9) / 1e9 }

func failing(now, before *total) bool {
	scale := traffic.ErrorScale(&now.Sample, &before.Sample)
	errors, _ := scale.Reduce(now.Errors, now.Calls)
	if errors < minErrors {
		return false
	}
	above := func(percent float64) bool { return larger(scale, now.Errors, now.Calls, percent*1e10, 1e12) }
	// There may be too few calls for significance, although they are clearly unhealthy. A sampler that
	// favours errors gives the same picture whenever it happens to keep no other call.
	if now.Errors/max(scale.Bad, scale.Good) >= manyCalls/2 && 100*now.Errors >= plainlyFailing*now.Calls {
		return true
	}
	if before.Calls == 0 {
		return above(newlyFailing)
	}
	return above(alwaysFailing) ||
		larger(scale, now.Errors, now.Calls, before.Errors, before.Calls) && now.Errors/now.Calls >= minErrorFactor*before.Errors/before.Calls
}

func grew(now, before float64) bool {
	return now >= minDurationFactor*before && now-before >= noticeable
}

// shifted reports whether a significantly larger share of calls exceeds some duration than before. The
// durations that it tries are closer together than minDurationFactor.
func shifted(now, before *total) bool {
	scale := traffic.CallScale(&now.Sample, &before.Sample)
	n, m := now.durations.Count(), before.durations.Count()
	for halfOctave := range 2 * 62 {
		limit := int64(math.Exp2(float64(halfOctave) / 2))
		a, _ := now.durations.AtMost(limit)
		b, _ := before.durations.AtMost(limit)
		if larger(scale, n-a, n, m-b, m) {
			return true
		}
	}
	return false
}

// larger reports whether the weighted share a/n is significantly larger than b/m. It uses the G-test, which,
// unlike the normal approximation, is not misled by a single rare call.
func larger(scale traffic.Scale, a, n, b, m float64) bool {
	a, n = scale.Reduce(a, n)
	b, m = scale.Reduce(b, m)
	if n == 0 || m == 0 || a/n <= b/m {
		return false
	}
	pooled := (a + b) / (n + m)
	term := func(seen, of, share float64) float64 {
		if seen <= 0 {
			return 0
		}
		return seen * math.Log(seen/(of*share))
	}
	return 2*(term(a, n, pooled)+term(n-a, n, 1-pooled)+term(b, m, pooled)+term(m-b, m, 1-pooled)) >= minZScore*minZScore
}
