// Package quantiles counts numbers in compact histograms, for quantile_over_time(). A quantile is the middle of its
// bin, and so within 1.1 % of the true value.
//
// Each bucket of histogram_over_time() is divided into slices, which are at most 2.2 % wide. A bin is one slice of
// one bucket. No bucket of a rollup straddles two bins, so rollups and spans give the same answer.
package quantiles

import (
	"math"
	"slices"

	"github.com/clewtrace/clew/storage/rollups"
)

const (
	// Buckets is the number of buckets. Bucket b, from 1, holds the values in (2^(b-64), 2^(b-63)]. The first and the
	// last of these also hold all smaller and larger positive values. Bucket 0 holds zero and negative values.
	Buckets = 128
	// Slices is the number of slices in a bucket.
	Slices = 1<<rollups.NativeSchema + 1

	bins = Buckets * Slices
)

// BucketOf returns the bucket of a number.
func BucketOf(v float64) int32 {
	if v <= 0 {
		return 0
	}
	exponent := int32((math.Float64bits(v)-1)>>52) - 1022
	return min(max(exponent+63, 1), Buckets-1)
}

// UpperBound returns the largest number of a bucket.
func UpperBound(bucket int32) float64 {
	if bucket == 0 {
		return 0
	}
	return math.Float64frombits(uint64(bucket-63+1023) << 52)
}

// sliceBounds has the bounds of the slices of the bucket (1, 2].
var sliceBounds = func() (out [Slices + 1]float64) {
	const from = 1 << 61
	out[0] = 1
	out[Slices] = 2
	for b, n := rollups.BucketOf(from+1), 1; n < Slices; b++ {
		if _, longest := b.Range(); b.Native() != (b + 1).Native() {
			out[n] = float64(longest) / from
			n++
		}
	}
	return out
}()

// firstSlices has the first slice that may hold a number, by the highest bits of its fraction. With this many bits it
// is nearly always the right one, so the processor predicts the search that follows.
var firstSlices = func() (out [1024]uint8) {
	for i := range out {
		n, _ := slices.BinarySearch(sliceBounds[1:], 1+float64(i)/float64(len(out)))
		out[i] = uint8(n)
	}
	return out
}()

// Bin is a slice of a bucket. Bins ascend with their numbers.
type Bin uint16

// BinAt returns the bin for a slice of a bucket.
func BinAt(bucket int32, slice int) Bin { return Bin(int(bucket)*Slices + slice) }

// BinOf returns the bin of a number.
func BinOf(v float64) Bin {
	bucket := BucketOf(v)
	fraction := math.Float64bits(v) & (1<<52 - 1)
	switch {
	case v <= 0x1p-63:
		return BinAt(bucket, 0)
	case fraction == 0 || v > 0x1p64:
		return BinAt(bucket, Slices-1)
	}
	slice := int(firstSlices[fraction>>42])
	scaled := math.Float64frombits(fraction | math.Float64bits(1))
	for sliceBounds[slice+1] < scaled {
		slice++
	}
	return BinAt(bucket, slice)
}

// Bucket returns the bucket of the bin.
func (b Bin) Bucket() int32 { return int32(b / Slices) }

// Slice returns the place of the bin in its bucket.
func (b Bin) Slice() int { return int(b % Slices) }

// Middle returns the number that stands for the bin.
func (b Bin) Middle() float64 {
	return UpperBound(b.Bucket()) / (1/sliceBounds[b.Slice()] + 1/sliceBounds[b.Slice()+1])
}
