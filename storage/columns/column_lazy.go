package columns

import (
	"runtime"

	"github.com/clewtrace/clew/storage"
)

// lazyAttribute returns a column that reads each row on demand (see storage.WithRowByRow). Rows are stored
// in arrival order, so every row that is read costs a CPU cache miss.
func (b *batch) lazyAttribute(key string) storage.Column {
	c := &lazy{batch: b, places: b.placesIn(key)}
	if c.places == nil {
		return c
	}
	for _, shape := range b.r.shapesIn {
		if p := c.places[shape]; p.slot != 0 {
			if a := b.s.attrs[p.attr]; !a.Type.HasDict() || c.coded != nil && c.coded != a {
				c.coded = nil
				return c
			}
			c.coded = b.s.attrs[p.attr]
		}
	}
	return c
}

// lazy is a storage.Column of an attribute. If all values are in one dictionary, their numbers are the
// dictionary codes. Otherwise they are numbered by row.
type lazy struct {
	*batch
	places []place // nil if no row has the attribute
	coded  *Attr
}

func (c *lazy) Ints() []int64 { return nil }

func (c *lazy) Values() int {
	switch {
	case c.places == nil:
		return 0
	case c.coded != nil:
		return c.coded.Dict.Len()
	}
	return len(c.r.rows)
}

func (c *lazy) Value(i int) storage.Value {
	if c.coded != nil {
		return ValueOf(c.coded.Type, 0, c.coded.Dict.Value(uint32(i)))
	}
	p := c.places[c.r.shapes[i]]
	if p.slot == 0 {
		return storage.Value{}
	}
	return c.valueAt(i, p)
}

func (c *lazy) Number(row int) int {
	if c.places == nil {
		return -1
	}
	switch p := c.places[c.r.shapes[row]]; {
	case p.slot == 0:
		return -1
	case c.coded != nil:
		return int(c.slotsOf(row)[p.slot-1])
	}
	return row
}

// Pick implements storage.Picker. The loop bodies are kept small, so that the CPU overlaps the cache
// misses of many rows.
func (c *lazy) Pick(rows, dst []int32) {
	if c.coded == nil {
		var sum uint32
		for i, row := range rows {
			dst[i] = int32(c.Number(int(row)))
			if dst[i] >= 0 { // the caller reads these values next
				sum += c.s.slots.peek(c.r.slots[row], c.places[c.r.shapes[row]].slot-1)
			}
		}
		runtime.KeepAlive(sum)
		return
	}
	const atOnce = 256
	var has, slot [atOnce]uint32 // index in rows; 1 + index in the row's slots
	for ; len(rows) > 0; rows, dst = rows[min(atOnce, len(rows)):], dst[min(atOnce, len(rows)):] {
		n := 0
		for i, row := range rows[:min(atOnce, len(rows))] {
			p := c.places[c.r.shapes[row]].slot
			has[n], slot[n], dst[i] = uint32(i), p, -1
			n += int(min(p, 1))
		}
		for k, i := range has[:n] {
			dst[i] = int32(c.s.slots.get(c.r.slots[rows[i]], int(slot[k]))[slot[k]-1])
		}
	}
}

// RowsWithValue implements storage.RowLister.
func (c *lazy) RowsWithValue(dst []int32) []int32 {
	if c.places == nil {
		return nil
	}
	return c.rowsWith(c.places, 0, dst)
}

func (c *lazy) Numbers(dst []int32) {
	for row := range dst {
		dst[row] = int32(c.Number(row))
	}
}

func (c *lazy) Select(set []uint8, in, out storage.Bitmap) {
	for row := range in.Each {
		if n := c.Number(row); n >= 0 && set[n] != 0 {
			out.Set(row)
		}
	}
}

// lazyListed is a storage.Column like batch.listed that decodes each row on demand. Its values are numbered by row.
// It is not safe for concurrent use.
type lazyListed struct {
	*batch
	field storage.Field
	lists Lists
}

func (c *lazyListed) Ints() []int64 { return nil }
func (c *lazyListed) Values() int   { return len(c.r.rows) }

func (c *lazyListed) Value(row int) storage.Value {
	if c.r.flags[row]&hasExtra == 0 {
		return storage.Value{}
	}
	if v, ok := c.listedAt(row, c.field, &c.lists); ok {
		return v
	}
	return storage.Value{}
}

func (c *lazyListed) Number(row int) int {
	if c.Value(row).Type == storage.None {
		return -1
	}
	return row
}

func (c *lazyListed) Numbers(dst []int32) {
	for row := range dst {
		dst[row] = int32(c.Number(row))
	}
}

func (c *lazyListed) Select(set []uint8, in, out storage.Bitmap) {
	for row := range in.Each {
		if set[row] != 0 && c.Number(row) >= 0 {
			out.Set(row)
		}
	}
}
