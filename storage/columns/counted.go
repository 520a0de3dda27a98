package columns

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/column"
)

var _ storage.Counted = (*batch)(nil)

// Groups implements storage.Counted. The table holds only the shapes, resources or scopes of this batch.
// Building it therefore takes time in proportion to the rows, however large the Set is, and nothing needs
// to be cached.
func (b *batch) Groups(ctx context.Context, of storage.FieldOf, buf []uint32) (*storage.Groups, error) {
	byRow := slices.Grow(buf[:0], len(b.r.rows))[:len(b.r.rows)]
	var t column.TableBuilder
	add := func(key string, v storage.Value) { t.Add(key, v) }
	var entries int
	var attributes func(entry uint32)
	switch of {
	case storage.OfResource:
		copy(byRow, b.r.resources)
		entries, attributes = b.s.NumResources(), func(i uint32) { ResourceAttributes(b.s.Resource(i), add) }
	case storage.OfScope:
		for i, r := range b.r.rows {
			byRow[i] = b.s.Row(r).Scope
		}
		entries, attributes = b.s.NumScopes(), func(i uint32) { ScopeAttributes(b.s.Scope(i), add) }
	default:
		copy(byRow, b.r.shapes)
		entries, attributes = b.s.NumShapes(), func(i uint32) {
			for _, e := range b.s.Shape(i).Attrs {
				a := b.s.Attr(e.Attr)
				t.Add(a.Key, storage.Value{Type: a.Type.Counted()})
			}
		}
	}
	check := storage.NewCancelCheck(ctx)
	groups := make([]uint32, entries) // 1 + the group's index; 0 if not seen yet
	for i, entry := range byRow {
		if groups[entry] == 0 {
			attributes(entry)
			size := t.EndGroup()
			if err := check.Step(1 + size); err != nil {
				return nil, err
			}
			groups[entry] = uint32(len(t.Table.Groups))
		}
		byRow[i] = groups[entry] - 1
	}
	return &storage.Groups{ByRow: byRow, Table: &t.Table}, nil
}

// Counted returns the type of the storage.GroupAttribute for a column of this type. Any maps to List,
// although the value may turn out to be something else when it is decoded.
func (t ValueType) Counted() storage.ValueType {
	return [...]storage.ValueType{Empty: storage.None, String: storage.Text, Bool: storage.Bool, Int: storage.Int,
		Double: storage.Double, Bytes: storage.Bytes, Any: storage.List}[t]
}

// Roots implements storage.Counted. It returns nil, so that the caller reads the roots by column.
func (b *batch) Roots(context.Context) (*storage.Roots, error) { return nil, nil }

// EachValue implements storage.Counted. It always declines: the dictionaries cover the whole Set, so
// finding the batch's values would require visiting every row.
func (b *batch) EachValue(context.Context, storage.Field, func(*storage.Value) error) (ok bool, err error) {
	return false, nil
}

// EachEventAttribute implements storage.Counted.
func (b *batch) EachEventAttribute(ctx context.Context, rows storage.Bitmap, yield func(row int, key string, v *storage.Value) error) (err error) {
	var v storage.Value // declared here, so that it is allocated only once
	check := storage.NewCancelCheck(ctx)
	for i := range rows.Each {
		row := b.s.Row(b.r.rows[i])
		if row.Extra.Len() == 0 {
			continue
		}
		if err := check.Step(4); err != nil {
			return err
		}
		events, _, _, _ := SplitExtra(b.s.ExtraOf(row))
		EventAttributes(events, func(key string, value storage.Value) {
			if v = value; err == nil {
				err = yield(i, key, &v)
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}
