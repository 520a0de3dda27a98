package merge

import (
	"encoding/binary"

	"github.com/clewtrace/clew/storage/block/index"
)

// A tenant can have nearly as many shapes as spans, if each span picks its keys from thousands. A merge
// therefore keeps the shapes of its inputs encoded, and decodes a shape when it meets a row that has it.

// inputShapes are the shapes of an input.
type inputShapes struct {
	list  []byte   // as the section has them, see index.AppendShapes
	at    []uint32 // by shape: where its attributes are in list
	attrs []uint32 // by number in the section: attribute of mergedTables
	rows  []uint32 // by shape, until columns are chosen
	// out maps each shape to 1 + its number in the current output, or to 0.
	out []uint32
}

// parse reads SectionShapes. It validates the shapes and records their offsets, but leaves them encoded.
func (s *inputShapes) parse(p *index.Parser, x *index.Index, t *mergedTables) {
	promoted := index.ParseColumns(p, x)
	for i := range promoted {
		s.attrs = append(s.attrs, t.attr(attrKind{promoted[i].Key, promoted[i].Type}))
	}
	n := p.Count(2)
	s.list, s.at, s.rows = p.B, make([]uint32, n), make([]uint32, n)
	for i := range s.at {
		s.rows[i] = p.Uint32v()
		s.at[i] = uint32(len(s.list) - len(p.B))
		t.stamp++
		for range p.Count(1) {
			v := p.Uvarint()
			if v>>1 >= uint64(len(s.attrs)) {
				p.Fail()
				return
			}
			first := t.isFirst(s.attrs[v>>1])
			if (v&1 != 0) != (first && promoted[v>>1].Column >= 0) { // violates FORMAT.md
				p.Fail()
				return
			}
			if a := &t.attrs[s.attrs[v>>1]]; first {
				a.rows += uint64(s.rows[i])
				if v&1 != 0 {
					a.promoted += uint64(s.rows[i])
				}
			}
		}
	}
}

// isFirst reports whether attr is the first attribute with its key since t.stamp was last incremented.
func (t *mergedTables) isFirst(attr uint32) bool {
	seen := &t.seen[t.attrs[attr].number]
	first := *seen != t.stamp
	*seen = t.stamp
	return first
}

// read appends the attributes of shape i. Each entry is 2 times the attribute's number in mergedTables,
// plus 1 if it is the first occurrence of its key.
func (s *inputShapes) read(dst []uint32, i int, t *mergedTables) []uint32 {
	b := s.list[s.at[i]:]
	n, k := binary.Uvarint(b)
	t.stamp++
	for range n {
		b = b[k:]
		var v uint64
		v, k = binary.Uvarint(b)
		e := s.attrs[v>>1] << 1
		if t.isFirst(e >> 1) {
			e |= 1
		}
		dst = append(dst, e)
	}
	return dst
}

// shape returns the number in the output of shape i of an input.
func (o *outputWriter) shape(in *inputBlock, i uint32) uint32 {
	if n := in.shapes.out[i]; n > 0 {
		return n - 1
	}
	t, l := o.m.tables, o.l
	t.entries = in.shapes.read(t.entries[:0], int(i), t)
	o.key = o.key[:0]
	for _, e := range t.entries {
		o.key = binary.LittleEndian.AppendUint32(o.key, e)
	}
	n := o.shapes.number(o.key)
	if int(n) == len(l.Tables.Shapes) {
		s := index.Shape{Attrs: make([]index.ShapeAttr, len(t.entries))}
		for k, e := range t.entries {
			a := &t.attrs[e>>1]
			s.Attrs[k] = index.ShapeAttr{Key: a.key, Type: a.typ, Column: -1}
			if e&1 != 0 {
				s.Attrs[k].Column = a.column
			}
		}
		l.Tables.Shapes, l.ShapeNumber = append(l.Tables.Shapes, s), append(l.ShapeNumber, n)
	}
	in.shapes.out[i] = n + 1
	return n
}
