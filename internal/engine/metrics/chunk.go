package metrics

import (
	"math"
	"math/bits"

	"github.com/clewtrace/clew/internal/engine/quantiles"
	"github.com/clewtrace/clew/storage"
)

// chunkRows is the number of rows processed at a time. Each step is a separate loop over them, and its
// results are still in the L1 cache for the next step.
const chunkRows = 1024

// chunk holds the intermediate results for some selected rows.
type chunk struct {
	rows   [chunkRows]int32
	series [chunkRows]int32 // holds the group until the series is known
	points [chunkRows]int32
	cells  [chunkRows]int32
	values [chunkRows]amount
	bins   [chunkRows]quantiles.Bin

	// These fields cover the whole batch.
	groupNumbers, otherNumbers []int32 // the group number of each row, from -1
	groupIndexes               []int32 // group indexes, by 1 + the group number
}

// forgetGroups invalidates the cached group indexes of the batch.
func (c *chunk) forgetGroups() {
	for i := range c.groupIndexes {
		c.groupIndexes[i] = notLookedUp
	}
}

// keepCounted removes the rows of dropped groups.
func (c *chunk) keepCounted(rows []int32) []int32 {
	n := 0
	for i, row := range rows {
		c.rows[n], c.series[n], c.points[n], c.values[n] = row, c.series[i], c.points[i], c.values[i]
		if c.series[i] != notCounted {
			n++
		}
	}
	return rows[:n]
}

// fill copies up to most rows of a set to dst, starting at from, which must be in the set. most must be at
// least 64. It returns the number copied and the row to continue from, or -1 at the end.
func fill(dst *[chunkRows]int32, most int, set storage.Bitmap, from int) (n, then int) {
	i := from >> 6
	w := set[i] &^ (1<<(from&63) - 1)
	for {
		base := int32(i << 6)
		if n+64 > most {
			if w != 0 {
				return n, int(base) + bits.TrailingZeros64(w)
			}
		} else if w == ^uint64(0) {
			run := dst[n : n+64]
			for k := range run {
				run[k] = base + int32(k)
			}
			n += 64
		} else {
			for ; w != 0; w &= w - 1 {
				dst[n] = base + int32(bits.TrailingZeros64(w))
				n++
			}
		}
		if i++; i == len(set) {
			return n, -1
		}
		w = set[i]
	}
}

// keep removes the rows that have no numeric value.
func (c *chunk) keep(rows []int32) []int32 {
	n := 0
	for i, row := range rows {
		v := c.values[i]
		c.rows[n], c.values[n] = row, v
		if v.value == v.value {
			n++
		}
	}
	return rows[:n]
}

func (c *chunk) allAt(point, n int) {
	for i := range c.points[:n] {
		c.points[i] = int32(point)
	}
}

// pointsOf computes the point of each row. Every row has one, because the program selects only spans in
// the query's time range.
func (t *seriesCounter) pointsOf(rows []int32, starts []int64) {
	s := t.query.steps
	from, step := s.First-s.Step+1, s.Step // from may wrap around, which the subtraction below undoes
	points := t.chunk.points[:len(rows)]
	// Multiplying by the reciprocal is much faster than dividing, but the result may be one too small.
	inverse := math.MaxUint64 / step
	for i, row := range rows {
		since := uint64(starts[row]) - from
		p, _ := bits.Mul64(since, inverse)
		if since-p*step >= step {
			p++
		}
		points[i] = int32(p)
	}
}
