package columns

import (
	"math/bits"

	"github.com/clewtrace/clew/storage"
)

// tabled is a storage.Column for a field of table entries, such as operations, whose numbers the run
// already stores. Creating it does not scan the rows.
type tabled[T uint8 | uint32] struct {
	rows    []T      // each row's table entry
	numbers []int32  // each entry's value number, or -1 if it has no value
	entries []uint32 // the table entry of each value number
	values  []storage.Value
}

// newTabled returns a column for rows. in lists the distinct table entries that occur in rows.
func newTabled[T uint8 | uint32](rows []T, in []uint32, t *table) *tabled[T] {
	c := &tabled[T]{rows, make([]int32, len(t.values)), make([]uint32, 0, len(in)), t.values}
	for _, entry := range in {
		if c.numbers[entry] = -1; t.has[entry] {
			c.numbers[entry], c.entries = int32(len(c.entries)), append(c.entries, entry)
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
	for i, entry := range c.rows[:len(dst)] {
		dst[i] = numbers[entry]
	}
}

func (c *tabled[T]) Pick(rows, dst []int32) {
	numbers, entries := c.numbers, c.rows
	for i, row := range rows {
		dst[i] = numbers[entries[row]]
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

// The flags of a run's rows. The lowest bits hold the status code, and the others save a lookup in the
// Row.
const (
	otherStatus uint8 = 3 // a code that OTLP does not define; also the mask of the code
	hasExtra    uint8 = 1 << 2
	hasLinks    uint8 = 1 << 3
	hasParentID uint8 = 1 << 4
	allFlags          = 1 << 5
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
