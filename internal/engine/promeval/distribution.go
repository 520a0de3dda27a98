package promeval

import (
	"math"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/clewtrace/clew/storage/rollups"
)

// preciseSum is a sum with twice the precision of a float64. A window is computed by subtraction, and the
// weight of a span that has left it, which can be 2^56, must not round away the spans that are in it.
type preciseSum struct{ high, low float64 }

func (s preciseSum) plus(v float64) preciseSum {
	sum := s.high + v
	taken := sum - s.high
	return preciseSum{sum, s.low + ((s.high - (sum - taken)) + (v - taken))}
}

func (s preciseSum) value() float64 { return s.high + s.low }

// runningHistogram is the sum of the histograms in a sliding window.
type runningHistogram struct {
	counts  []runningCount // in ascending order of buckets
	seconds preciseSum
}

type runningCount struct {
	bucket rollups.Bucket
	count  preciseSum
}

// add adds a histogram times a factor. It builds the new counts in spare, which must not be in use.
func (r *runningHistogram) add(h *rollups.Histogram, factor float64, spare *[]runningCount) {
	out, old := (*spare)[:0], r.counts
	for _, c := range h.Counts {
		for ; len(old) > 0 && old[0].bucket < c.Bucket; old = old[1:] {
			out = append(out, old[0])
		}
		var sum preciseSum
		if len(old) > 0 && old[0].bucket == c.Bucket {
			sum, old = old[0].count, old[1:]
		}
		// Every span counts at least 1, so less than that after a subtraction is a rounding error.
		if sum = sum.plus(factor * c.Count); factor > 0 || sum.value() >= 0.5 {
			out = append(out, runningCount{c.Bucket, sum})
		}
	}
	*spare = append(out, old...)
	r.counts, r.seconds = append(r.counts[:0], *spare...), r.seconds.plus(factor*h.Seconds())
	if len(r.counts) == 0 {
		r.seconds = preciseSum{}
	}
}

// distribution is the durations in the window of one time.
type distribution struct {
	counts  []rollups.BucketCount
	seconds float64
	naming  *Naming
	divisor float64 // turns a count into the value of the function, such as a rate
}

func (d *distribution) set(r *runningHistogram) {
	d.counts, d.seconds = d.counts[:0], r.seconds.value()
	for _, c := range r.counts {
		d.counts = append(d.counts, rollups.BucketCount{Bucket: c.bucket, Count: c.count.value()})
	}
}

func (d *distribution) histogram() *rollups.Histogram { return &rollups.Histogram{Counts: d.counts} }

func (d *distribution) inUnit(seconds float64) float64 { return seconds * (1e9 / d.naming.Nanos) }

func (d *distribution) count() float64 { return d.histogram().Count() / d.divisor }
func (d *distribution) sum() float64   { return d.inUnit(d.seconds) / d.divisor }

func (d *distribution) quantile(q float64) float64 { return d.inUnit(d.histogram().Quantile(q)) }

// fraction returns the share of the durations above lower and up to upper.
func (d *distribution) fraction(lower, upper bound) float64 {
	var upTo [2]float64
	addCounts(upTo[:], []bound{lower, upper}, d.counts)
	return (upTo[1] - upTo[0]) / d.histogram().Count()
}

// refinedSchema is the schema in which fine histograms are passed to the engine's histogram_quantile. Its
// buckets are 0.27 % wide, so the engine's interpolation adds at most that to the error of 1.1 %.
const refinedSchema = 8

// native returns the distribution as a native histogram.
func (d *distribution) native(schema int32, hint histogram.CounterResetHint) *histogram.FloatHistogram {
	h := &histogram.FloatHistogram{CounterResetHint: hint, Schema: schema, Count: d.count(), Sum: d.sum(), PositiveBuckets: make([]float64, 0, len(d.counts))}
	next := 0 // the index after the last bucket
	for _, c := range d.counts {
		count := c.Count / d.divisor
		if c.Bucket == 0 {
			h.ZeroCount = count
			continue
		}
		index := d.nativeIndex(c.Bucket, schema)
		switch first := len(h.PositiveSpans) == 0; {
		case !first && index < next:
			h.PositiveBuckets[len(h.PositiveBuckets)-1] += count
			continue
		case first || index > next:
			h.PositiveSpans = append(h.PositiveSpans, histogram.Span{Offset: int32(index - next)})
		}
		h.PositiveSpans[len(h.PositiveSpans)-1].Length++
		h.PositiveBuckets, next = append(h.PositiveBuckets, count), index+1
	}
	return h
}

// nativeIndex returns the native bucket for a rollup bucket. Rollups have the bounds of one schema in
// seconds. In any other schema or unit, a rollup bucket goes where its middle is.
func (d *distribution) nativeIndex(b rollups.Bucket, schema int32) int {
	if schema == rollups.NativeSchema && d.naming.Nanos == 1e9 {
		return b.Native()
	}
	return int(math.Ceil(math.Ldexp(math.Log2(b.Middle()/d.naming.Nanos), int(schema))))
}
