// Package column has the implementations of storage.Column that do not depend on how spans are stored: integers,
// dictionaries, sparse values, span IDs and weights. Live spans, blocks and remote batches all use them.
package column

import (
	"math"
	"math/bits"
	"sync"
	"unsafe"

	"github.com/clewtrace/clew/storage"
)

// integers is a storage.Column in which every row has an integer.
type integers []int64

// NewIntegers returns a column of integers, one for each row.
func NewIntegers(rows []int64) storage.Column { return integers(rows) }

func (c integers) Values() int { return len(c) }

func (c integers) Value(i int) storage.Value {
	return storage.Value{Type: storage.Int, Num: uint64(c[i])}
}

func (c integers) Number(row int) int { return row }

func (c integers) Numbers(dst []int32) {
	for i := range c {
		dst[i] = int32(i)
	}
}

func (c integers) Ints() []int64 { return c }

func (c integers) Select(set []uint8, in, out storage.Bitmap) {
	for row := range in.Each {
		if set[row] != 0 {
			out.Set(row)
		}
	}
}

// NewColumn returns a dictionary-encoded column. rows holds each row's index in values, or -1 if the row
// has no value. The column retains both slices.
func NewColumn(rows []int32, values []storage.Value) storage.Column {
	return &coded{rows, values}
}

// NewColumnOf is like NewColumn, but builds each of its n values on demand.
func NewColumnOf(rows []int32, n int, value func(i int) storage.Value) storage.Column {
	return &made{rows, n, value}
}

// coded is a dictionary-encoded storage.Column.
type coded struct {
	byRow
	values []storage.Value
}

func (c *coded) Values() int               { return len(c.values) }
func (c *coded) Value(i int) storage.Value { return c.values[i] }

// made is like coded, but builds its values on demand.
type made struct {
	byRow
	n     int
	value func(i int) storage.Value
}

func (c *made) Values() int               { return c.n }
func (c *made) Value(i int) storage.Value { return c.value(i) }

// NewListedOf is NewColumnOf for a caller that knows which rows have a value. The column is a storage.RowLister.
func NewListedOf(rows []int32, has storage.Bitmap, n int, value func(i int) storage.Value) storage.Column {
	return &listed{made{rows, n, value}, has}
}

type listed struct {
	made
	has storage.Bitmap
}

func (c *listed) RowsWithValue(dst []int32) []int32 {
	dst = dst[:0]
	for row := range c.has.Each {
		dst = append(dst, int32(row))
	}
	return dst
}

// Select visits only the rows that have a value. So it needs no branch, which the CPU could not predict.
func (c *listed) Select(set []uint8, in, out storage.Bitmap) {
	for i, w := range in {
		for w &= c.has[i]; w != 0; w &= w - 1 {
			k := bits.TrailingZeros64(w)
			out[i] |= uint64(min(set[c.byRow[i<<6|k]], 1)) << k
		}
	}
}

// byRow holds each row's value number, or -1 if the row has no value.
type byRow []int32

func (r byRow) Number(row int) int  { return int(r[row]) }
func (r byRow) Numbers(dst []int32) { copy(dst, r) }
func (r byRow) Ints() []int64       { return nil }

func (r byRow) Pick(rows, dst []int32) {
	for i, row := range rows {
		dst[i] = r[row]
	}
}

func (r byRow) Select(set []uint8, in, out storage.Bitmap) {
	if len(set) == 0 {
		return
	}
	for i, w := range in {
		if w == math.MaxUint64 {
			out[i] |= selectAll((*[64]int32)(r[i<<6:]), set)
			continue
		}
		for ; w != 0; w &= w - 1 {
			k := bits.TrailingZeros64(w)
			if n := r[i<<6|k]; n >= 0 && set[n] != 0 {
				out[i] |= 1 << k
			}
		}
	}
}

// selectAll is Select for all rows of a word. It has no branch, which the CPU could not predict.
func selectAll(numbers *[64]int32, set []uint8) (word uint64) {
	for k, n := range numbers {
		hasValue := uint64(uint32(^n) >> 31)
		isWanted := (uint64(set[max(n, 0)]) + math.MaxUint8) >> 8
		word |= (hasValue & isWanted) << k
	}
	return word
}

// spanIDs is a storage.Column of span IDs. Its values are numbered by row.
type spanIDs struct {
	rows int
	id   func(row int) []byte
	has  func() storage.Bitmap
}

// NewSpanIDs returns a column of span IDs. id returns the ID of a row, or nil if it has none. has returns
// the rows that have an ID. It is called at most once, and only for bulk reads.
func NewSpanIDs(rows int, id func(row int) []byte, has func() storage.Bitmap) storage.Column {
	return &spanIDs{rows, id, sync.OnceValue(has)}
}

func (c *spanIDs) Values() int { return c.rows }

func (c *spanIDs) Value(i int) storage.Value {
	id := c.id(i)
	return storage.Value{Type: storage.Bytes, Text: unsafe.String(unsafe.SliceData(id), len(id))}
}

func (c *spanIDs) Number(row int) int {
	if c.id(row) == nil {
		return -1
	}
	return row
}

func (c *spanIDs) Numbers(dst []int32) {
	has := c.has()
	for row := range dst {
		if dst[row] = int32(row); !has.Has(row) {
			dst[row] = -1
		}
	}
}

func (c *spanIDs) Ints() []int64 { return nil }

func (c *spanIDs) Select(set []uint8, in, out storage.Bitmap) {
	has := c.has()
	for row := range in.Each {
		if set[row] != 0 && has.Has(row) {
			out.Set(row)
		}
	}
}
