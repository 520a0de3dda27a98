package engine

import (
	"math"
	"math/bits"

	"github.com/clewtrace/clew/storage"
)

// exponentSet has a bit for each exponentOf durations.
type exponentSet uint64

const allExponents exponentSet = math.MaxUint64

// exponentOf is bucketOf a duration, counted from that of 1 ns, which stands for 0 ns too.
func exponentOf(d int64) uint64 { return (math.Float64bits(float64(max(d, 1)))-1)>>52 - 1022 }

// lackingExponents returns for each group the durations of those of its series that lack an exemplar.
func (t *seriesCounter) lackingExponents() []exponentSet {
	byGroup := make([]exponentSet, len(t.groups))
	for i, s := range t.series {
		switch {
		case !t.lacksExemplar(i):
		case t.inBuckets():
			byGroup[s.group] |= 1 << max(s.bucket-bucketOf(1), 0)
		default:
			byGroup[s.group] = allExponents
		}
	}
	return byGroup
}

// rowsOfLacking returns those rows whose series lacks an exemplar, and perhaps some more. Behind the first
// batches of a block they are few, and nothing else is read or done for the others. findGroups is what group
// has returned for rows.
func (t *seriesCounter) rowsOfLacking(r *run, rows storage.Bitmap, findGroups func(rows []int32) error) (storage.Bitmap, error) {
	out := r.bitmap()
	if t.exemplars == nil {
		return out, nil
	}
	var durations []int64
	if t.inBuckets() {
		column, err := r.column(storage.Field{Of: storage.OfDuration})
		if err != nil {
			return nil, err
		}
		durations = column.Ints()
	}
	c, byGroup := t.chunk, t.lackingExponents()
	// Rows with the same number have the same group. That is looked up for the first one alone.
	numbers, byNumber := c.groupNumbers, make([]exponentSet, len(c.groupPlaces)+1)
	if len(t.By) == 0 {
		numbers = nil
	}
	for i := range byNumber {
		byNumber[i] = allExponents
	}
	known := make([]bool, len(byNumber))
	if err := r.check.Step(passes(r.rows)); err != nil {
		return nil, err
	}
	for w, word := range rows {
		for ; word != 0; word &= word - 1 {
			row, n, exponent := w<<6|bits.TrailingZeros64(word), int32(0), uint64(0)
			if numbers != nil {
				n = numbers[row] + 1
			}
			if durations != nil {
				exponent = exponentOf(durations[row]) & 63
			}
			if byNumber[n]>>exponent&1 == 0 {
				continue
			}
			if !known[n] {
				c.rows[0] = int32(row)
				if err := findGroups(c.rows[:1]); err != nil {
					return nil, err
				}
				known[n], byNumber[n] = true, 0
				if g := int(c.series[0]); g >= 0 && g < len(byGroup) {
					byNumber[n] = byGroup[g]
				}
			}
			out[w] |= uint64(byNumber[n]>>exponent&1) << (row & 63)
		}
	}
	return out, nil
}
