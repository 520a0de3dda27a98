package read

import (
	"math/bits"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/vector"
)

// sparseColumn is a storage.Column in which few rows have a value. Each of them stores its own value, and
// the other rows cost one bit.
type sparseColumn struct {
	has    storage.Bitmap
	values []storage.Value // in the order of their rows
	before []int32         // values before each word of has
}

// seal is called when has is complete.
func (c *sparseColumn) seal() {
	c.before = make([]int32, len(c.has))
	n := 0
	for w, word := range c.has {
		c.before[w], n = int32(n), n+bits.OnesCount64(word)
	}
}

func (c *sparseColumn) Values() int               { return len(c.values) }
func (c *sparseColumn) Value(i int) storage.Value { return c.values[i] }
func (c *sparseColumn) Ints() []int64             { return nil }

func (c *sparseColumn) Number(row int) int {
	if !c.has.Has(row) {
		return -1
	}
	return int(c.before[row>>6]) + bits.OnesCount64(c.has[row>>6]&(1<<(row&63)-1))
}

func (c *sparseColumn) Numbers(dst []int32) {
	vector.Absent(dst)
	i := int32(0)
	for row := range c.has.Each {
		dst[row], i = i, i+1
	}
}

func (c *sparseColumn) Select(set []uint8, in, out storage.Bitmap) {
	i := 0
	for row := range c.has.Each {
		if set[i] != 0 && in.Has(row) {
			out.Set(row)
		}
		i++
	}
}
