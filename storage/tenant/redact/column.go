package redact

import "github.com/clewtrace/clew/storage"

// column exposes only the values of the visible rows. A value that no visible row has keeps its number but
// reads as empty. A comparison therefore takes the same time whether or not redacted spans have the value.
// For the same reason, column does not implement storage.Finder.
type column struct {
	all     storage.Column
	numbers []int32        // by row
	present storage.Bitmap // the values that a visible row has
}

func newColumn(all storage.Column, rows storage.Bitmap, n int) *column {
	c := &column{all, make([]int32, n), storage.NewBitmap(all.Values())}
	all.Numbers(c.numbers)
	for row, v := range c.numbers {
		if !rows.Has(row) {
			c.numbers[row] = -1
		} else if v >= 0 {
			c.present.Set(int(v))
		}
	}
	return c
}

func (c *column) Values() int { return c.all.Values() }

func (c *column) Value(i int) storage.Value {
	if !c.present.Has(i) {
		return storage.Value{}
	}
	return c.all.Value(i)
}

func (c *column) Number(row int) int  { return int(c.numbers[row]) }
func (c *column) Numbers(dst []int32) { copy(dst, c.numbers) }

// Ints returns nil, because some rows have no value.
func (c *column) Ints() []int64 { return nil }

func (c *column) Select(set []uint8, in, out storage.Bitmap) {
	for row := range in.Each {
		if n := c.numbers[row]; n >= 0 && set[n] != 0 {
			out.Set(row)
		}
	}
}

// empty is a column without values.
type empty struct{}

func (empty) Values() int                                    { return 0 }
func (empty) Value(int) storage.Value                        { return storage.Value{} }
func (empty) Number(int) int                                 { return -1 }
func (empty) Ints() []int64                                  { return nil }
func (empty) Select([]uint8, storage.Bitmap, storage.Bitmap) {}

func (empty) Numbers(dst []int32) {
	for i := range dst {
		dst[i] = -1
	}
}
