package column

import (
	"math/bits"
	"slices"

	"github.com/clewtrace/clew/storage"
)

// sparse is a storage.Column in which few rows have a value. Values are not deduplicated.
type sparse struct {
	has    storage.Bitmap
	before []int32 // for each non-zero word of has, the number of values in earlier words
	values []storage.Value
}

// NewSparse returns a column in which no row has a value yet.
func NewSparse(rows int) *sparse {
	has := storage.NewBitmap(rows)
	return &sparse{has: has, before: make([]int32, len(has))}
}

// Add sets the value of a row. Rows must be added in ascending order.
func (c *sparse) Add(row int, v storage.Value) {
	c.mark(row, len(c.values))
	c.values = append(c.values, v)
}

// mark gives a row the next value number.
func (c *sparse) mark(row, number int) {
	if c.has[row>>6] == 0 {
		c.before[row>>6] = int32(number)
	}
	c.has.Set(row)
}

// Grow reserves memory for n more values.
func (c *sparse) Grow(n int) { c.values = slices.Grow(c.values, n) }

func (c *sparse) Values() int               { return len(c.values) }
func (c *sparse) Value(i int) storage.Value { return c.values[i] }
func (c *sparse) Ints() []int64             { return nil }

func (c *sparse) Number(row int) int {
	if !c.has.Has(row) {
		return -1
	}
	return int(c.before[row>>6]) + bits.OnesCount64(c.has[row>>6]&(1<<(row&63)-1))
}

func (c *sparse) Numbers(dst []int32) {
	for i := range dst {
		dst[i] = -1
	}
	n := int32(0)
	for row := range c.has.Each {
		dst[row], n = n, n+1
	}
}

func (c *sparse) Select(set []uint8, in, out storage.Bitmap) {
	n := 0
	for row := range c.has.Each {
		if set[n] != 0 && in.Has(row) {
			out.Set(row)
		}
		n++
	}
}

// sparseMade is like made, for a column in which few rows have a value.
type sparseMade struct {
	places  sparse // numbers the rows that have a value
	numbers []int32
	n       int
	value   func(i int) storage.Value
}

// NewSparseOf is like NewColumnOf, but only some ascending rows have a value. numbers has the index of each.
func NewSparseOf(rows int, listed, numbers []int32, n int, value func(i int) storage.Value) storage.Column {
	c := &sparseMade{*NewSparse(rows), numbers, n, value}
	for place, row := range listed {
		c.places.mark(int(row), place)
	}
	return c
}

func (c *sparseMade) Values() int               { return c.n }
func (c *sparseMade) Value(i int) storage.Value { return c.value(i) }
func (c *sparseMade) Ints() []int64             { return nil }

func (c *sparseMade) Number(row int) int {
	place := c.places.Number(row)
	if place < 0 {
		return -1
	}
	return int(c.numbers[place])
}

func (c *sparseMade) Numbers(dst []int32) {
	c.places.Numbers(dst)
	for row := range c.places.has.Each {
		dst[row] = c.numbers[dst[row]]
	}
}

func (c *sparseMade) Select(set []uint8, in, out storage.Bitmap) {
	byPlace := make([]uint8, len(c.numbers))
	for place, n := range c.numbers {
		byPlace[place] = set[n]
	}
	c.places.Select(byPlace, in, out)
}
