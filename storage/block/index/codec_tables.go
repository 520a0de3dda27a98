package index

import (
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/columns"
)

// AppendTables encodes resources and scopes. An entry that use does not list keeps its number but is
// written empty, and entries after the last used one are omitted. A nil use means all entries.
//
//	resources: count, per entry: 0, or 1 + length, raw bytes, service
//	scopes:    count, per entry: 0, or 1 + length, raw bytes
func AppendTables(e *Encoder, t *Tables, use *References) {
	used := use.of(func(u *References) []uint32 { return u.Resources })
	for i := range used.count(e, len(t.Resources)) {
		if !used.has(i) {
			e.Uvarint(0)
			continue
		}
		r := &t.Resources[i]
		e.Uvarint(1 + uint64(len(r.Raw)))
		e.Raw(r.Raw)
		e.string(r.Service)
	}
	used = use.of(func(u *References) []uint32 { return u.Scopes })
	for i := range used.count(e, len(t.Scopes)) {
		if !used.has(i) {
			e.Uvarint(0)
			continue
		}
		e.Uvarint(1 + uint64(len(t.Scopes[i])))
		e.Raw(t.Scopes[i])
	}
}

// tableReferences lists the used entries of a table in ascending order.
type tableReferences struct {
	list []uint32
	all  bool // all are used
}

// of returns the used entries of one table. A nil u means all entries.
func (u *References) of(table func(*References) []uint32) tableReferences {
	if u == nil {
		return tableReferences{all: true}
	}
	return tableReferences{list: table(u)}
}

// count encodes and returns how many of the table's n entries are written.
func (u *tableReferences) count(e *Encoder, n int) int {
	if !u.all {
		n = int(u.list[len(u.list)-1]) + 1
	}
	e.Uvarint(uint64(n))
	return n
}

// has reports whether entry i is used. It must be called for every entry, in order.
func (u *tableReferences) has(i int) bool {
	if u.all {
		return true
	}
	if len(u.list) == 0 || int(u.list[0]) != i {
		return false
	}
	u.list = u.list[1:]
	return true
}

// ParseTables decodes SectionTables.
func ParseTables(p *Parser) (resources []Resource, scopes [][]byte) {
	if n := p.Count(1); n > 0 {
		resources = make([]Resource, n)
		for i := range resources {
			if raw, ok := p.entry(); ok {
				resources[i] = Resource{Raw: raw, Service: p.string()}
			}
		}
	}
	if n := p.Count(1); n > 0 {
		scopes = make([][]byte, n)
		for i := range scopes {
			scopes[i], _ = p.entry()
		}
	}
	return resources, scopes
}

// entry reads a table entry. ok is false if the entry was omitted.
func (p *Parser) entry() (raw []byte, ok bool) {
	n := p.Uvarint()
	if n == 0 || n-1 > uint64(len(p.B)) {
		if n > 0 {
			p.Fail()
		}
		return nil, false
	}
	return p.Raw(int(n - 1)), true
}

