package columns

import (
	"context"
	"fmt"
	"sync"

	"github.com/clewtrace/clew/storage"
)

// valueCounter is the state of one CountValues call. Rows are scattered in memory and each costs a cache
// miss, so all fields are counted in one pass.
type valueCounter struct {
	*storage.ValueCount
	set                         *Set
	name, kind, status, message *storage.ValueCounter   // nil if not requested
	byKey                       []*storage.ValueCounter // nil for keys that are not requested
	wanted                      [][]wantedSlot          // by group; nil until the group is seen
	lists                       map[[2]uint32]func(int) // by column and code
	places                      *placeCache
	value                       [1]storage.Value // kept here, so that they are allocated only once
	place                       [1]int32
}

// wantedSlot locates a value to be counted in the rows of one shape.
type wantedSlot struct {
	to     *storage.ValueCounter
	column uint32
	slot   int32
	typ    ValueType
}

// placeCache caches the places (see storage.ValueCounter) of recent values, keyed by column and by code or
// bits.
type placeCache [1 << placeCacheBits]struct {
	bits   uint64
	column uint32
	place  int32 // 1 + the place; 0 if the entry is unused
}

const placeCacheBits = 13

var placesPool = sync.Pool{New: func() any { return new(placeCache) }}

// Pseudo-column numbers for built-in fields. They do not collide with attribute columns.
const (
	nameColumn = none - 1 - iota
	kindColumn
	statusColumn
)

// CountValues implements storage.Counted.
func (b *batch) CountValues(ctx context.Context, count *storage.ValueCount) error {
	c := valueCounter{ValueCount: count, set: b.s.Set, lists: map[[2]uint32]func(int){},
		byKey: make([]*storage.ValueCounter, len(count.Spans.Table.Keys)), wanted: make([][]wantedSlot, len(count.Spans.Table.Groups))}
	for i := range c.Fields {
		switch f := &c.Fields[i]; f.Of {
		case storage.OfName:
			c.name = f
		case storage.OfKind:
			c.kind = f
		case storage.OfStatus:
			c.status = f
		case storage.OfStatusMessage:
			c.message = f
		case storage.OfSpan:
			c.byKey[f.Key] = f
		default:
			return fmt.Errorf("%s: values of field %d cannot be counted", b.s.name, f.Of)
		}
	}
	c.places = placesPool.Get().(*placeCache)
	defer placesPool.Put(c.places)
	clear(c.places[:])
	check := storage.NewCancelCheck(ctx)
	for i := range c.Rows.Each {
		row := b.s.Row(b.r.rows[i])
		wanted := c.wantedOf(c.Spans.ByRow[i], row.Shape)
		if err := check.Step(1 + len(wanted)); err != nil {
			return err
		}
		if err := c.countIntrinsics(i, row); err != nil {
			return err
		}
		if err := c.countAttributes(i, b.s.SlotsOf(row), wanted); err != nil {
			return err
		}
	}
	return nil
}

// wantedOf returns the slots to count for a group, which corresponds to the given shape.
func (c *valueCounter) wantedOf(group, shape uint32) []wantedSlot {
	if known := c.wanted[group]; known != nil {
		return known
	}
	table := c.Spans.Table
	first := table.Groups[group] // the first attribute of each key, in shape order
	out := make([]wantedSlot, 0, len(first))
	for _, e := range c.set.Shape(shape).Attrs {
		a := c.set.Attr(e.Attr)
		if len(first) == 0 || table.Keys[first[0].Key] != a.Key {
			continue
		}
		f := c.byKey[first[0].Key]
		first = first[1:]
		if f != nil && (a.Type == Any && f.ByRow != nil || a.Type != Any && a.Type != Empty && a.Type != Bytes && f.Places != nil) {
			out = append(out, wantedSlot{f, e.Attr, int32(e.Slot), a.Type})
		}
	}
	c.wanted[group] = out
	return out
}

func (c *valueCounter) countIntrinsics(i int, row *Row) error {
	c.count(c.name, i, nameColumn, uint64(row.Op))
	c.count(c.kind, i, kindColumn, uint64(c.set.ops[row.Op].Kind))
	c.count(c.status, i, statusColumn, uint64(row.Status))
	if c.message == nil || row.Extra.Len() == 0 {
		return nil
	}
	_, _, _, message := SplitExtra(c.set.ExtraOf(row))
	if len(message) == 0 {
		return nil
	}
	c.value[0] = ValueOf(String, 0, message)
	count, err := c.message.ByRow(&c.value[0])
	if err == nil {
		count(i)
	}
	return err
}

func (c *valueCounter) countAttributes(i int, slots []uint32, wanted []wantedSlot) error {
	for _, w := range wanted {
		bits := uint64(slots[w.slot])
		switch w.typ {
		case Int, Double:
			bits |= uint64(slots[w.slot+1]) << 32
		case Any:
			if err := c.countList(w.to, i, w.column, uint32(bits)); err != nil {
				return err
			}
			continue
		}
		c.count(w.to, i, w.column, bits)
	}
	return nil
}

// countList counts a row whose value is the given code in a column of type Any.
func (c *valueCounter) countList(f *storage.ValueCounter, row int, column, code uint32) (err error) {
	count := c.lists[[2]uint32{column, code}]
	if count == nil {
		c.value[0] = ValueOf(Any, 0, c.set.Attr(column).Dict.Value(code))
		if count, err = f.ByRow(&c.value[0]); err != nil {
			return err
		}
		c.lists[[2]uint32{column, code}] = count
	}
	count(row)
	return nil
}

// count counts a row. bits is the row's dictionary code in the column, or the bits of its number.
func (c *valueCounter) count(f *storage.ValueCounter, row int, column uint32, bits uint64) {
	if f == nil || f.Places == nil {
		return
	}
	e := &c.places[(bits^bits>>32+uint64(column)<<24)*0x9e3779b97f4a7c15>>(64-placeCacheBits)]
	if e.place == 0 || e.bits != bits || e.column != column {
		e.bits, e.column, e.place = bits, column, 0
		if c.value[0] = c.valueOf(column, bits); f.Places(c.value[:], c.place[:]) {
			e.place = c.place[0] + 1
		}
	}
	if e.place <= 0 || len(*f.Counts) == 0 { // another field may have taken this field's memory since the place was cached
		f.Places = nil
		return
	}
	(*f.Counts)[int(e.place-1)*c.Width+int(c.Cells[row])]++
}

func (c *valueCounter) valueOf(column uint32, bits uint64) storage.Value {
	switch column {
	case nameColumn:
		return c.set.opValue(storage.OfName, uint32(bits))
	case kindColumn, statusColumn:
		return storage.Value{Type: storage.Int, Num: bits}
	}
	a := c.set.Attr(column)
	if a.Type == String {
		return ValueOf(String, 0, a.Dict.Value(uint32(bits)))
	}
	return ValueOf(a.Type, bits, nil)
}
