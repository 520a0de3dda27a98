package metrics

import (
	"math"
	"math/bits"

	"github.com/clewtrace/clew/storage"
)

// chunkRows is how many rows are worked on at a time: each step is a loop of its own
// over them, and what it leaves is still in the processor's nearest cache.
const chunkRows = 1024

// chunk is what is known of some selected rows.
type chunk struct {
	rows   [chunkRows]int32
	series [chunkRows]int32 // at first the group
	points [chunkRows]int32
	values [chunkRows]amount

	// Of the whole batch.
	groupNumbers, otherNumbers []int32 // numbers of groups by row, from -1
	groupPlaces                []int32 // places of groups by that number + 1
}

// forgetGroups has the groups of the batch looked up again.
func (c *chunk) forgetGroups() {
	for i := range c.groupPlaces {
		c.groupPlaces[i] = notLookedUp
	}
}

// keepCounted leaves the rows whose group is counted.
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

// fill copies up to most rows of a set, from one on that is in it. most is at least 64. It
// returns how many, and the row to go on from; -1: there are no more.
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

// keep leaves the rows that have a number.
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

// pointsOf finds the point of each row. All have one, as the
// program selects only spans of the query's time.
func (t *seriesCounter) pointsOf(rows []int32, starts []int64) {
	s := t.query.steps
	from, step := s.First-s.Step+1, s.Step // may wrap around, and then back
	points := t.chunk.points[:len(rows)]
	// A division takes much longer than multiplying with the inverse, which may come
	// out one too small.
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
