package metrics

import (
	"context"
	"math"

	"github.com/clewtrace/clew/engine/timeseries"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
)

// windowBucket is the sum of the cells of one series in a sliding window of points.
type windowBucket struct {
	series  int
	count   float64
	slices  [slicesPerBucket]float64
	largest float64 // the largest count since the sums were last computed without subtraction
}

func (t *seriesCounter) addToWindow(b *windowBucket, point int, sign float64) {
	cell := t.slices[b.series*t.points+point]
	if cell == nil {
		return
	}
	for i := range b.slices {
		n := sign * cell.count(i)
		b.slices[i], b.count = b.slices[i]+n, b.count+n
	}
	b.largest = max(b.largest, b.count)
}

// slide moves a window of the given number of points by one, so that it ends with point.
func (t *seriesCounter) slide(b *windowBucket, point, window int) {
	if t.addToWindow(b, point, 1); point < window {
		return
	}
	// After large weights have left, their rounding errors could outweigh the spans that remain.
	if t.addToWindow(b, point-window, -1); b.count < b.largest/(1<<30) {
		*b = windowBucket{series: b.series}
		for p := point - window + 1; p <= point; p++ {
			t.addToWindow(b, p, 1)
		}
	}
}

// windowQuantileSeries is quantileSeries for traceql.MetricsRequest.QuantileWindow.
func (t *seriesCounter) windowQuantileSeries(ctx context.Context, window int) ([]timeseries.Series, error) {
	check := storage.NewCancelCheck(ctx)
	var out []timeseries.Series
	for g := range t.groups {
		var buckets []windowBucket
		for _, s := range t.bucketsOf(g) {
			buckets = append(buckets, windowBucket{series: s})
		}
		first := len(out)
		for _, q := range t.Quantiles {
			labels := append(t.labels(t.groups[g]), traceql.Attribute{Name: traceql.LabelQuantile, Value: traceql.Value{Type: traceql.Float, F: q}})
			out = append(out, timeseries.Series{Labels: labels, Values: make([]float64, t.points)})
		}
		for p := range t.points {
			if err := check.Step(1); err != nil {
				return nil, err
			}
			for i := range buckets {
				t.slide(&buckets[i], p, window)
			}
			for i, q := range t.Quantiles {
				out[first+i].Values[p] = t.windowQuantile(q, buckets)
			}
		}
	}
	return out, nil
}

// windowQuantile returns a quantile of the spans in a window, or NaN if it has none.
func (t *seriesCounter) windowQuantile(q float64, buckets []windowBucket) float64 {
	all := 0.0
	for i := range buckets {
		all += buckets[i].count
	}
	left, value := rollups.Rank(q, all), math.NaN()
	for i := range buckets {
		b := &buckets[i]
		if b.count < left {
			left -= b.count
			continue
		}
		for slice, n := range b.slices {
			if n <= b.largest/(1<<50) { // empty, but for rounding
				continue
			}
			if value, left = t.unit(middleOf(t.series[b.series].bucket, slice)), left-n; left <= 0 {
				return value
			}
		}
	}
	return value
}
