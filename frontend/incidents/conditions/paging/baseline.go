package paging

import (
	"math"

	"github.com/clewtrace/clew/storage/rollups"
)

const (
	// A baseline has the last baselineMinutes calm minutes before the newest hour, or before the newer half of a short
	// history. Yesterday plays no part: it may have had the same fault.
	baselineMinutes = 3 * hour
	// minBaseline is the stored requests that a baseline needs.
	minBaseline = 20
	// maxUsualFailures is the share of failures that a baseline excuses at most, and that a new entry gets. So twice
	// that share always fires. Latency has no such floor, because some operations are slow by design.
	maxUsualFailures = 0.1
	// baselineStep is how often the baseline of an older entry is computed, in minutes.
	baselineStep = 10
	// A slow request counts as lost once it has lost patience seconds, or patienceMedians times the median if that is more.
	patience        = 5.0
	patienceMedians = 10
)

// floor is the baseline of failures where there is no better one. It is exact, as if it came from very many requests.
var floor = Baseline{Harmed: maxUsualFailures, Loss: maxUsualFailures, Stored: 1e6}

// IsFloor reports whether a baseline was not measured, or was too bad to be normal.
func (b Baseline) IsFloor() bool { return b == floor }

// patience returns the delay in seconds from which a request hangs, and counts as lost.
func (b *Baseline) patience() float64 { return max(patience, patienceMedians*b.Median) }

// baseline returns nil if a signal has none.
func (h *harmRule) baseline(now int) *Baseline {
	age := now - h.born
	isFresh := h.minute(h.usualAt)/baselineStep == h.minute(now)/baselineStep && h.restart < h.usualAt
	if !isFresh || age <= recentMinutes {
		h.usual = h.baselineBefore(now - min(hour, (age+1)/2))
		h.usualAt = now
	}
	return h.usual
}

func (h *harmRule) baselineBefore(end int) *Baseline {
	var minutes []int
	var stored float64
	for i := end - 1; i >= h.born && len(minutes) < baselineMinutes; i-- {
		if h.marks[i] == calm {
			minutes = append(minutes, i)
			stored += h.Minutes[i].StoredCalls
		}
	}
	usual := h.earlierBaseline()
	if stored >= minBaseline {
		usual = h.baselineOf(minutes)
	}
	if h.signal == Failed && (usual == nil || usual.Harmed > maxUsualFailures) {
		return &floor
	}
	return usual
}

func (h *harmRule) baselineOf(minutes []int) *Baseline {
	var all Minute
	for _, i := range minutes {
		m := &h.Minutes[i]
		all.Add(&m.Sample, 1)
		all.Refused += m.Refused
		if h.signal == Slow {
			all.Durations.Add(&m.Durations)
		}
	}
	usual := &Baseline{Stored: all.StoredCalls}
	if h.signal == Slow {
		if all.Durations.Count() < minBaseline*all.Weight() {
			return nil
		}
		usual.Median = quantile(&all.Durations, 0.5)
		usual.P95 = quantile(&all.Durations, 0.95)
		usual.SlowAbove = max(quantile(&all.Durations, 0.9), 2*usual.Median)
	}
	harmed, loss := h.harmedOf(&all, usual)
	usual.Harmed = harmed / all.Calls
	usual.Loss = loss / all.Calls
	return usual
}

// quantile returns seconds, or 0 for an empty histogram.
func quantile(h *rollups.Histogram, q float64) float64 {
	left := q * h.Count()
	for _, b := range h.Counts {
		if left <= b.Count && b.Count > 0 {
			return b.Bucket.SkewedEnd(h.Skew()) * math.Exp2(left/b.Count-1)
		}
		left -= b.Count
	}
	return 0
}

// slowRequests returns how many requests are slow, and how many lost ones their delays are worth.
func slowRequests(h *rollups.Histogram, usual *Baseline) (slow, loss float64) {
	if h.Count() == 0 {
		return 0, 0
	}
	skew := h.Skew()
	for _, b := range h.Counts {
		upper := b.Bucket.SkewedEnd(skew)
		lower := max(upper/2, usual.SlowAbove)
		if upper <= lower {
			continue
		}
		n := b.Count * math.Log2(upper/lower)
		delay := math.Sqrt(lower*upper) - usual.Median
		slow += n
		loss += n * min(delay/usual.patience(), 1)
	}
	return slow, loss
}
