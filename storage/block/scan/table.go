package scan

import (
	"context"
	"slices"
	"sync"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/vector"
	"github.com/clewtrace/clew/storage/columns"
)

// table holds the value of one field for each resource or scope, indexed by its number.
type table struct {
	values []storage.Value
	has    []bool
	firsts func() []int32 // see firstsOf
}

// table returns the values of a field for all resources or scopes of the block.
func (r *columnReader) table(f storage.Field) *table { return r.tables.Of(f, r.makeTable) }

func (r *columnReader) makeTable(f storage.Field) table {
	n, value := len(r.x.Tables.Scopes), func(i int) (storage.Value, bool) { return columns.ScopeValue(r.x.Tables.Scopes[i], f) }
	if f.Of == storage.OfResource {
		n, value = len(r.x.Tables.Resources), func(i int) (storage.Value, bool) {
			return columns.ResourceValue(r.x.Tables.Resources[i].Raw, f.Key)
		}
	}
	values := make([]storage.Value, n)
	t := table{values, make([]bool, n), sync.OnceValue(func() []int32 { return firstsOf(values) })}
	if of := f.Of == storage.OfResource || f.Of == storage.OfScope; !of || r.x.Named(scopeOf(f.Of), f.Key) {
		for i := range n {
			t.values[i], t.has[i] = value(i)
		}
	}
	return t
}

// tableField returns a field of the resources or scopes that the numbers in col refer to.
func (r *columnReader) tableField(ctx context.Context, g *rowGroup, col int, f storage.Field) (storage.Column, error) {
	t := r.table(f)
	if !t.some(&g.Group.Chunks[col]) {
		return nullColumn{}, nil
	}
	v, err := g.references(ctx, col, len(t.has))
	if err != nil {
		return nil, err
	}
	return &tableColumn{v, t}, nil
}

var _ storage.Prober = (*batch)(nil)

// MayHave implements storage.Prober for the attributes of resources. In a large fleet the index lists the resources of
// no row group, but the dictionary of their column does, and costs a fraction of its pages.
func (b *batch) MayHave(ctx context.Context, f storage.Field, passes func(*storage.Value) bool) (bool, error) {
	g, col := b.groups[0], b.f.Resource
	if f.Of != storage.OfResource || len(b.groups) > 1 || g.only != nil || g.Group.Chunks[col].Ints != nil || g.IsCached(col) {
		return true, nil
	}
	t := b.table(f)
	if !t.some(&g.Group.Chunks[col]) {
		return false, nil
	}
	d, err := g.dictionary(ctx, col)
	if d == nil {
		return true, err
	}
	return slices.ContainsFunc(d.I32, func(n int32) bool {
		return uint32(n) >= uint32(len(t.has)) || t.has[n] && passes(&t.values[n]) // references reports a number outside the table
	}), nil
}

// some reports whether any entry that the chunk's rows refer to has the field.
func (t *table) some(c *index.Chunk) (some bool) {
	c.Each(len(t.has), func(n int) bool {
		some = t.has[n]
		return !some
	})
	return some
}

// tableColumn is a field of the resources or scopes that rows refer to by number. Its value numbers are
// the dictionary codes of the referring column, or the table indexes if that column has no dictionary.
type tableColumn struct {
	v *vector.Vector // of Int32, all of them in the table
	t *table
}

func (c *tableColumn) Values() int {
	if c.v.Dict != nil {
		return c.v.Dict.N
	}
	return len(c.t.values)
}

// entry returns the table index of value i.
func (c *tableColumn) entry(i int) int {
	if c.v.Dict != nil {
		return int(c.v.Dict.I32[i])
	}
	return i
}

func (c *tableColumn) Value(i int) storage.Value { return c.t.values[c.entry(i)] }

func (c *tableColumn) Number(row int) int {
	i := int(c.v.NumberOrCode(row))
	if !c.t.has[c.entry(i)] {
		return -1
	}
	return i
}

func (c *tableColumn) Numbers(dst []int32) {
	if c.v.Dict != nil {
		c.v.Numbers(dst)
	} else {
		copy(dst, c.v.Plain.I32)
	}
	for i := range c.Values() {
		if !c.t.has[c.entry(i)] { // rare
			for row, n := range dst {
				if !c.t.has[c.entry(int(n))] {
					dst[row] = -1
				}
			}
			return
		}
	}
}

func (c *tableColumn) Ints() []int64 { return nil }

func (c *tableColumn) Select(set []uint8, in, out storage.Bitmap) {
	some := make([]uint8, len(set))
	for i, x := range set {
		if x != 0 && c.t.has[c.entry(i)] {
			some[i] = 1
		}
	}
	if c.v.Dict != nil {
		c.v.SelectValues(some, in, out)
		return
	}
	c.v.ScanValues(func(row int) bool { return some[c.v.Plain.I32[row]] != 0 }, in, out)
}
