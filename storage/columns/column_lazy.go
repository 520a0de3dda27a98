package columns

import "github.com/clewtrace/clew/storage"

// lazyColumn returns a column that looks at a row when it is asked for, see storage.WithRowByRow; nil
// for fields whose columns cost little anyway. Rows lie in the order of their arrival, so each that is
// looked at is waited for: once for all fields here, and once for each field in other columns.
func (b *batch) lazyColumn(f storage.Field) storage.Column {
	row := func(i int) *Row { return b.s.Row(b.r.rows[i]) }
	c := &lazy{values: len(b.r.rows), has: func(int) bool { return true }}
	switch f.Of {
	case storage.OfDuration:
		c.value = func(i int) storage.Value { return storage.Value{Type: storage.Int, Num: uint64(row(i).Duration())} }
	case storage.OfStatus:
		c.value = func(i int) storage.Value { return storage.Value{Type: storage.Int, Num: uint64(row(i).Status)} }
	case storage.OfSpan:
		places := b.placesIn(f.Key)
		if places == nil {
			c.values = 0
		}
		c.has = func(i int) bool { return places != nil && places[b.r.shapes[i]].slot != 0 }
		c.value = func(i int) storage.Value {
			p := places[b.r.shapes[i]]
			if p.slot == 0 {
				return storage.Value{}
			}
			a := b.s.attrs[p.attr]
			bits, val := a.value(b.s.SlotsOf(row(i)), int(p.slot-1))
			return ValueOf(a.Type, bits, val)
		}
	default:
		return nil
	}
	return c
}

// lazy is a storage.Column whose values have the numbers of their rows.
type lazy struct {
	values int
	has    func(row int) bool
	value  func(row int) storage.Value
}

func (c *lazy) Values() int               { return c.values }
func (c *lazy) Value(i int) storage.Value { return c.value(i) }
func (c *lazy) Ints() []int64             { return nil }

func (c *lazy) Number(row int) int {
	if c.has(row) {
		return row
	}
	return -1
}

func (c *lazy) Numbers(dst []int32) {
	for row := range dst {
		dst[row] = int32(c.Number(row))
	}
}

func (c *lazy) Select(set []uint8, in, out storage.Bitmap) {
	for row := range in.Each {
		if c.has(row) && set[row] != 0 {
			out.Set(row)
		}
	}
}
