package scan

import (
	"context"
	"fmt"
	"sync"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/load"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/block/vector"
	"github.com/clewtrace/clew/storage/columns"
)

// countedColumns is the scratch space of CountValues. Columns that are not already cached are decoded
// here, counted and discarded.
type countedColumns struct {
	v     vector.Vector
	c     vector.Counting
	pages []page.Place
	in    []load.PageSet // by shape: the pages that have selected rows with that shape
	keys  []keyStorage   // by key
	rest  restValues
	// Buffers for the argument and the result of ValueCounter.Places.
	values [storage.PlacedAtOnce]storage.Value
	places [storage.PlacedAtOnce]int32
}

var countedPool = sync.Pool{New: func() any { return new(countedColumns) }}

// done returns s to its pool.
func (s *countedColumns) done() {
	if s.v.Cost() < largestCounted {
		s.v.Dict, s.c.Rows, s.c.Others, s.c.Cells, s.c.Counts, s.c.Places = nil, nil, nil, nil, nil, nil
		clear(s.values[:])
		countedPool.Put(s)
	}
}

// largestCounted is the size in bytes of the largest column buffer that is kept for reuse.
const largestCounted = 8 << 20

// countedColumn is a column that has values of a field.
type countedColumn struct {
	field, column int
	typ           columns.ValueType
	pages         load.PageSet   // pages with selected rows
	decoded       *vector.Vector // nil: not decoded yet
}

// CountValues implements storage.Counted. Groups must have returned groups for this batch.
func (b *batch) CountValues(ctx context.Context, c *storage.ValueCount) error {
	g := b.groups[0]
	s := countedPool.Get().(*countedColumns)
	defer s.done()
	s.in = pagesByGroup(s.in, g.Group.Pages, c)
	var list []countedColumn
	var rest []int32 // by key: 1 + the index of the field to count from attrs_rest
	var restPages load.PageSet
	all := s.findKeys(b, c)
	for i := range c.Fields {
		f := &c.Fields[i]
		column, inRest := countedColumn{field: i, typ: columns.Int, pages: all}, load.PageSet(0)
		switch f.Of {
		case storage.OfName, storage.OfKind, storage.OfStatus, storage.OfStatusMessage:
			column.column, column.typ = b.plainColumn(f.Of)
		case storage.OfSpan:
			at := &s.keys[f.Key]
			if column.column, column.typ, column.pages, inRest = at.column, at.typ, at.pages, at.rest; !counts(f, at.typ) {
				column.pages = 0
			}
		default:
			return fmt.Errorf("block %s: values of field %d cannot be counted", b.b.ID, f.Of)
		}
		if inRest != 0 {
			restPages |= inRest
			if rest == nil {
				rest = make([]int32, len(c.Spans.Table.Keys))
			}
			rest[f.Key] = int32(i) + 1
		}
		if column.pages == 0 || g.Group.Chunks[column.column].Empty(g.Group) {
			continue
		}
		if inRest == 0 && f.Places != nil && s.onlyValue(&g.Group.Chunks[column.column], column.typ) {
			s.addRows(f)
			continue
		}
		column.decoded = vectorOf(f.Column)
		list = append(list, column)
	}
	r := b.b.PooledGroup(b.x, g.Number)
	defer r.Release()
	if err := s.read(ctx, r, list, b.f.Rest, restPages); err != nil {
		return err
	}
	for _, of := range list {
		if err := s.count(ctx, r, c, of); err != nil {
			return err
		}
	}
	if rest == nil {
		return nil
	}
	v, err := s.decode(ctx, r, b.f.Rest, restPages)
	if err != nil {
		return err
	}
	return load.WithSlot(ctx, func() error { return s.countRest(ctx, b, v, c, rest) })
}

// keyStorage lists the pages in which selected rows have an attribute, for its promoted column and for
// attrs_rest.
type keyStorage struct {
	column      int
	typ         columns.ValueType // at most one type of a key has a column
	pages, rest load.PageSet
}

// findKeys fills s.keys and returns the pages that have selected rows.
func (s *countedColumns) findKeys(b *batch, c *storage.ValueCount) (all load.PageSet) {
	s.keys = append(s.keys[:0], make([]keyStorage, len(c.Spans.Table.Keys))...)
	for sh, pages := range s.in {
		if pages == 0 {
			continue
		}
		all |= pages
		for _, a := range b.columnReader.groups.inColumns[sh] {
			at := &s.keys[a.key]
			at.column, at.typ, at.pages = int(a.column), a.typ, at.pages|pages
		}
		for _, a := range b.columnReader.groups.rest[sh] {
			if a.key >= 0 {
				s.keys[a.key].rest |= pages
			}
		}
	}
	return all
}

// onlyValue reports whether the index shows that a chunk has a single string or integer value. If so, it
// stores the value in s.values[0].
func (s *countedColumns) onlyValue(c *index.Chunk, typ columns.ValueType) bool {
	switch {
	case typ == columns.String && c.Small.Len() == 1:
		s.values[0] = columns.ValueOf(typ, 0, c.Small.At(0))
	case typ == columns.Int && c.Min == c.Max:
		s.values[0] = columns.ValueOf(typ, uint64(c.Min), nil)
	default:
		return false
	}
	return true
}

