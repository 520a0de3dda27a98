package columns

import (
	"math/bits"

	"github.com/clewtrace/clew/storage"
)

// tabled is a storage.Column of things that a run has the numbers of, such as operations. It is made
// without going through the rows.
type tabled[T uint8 | uint32] struct {
	rows    []T      // the thing of each
	numbers []int32  // by thing: that of its value, -1: none
	entries []uint32 // by number of a value
	values  []storage.Value
}

// newTabled returns the column of rows that have the things of a list.
func newTabled[T uint8 | uint32](rows []T, in []uint32, t *table) *tabled[T] {
	c := &tabled[T]{rows, make([]int32, len(t.values)), make([]uint32, 0, len(in)), t.values}
	for _, thing := range in {
		if c.numbers[thing] = -1; t.has[thing] {
			c.numbers[thing], c.entries = int32(len(c.entries)), append(c.entries, thing)
		}
	}
	return c
}

func (c *tabled[T]) Values() int               { return len(c.entries) }
func (c *tabled[T]) Value(i int) storage.Value { return c.values[c.entries[i]] }
func (c *tabled[T]) Number(row int) int        { return int(c.numbers[c.rows[row]]) }
func (c *tabled[T]) Ints() []int64             { return nil }

func (c *tabled[T]) Numbers(dst []int32) {
	numbers := c.numbers
	for i, thing := range c.rows[:len(dst)] {
		dst[i] = numbers[thing]
	}
}

func (c *tabled[T]) Pick(rows, dst []int32) {
	numbers, things := c.numbers, c.rows
	for i, row := range rows {
		dst[i] = numbers[things[row]]
	}
}

func (c *tabled[T]) Select(set []uint8, in, out storage.Bitmap) {
	for i, w := range in {
		for ; w != 0; w &= w - 1 {
			k := bits.TrailingZeros64(w)
			if n := c.numbers[c.rows[i<<6|k]]; n >= 0 && set[n] != 0 {
				out[i] |= 1 << k
			}
		}
	}
}

// Flags of the rows of a run: the status code in the lowest bits, and what else would have to be looked up.
const (
	otherStatus uint8 = storage.StatusBits // none that OTLP knows; also the mask of the code
	hasExtra    uint8 = 1 << 2
	hasLinks    uint8 = 1 << 3
	hasParentID uint8 = 1 << 4
	sharedIDs   uint8 = 1 << 5 // spans of its trace may have the same ID
	allFlags          = 1 << 6
)

func (s *Set) flagsOf(row *Row) uint8 {
	flags := uint8(min(uint32(row.Status), uint32(otherStatus)))
	if !row.Parent.IsZero() {
		flags |= hasParentID
	}
	if row.Extra.Len() == 0 {
		return flags
	}
	if _, links, _, _ := SplitExtra(s.ExtraOf(row)); len(links) > 0 {
		flags |= hasLinks
	}
	return flags | hasExtra
}

var statusValues = []storage.Value{{Type: storage.Int}, {Type: storage.Int, Num: 1}, {Type: storage.Int, Num: 2}}

// statuses reads the status codes.
func (b *batch) statuses() storage.Column {
	if b.r.statusesIn>>otherStatus != 0 {
		return b.numbered(func(r *Row) (uint64, bool) { return uint64(r.Status), true },
			func(n uint64) storage.Value { return storage.Value{Type: storage.Int, Num: n} })
	}
	c := &tabled[uint8]{rows: b.r.flags, numbers: make([]int32, allFlags), values: statusValues}
	for code := range uint32(otherStatus) {
		if b.r.statusesIn>>code&1 == 0 {
			continue
		}
		for flags := code; flags < allFlags; flags += uint32(otherStatus) + 1 {
			c.numbers[flags] = int32(len(c.entries))
		}
		c.entries = append(c.entries, code)
	}
	return c
}
