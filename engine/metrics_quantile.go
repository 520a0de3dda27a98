package engine

import (
	"context"
	"math"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// Bucket b is of the values in (2^(b-64), 2^(b-63)], from 1 to bucketCount-1. What is
// smaller or larger is in the first or last of them. Bucket 0 is of 0 and what is below.
const bucketCount = 128

func bucketOf(v float64) int32 {
	if v <= 0 {
		return 0
	}
	b := math.Float64bits(v)
	exponent := int32(b>>52) - 1023
	if b&(1<<52-1) != 0 {
		exponent++
	}
	return min(max(exponent+63, 1), bucketCount-1)
}

func upperBound(bucket int32) float64 {
	if bucket == 0 {
		return 0
	}
	return math.Ldexp(1, int(bucket)-63)
}

// quantileSeries returns a series for each group and quantile.
func (t *seriesCounter) quantileSeries(ctx context.Context) ([]denseSeries, error) {
	check := storage.NewCancelCheck(ctx)
	var out []denseSeries
	for g := range t.groups {
		buckets := t.bucketsOf(g)
		for _, q := range t.Quantiles {
			l := denseSeries{values: make([]float64, t.points)}
			l.labels = append(t.labels(t.groups[g]), traceql.Attribute{Name: traceql.LabelQuantile, Value: traceql.Value{Type: traceql.Float, F: q}})
			in := make([]int, t.points) // the series that a quantile is in
			for p := range l.values {
				if err := check.Step(1); err != nil {
					return nil, err
				}
				l.values[p], in[p] = t.quantile(q, buckets, p)
			}
			if t.exemplars != nil { // of those in the bucket of the quantile
				for _, s := range buckets {
					l.exemplars = append(l.exemplars, t.exemplars.of(s, t.unit, func(point int) bool { return in[point] == s })...)
				}
			}
			out = append(out, l)
		}
	}
	return out, nil
}

// bucketsOf returns the series of a group, by the size of their values.
func (t *seriesCounter) bucketsOf(group int) (series []int) {
	for _, s := range t.buckets[group] {
		if s > 0 {
			series = append(series, int(s-1))
		}
	}
	return series
}

// quantile is that of one point, and the series that it is in; NaN if there are no
// spans.
func (t *seriesCounter) quantile(q float64, buckets []int, point int) (float64, int) {
	v, at := Quantile(q, len(buckets), func(i int) (upTo float64, count uint64) {
		s := buckets[i]
		return t.unit(upperBound(t.series[s].bucket)), t.spans[s*t.points+point]
	})
	if at < 0 {
		return v, -1
	}
	return v, buckets[at]
}

// Quantile returns a quantile of numbers that are counted in n buckets, and the bucket that it is in;
// NaN and -1 if there are none. bucket returns up to what number a bucket goes and how many are in it;
// each but that of 0 begins at half of its bound, and they ascend. Within a bucket it is taken as if
// the numbers grew evenly by their logarithms.
func Quantile(q float64, n int, bucket func(i int) (upTo float64, count uint64)) (value float64, at int) {
	var all uint64
	for i := range n {
		_, count := bucket(i)
		all += count
	}
	if all == 0 {
		return math.NaN(), -1
	}
	place := max(uint64(math.Ceil(q*float64(all))), 1)
	for i := range n {
		upTo, count := bucket(i)
		if place <= count {
			return upTo * math.Exp2(float64(place)/float64(count)-1), i
		}
		place -= count
	}
	return math.NaN(), -1
}
