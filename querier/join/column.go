package join

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
)

// Column implements storage.Batch.
func (j *joined) Column(ctx context.Context, f storage.Field) (storage.Column, error) {
	c := &column{rows: j.rows, parts: make([]storage.Column, len(j.parts)), first: make([]int, len(j.parts)+1)}
	ints := true
	err := j.eachPart(ctx, []storage.Field{f}, func(i int, b storage.Batch) error {
		part, err := b.Column(ctx, f)
		if err != nil {
			return err
		}
		c.parts[i] = part
		c.first[i+1] = c.first[i] + part.Values()
		ints = ints && part.Ints() != nil
		return nil
	})
	if err != nil {
		return nil, err
	}
	if ints || c.first[len(j.parts)] > len(j.rows) {
		c.first = nil // values are numbered by row, as integer columns require
	}
	if ints {
		c.ints = make([]int64, len(j.rows))
		for i, r := range j.rows {
			c.ints[i] = c.parts[r.part].Ints()[r.row]
		}
	}
	return c, nil
}

// Parentless implements storage.ParentlessLister. The parts have already read their parent IDs.
func (j *joined) Parentless(context.Context) (*storage.Parentless, error) {
	out := storage.NewParentless(len(j.rows))
	for i, r := range j.rows {
		if j.parts[r.part].parents.Number(int(r.row)) < 0 {
			out.Add(i, j.tree.Parent[i] == 0)
		}
	}
	return out, nil
}

// column concatenates the values of the parts if they are fewer than the rows. Otherwise it has one value
// per row, numbered by row.
type column struct {
	rows  []ref
	parts []storage.Column
	first []int // number of each part's first value, followed by the total; nil if values are numbered by row
	ints  []int64
}

func (c *column) Values() int {
	if c.first == nil {
		return len(c.rows)
	}
	return c.first[len(c.parts)]
}

func (c *column) Value(i int) storage.Value {
	if c.first != nil {
		part, _ := slices.BinarySearch(c.first, i+1)
		return c.parts[part-1].Value(i - c.first[part-1])
	}
	r := c.rows[i]
	n := c.parts[r.part].Number(int(r.row))
	if n < 0 {
		return storage.Value{}
	}
	return c.parts[r.part].Value(n)
}

func (c *column) Number(row int) int {
	r := c.rows[row]
	switch n := c.parts[r.part].Number(int(r.row)); {
	case n < 0:
		return -1
	case c.first != nil:
		return c.first[r.part] + n
	}
	return row
}

func (c *column) Numbers(dst []int32) {
	for row := range c.rows {
		dst[row] = int32(c.Number(row))
	}
}

func (c *column) Ints() []int64 { return c.ints }

func (c *column) Select(set []uint8, in, out storage.Bitmap) {
	for row := range in.Each {
		if n := c.Number(row); n >= 0 && set[n] != 0 {
			out.Set(row)
		}
	}
}
