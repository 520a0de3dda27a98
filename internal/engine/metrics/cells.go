package metrics

import (
	"math"
	"slices"
	"unsafe"

	"github.com/clewtrace/clew/internal/engine/cellindex"
	"github.com/clewtrace/clew/internal/engine/compare"
	"github.com/clewtrace/clew/internal/engine/distinct"
	"github.com/clewtrace/clew/internal/engine/exactsum"
	"github.com/clewtrace/clew/internal/engine/groupkeys"
	"github.com/clewtrace/clew/internal/engine/quantiles"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/trace/weight"
)

// counts is what a pipeline has counted. A group is a combination of by() values. A series is a group or, for
// histograms and the exemplars of quantiles, a group and a bucket. A row is a series of a histogram, and a group for
// all other functions. A cell is a point of a row. Most cells without spans do not exist.
type counts struct {
	keys    groupkeys.Table // numbers the groups
	buckets cellindex.Index // numbers the series that have a bucket, by group and bucket
	series  []seriesOf      // the reverse of buckets
	cells   cellindex.Index // numbers the cells, by row and point

	// These slices are by cell. Those that cellKinds does not name are empty.
	spans   []uint64
	weights []weight.Sum
	best    []float64 // NaN means no value
	sums    []exactsum.Sum
	bins    []quantiles.Histogram
	sets    []distinct.Set

	length int   // of those slices
	bytes  int64 // of what the cells refer to
}

type seriesOf struct{ group, bucket int32 }

// cellKinds says what the cells of a pipeline hold.
type cellKinds struct {
	hasSpans, hasWeights, hasBest, hasSums, hasBins, hasSets bool
	cellBytes                                                int64
}

func cellKindsOf(p *metricsPipeline) (k cellKinds) {
	k.hasBest = p.Func == traceql.MinOverTime || p.Func == traceql.MaxOverTime
	k.hasSums = p.Func == traceql.SumOverTime || p.Func == traceql.AvgOverTime
	k.hasBins = p.Func == traceql.QuantileOverTime
	k.hasSets = p.countsDistinct()
	k.hasSpans = !k.hasBest && !k.hasBins
	k.hasWeights = k.hasSpans && p.weighted
	k.cellBytes = 8
	if k.hasBins {
		k.cellBytes = int64(unsafe.Sizeof(quantiles.Histogram{}))
	}
	if k.hasSums {
		k.cellBytes += int64(unsafe.Sizeof(exactsum.Sum{}))
	}
	if k.hasSets {
		k.cellBytes += int64(unsafe.Sizeof(distinct.Set{}))
	}
	if k.hasWeights {
		k.cellBytes += int64(unsafe.Sizeof(weight.Sum{}))
	}
	return k
}

// cellOf returns a cell, and adds it if it is new.
func (t *seriesCounter) cellOf(row, point int32) int32 {
	cell := t.cells.Number(row, point)
	if int(cell) >= t.length {
		t.growCells()
	}
	return cell
}

// growCells makes room for the cells that have got a number.
func (t *seriesCounter) growCells() {
	n := t.cells.Len()
	if t.hasSpans {
		t.spans = extended(t.spans, n)
	}
	if t.hasWeights {
		t.weights = extended(t.weights, n)
	}
	if t.hasSums {
		t.sums = extended(t.sums, n)
	}
	if t.hasBins {
		t.bins = extended(t.bins, n)
	}
	if t.hasSets {
		t.sets = extended(t.sets, n)
	}
	if t.hasBest {
		t.best = extended(t.best, n)
		for cell := t.length; cell < n; cell++ {
			t.best[cell] = math.NaN()
		}
	}
	t.length = n
}

// extended appends zero values up to a length. It doubles slices for longer than append does, which saves most copies.
func extended[T any](list []T, n int) []T {
	const maxDoubled = 1 << 17
	if n > cap(list) {
		list = slices.Grow(list, max(n-len(list), min(len(list), maxDoubled)))
	}
	return list[:n]
}

// spareBytes returns the unused capacity.
func (c *counts) spareBytes() int64 {
	n := c.keys.SpareBytes() + c.cells.SpareBytes() + c.buckets.SpareBytes()
	n += spareCapacity(c.spans) + spareCapacity(c.weights)
	return n + spareCapacity(c.best) + spareCapacity(c.sums) + spareCapacity(c.bins) + spareCapacity(c.sets)
}

func spareCapacity[T any](list []T) int64 {
	var one T
	return int64(cap(list)-len(list)) * int64(unsafe.Sizeof(one))
}

