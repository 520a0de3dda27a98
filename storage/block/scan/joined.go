package scan

import (
	"github.com/clewtrace/clew/storage"
)

// concatColumn is the concatenation of the columns of several row groups.
type concatColumn struct {
	parts []concatPart
	rows  int
	n     int // values
	ints  []int64
}

type concatPart struct {
	storage.Column
	row, rows int // first row; how many
	value     int // number of its first value
}

func (c *concatColumn) add(part storage.Column, rows int) {
	c.parts = append(c.parts, concatPart{part, c.rows, rows, c.n})
	c.rows, c.n = c.rows+rows, c.n+part.Values()
}

// allInts concatenates the integers of the parts. It returns nil unless every part has Ints.
func (c *concatColumn) allInts() []int64 {
	out := make([]int64, 0, c.rows)
	for i := range c.parts {
		ints := c.parts[i].Ints()
		if ints == nil {
			return nil
		}
		out = append(out, ints...)
	}
	return out
}

func (c *concatColumn) Values() int { return c.n }

func (c *concatColumn) Value(i int) storage.Value {
	k := len(c.parts) - 1
	for c.parts[k].value > i {
		k--
	}
	return c.parts[k].Value(i - c.parts[k].value)
}

func (c *concatColumn) Number(row int) int {
	k := len(c.parts) - 1
	for c.parts[k].row > row {
		k--
	}
	p := &c.parts[k]
	if n := p.Number(row - p.row); n >= 0 {
		return p.value + n
	}
	return -1
}

func (c *concatColumn) Numbers(dst []int32) {
	for i := range c.parts {
		p := &c.parts[i]
		own := dst[p.row : p.row+p.rows]
		p.Numbers(own)
		for k := range own {
			if own[k] >= 0 {
				own[k] += int32(p.value)
			}
		}
	}
}

func (c *concatColumn) Ints() []int64 { return c.ints }

func (c *concatColumn) Select(set []uint8, in, out storage.Bitmap) {
	for i := range c.parts {
		p := &c.parts[i]
		own, hits := storage.NewBitmap(p.rows), storage.NewBitmap(p.rows)
		for row := range in.Each {
			if row >= p.row && row < p.row+p.rows {
				own.Set(row - p.row)
			}
		}
		p.Select(set[p.value:p.value+p.Values()], own, hits)
		for row := range hits.Each {
			out.Set(p.row + row)
		}
	}
}
