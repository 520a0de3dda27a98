package write

import (
	"slices"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/indexer"
	"github.com/clewtrace/clew/storage/columns"
)

// setLayout is the layout of a block that is written from a Set, including the destination of each
// attribute.
type setLayout struct {
	indexer.Layout
	set    *columns.Set
	attrs  []uint32 // by promoted column: attribute of the Set
	shapes []shapeLayout
}

// shapeLayout says where the values of a shape go.
type shapeLayout struct {
	promoted []attrPlace
	// narrow and wide split promoted by whether the value takes one slot or two. large lists the promoted
	// attributes that have some large values.
	narrow, wide []columnSlot
	large        []attrPlace
	rest         []attrPlace
}

// columnSlot maps a promoted column to the slot that holds its value.
type columnSlot struct{ col, slot uint32 }

func (s *shapeLayout) promote(p attrPlace) {
	s.promoted = append(s.promoted, p)
	if at := (columnSlot{uint32(p.col), uint32(p.slot)}); p.typ == columns.Int || p.typ == columns.Double {
		s.wide = append(s.wide, at)
	} else {
		s.narrow = append(s.narrow, at)
	}
	if p.large {
		s.large = append(s.large, p)
	}
}

// attrPlace is one attribute of a shape.
type attrPlace struct {
	attr  *columns.Attr
	slot  int
	col   uint16 // promoted column
	typ   columns.ValueType
	large bool // some values are large
}

func newSetLayout(set *columns.Set, rule *Promotion) *setLayout {
	l := &setLayout{set: set}
	var c shapeCounts
	c.count(set, rule.OperationShare)
	l.attrs = rule.choose(set, &c)
	l.columns()
	l.number(&c)
	return l
}

// columns fills Columns and shapes.
func (l *setLayout) columns() {
	set := l.set
	var attrs []index.Column
	places := make(map[uint32]attrPlace, len(l.attrs)) // by attribute; slot is not set
	for i, a := range l.attrs {
		attr := set.Attr(a)
		places[a] = attrPlace{attr: attr, typ: attr.Type, col: uint16(i), large: hasLargeValues(&attr.Dict)}
		attrs = append(attrs, index.AttrColumn(attr.Key, attr.Type))
		l.MaxDict = max(l.MaxDict, attr.Dict.Len())
	}
	l.Columns, l.FirstAttribute = index.WithAttributes(attrs)
	l.shapes = make([]shapeLayout, set.NumShapes())
	for s, firsts := range firstEntries(set) {
		sl := &l.shapes[s]
		for _, e := range set.Shape(uint32(s)).Attrs {
			if len(firsts) > 0 && firsts[0] == e.Attr {
				firsts = firsts[1:]
				if p, ok := places[e.Attr]; ok {
					p.slot = e.Slot
					sl.promote(p)
					continue
				}
			}
			a := set.Attr(e.Attr)
			sl.rest = append(sl.rest, attrPlace{attr: a, typ: a.Type, slot: e.Slot})
		}
	}
}

// LargeValue is the size from which a value counts toward the byte limit of a page.
const LargeValue = 256

func hasLargeValues(d *columns.Dict) bool {
	for c := range uint32(d.Len()) {
		if len(d.Value(c)) >= LargeValue {
			return true
		}
	}
	return false
}

// number fills the tables with the entries that rows use.
func (l *setLayout) number(c *shapeCounts) {
	set := l.set
	l.ShapeNumber = make([]uint32, set.NumShapes())
	used := make([]bool, set.NumShapes())
	for i := range c.counts {
		used[c.counts[i].shape] = true
	}
	for s := range l.ShapeNumber {
		if !used[s] {
			continue
		}
		l.ShapeNumber[s] = uint32(len(l.Tables.Shapes))
		l.Tables.Shapes = append(l.Tables.Shapes, l.shape(uint32(s)))
	}
	l.Resources, l.Scopes = make([]uint32, set.NumResources()), make([]uint32, set.NumScopes())
	for i := range l.Resources {
		l.Resources[i] = index.NoRow
	}
	for i := range l.Scopes {
		l.Scopes[i] = index.NoRow
	}
	for n, i := range c.resources {
		l.Resources[i] = uint32(n)
		l.Tables.Resources = append(l.Tables.Resources, index.Resource{Raw: set.Resource(i), Service: set.ResourceService(i)})
	}
	for n, i := range c.scopes {
		l.Scopes[i] = uint32(n)
		l.Tables.Scopes = append(l.Tables.Scopes, set.Scope(i))
	}
	l.ResourceRows, l.ScopeRows = make([]uint64, len(l.Tables.Resources)), make([]uint64, len(l.Tables.Scopes))
	l.operations()
}

// shape converts a shape of the Set to an entry of the shape table.
func (l *setLayout) shape(s uint32) index.Shape {
	sl := &l.shapes[s]
	entries := l.set.Shape(s).Attrs
	out := index.Shape{Attrs: make([]index.ShapeAttr, len(entries))}
	promoted := sl.promoted
	for i, e := range entries {
		a := l.set.Attr(e.Attr)
		out.Attrs[i] = index.ShapeAttr{Key: a.Key, Type: a.Type, Column: -1}
		if len(promoted) > 0 && promoted[0].slot == e.Slot && promoted[0].attr == a {
			out.Attrs[i].Column = int32(l.FirstAttribute) + int32(promoted[0].col)
			promoted = promoted[1:]
		}
	}
	return out
}

// operations numbers the services, in name order, and the span names.
func (l *setLayout) operations() {
	n := l.set.NumOps()
	l.OpService, l.OpName, l.OpKind = make([]uint32, n), make([]uint32, n), make([]int32, n)
	names, services := make([]uint32, l.set.NumNames()), map[string]bool{} // names: 1 + the index in l.Names
	l.Names = make([][]byte, 0, len(names))
	for i := range uint32(n) {
		op := l.set.Op(i)
		if i == 0 || op.Service != l.set.Op(i-1).Service {
			services[op.Service] = true
		}
		number, name := l.set.OpName(i)
		if names[number] == 0 {
			l.Names = append(l.Names, name)
			names[number] = uint32(len(l.Names))
		}
		l.OpName[i], l.OpKind[i] = names[number]-1, op.Kind
	}
	for s := range services {
		l.Services = append(l.Services, s)
	}
	slices.Sort(l.Services)
	for i := range n {
		k, _ := slices.BinarySearch(l.Services, l.set.Op(uint32(i)).Service)
		l.OpService[i] = uint32(k)
	}
	for _, s := range l.Services {
		l.ServiceBytes = append(l.ServiceBytes, []byte(s))
	}
	l.MaxDict = max(l.MaxDict, len(l.Names), len(l.Services))
}
