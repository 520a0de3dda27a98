package scan

import (
	"context"
	"strings"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/load"
	"github.com/clewtrace/clew/storage/column"
	"github.com/clewtrace/clew/storage/columns"
)

var _ storage.Counted = (*batch)(nil)

// attributeTables holds the tables for storage.Counted that the row groups of a part share. Each is built
// on first use.
type attributeTables struct {
	resources, scopes, spans *storage.AttributeTable
	rest                     [][]restAttribute   // by shape
	inColumns                [][]columnAttribute // by shape
}

// columnAttribute is an attribute of a shape that is stored in a promoted column. It is the first
// occurrence of its key.
type columnAttribute struct {
	typ         columns.ValueType
	key, column int32
}

// restAttribute is an attribute of a shape that is stored in attrs_rest.
type restAttribute struct {
	typ columns.ValueType
	key int32 // index in spans.Keys; -1 if the key occurs earlier in the span
}

// Groups implements storage.Counted.
func (b *batch) Groups(ctx context.Context, of storage.FieldOf, buf []uint32) (*storage.Groups, error) {
	if len(b.groups) > 1 {
		return nil, nil
	}
	g, t, col := b.groups[0], b.attributeTable(of), map[storage.FieldOf]int{storage.OfSpan: b.f.Shape, storage.OfResource: b.f.Resource, storage.OfScope: b.f.Scope}[of]
	if of != storage.OfSpan && len(t.Keys) == 0 {
		return &storage.Groups{ByRow: buf[:0], Table: t}, nil
	}
	v, err := g.references(ctx, col, len(t.Groups))
	if err != nil {
		return nil, err
	}
	if cap(buf) < b.rows {
		buf = make([]uint32, b.rows)
	}
	out := &storage.Groups{ByRow: buf[:b.rows], Table: t}
	v.Int32s(out.ByRow)
	return out, nil
}

// attributeTable evaluates each resource, scope or shape of the block once.
func (r *columnReader) attributeTable(of storage.FieldOf) *storage.AttributeTable {
	r.mu.Lock()
	defer r.mu.Unlock()
	to := map[storage.FieldOf]**storage.AttributeTable{storage.OfSpan: &r.groups.spans, storage.OfResource: &r.groups.resources, storage.OfScope: &r.groups.scopes}[of]
	if *to != nil {
		return *to
	}
	var t column.TableBuilder
	add := func(key string, v storage.Value) { t.Add(key, v) }
	tables := &r.x.Tables
	switch of {
	case storage.OfResource:
		for i := range tables.Resources {
			columns.ResourceAttributes(tables.Resources[i].Raw, add)
			t.EndGroup()
		}
	case storage.OfScope:
		for _, scope := range tables.Scopes {
			columns.ScopeAttributes(scope, add)
			t.EndGroup()
		}
	default:
		r.groups.rest = make([][]restAttribute, len(tables.Shapes))
		r.groups.inColumns = make([][]columnAttribute, len(tables.Shapes))
		for i := range tables.Shapes {
			for _, a := range tables.Shapes[i].Attrs {
				n := t.Add(a.Key, storage.Value{Type: a.Type.Counted()})
				if a.Column < 0 {
					r.groups.rest[i] = append(r.groups.rest[i], restAttribute{a.Type, n})
				} else if n >= 0 {
					r.groups.inColumns[i] = append(r.groups.inColumns[i], columnAttribute{a.Type, n, a.Column})
				}
			}
			t.EndGroup()
		}
	}
	for i, key := range t.Table.Keys { // they must not keep the index in memory
		t.Table.Keys[i] = strings.Clone(key)
	}
	*to = new(t.Table)
	return *to
}

// EachEventAttribute implements storage.Counted.
func (b *batch) EachEventAttribute(ctx context.Context, rows storage.Bitmap, yield func(row int, key string, v *storage.Value) error) error {
	s := countedPool.Get().(*countedColumns)
	defer s.done()
	var v storage.Value
	first := 0
	check := storage.NewCancelCheck(ctx)
	for _, g := range b.groups {
		if g.Group.Chunks[b.f.Events].Nulls < g.Group.Rows {
			r := b.b.PooledGroup(b.x, g.Number)
			events, err := s.decode(ctx, r, b.f.Events, load.AllPages)
			r.Release()
			if err != nil {
				return err
			}
			for i, row := range events.Each {
				if !rows.Has(first + row) {
					continue
				}
				if err := check.Step(4); err != nil {
					return err
				}
				columns.EventAttributes(events.Bytes(i), func(key string, value storage.Value) {
					if v = value; err == nil {
						err = yield(first+row, key, &v)
					}
				})
				if err != nil {
					return err
				}
			}
		}
		first += int(g.Group.Rows)
	}
	return nil
}

// Roots implements storage.Counted. It reads the roots from the trace table.
func (b *batch) Roots(ctx context.Context) (*storage.Roots, error) {
	t, err := b.traceTable(ctx)
	if err != nil {
		return nil, err
	}
	from, to, err := b.tracesIn(t.Table.FirstRow)
	if err != nil {
		return nil, err
	}
	all, out, err := b.b.RootReader(t, to-from)
	if err == nil {
		all.Read(from, out.Service, out.Name)
	}
	return out, err
}

// EachValue implements storage.Counted. It reads dictionaries, unless the index has their values.
func (b *batch) EachValue(ctx context.Context, f storage.Field, yield func(v *storage.Value) error) (ok bool, err error) {
	cols := make([]int, len(b.groups)) // by row group; -1: no row has the field
	var typ columns.ValueType
	for i, g := range b.groups {
		cols[i], typ = b.f.Name, columns.String
		switch f.Of {
		case storage.OfName:
		case storage.OfSpan:
			w := b.storageOf(g.Group, b.attrPlaces(f.Key))
			if w.rest {
				return false, nil
			}
			cols[i], typ = w.column, w.typ
		default:
			return false, nil
		}
		if cols[i] < 0 || g.Group.Chunks[cols[i]].Nulls == g.Group.Rows {
			cols[i] = -1
		} else if g.Group.Chunks[cols[i]].Dict.Size == 0 || typ != columns.String {
			return false, nil
		}
	}
	var v storage.Value
	check := storage.NewCancelCheck(ctx)
	for i, g := range b.groups {
		if cols[i] < 0 {
			continue
		}
		c := &g.Group.Chunks[cols[i]]
		n, value := c.Small.Len(), c.Small.At
		if c.Small == nil {
			r := b.b.Group(b.x, g.Number, 0)
			d, err := r.UncachedDict(ctx, cols[i])
			r.Release()
			if err != nil {
				return false, err
			}
			n, value = d.N, d.Bytes
		}
		for i := range n {
			if err := check.Step(1); err != nil {
				return false, err
			}
			v = columns.ValueOf(columns.String, 0, value(i))
			if err := yield(&v); err != nil {
				return false, err
			}
		}
	}
	return true, nil
}
