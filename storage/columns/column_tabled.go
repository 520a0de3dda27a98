package columns

import (
	"math/bits"

	"github.com/clewtrace/clew/storage"
)

// tabled is a storage.Column for a field of table entries, such as operations, whose numbers the run
// already stores. Creating it does not scan the rows.
type tabled[T uint8 | uint16 | uint32] struct {
	rows    []T      // each row's table entry
	numbers []int32  // each entry's value number, or -1 if it has no value
	entries []uint32 // the table entry of each value number
	values  []storage.Value
}

// newTabled returns a column for rows. in lists the distinct table entries that occur in rows.
func newTabled[T uint8 | uint16 | uint32](rows []T, in []uint32, t *table) *tabled[T] {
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

// Select has no branch that depends on a row's value, which the CPU could not predict.
func (c *tabled[T]) Select(set []uint8, in, out storage.Bitmap) {
	if len(set) == 0 {
		return
	}
	wanted := make([]uint8, len(c.numbers))
	for entry, n := range c.numbers {
		if n >= 0 && set[n] != 0 {
			wanted[entry] = 1
		}
	}
	for i, w := range in {
		var found uint64
		for ; w != 0; w &= w - 1 {
			k := bits.TrailingZeros64(w)
			found |= uint64(wanted[c.rows[i<<6|k]]) << k
		}
		out[i] |= found
	}
}

// The flags of a run's rows. The lowest bits hold the status code, the highest bits hold the kind, and the
// others save a lookup in the Row.
const (
	otherStatus uint8 = 3 // a code that OTLP does not define; also the mask of the code
	hasExtra    uint8 = 1 << 2
	hasLinks    uint8 = 1 << 3
	hasParentID uint8 = 1 << 4
	kindShift         = 5
	otherKind   uint8 = 7 // stands for all kinds that do not fit; also the mask of the kind
)

// flagsOf also reports whether a span has any of the fields that SplitExtra returns as its rest.
func (s *Set) flagsOf(row *Row) (flags uint8, hasRest bool) {
	flags = uint8(min(uint32(row.Status), uint32(otherStatus)))
	flags |= uint8(min(uint32(s.ops[row.Op].Kind), uint32(otherKind))) << kindShift
	if !row.Parent.IsZero() {
		flags |= hasParentID
	}
	if row.Extra.Len() == 0 {
		return flags, false
	}
	_, links, rest, _ := SplitExtra(s.ExtraOf(row))
	if len(links) > 0 {
		flags |= hasLinks
	}
	return flags | hasExtra, len(rest) > 0
}

func intValue(n uint64) storage.Value { return storage.Value{Type: storage.Int, Num: n} }

var codeValues = []storage.Value{intValue(0), intValue(1), intValue(2), intValue(3), intValue(4), intValue(5), intValue(6)}

// statuses reads the status codes.
func (b *batch) statuses() storage.Column {
	if b.r.statusesIn>>otherStatus != 0 {
		return b.numbered(func(r *Row) (uint64, bool) { return uint64(r.Status), true }, intValue)
	}
	return b.flagged(0, otherStatus, b.r.statusesIn)
}

// kinds reads the span kinds.
func (b *batch) kinds() storage.Column {
	if b.r.kindsIn>>otherKind != 0 {
		return b.numbered(func(r *Row) (uint64, bool) { return uint64(b.s.ops[r.Op].Kind), true }, intValue)
	}
	return b.flagged(kindShift, otherKind, b.r.kindsIn)
}

// flagged reads the code flags>>shift&mask of each row. in has a bit for each code that occurs.
func (b *batch) flagged(shift, mask, in uint8) storage.Column {
	c := &tabled[uint8]{rows: b.r.flags, numbers: make([]int32, 1<<8), values: codeValues}
	var numbers [8]int32 // by code
	for code := range mask {
		if in>>code&1 != 0 {
			numbers[code], c.entries = int32(len(c.entries)), append(c.entries, uint32(code))
		}
	}
	for flags := range c.numbers {
		c.numbers[flags] = numbers[uint8(flags)>>shift&mask]
	}
	return c
}

// tooWide stands for the numbers that a run does not copy. All flags that OTLP defines are below it.
const tooWide = 1 << 10

func narrow(n uint32) uint16 { return uint16(min(n, tooWide)) }

// narrowed reads a field by the numbers that the run has copied with narrow. It reads the rows of the Set only if some
// number is too wide.
func (b *batch) narrowed(rows []uint16, number func(*Row) uint32, value func(n uint32) (v storage.Value, ok bool)) storage.Column {
	var seen [tooWide + 1]bool
	for _, n := range rows {
		seen[n] = true
	}
	if seen[tooWide] {
		return b.numbered(func(r *Row) (uint64, bool) {
			_, ok := value(number(r))
			return uint64(number(r)), ok
		}, func(n uint64) storage.Value {
			v, _ := value(uint32(n))
			return v
		})
	}
	c := &tabled[uint16]{rows: rows, numbers: make([]int32, tooWide)}
	for n := range c.numbers {
		if !seen[n] {
			continue
		}
		c.numbers[n] = -1
		if v, ok := value(uint32(n)); ok {
			c.numbers[n] = int32(len(c.values))
			c.entries = append(c.entries, uint32(len(c.values)))
			c.values = append(c.values, v)
		}
	}
	return c
}
