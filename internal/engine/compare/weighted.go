package compare

import (
	"github.com/clewtrace/clew/storage/trace/weight"
)

// In a weighted compare(), a count is a weight.Sum and takes two elements of a slice of counts. Each point
// then takes two cells, so the code that allocates, limits and sends counts is the same for both kinds.

// words returns the number of elements that one count takes.
func (q *Query) words() int {
	if q.weighted {
		return len(weight.Sum{})
	}
	return 1
}

// countRow adds a row to its cell in counts.
func (b *comparedBatch) countRow(counts []uint64, row int) {
	if b.weights == nil {
		counts[b.cells[row]]++
	} else {
		b.weighRow(counts, row)
	}
}

func (b *comparedBatch) weighRow(counts []uint64, row int) {
	(*weight.Sum)(counts[b.cells[row]:]).Add(weight.SumOf(b.weights.Of(row)))
}

// addAll adds counts to the first counts of to.
func (q *Query) addAll(to, counts []uint64) {
	if !q.weighted {
		for i, n := range counts {
			to[i] += n
		}
		return
	}
	for i := 0; i < len(counts); i += q.words() {
		(*weight.Sum)(to[i:]).Add(weight.Sum(counts[i:]))
	}
}

// Multiply has every span that c has counted count n times.
func (c *Counter) Multiply(n uint32) {
	for _, f := range c.fields {
		for _, counts := range [][]uint64{f.counts, f.totals} {
			for i := 0; i < len(counts); i += c.words() {
				if c.weighted {
					*(*weight.Sum)(counts[i:]) = weight.Sum(counts[i:]).Times(uint64(n))
				} else {
					counts[i] *= uint64(n)
				}
			}
		}
	}
}

// total adds up counts. Without weights the result is in other units, and serves only for comparisons.
func (q *Query) total(counts []uint64) (sum weight.Sum) {
	if !q.weighted {
		for _, n := range counts {
			sum[0] += n
		}
		return sum
	}
	for i := 0; i < len(counts); i += q.words() {
		sum.Add(weight.Sum(counts[i:]))
	}
	return sum
}

// floats converts counts to the values of a series.
func (q *Query) floats(counts []uint64) (out []float64) {
	for i := 0; i < len(counts); i += q.words() {
		if q.weighted {
			out = append(out, weight.Sum(counts[i:]).Float())
		} else {
			out = append(out, float64(counts[i]))
		}
	}
	return out
}
