package scan

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/load"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/columns"
)

// The value filter says which row groups may have a value, but not under which key. A search for a value
// without a key therefore looks where each value is stored only once: in the index for resources, scopes
// and low-cardinality columns, and otherwise in dictionaries. Only columns without a dictionary are scanned
// row by row: attrs_rest, events, links and columns of unique values.

var _ storage.Seeker = (*batch)(nil)

// seekPlan lists what must still be read of a row group after consulting the index.
type seekPlan struct {
	promoted []int                   // columns
	rest     [][]index.ShapeAttr     // by shape: the attributes in attrs_rest; nil if none can match
	lists    map[int]storage.FieldOf // columns of events and links
	pages    []page.Place            // pages of all the above that are not cached
}

// planSeek adds to s the matches among promoted attributes that the index alone reveals, and returns the
// plan for the rest.
func (r *columnReader) planSeek(g *rowGroup, s *columns.Seek) *seekPlan {
	p, rg := &seekPlan{lists: map[int]storage.FieldOf{}}, g.Group
	need := func(what cache.Part, col int, pages ...page.Place) {
		if !r.b.Cached(what, g.Number, col) {
			p.pages = append(p.pages, pages...)
		}
	}
	needValues := func(col int) {
		if c := &rg.Chunks[col]; c.Dict.Size > 0 {
			need(cache.Dict, col, c.Dict)
		} else {
			need(cache.Vector, col, c.Pages...)
		}
	}
	integer, _ := s.Integer()
	for col := range r.x.Columns {
		switch info, c := &r.x.Columns[col], &rg.Chunks[col]; {
		case !info.Attr || c.Nulls == rg.Rows || !s.Possible(info.Type) || info.Type == columns.Int && !c.MayHold(integer):
		case info.Type == columns.Int && c.Ints != nil:
			s.Add(storage.OfSpan, info.Key)
		case c.Small != nil:
			if c.Small.Any(func(v []byte) bool { return s.Fits(info.Type, 0, v) }) {
				s.Add(storage.OfSpan, info.Key)
			}
		default:
			p.promoted = append(p.promoted, col)
			needValues(col)
		}
	}
	for _, sh := range rg.Shapes {
		attrs := r.x.Tables.Shapes[sh].Attrs
		if slices.ContainsFunc(attrs, func(a index.ShapeAttr) bool { return a.Column < 0 && s.Possible(a.Type) }) {
			if p.rest == nil {
				p.rest = make([][]index.ShapeAttr, len(r.x.Tables.Shapes))
				needValues(r.f.Rest)
				needValues(r.f.Shape)
				need(cache.Vector, r.f.Shape, rg.Chunks[r.f.Shape].Pages...)
			}
			p.rest[sh] = slices.DeleteFunc(slices.Clone(attrs), func(a index.ShapeAttr) bool { return a.Column >= 0 })
		}
	}
	for col, of := range map[int]storage.FieldOf{r.f.Events: storage.OfEvent, r.f.Links: storage.OfLink} {
		if rg.Chunks[col].Nulls < rg.Rows && slices.ContainsFunc(r.x.Names, func(n index.AttrName) bool { return n.Scope == scopeOf(of) && s.Possible(n.Type) }) {
			p.lists[col] = of
			needValues(col)
		}
	}
	return p
}

// SeekBytes implements storage.Seeker.
func (b *batch) SeekBytes(s *storage.Sought) (n int64) {
	for _, g := range b.groups {
		for _, p := range b.planSeek(g, columns.NewSeek(s)).pages {
			n += int64(p.Size)
		}
	}
	return n
}

// AttributesWith implements storage.Seeker.
func (b *batch) AttributesWith(ctx context.Context, sought *storage.Sought) ([]storage.Field, error) {
	s, tables := columns.NewSeek(sought), &b.x.Tables
	inResource, inScope := s.OnWire(storage.OfResource), s.OnWire(storage.OfScope)
	for _, g := range b.groups {
		g.Group.Chunks[b.f.Resource].Each(len(tables.Resources), func(n int) bool { inResource(tables.Resources[n].Raw); return true })
		g.Group.Chunks[b.f.Scope].Each(len(tables.Scopes), func(n int) bool { inScope(tables.Scopes[n]); return true })
		if err := b.seekIn(ctx, b.b.Group(b.x, g.Number, 0), b.planSeek(g, s), s); err != nil {
			return nil, err
		}
	}
	return s.Found(), nil
}

// seekIn executes a plan.
func (r *columnReader) seekIn(ctx context.Context, g *load.RowGroupReader, p *seekPlan, s *columns.Seek) error {
	defer g.Release()
	if err := g.Fetch(ctx, p.pages); err != nil {
		return err
	}
	for _, col := range p.promoted {
		info := &r.x.Columns[col]
		err := eachStored(ctx, g, col, func(bits uint64, val []byte) bool {
			fits := s.Fits(info.Type, bits, val)
			if fits {
				s.Add(storage.OfSpan, info.Key)
			}
			return !fits
		})
		if err != nil {
			return err
		}
	}
	for col, of := range p.lists {
		look := s.OnWire(of)
		if err := eachStored(ctx, g, col, func(_ uint64, raw []byte) bool { look(raw); return true }); err != nil {
			return err
		}
	}
	if p.rest == nil {
		return nil
	}
	return r.seekInRest(ctx, g, p.rest, s)
}

// eachStored calls yield with each value of a column's dictionary, or of its rows if it has no dictionary,
// until yield returns false.
func eachStored(ctx context.Context, r *load.RowGroupReader, col int, yield func(bits uint64, val []byte) bool) error {
	values, err := r.Dict(ctx, col)
	if err != nil {
		return err
	}
	if values == nil {
		v, err := r.Vector(ctx, col)
		if err != nil {
			return err
		}
		values = v.Values()
	}
	texts := r.Index.Columns[col].Physical == page.ByteArray
	return load.WithSlot(ctx, func() error {
		for i := range values.N {
			if texts && !yield(0, values.Bytes(i)) || !texts && !yield(values.Bits(i), nil) {
				break
			}
		}
		return ctx.Err()
	})
}

// seekInRest searches all keys in attrs_rest in one pass.
func (r *columnReader) seekInRest(ctx context.Context, g *load.RowGroupReader, byShape [][]index.ShapeAttr, s *columns.Seek) error {
	rest, err := g.Vector(ctx, r.f.Rest)
	if err != nil {
		return err
	}
	shapes, err := g.Vector(ctx, r.f.Shape)
	if err != nil {
		return err
	}
	if shapes.Present != nil {
		return g.ColumnError(r.f.Shape, object.Corruptf("rows without a shape"))
	}
	return load.WithSlot(ctx, func() (err error) {
		rest.Each(func(i, row int) bool {
			shape, raw := shapes.Number(row), rest.Bytes(i)
			sound := shape < uint64(len(byShape))
			for k := 0; sound && k < len(byShape[shape]); k++ {
				a := &byShape[shape][k]
				bits, val, next, ok := index.NextRestValue(raw, a.Type)
				if raw, sound = next, ok; ok && s.Fits(a.Type, bits, val) {
					s.Add(storage.OfSpan, a.Key)
				}
			}
			if !sound {
				err = g.ColumnError(r.f.Rest, object.Corruptf("row %d: values do not fit the shape", row))
			}
			return sound
		})
		return err
	})
}
