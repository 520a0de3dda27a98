package columns

import (
	"context"
	"fmt"
	"sync"

	"github.com/clewtrace/clew/storage"
)

// valueCounter is CountValues at work. Rows lie all over memory, and each is waited for: so all fields
// are counted in one pass.
type valueCounter struct {
	*storage.ValueCount
	set                         *Set
	name, kind, status, message *storage.ValueCounter   // nil: not wanted
	byKey                       []*storage.ValueCounter // likewise
	wanted                      [][]wantedSlot          // by group; nil: it was not met
	lists                       map[[2]uint32]func(int) // by column and code
	places                      *rememberedPlaces
	value                       [1]storage.Value // here, so that there is one for all
	place                       [1]int32
}

// wantedSlot is where the rows of a shape have a value that is counted.
type wantedSlot struct {
	to     *storage.ValueCounter
	column uint32
	slot   int32
	typ    ValueType
}

// rememberedPlaces know where the last values are counted, by their columns and their codes or bits.
type rememberedPlaces [1 << rememberedBits]struct {
	bits   uint64
	column uint32
	place  int32 // 1 + it; 0: nothing is remembered
}

const rememberedBits = 13

var placesPool = sync.Pool{New: func() any { return new(rememberedPlaces) }}

// Numbers in place of those of attribute columns.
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
	c.places = placesPool.Get().(*rememberedPlaces)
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

// wantedOf returns what is counted of a group, which is that of a shape.
func (c *valueCounter) wantedOf(group, shape uint32) []wantedSlot {
	if known := c.wanted[group]; known != nil {
		return known
	}
	table := c.Spans.Table
	first := table.Groups[group] // of each key, in the order of the shape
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

// countList counts a row that has a code in a column of Any.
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

// count counts a row that has a code, or the bits of a number, in a column.
func (c *valueCounter) count(f *storage.ValueCounter, row int, column uint32, bits uint64) {
	if f == nil || f.Places == nil {
		return
	}
	e := &c.places[(bits^bits>>32+uint64(column)<<24)*0x9e3779b97f4a7c15>>(64-rememberedBits)]
	if e.place == 0 || e.bits != bits || e.column != column {
		e.bits, e.column, e.place = bits, column, 0
		if c.value[0] = c.valueOf(column, bits); f.Places(c.value[:], c.place[:]) {
			e.place = c.place[0] + 1
		}
	}
	if e.place <= 0 || len(*f.Counts) == 0 { // another field may have taken its memory since the place was made
		f.Places = nil
		return
	}
	(*f.Counts)[int(e.place-1)*c.Width+int(c.Cells[row])]++
}

func (c *valueCounter) valueOf(column uint32, bits uint64) storage.Value {
	switch column {
	case nameColumn:
		return storage.Value{Type: storage.Text, Text: c.set.ops[bits].Name}
	case kindColumn, statusColumn:
		return storage.Value{Type: storage.Int, Num: bits}
	}
	a := c.set.Attr(column)
	if a.Type == String {
		return ValueOf(String, 0, a.Dict.Value(uint32(bits)))
	}
	return ValueOf(a.Type, bits, nil)
}