// trim frees the unused capacity. Nothing may be added afterwards.
func (c *counts) trim() {
	c.keys.Trim()
	c.buckets.Trim()
	c.cells.Trim()
	c.series = nil
	c.spans = slices.Clone(c.spans)
	c.weights = slices.Clone(c.weights)
	c.best = slices.Clone(c.best)
	c.sums = slices.Clone(c.sums)
	c.bins = slices.Clone(c.bins)
	c.sets = slices.Clone(c.sets)
}

// isEmpty reports whether a cell has no spans.
func (c *counts) isEmpty(cell int32) bool {
	switch {
	case len(c.spans) > 0:
		return c.spans[cell] == 0 && (len(c.weights) == 0 || c.weights[cell].IsZero())
	case len(c.best) > 0:
		return math.IsNaN(c.best[cell])
	}
	return c.bins[cell].IsEmpty()
}

// cellsOf returns the cells of a row that have spans, in time order. It overwrites a buffer.
func (c *counts) cellsOf(row int32, buffer []cellindex.Cell) []cellindex.Cell {
	list := c.cells.AppendRow(buffer[:0], row)
	if len(list) == 1 && c.isEmpty(list[0].Number) { // a table with one point has all its cells
		return list[:0]
	}
	return list
}

// add counts the first n rows of the chunk.
func (t *seriesCounter) add(n int) {
	cells := t.chunk.cells[:n]
	values := t.chunk.values[:n]
	switch t.Func {
	case traceql.MinOverTime:
		for i, cell := range cells {
			if b := &t.best[cell]; !(*b <= values[i].float()) {
				*b = values[i].float()
			}
		}
		return
	case traceql.MaxOverTime:
		for i, cell := range cells {
			if b := &t.best[cell]; !(*b >= values[i].float()) {
				*b = values[i].float()
			}
		}
		return
	case traceql.QuantileOverTime:
		bins := t.chunk.bins[:n]
		for i := range bins {
			bins[i] = quantiles.BinOf(values[i].float())
		}
		t.bytes += quantiles.AddEach(t.bins, cells, bins)
		return
	case traceql.SumOverTime, traceql.AvgOverTime:
		for i, cell := range cells {
			grown := t.sums[cell].Add(values[i].value)
			if values[i].rest != 0 {
				grown = t.sums[cell].Add(values[i].rest) || grown
			}
			if grown {
				t.bytes += exactsum.WideBytes
			}
		}
	}
	spans := t.spans
	for _, cell := range cells {
		spans[cell]++
	}
}

// mergeCell adds a cell of other counts. If mayMove is set, these are not used again.
func (t *seriesCounter) mergeCell(to int32, o *counts, from int32, mayMove bool) {
	switch t.Func {
	case traceql.MinOverTime:
		if v := o.best[from]; !(t.best[to] <= v) {
			t.best[to] = v
		}
		return
	case traceql.MaxOverTime:
		if v := o.best[from]; !(t.best[to] >= v) {
			t.best[to] = v
		}
		return
	case traceql.QuantileOverTime:
		if mayMove && t.bins[to].IsEmpty() {
			t.bins[to] = o.bins[from]
			t.bytes += t.bins[to].Bytes()
		} else {
			t.bytes += t.bins[to].Merge(&o.bins[from])
		}
		return
	case traceql.CountDistinctOverTime:
		t.mergeSet(to, &o.sets[from])
	case traceql.SumOverTime, traceql.AvgOverTime:
		if t.sums[to].Merge(&o.sums[from]) {
			t.bytes += exactsum.WideBytes
		}
	}
	t.spans[to] += o.spans[from]
	if t.hasWeights {
		t.weights[to].Add(o.weights[from])
	}
}

// Multiply has every span that m has counted count n times. Minima, maxima, distinct counts and
// exemplars stay as they are.
func (m *Aggregator) Multiply(n uint32) {
	for _, c := range m.counts {
		if t, ok := c.(*seriesCounter); ok {
			t.multiply(n)
		} else {
			c.(*compare.Counter).Multiply(n)
		}
	}
}

func (c *counts) multiply(n uint32) {
	for cell := range c.spans {
		c.spans[cell] *= uint64(n)
	}
	for cell := range c.weights {
		c.weights[cell] = c.weights[cell].Times(uint64(n))
	}
	for cell := range c.sums {
		c.sums[cell].Multiply(n)
	}
	for cell := range c.sets {
		c.sets[cell].Sampled = true
	}
	for cell := range c.bins {
		c.bytes += c.bins[cell].Multiply(n)
	}
}
