package indexer

import (
	"cmp"
	"slices"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/trace"
)

// nameTable counts attribute names.
type nameTable struct {
	keys [index.ScopeLink + 1]map[string]*[columns.Any + 1]uint64
}

func (t *nameTable) add(scope index.AttrScope, key []byte, typ columns.ValueType, n uint64) {
	m := t.keys[scope]
	if m == nil {
		m = map[string]*[columns.Any + 1]uint64{}
		t.keys[scope] = m
	}
	c := m[string(key)]
	if c == nil {
		c = new([columns.Any + 1]uint64)
		m[string(key)] = c
	}
	c[typ] += n
}

// messages counts the attributes of the protobuf messages in field outer of b. attrs is the field number
// of the attributes within each message.
func (t *nameTable) messages(scope index.AttrScope, b []byte, outer, attrs uint32) {
	trace.EachAttribute(b, outer, attrs, func(key, value []byte) bool {
		t.add(scope, key, AnyType(value), 1)
		return true
	})
}

// tables counts the attributes of resources, scopes and shapes, weighted by the number of rows that refer
// to them.
func (t *nameTable) tables(l *Layout) {
	addBytes := func(scope index.AttrScope, raw []byte, outer, attrs uint32, rows uint64) {
		trace.EachAttribute(raw, outer, attrs, func(key, value []byte) bool {
			t.add(scope, key, AnyType(value), rows)
			return true
		})
	}
	for i := range l.Tables.Resources {
		addBytes(index.ScopeResource, l.Tables.Resources[i].Raw, 1, 1, l.ResourceRows[i])
	}
	for i, raw := range l.Tables.Scopes {
		addBytes(index.ScopeInstrumentation, raw, 1, 3, l.ScopeRows[i])
	}
	for i := range l.Tables.Shapes {
		s := &l.Tables.Shapes[i]
		for _, a := range s.Attrs {
			t.add(index.ScopeSpan, []byte(a.Key), a.Type, uint64(s.Rows))
		}
	}
}

// sorted returns the names sorted by (scope, key, type).
func (t *nameTable) sorted() []index.AttrName {
	var out []index.AttrName
	for scope := range t.keys {
		for key, counts := range t.keys[scope] {
			for typ, n := range counts {
				if n > 0 {
					out = append(out, index.AttrName{Scope: index.AttrScope(scope), Key: key, Type: columns.ValueType(typ), Count: n})
				}
			}
		}
	}
	slices.SortFunc(out, func(a, b index.AttrName) int {
		return cmp.Or(cmp.Compare(a.Scope, b.Scope), cmp.Compare(a.Key, b.Key), cmp.Compare(a.Type, b.Type))
	})
	return out
}

// AnyType is the type of an AnyValue on the wire, as live columns see it.
func AnyType(b []byte) columns.ValueType {
	if len(b) == 0 {
		return columns.Empty
	}
	f, n := trace.NextField(b, 0)
	if n != len(b) {
		return columns.Any
	}
	switch {
	case f.Num == 1 && f.Wire == 2:
		return columns.String
	case f.Num == 2 && f.Wire == 0:
		return columns.Bool
	case f.Num == 3 && f.Wire == 0:
		return columns.Int
	case f.Num == 4 && f.Wire == 1:
		return columns.Double
	case f.Num == 7 && f.Wire == 2:
		return columns.Bytes
	}
	return columns.Any
}
