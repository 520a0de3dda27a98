package engine

import (
	"bytes"
	"iter"
	"math"
	"math/bits"

	"github.com/clewtrace/clew/storage"
)

// exponentSet has a bit for each exponentOf durations.
type exponentSet uint64

const allExponents exponentSet = math.MaxUint64

// exponentOf is bucketOf a duration, counted from that of 1 ns, which stands for 0 ns too.
func exponentOf(d int64) uint64 { return (math.Float64bits(float64(max(d, 1)))-1)>>52 - 1022 }

// lackingExemplars finds the rows of a batch whose series lacks an exemplar at their point, and perhaps some more.
// Behind the first batches of a block they are few. Rows pass or not by chance, so no loop branches on that.
type lackingExemplars struct {
	*seriesCounter
	byGroup []exponentSet // durations that lack one at some point
	byPoint []exponentSet // the same for each point of each group
	// Rows with the same number have the same group. That is looked up for the first one alone.
	byNumber  []exponentSet
	unknown   []uint8 // by number: 1 until then
	numbers   []int32 // by row, from -1; nil without by()
	durations []int64 // by row; nil without buckets
}

// lacking returns what lacks now. group was called for the batch.
func (t *seriesCounter) lacking(r *run) (*lackingExemplars, error) {
	c, numbers := t.chunk, len(t.chunk.groupPlaces)+1
	c.lacking = zeroed(c.lacking, len(t.groups)*t.points)
	l := &lackingExemplars{seriesCounter: t, byGroup: make([]exponentSet, len(t.groups)), byPoint: c.lacking,
		byNumber: make([]exponentSet, numbers), unknown: bytes.Repeat([]uint8{1}, numbers)}
	for i, s := range t.series {
		own := allExponents
		if t.inBuckets() {
			own = 1 << max(s.bucket-bucketOf(1), 0)
		}
		for point := range t.lackingPoints(i) {
			l.byGroup[s.group] |= own
			l.byPoint[int(s.group)*t.points+point] |= own
		}
	}
	if len(t.By) > 0 {
		l.numbers = c.groupNumbers
	}
	if t.inBuckets() {
		column, err := r.column(storage.Field{Of: storage.OfDuration})
		if err != nil {
			return nil, err
		}
		l.durations = column.Ints()
	}
	return l, r.check.Step(passes(r.rows))
}

// lackingPoints yields those of a series that have spans and no exemplar.
func (t *seriesCounter) lackingPoints(series int) iter.Seq[int] {
	return func(yield func(int) bool) {
		x := t.exemplars
		if x == nil {
			return
		}
		for point, n := range t.spans[series*t.points:][:t.points] {
			if n > 0 && x.bySlot[series*x.slots+int(x.slotOf[point])] == nil && !yield(point) {
				return
			}
		}
	}
}

// ofSeries returns the rows whose series lacks one at any point: it takes no starts. findGroups is what
// group has returned for rows.
func (l *lackingExemplars) ofSeries(r *run, rows storage.Bitmap, findGroups func(rows []int32) error) (storage.Bitmap, error) {
	out := r.bitmap()
	for w, word := range rows {
		if word == math.MaxUint64 && l.numbers != nil {
			if lacking, ok := l.ofWord(w); ok {
				out[w] = lacking
				continue
			}
		}
		lacking := uint64(0)
		for ; word != 0; word &= word - 1 {
			row, n := w<<6|bits.TrailingZeros64(word), int32(0)
			if l.numbers != nil {
				n = l.numbers[row] + 1
			}
			if l.unknown[n] != 0 {
				if err := l.lookUp(n, row, findGroups); err != nil {
					return nil, err
				}
			}
			lacking |= uint64(l.byNumber[n]>>l.exponent(row)&1) << (row & 63)
		}
		out[w] = lacking
	}
	return out, nil
}

func (l *lackingExemplars) exponent(row int) uint64 {
	if l.durations == nil {
		return 0
	}
	return exponentOf(l.durations[row]) & 63
}

func (l *lackingExemplars) lookUp(number int32, row int, findGroups func(rows []int32) error) error {
	c := l.chunk
	c.rows[0], l.unknown[number] = int32(row), 0
	err := findGroups(c.rows[:1])
	if g := int(c.series[0]); g >= 0 && g < len(l.byGroup) {
		l.byNumber[number] = l.byGroup[g]
	}
	return err
}

// ofWord is ofSeries of 64 rows that follow each other. ok is false if a group must be looked up.
func (l *lackingExemplars) ofWord(w int) (lacking uint64, ok bool) {
	numbers, byNumber := (*[64]int32)(l.numbers[w<<6:]), l.byNumber
	unknown, met := l.unknown[:len(byNumber)], uint8(0)
	if l.durations == nil {
		for _, n := range numbers {
			lacking, met = lacking>>1|uint64(byNumber[n+1])<<63, met|unknown[n+1]
		}
		return lacking, met == 0
	}
	durations := (*[64]int64)(l.durations[w<<6:])
	for i, n := range numbers {
		lacking, met = lacking>>1|uint64(byNumber[n+1])>>(exponentOf(durations[i])&63)<<63, met|unknown[n+1]
	}
	return lacking, met == 0
}

// atPoints leaves those rows of the chunk, which are ofSeries and have their groups and points there, whose point lacks one.
func (l *lackingExemplars) atPoints(rows []int32) []int32 {
	groups, points, n := l.chunk.series[:len(rows)], l.chunk.points[:len(rows)], 0
	for i, row := range rows {
		rows[n] = row
		n += int(l.byPoint[int(groups[i])*l.points+int(points[i])] >> l.exponent(int(row)) & 1)
	}
	return rows[:n]
}