// addRows counts s.values[0] for all rows that have the field.
func (s *countedColumns) addRows(f *storage.ValueCounter) {
	if f.Places(s.values[:1], s.places[:1]) {
		counts := (*f.Counts)[int(s.places[0])*len(f.Rows):]
		for cell, n := range f.Rows {
			counts[cell] += uint64(n)
		}
	}
}

// read reads the needed pages of the columns that are not cached. Nearby pages share a request.
func (s *countedColumns) read(ctx context.Context, r *load.RowGroupReader, list []countedColumn, rest int, restPages load.PageSet) error {
	s.pages = s.pages[:0]
	add := func(col int, pages load.PageSet) {
		c := &r.Group.Chunks[col]
		if c.Empty(r.Group) || r.IsCached(col) {
			return
		}
		if c.Dict.Size > 0 {
			s.pages = append(s.pages, c.Dict)
		}
		for i := range c.Pages {
			if pages.Has(i) || !r.Index.Columns[col].Optional {
				s.pages = append(s.pages, c.Pages[i])
			}
		}
	}
	for _, of := range list {
		if of.decoded == nil {
			add(of.column, of.pages)
		}
	}
	if restPages != 0 {
		add(rest, restPages)
	}
	return r.Fetch(ctx, s.pages)
}

// decode returns a column that is valid until the next call. Rows outside the given pages may lack their
// values.
func (s *countedColumns) decode(ctx context.Context, r *load.RowGroupReader, col int, pages load.PageSet) (*vector.Vector, error) {
	if r.IsCached(col) {
		return r.Vector(ctx, col)
	}
	dict, err := r.UncachedDict(ctx, col)
	if err != nil {
		return nil, err
	}
	if err := r.DecodeVector(ctx, &s.v, col, dict, pages); err != nil {
		return nil, err
	}
	return &s.v, nil
}

// isScalar reports whether values of a type are counted directly: strings, numbers and bools.
func isScalar(t columns.ValueType) bool {
	return t == columns.String || t == columns.Bool || t == columns.Int || t == columns.Double
}

// setScalar is a much faster columns.ValueOf for scalar values. v aliases text.
func setScalar(v *storage.Value, typ storage.ValueType, bits uint64, text []byte) {
	v.Type, v.Num, v.Text = typ, bits, index.UnsafeString(text)
}

// counts reports whether f counts values of type t.
func counts(f *storage.ValueCounter, t columns.ValueType) bool {
	return f.Places != nil && isScalar(t) || f.ByRow != nil && t == columns.Any
}

// count counts the values of a column.
func (s *countedColumns) count(ctx context.Context, r *load.RowGroupReader, c *storage.ValueCount, of countedColumn) (err error) {
	v := of.decoded
	if v == nil {
		if v, err = s.decode(ctx, r, of.column, of.pages); err != nil {
			return err
		}
	}
	f, values := &c.Fields[of.field], v.Values()
	if f.Places == nil || of.typ == columns.Any {
		return load.WithSlot(ctx, func() error { return s.countByRow(ctx, v, of.typ, c.Rows, f) })
	}
	s.c.Rows, s.c.Others, s.c.Cells, s.c.Width, s.c.Counts = c.Rows, c.Others, c.Cells, c.Width, f.Counts
	s.c.Places = func(numbers, places []int32) bool {
		out, typ := s.values[:len(numbers)], of.typ.Counted()
		for k, i := range numbers {
			if typ == storage.Text {
				setScalar(&out[k], typ, 0, values.Bytes(int(i)))
			} else {
				setScalar(&out[k], typ, values.Bits(int(i)), nil)
			}
		}
		return f.Places(out, places)
	}
	return load.WithSlot(ctx, func() error { v.Count(&s.c); return nil })
}

// countByRow counts a column of byte arrays row by row. It evaluates each dictionary value only once.
func (s *countedColumns) countByRow(ctx context.Context, v *vector.Vector, typ columns.ValueType, rows storage.Bitmap, f *storage.ValueCounter) (err error) {
	values, check := v.Values(), storage.NewCancelCheck(ctx)
	counters := make([]func(row int), values.N)
	for _, row := range v.Each {
		if !rows.Has(row) {
			continue
		}
		i := v.Value(row)
		if counters[i] == nil {
			if err := check.Step(1); err != nil {
				return err
			}
			s.values[0] = columns.ValueOf(typ, 0, values.Bytes(i))
			if counters[i], err = f.ByRow(&s.values[0]); err != nil {
				return err
			}
		}
		counters[i](row)
	}
	return nil
}

// pagesByGroup returns, for each group of spans, the pages that contain selected rows of the group. The
// other pages need not be decoded. This pays off because most attributes are on few rows, and a query over
// a short time range selects few rows.
func pagesByGroup(buf []load.PageSet, pages []index.PageZone, c *storage.ValueCount) []load.PageSet {
	if n := len(c.Spans.Table.Groups); cap(buf) < n {
		buf = make([]load.PageSet, n)
	} else {
		buf = buf[:n]
		clear(buf)
	}
	page, end := -1, 0
	for row := range c.Rows.Each {
		for row >= end {
			page++
			end += int(pages[page].Rows)
		}
		buf[c.Spans.ByRow[row]] |= 1 << min(page, 63)
	}
	return buf
}
