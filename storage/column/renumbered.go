package column

import "github.com/clewtrace/clew/storage"

// renumbered is a column whose values are a function of those of another.
type renumbered struct {
	of      storage.Column
	numbers []int32
	values  []storage.Value
}

// NewRenumbered returns a column that has values[numbers[1+i]] in the rows in which c has its value i, and
// values[numbers[0]] in the others. A number of -1 gives none. It does no work for the rows that nobody asks about, and
// retains its arguments.
func NewRenumbered(c storage.Column, numbers []int32, values []storage.Value) storage.Column {
	return &renumbered{c, numbers, values}
}

func (c *renumbered) Values() int               { return len(c.values) }
func (c *renumbered) Value(i int) storage.Value { return c.values[i] }
func (c *renumbered) Number(row int) int        { return int(c.numbers[1+c.of.Number(row)]) }
func (c *renumbered) Ints() []int64             { return nil }

func (c *renumbered) Numbers(dst []int32) {
	c.of.Numbers(dst)
	for row, n := range dst {
		dst[row] = c.numbers[1+n]
	}
}

func (c *renumbered) Select(set []uint8, in, out storage.Bitmap) {
	isWanted := func(n int32) bool { return n >= 0 && set[n] != 0 }
	wantsMissing := isWanted(c.numbers[0])
	unlike := make([]uint8, c.of.Values()) // the values that are treated otherwise than a missing one
	for i, n := range c.numbers[1:] {
		if isWanted(n) != wantsMissing {
			unlike[i] = 1
		}
	}
	if !wantsMissing {
		c.of.Select(unlike, in, out)
		return
	}
	unwanted := make(storage.Bitmap, len(in))
	c.of.Select(unlike, in, unwanted)
	for w := range in {
		out[w] |= in[w] &^ unwanted[w]
	}
}
