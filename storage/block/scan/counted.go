package scan

import (
	"context"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/load"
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
	t := &storage.AttributeTable{}
	numbers := map[string]int32{}
	number := func(key string) int32 {
		n, ok := numbers[key]
		if !ok {
			n, key = int32(len(t.Keys)), strings.Clone(key)
			numbers[key], t.Keys = n, append(t.Keys, key)
		}
		return n
	}
	var list []storage.GroupAttribute
	add := func(key string, v storage.Value) {
		list = append(list, storage.GroupAttribute{Key: number(key), Value: v})
	}
	each := func(n int, attributes func(i int)) {
		t.Groups = make([][]storage.GroupAttribute, n)
		for i := range t.Groups {
			list = list[:0]
			attributes(i)
			t.Groups[i] = slices.Clone(list)
		}
	}
	tables := &r.x.Tables
	switch of {
	case storage.OfResource:
		each(len(tables.Resources), func(i int) { columns.ResourceAttributes(tables.Resources[i].Raw, add) })
	case storage.OfScope:
		each(len(tables.Scopes), func(i int) { columns.ScopeAttributes(tables.Scopes[i], add) })
	default:
		r.groups.rest = make([][]restAttribute, len(tables.Shapes))
		r.groups.inColumns = make([][]columnAttribute, len(tables.Shapes))
		each(len(tables.Shapes), func(i int) {
			var seen storage.Seen[int32]
			for _, a := range tables.Shapes[i].Attrs {
				n := number(a.Key)
				again := seen.Again(n)
				if !again {
					add(a.Key, storage.Value{Type: a.Type.Counted()})
				}
				if a.Column < 0 {
					if again {
						n = -1
					}
					r.groups.rest[i] = append(r.groups.rest[i], restAttribute{a.Type, n})
				} else if !again {
					r.groups.inColumns[i] = append(r.groups.inColumns[i], columnAttribute{a.Type, n, a.Column})
				}
			}
		})
	}
	*to = t
	return t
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
