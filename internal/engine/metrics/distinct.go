package metrics

import (
	"math"

	"github.com/clewtrace/clew/internal/engine/datum"
	"github.com/clewtrace/clew/internal/engine/distinct"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// For count_distinct_over_time(), each cell has a set of the hashes of its values. On its way there, a hash is an
// amount of two halves. So spans without a value, lists and groups are treated as for a sum.

func (p *metricsPipeline) countsDistinct() bool { return p.Func == traceql.CountDistinctOverTime }

// hasher turns values into amounts.
type hasher struct{ key []byte }

// amountOf returns the hash of a value, or NaN if it is missing or a list.
func (h *hasher) amountOf(v *traceql.Value) amount {
	if datum.IsMissing(v) || v.Type == traceql.Array {
		return amount{value: math.NaN()}
	}
	h.key = datum.AppendKey(h.key[:0], v)
	hash := distinct.Hash(h.key)
	return amount{float64(hash >> 32), float64(uint32(hash))}
}

func (a amount) hash() uint64 { return uint64(a.value)<<32 | uint64(a.rest) }

// hashesOf is amountsOf for the hashes of some rows. It hashes each entry of a column's dictionary once.
func hashesOf(r *scan.Scan, f *traceql.Field, selected storage.Bitmap) (put func(rows []int32, dst []amount) (lists bool), err error) {
	read, err := r.Reader(*f)
	if err != nil {
		return nil, err
	}
	numbers := make([]int32, r.Rows)
	n, err := r.Numbers(f, selected, numbers)
	if err != nil {
		return nil, err
	}
	var h hasher
	known := make([]amount, n+1) // by 1 + the number; no hash is 0
	return func(rows []int32, dst []amount) (lists bool) {
		for i, row := range rows {
			a := &known[numbers[row]+1]
			if *a == (amount{}) {
				v := read(int(row))
				if v.Type == traceql.Array {
					return true
				}
				*a = h.amountOf(v)
			}
			dst[i] = *a
		}
		return false
	}, nil
}

// eachElement calls yield for a value, or for each one in a list.
func eachElement(v *traceql.Value, yield func(*traceql.Value)) {
	if v.Type != traceql.Array {
		yield(v)
		return
	}
	for i := range v.A {
		eachElement(&v.A[i], yield)
	}
}

// addDistinct adds the values of the chunk to their sets. A weight cannot scale a distinct count, and only marks it.
func (t *seriesCounter) addDistinct(n int, weights *scan.Weights) {
	c := t.chunk
	for i, row := range c.rows[:n] {
		set := &t.sets[c.cells[i]]
		before := set.Bytes()
		set.Add(c.values[i].hash())
		set.Sampled = set.Sampled || weights.Of(int(row)) > 1
		t.bytes += set.Bytes() - before
	}
}

func (t *seriesCounter) mergeSet(cell int32, other *distinct.Set) {
	set := &t.sets[cell]
	before := set.Bytes()
	set.Merge(other)
	t.bytes += set.Bytes() - before
}

// distinctLimits adds the reasons why the counts of t are not exact.
func (t *seriesCounter) distinctLimits(l *traceql.DistinctLimits) {
	for i := range t.sets {
		l.Approximate = l.Approximate || t.sets[i].IsEstimate()
		l.AtLeast = l.AtLeast || t.sets[i].Sampled
	}
}
