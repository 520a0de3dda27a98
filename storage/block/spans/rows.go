package spans

import (
	"context"
	"fmt"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/load"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/vector"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/trace"
)

// pageBytes returns the memory of the loaded pages.
func (f *traceReader) pageBytes() (n int) {
	for col, loaded := range f.loaded {
		if loaded {
			n += int(f.cols[col].Cost())
		}
	}
	return n
}

// grow sizes the scratch space for the columns of a block.
func (f *traceReader) grow(x *index.Index) {
	if len(f.cols) < len(x.Columns) {
		f.cols, f.loaded = make([]vector.Vector, len(x.Columns)), make([]bool, len(x.Columns))
	}
}

// load decodes all rows of page i of a column.
func (f *traceReader) load(ctx context.Context, r *load.RowGroupReader, col, i int) (*vector.Vector, error) {
	return f.loadWindow(ctx, r, col, i, 0, int(r.Group.Pages[i].Rows))
}

// loadWindow decodes the rows [from, to) of page i of a column. It does not read a column that has only nulls.
func (f *traceReader) loadWindow(ctx context.Context, r *load.RowGroupReader, col, i, from, to int) (*vector.Vector, error) {
	v := &f.cols[col]
	if f.loaded[col] {
		return v, nil
	}
	f.loaded[col] = true
	if r.Group.Chunks[col].Empty(r.Group) {
		v.Reset(r.Index.Columns[col].Physical, nil)
		v.AppendNulls(to)
		v.Seal()
		return v, nil
	}
	d, err := r.Dict(ctx, col)
	if err != nil {
		return nil, err
	}
	v.Reset(r.Index.Columns[col].Physical, d)
	if err := r.DecodeWindow(ctx, v, col, i, from, to); err != nil {
		return nil, err
	}
	v.Seal()
	return v, nil
}

// loadAll reads page i of the columns in f.want with few requests and decodes
// their rows [from, to).
func (f *traceReader) loadAll(ctx context.Context, r *load.RowGroupReader, i, from, to int) error {
	if r.Block.Local() {
		if err := r.ReadPages(ctx, f.want, i); err != nil {
			return err
		}
	}
	for _, col := range f.want {
		if _, err := f.loadWindow(ctx, r, col, i, from, to); err != nil {
			return err
		}
	}
	return nil
}

// spanColumns appends the columns that every span needs, besides its trace ID.
func spanColumns(dst []int, c *index.FixedColumns) []int {
	return append(dst, c.Start, c.Duration, c.Resource, c.Name, c.Kind, c.Status, c.Scope, c.Shape, c.ParentDelta,
		c.SpanID, c.ParentSpanID, c.Flags, c.StatusMessage, c.Events, c.Links, c.SpanRest)
}

// loadSpans loads page i of all columns that the rows in f.inPage need, from the first of them to the last.
func (f *traceReader) loadSpans(ctx context.Context, r *load.RowGroupReader, c *index.FixedColumns, i int) error {
	if len(f.inPage) == 0 {
		return nil
	}
	from, to := f.inPage[0], f.inPage[len(f.inPage)-1]+1
	f.want = spanColumns(f.want[:0], c)
	if err := f.loadAll(ctx, r, i, from, to); err != nil {
		return err
	}
	// The shapes say which attributes there are.
	f.want = f.want[:0]
	for _, row := range f.inPage {
		shape := uint32(f.cols[c.Shape].NumberOf(row))
		if int(shape) >= len(r.Index.Tables.Shapes) {
			continue // emit reports it
		}
		for _, a := range r.Index.Tables.Shapes[shape].Attrs {
			col := int(a.Column)
			if col < 0 {
				col = c.Rest
			}
			if !f.loaded[col] {
				f.loaded[col] = true
				f.want = append(f.want, col)
			}
		}
	}
	for _, col := range f.want {
		f.loaded[col] = false
	}
	return f.loadAll(ctx, r, i, from, to)
}

