package rollups

import (
	"math"
	"math/bits"
)

// Histogram counts durations in power-of-two buckets, as block indexes do. Bucket e holds the durations d
// with 2^(e-1) < d <= 2^e nanoseconds. Bucket 0 holds all durations up to 1 ns. The zero value is an empty
// histogram.
type Histogram struct {
	First  uint8    // the bucket of Counts[0]
	Counts []uint64 // some may be 0
	// The sum of the durations in nanoseconds has 128 bits, because two weeks of a large fleet overflow
	// 64. Negative durations count as 0.
	SumHigh, SumLow uint64
}

// BucketOf returns the bucket of a duration in nanoseconds.
func BucketOf(duration int64) uint8 {
	if duration <= 1 {
		return 0
	}
	return uint8(bits.Len64(uint64(duration - 1)))
}

// Observe counts a duration in nanoseconds.
func (h *Histogram) Observe(duration int64) {
	*h.bucket(BucketOf(duration))++
	h.addSum(0, uint64(max(duration, 0)))
}

// Most durations of one operation are within spareBuckets buckets of each other.
const spareBuckets, lastBucket = 4, 63

// observeOneOfMany is like Observe, but allocates spare buckets. The histogram must be trimmed afterwards.
func (h *Histogram) observeOneOfMany(duration int64) {
	e := BucketOf(duration)
	if uint(e-h.First) >= uint(len(h.Counts)) {
		h.widen(e-min(e, spareBuckets), min(e+spareBuckets, lastBucket))
	}
	h.Counts[e-h.First]++
	h.addSum(0, uint64(max(duration, 0)))
}

// bucket returns a pointer to the count of a bucket, and allocates the bucket if necessary.
func (h *Histogram) bucket(e uint8) *uint64 {
	if i := int(e) - int(h.First); i >= 0 && i < len(h.Counts) {
		return &h.Counts[i]
	}
	h.widen(e, e)
	return &h.Counts[e-h.First]
}

// widen allocates the buckets from first to last.
func (h *Histogram) widen(first, last uint8) {
	if len(h.Counts) == 0 {
		h.First, h.Counts = first, make([]uint64, int(last-first)+1)
		return
	}
	first, last = min(first, h.First), max(last, h.First+uint8(len(h.Counts)-1))
	if n := int(last-first) + 1; n > len(h.Counts) {
		counts := make([]uint64, n)
		copy(counts[h.First-first:], h.Counts)
		h.First, h.Counts = first, counts
	}
}

func (h *Histogram) addSum(high, low uint64) {
	var carry uint64
	h.SumLow, carry = bits.Add64(h.SumLow, low, 0)
	h.SumHigh += high + carry
}

// Add adds the durations of another histogram.
func (h *Histogram) Add(o *Histogram) {
	h.addSum(o.SumHigh, o.SumLow)
	if len(o.Counts) == 0 {
		return
	}
	h.widen(o.First, o.First+uint8(len(o.Counts)-1))
	to := h.Counts[o.First-h.First:]
	for i, n := range o.Counts {
		to[i] += n
	}
}

// trim removes empty buckets from both ends, so that equal histograms have equal representations.
func (h *Histogram) trim() {
	for n := len(h.Counts); n > 0 && h.Counts[n-1] == 0; n-- {
		h.Counts = h.Counts[:n-1]
	}
	for len(h.Counts) > 0 && h.Counts[0] == 0 {
		h.First, h.Counts = h.First+1, h.Counts[1:]
	}
	if len(h.Counts) == 0 {
		h.First, h.Counts = 0, nil
	}
}

func (h *Histogram) valid() bool { return int(h.First)+len(h.Counts) <= lastBucket+1 }

func (h *Histogram) empty() bool { return len(h.Counts) == 0 && h.SumHigh == 0 && h.SumLow == 0 }

// Count returns the number of durations.
func (h *Histogram) Count() uint64 { return h.UpTo(math.MaxUint8) }

// UpTo returns how many durations are at most 2^e nanoseconds.
func (h *Histogram) UpTo(e uint8) (n uint64) {
	for _, c := range h.Counts[:min(len(h.Counts), max(0, int(e)-int(h.First)+1))] {
		n += c
	}
	return n
}

// Seconds returns the sum of the durations in seconds.
func (h *Histogram) Seconds() float64 { return (float64(h.SumHigh)*(1<<64) + float64(h.SumLow)) / 1e9 }
