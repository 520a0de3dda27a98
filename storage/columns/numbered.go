package columns

import (
	"hash/maphash"
	"slices"

	"github.com/clewtrace/clew/storage"
)

var _ storage.Numbered = (*batch)(nil)

// Numbers implements storage.Numbered.
func (b *batch) Numbers() storage.RowNumbers {
	return storage.RowNumbers{Source: b.s.mark, Operations: b.r.ops, OperationCount: len(b.s.ops), Flags: b.r.flags}
}

// Combinations implements storage.Numbered.
func (b *batch) Combinations(keys []string) storage.Combinations {
	c := &combinations{keys: keys, slots: map[uint32][]uint32{}}
	c.numbers.init(maphash.MakeSeed(), &c.blobs)
	return c
}

// plain returns the batch itself, also where it is embedded.
func (b *batch) plain() *batch { return b }

// combinations implements storage.Combinations. One is a shape, and what its slots for the keys hold.
type combinations struct {
	keys    []string
	slots   map[uint32][]uint32 // by shape
	recent  [512]shapeSlots     // the same, by the last bits of the shape
	numbers internTable
	blobs   arena

	key     []uint32
	touched uint32 // keeps the reads that only fetch memory
}

type shapeSlots struct {
	shape uint32 // 1 + it
	slots []uint32
}

func (c *combinations) Len() int { return c.numbers.len() }

func (c *combinations) Number(of storage.Numbered, rows, dst []int32) {
	b := of.(interface{ plain() *batch }).plain()
	var places [rowsAhead][]uint32
	for from := 0; from < len(rows); from += rowsAhead {
		// Each loop does so little that the processor waits for many rows at once.
		some := rows[from:min(from+rowsAhead, len(rows))]
		for i, row := range some {
			shape := b.r.shapes[row]
			known := &c.recent[shape%uint32(len(c.recent))]
			if known.shape != shape+1 {
				*known = shapeSlots{shape + 1, c.slotsOf(b.s.Set, shape)}
			}
			places[i] = known.slots
		}
		sum := c.touched
		for i, at := range places[:len(some)] {
			if len(at) > 0 {
				address := b.r.slots[some[i]]
				sum += b.s.slots.peek(address, at[0]) + b.s.slots.peek(address, at[len(at)-1])
			}
		}
		c.touched = sum
		for i, row := range some {
			key := append(c.key[:0], b.r.shapes[row])
			for _, at := range places[i] {
				key = append(key, b.s.slots.peek(b.r.slots[row], at))
			}
			c.key, dst[from+i] = key, int32(c.numbers.intern(shapeKey(key)))
		}
	}
}

// slotsOf returns where rows of a shape have the values of the keys: the first of each.
func (c *combinations) slotsOf(s *Set, shape uint32) []uint32 {
	list, ok := c.slots[shape]
	if ok {
		return list
	}
	left := slices.Clone(c.keys)
	for _, e := range s.shapes[shape].Attrs {
		a := s.attrs[e.Attr]
		if k := slices.Index(left, a.Key); k >= 0 {
			left = slices.Delete(left, k, k+1)
			for n := range a.Type.slots() {
				list = append(list, uint32(e.Slot+n))
			}
		}
	}
	c.slots[shape] = list
	return list
}
