package remotewrite

import (
	"slices"

	promhistogram "github.com/prometheus/prometheus/model/histogram"

	"github.com/clewtrace/clew/storage/rollups"
)

// histogram is a native histogram of rollups.NativeSchema. Its zero bucket has only the duration 0.
type histogram struct {
	sum, zero float64
	buckets   []nativeBucket // in the order of their indexes
}

type nativeBucket struct {
	index int
	count float64
}

func (h *histogram) count() float64 {
	count := h.zero
	for _, bucket := range h.buckets {
		count += bucket.count
	}
	return count
}

// isWhole reports whether it can be sent as an integer histogram, which costs a receiver less. Weights give counts a fraction.
func (h *histogram) isWhole() bool {
	hasFraction := func(b nativeBucket) bool { return !isWhole(b.count) }
	return isWhole(h.zero) && isWhole(h.count()) && !slices.ContainsFunc(h.buckets, hasFraction)
}

func (h *histogram) asIntegers() *promhistogram.Histogram {
	deltas := make([]int64, len(h.buckets))
	var previous int64
	for i, bucket := range h.buckets {
		deltas[i] = int64(bucket.count) - previous
		previous = int64(bucket.count)
	}
	return &promhistogram.Histogram{Schema: rollups.NativeSchema, Count: uint64(h.count()), Sum: h.sum, ZeroCount: uint64(h.zero),
		PositiveSpans: h.spans(), PositiveBuckets: deltas}
}

func (h *histogram) asFloats() *promhistogram.FloatHistogram {
	counts := make([]float64, len(h.buckets))
	for i, bucket := range h.buckets {
		counts[i] = bucket.count
	}
	return &promhistogram.FloatHistogram{Schema: rollups.NativeSchema, Count: h.count(), Sum: h.sum, ZeroCount: h.zero,
		PositiveSpans: h.spans(), PositiveBuckets: counts}
}

// spans returns one for each run of consecutive buckets. Its offset is the gap after the previous run, or the first index.
func (h *histogram) spans() (spans []promhistogram.Span) {
	end := 0
	for _, bucket := range h.buckets {
		if len(spans) == 0 || bucket.index != end {
			spans = append(spans, promhistogram.Span{Offset: int32(bucket.index - end)})
		}
		spans[len(spans)-1].Length++
		end = bucket.index + 1
	}
	return spans
}