// span emits one row of page i, whose columns are loaded.
func (f *traceReader) span(r *load.RowGroupReader, c *index.FixedColumns, i, row int) error {
	var parent trace.SpanID
	if own := f.cols[c.ParentSpanID].BytesOf(row); own != nil {
		parent = trace.SpanID(own)
	} else if delta := uint32(f.cols[c.ParentDelta].NumberOf(row)); delta != 0 {
		if int64(delta) > int64(len(f.spanIDs)) {
			return r.ColumnError(c.ParentDelta, fmt.Errorf("page %d: row %d: %w", i, row, object.Corruptf("parent %d rows before", delta)))
		}
		parent = f.spanIDs[len(f.spanIDs)-int(delta)]
	}
	f.spanIDs = append(f.spanIDs, trace.SpanID(f.cols[c.SpanID].BytesOf(row)))
	if _, _, err := f.emit(r, c, i, row, parent); err != nil {
		return err
	}
	f.em.End()
	return f.held.Reach(f.em.Bytes())
}

// emit writes one row of page i without ending the span. The columns must be loaded. It returns the
// numbers of the row's resource and scope.
func (f *traceReader) emit(r *load.RowGroupReader, c *index.FixedColumns, i, row int, parent trace.SpanID) (res, scope uint32, err error) {
	tables := &r.Index.Tables
	where := func(k int, format string, args ...any) error {
		return r.ColumnError(k, fmt.Errorf("page %d: row %d: %w", i, row, object.Corruptf(format, args...)))
	}
	res, scope = uint32(f.cols[c.Resource].NumberOf(row)), uint32(f.cols[c.Scope].NumberOf(row))
	shape := uint32(f.cols[c.Shape].NumberOf(row))
	switch {
	case int(res) >= len(tables.Resources):
		return 0, 0, where(c.Resource, "no resource %d", res)
	case int(scope) >= len(tables.Scopes):
		return 0, 0, where(c.Scope, "no scope %d", scope)
	case int(shape) >= len(tables.Shapes):
		return 0, 0, where(c.Shape, "no shape %d", shape)
	}
	span := columns.Fixed{TraceID: f.id, SpanID: trace.SpanID(f.cols[c.SpanID].BytesOf(row)), Parent: parent, Name: f.cols[c.Name].BytesOf(row),
		Kind: int32(f.cols[c.Kind].NumberOf(row)), Start: f.cols[c.Start].NumberOf(row), Flags: uint32(f.cols[c.Flags].NumberOf(row)),
		Status: int32(f.cols[c.Status].NumberOf(row)), StatusMessage: f.cols[c.StatusMessage].BytesOf(row)}
	span.End = span.Start + f.cols[c.Duration].NumberOf(row)
	f.em.Begin(res, scope, tables.Resources[res].Raw, tables.Scopes[scope], &span)
	var rest []byte
	if f.loaded[c.Rest] {
		rest = f.cols[c.Rest].BytesOf(row)
	}
	for _, a := range tables.Shapes[shape].Attrs {
		var bits uint64
		var val []byte
		if a.Column < 0 {
			var ok bool
			if bits, val, rest, ok = index.NextRestValue(rest, a.Type); !ok {
				return 0, 0, where(c.Rest, "values do not fit shape %d", shape)
			}
		} else {
			v := &f.cols[a.Column]
			at, ok := v.Index(row)
			if !ok {
				return 0, 0, where(int(a.Column), "no value: shape %d has one", shape)
			}
			if a.Type.HasDict() {
				val = v.Bytes(at)
			} else {
				bits = v.Number(at)
			}
		}
		f.em.Attr(a.Key, a.Type, bits, val)
	}
	f.em.Raw(f.cols[c.SpanRest].BytesOf(row))
	f.em.Raw(f.cols[c.Events].BytesOf(row))
	f.em.Raw(f.cols[c.Links].BytesOf(row))
	return res, scope, nil
}
