package metrics

import (
	"math"
	"math/big"

	"github.com/clewtrace/clew/internal/engine/exactsum"
	"github.com/clewtrace/clew/internal/engine/quantiles"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/trace/weight"
)

// With the hint extrapolate=true, a span counts as many times as its weight says. A weighted counter keeps
// the sum of the weights of each cell beside its number of spans, and its sums are of values times
// weights. Both are exact, so they do not depend on the order of the spans.

var errProductTooLarge = &traceql.RequestError{Field: "q", Reason: "a value times the weight of its span is too large for a floating-point number; " +
	"filter out such values, or remove the hint extrapolate"}

// addWeighted is add for a weighted pipeline.
func (t *seriesCounter) addWeighted(n int, weights *scan.Weights) error {
	c := t.chunk
	if weights.Weights == nil && !t.hasBins && !t.hasSums { // the usual case: a count, and no span is sampled
		one := weight.SumOf(1)
		for _, cell := range c.cells[:n] {
			t.spans[cell]++
			t.weights[cell].Add(one)
		}
		return nil
	}
	for i, row := range c.rows[:n] {
		cell := c.cells[i]
		w := weights.Of(int(row))
		if t.hasBins {
			t.bytes += t.bins[cell].Add(quantiles.BinOf(c.values[i].float()), w)
			continue
		}
		t.spans[cell]++
		t.weights[cell].Add(weight.SumOf(w))
		if !t.hasSums {
			continue
		}
		for _, v := range [2]float64{c.values[i].value, c.values[i].rest} {
			grown, ok := t.sums[cell].AddProduct(v, w)
			if !ok {
				return errProductTooLarge
			}
			if grown {
				t.bytes += exactsum.WideBytes
			}
		}
	}
	return nil
}

// count returns the number of spans that a cell stands for.
func (t *seriesCounter) count(cell int32) float64 {
	if t.weighted {
		return t.weights[cell].Float()
	}
	return float64(t.spans[cell])
}

// weightedAverage returns the result of avg_over_time() for one cell.
func (t *seriesCounter) weightedAverage(cell int32) float64 {
	total, perUnit := t.weights[cell], uint64(1)
	if total.IsZero() {
		return math.NaN()
	}
	if t.seconds {
		perUnit = 1e9
	}
	if n, ok := total.Whole(); ok {
		return t.sums[cell].DividedBy(n * perUnit)
	}
	d := total.Rat()
	return t.sums[cell].DividedByRat(d.Mul(d, new(big.Rat).SetUint64(perUnit)))
}