// AppendShapes encodes the columns and the shapes. If use is not nil, it encodes only the used shapes, and
// omits their row counts.
//
//	rows of the block
//	keys:    count, per key its bytes
//	columns: count, per column: physical | optional<<4 | attr<<5,
//	         then name, or key number and type
//	attrs:   count, per attribute: key number, type, 1 + column or 0
//	shapes:  count, per shape: rows, attributes, per attribute: number<<1 | in column
func AppendShapes(e *Encoder, rows uint32, cols []Column, shapes []Shape, use *References) {
	var keys, attrs Encoder
	keyNumber := map[string]uint64{}
	key := func(k string) uint64 {
		n, ok := keyNumber[k]
		if !ok {
			n = uint64(len(keyNumber))
			keyNumber[k] = n
			keys.string(k)
		}
		return n
	}
	type attr struct {
		key string
		typ columns.ValueType
	}
	attrNumber := map[attr]uint64{}
	promoted := map[attr]int32{}
	var columns, list, count Encoder
	used := use.of(func(u *References) []uint32 { return u.Shapes })
	for i := range cols {
		c := &cols[i]
		tag := byte(c.Physical)
		if c.Optional {
			tag |= 1 << 4
		}
		if !c.Attr {
			columns.byte(tag)
			columns.string(c.Name)
			continue
		}
		columns.byte(tag | 1<<5)
		columns.Uvarint(key(c.Key))
		columns.byte(byte(c.Type))
		promoted[attr{c.Key, c.Type}] = int32(i)
	}
	for i := range used.count(&count, len(shapes)) {
		s := &shapes[i]
		if !used.has(i) {
			list.Uvarint(0)
			list.Uvarint(0)
			continue
		}
		if use == nil {
			list.Uvarint(uint64(s.Rows))
		} else {
			list.Uvarint(0)
		}
		list.Uvarint(uint64(len(s.Attrs)))
		for _, a := range s.Attrs {
			k := attr{a.Key, a.Type}
			n, ok := attrNumber[k]
			if !ok {
				n = uint64(len(attrNumber))
				attrNumber[k] = n
				attrs.Uvarint(key(a.Key))
				attrs.byte(byte(a.Type))
				col, ok := promoted[k]
				if !ok {
					col = -1
				}
				attrs.Uvarint(uint64(col + 1))
			}
			n <<= 1
			if a.Column >= 0 {
				n |= 1
			}
			list.Uvarint(n)
		}
	}
	e.Uvarint(uint64(rows))
	e.Uvarint(uint64(len(keyNumber)))
	e.Raw(keys.B)
	e.Uvarint(uint64(len(cols)))
	e.Raw(columns.B)
	e.Uvarint(uint64(len(attrNumber)))
	e.Raw(attrs.B)
	e.Raw(count.B)
	e.Raw(list.B)
}

func parseShapes(p *Parser, x *Index) {
	attrs := ParseColumns(p, x)
	x.Tables.Shapes = make([]Shape, p.Count(2))
	for i := range x.Tables.Shapes {
		s := &x.Tables.Shapes[i]
		s.Rows = p.Uint32v()
		n := p.Count(1)
		if n == 0 {
			continue
		}
		s.Attrs = make([]ShapeAttr, n)
		for j := range s.Attrs {
			v := p.Uvarint()
			if v>>1 >= uint64(len(attrs)) || v&1 != 0 && attrs[v>>1].Column < 0 {
				p.Fail()
				return
			}
			s.Attrs[j] = attrs[v>>1]
			if v&1 == 0 {
				s.Attrs[j].Column = -1
			}
		}
	}
}

// ParseColumns reads the part of SectionShapes that precedes the shapes. It returns the attributes that
// the shapes refer to.
func ParseColumns(p *Parser, x *Index) []ShapeAttr {
	x.Rows = p.Uint32v()
	keys := make([]string, p.Count(1))
	for i := range keys {
		keys[i] = p.string()
	}
	key := func() string {
		n := p.Uvarint()
		if n >= uint64(len(keys)) {
			p.Fail()
			return ""
		}
		return keys[n]
	}
	typ := func() columns.ValueType {
		t := columns.ValueType(p.byte())
		if t > columns.Any {
			p.Fail()
		}
		return t
	}
	x.Columns = make([]Column, p.Count(2))
	for i := range x.Columns {
		c := &x.Columns[i]
		tag := p.byte()
		c.Physical, c.Optional, c.Attr = page.Physical(tag&15), tag&(1<<4) != 0, tag&(1<<5) != 0
		if c.Physical > page.Fixed16 || tag>>6 != 0 {
			p.Fail()
		}
		if c.Attr {
			c.Key, c.Type = key(), typ()
			c.Name = attrColumnName(c.Key)
		} else {
			c.Name = p.string()
		}
	}
	attrs := make([]ShapeAttr, p.Count(3))
	for i := range attrs {
		attrs[i] = ShapeAttr{Key: key(), Type: typ()}
		col := p.Uvarint()
		if col > uint64(len(x.Columns)) {
			p.Fail()
		}
		attrs[i].Column = int32(col) - 1
	}
	return attrs
}
