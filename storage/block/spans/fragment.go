// Package spans decodes single spans from the pages that hold them: a trace as OTLP, outlines, identities and
// samples.
package spans

import (
	"bytes"
	"context"
	"fmt"
	"sort"
	"sync"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/block/bloom"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/load"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/vector"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/trace"
)

var (
	traceReaders = sync.Pool{New: func() any { return new(traceReader) }}
	traceWriters = sync.Pool{New: func() any { return new(traceWriter) }}
)

// usualPageBytes is how much memory a decoder's pages may use before the query is charged.
const usualPageBytes = 2 << 20

// traceReader is the scratch space of decoding spans.
type traceReader struct {
	traceWriter
	cols   []vector.Vector // by column, for the current pages
	loaded []bool
	want   []int // columns to read
	inPage []int // rows to read, relative to the start of their page
}

// traceWriter accumulates the spans of a trace.
type traceWriter struct {
	em      columns.Emitter
	held    memory.Meter   // of em
	spanIDs []trace.SpanID // of its rows
	id      trace.ID
}

// ReadTrace appends the rows of a trace from consecutive row groups. found is false if there are none,
// which happens after a false positive of the Bloom filter.
func ReadTrace(ctx context.Context, b *load.Block, dst []byte, groups []bloom.RowGroupPlace, id trace.ID) (out []byte, found bool, err error) {
	w := traceWriters.Get().(*traceWriter)
	w.spanIDs, w.id, w.held = w.spanIDs[:0], id, memory.NewMeter(ctx)
	w.em.Reset(dst)
	defer func() {
		w.held.Release()
		w.held = memory.Meter{}
		w.em.Reset(nil)
		traceWriters.Put(w)
	}()
	var prefetched load.ByteRange
	for i := range groups {
		if err := w.addGroup(ctx, b, groups[i:], &prefetched); err != nil {
			return dst, false, err
		}
	}
	if len(w.spanIDs) == 0 {
		return dst, false, nil
	}
	return w.em.Finish(), true, nil
}

// addGroup adds the trace's rows in groups[0].
func (w *traceWriter) addGroup(ctx context.Context, b *load.Block, groups []bloom.RowGroupPlace, prefetched *load.ByteRange) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	request := memory.Of(ctx) // is charged for prefetched row groups
	ctx, done := memory.Step(ctx)
	defer done()
	r, groupIndex, err := lookUp(ctx, b, &groups[0], affordable(b, request, groups, prefetched), prefetched)
	if err != nil {
		return err
	}
	fixed, err := r.Index.Fixed()
	if err != nil {
		return r.GroupError(err)
	}
	if c := b.Cache; c != nil {
		if err := c.Decoders.Acquire(ctx, 1); err != nil {
			return err
		}
		defer c.Decoders.Release(1)
	}
	f := traceReaders.Get().(*traceReader)
	f.traceWriter, *w = *w, f.traceWriter
	defer func() {
		f.traceWriter, *w = *w, f.traceWriter
		traceReaders.Put(f)
	}()
	f.grow(r.Index)
	pages := memory.NewMeter(ctx)
	for page, end := groupIndex.Pages(&f.id); page < end && err == nil; page++ {
		if err = f.page(ctx, r, &fixed, page); err == nil {
			err = pages.Reach(f.pageBytes() - usualPageBytes)
		}
	}
	return err
}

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

// load decodes page i of a column. It does not read a column that has only nulls.
func (f *traceReader) load(ctx context.Context, r *load.RowGroupReader, col, i int) (*vector.Vector, error) {
	v := &f.cols[col]
	if f.loaded[col] {
		return v, nil
	}
	f.loaded[col] = true
	if r.Group.Chunks[col].Empty(r.Group) {
		v.Reset(r.Index.Columns[col].Physical, nil)
		v.AppendNulls(int(r.Group.Pages[i].Rows))
		v.Seal()
		return v, nil
	}
	d, err := r.Dict(ctx, col)
	if err != nil {
		return nil, err
	}
	v.Reset(r.Index.Columns[col].Physical, d)
	if err := r.AppendPage(ctx, v, col, i); err != nil {
		return nil, err
	}
	v.Seal()
	return v, nil
}

// loadAll reads page i of the columns in f.want with few requests and decodes
// them.
func (f *traceReader) loadAll(ctx context.Context, r *load.RowGroupReader, i int) error {
	if r.Block.Local() {
		if err := r.ReadPages(ctx, f.want, i); err != nil {
			return err
		}
	}
	for _, col := range f.want {
		if _, err := f.load(ctx, r, col, i); err != nil {
			return err
		}
	}
	return nil
}

// rows finds the rows [from, to) of page i that belong to the trace. IDs are in
// ascending order.
func (f *traceReader) rows(ctx context.Context, r *load.RowGroupReader, c *index.FixedColumns, i int) (from, to int, err error) {
	f.want = append(f.want[:0], c.TraceID)
	if err := f.loadAll(ctx, r, i); err != nil {
		return 0, 0, err
	}
	ids := &f.cols[c.TraceID]
	if ids.N != ids.Rows {
		return 0, 0, r.ColumnError(c.TraceID, object.Corruptf("page %d: rows without a trace ID", i))
	}
	from = sort.Search(ids.N, func(k int) bool { return bytes.Compare(ids.Bytes(k), f.id[:]) >= 0 })
	to = from + sort.Search(ids.N-from, func(k int) bool { return bytes.Compare(ids.Bytes(from+k), f.id[:]) > 0 })
	return from, to, nil
}

// page emits the rows of the trace in page i.
func (f *traceReader) page(ctx context.Context, r *load.RowGroupReader, c *index.FixedColumns, i int) error {
	clear(f.loaded)
	from, to, err := f.rows(ctx, r, c, i)
	if err != nil || from == to {
		return err
	}
	f.inPage = f.inPage[:0]
	for row := from; row < to; row++ {
		f.inPage = append(f.inPage, row)
	}
	if err := f.loadSpans(ctx, r, c, i); err != nil {
		return err
	}
	for row := from; row < to; row++ {
		if err := f.span(r, c, i, row); err != nil {
			return err
		}
	}
	return nil
}

// loadSpans loads page i of all columns that the rows in f.inPage need.
func (f *traceReader) loadSpans(ctx context.Context, r *load.RowGroupReader, c *index.FixedColumns, i int) error {
	f.want = append(f.want[:0], c.Start, c.Duration, c.Resource, c.Name, c.Kind, c.Status, c.Scope, c.Shape, c.ParentDelta,
		c.SpanID, c.ParentSpanID, c.Flags, c.StatusMessage, c.Rest, c.Events, c.Links, c.SpanRest)
	if err := f.loadAll(ctx, r, i); err != nil {
		return err
	}
	// The shapes say which attributes there are.
	f.want = f.want[:0]
	shapes := &f.cols[c.Shape]
	for _, row := range f.inPage {
		k, ok := shapes.Index(row)
		if shape := shapes.Number(k); ok && shape < uint64(len(r.Index.Tables.Shapes)) {
			for _, a := range r.Index.Tables.Shapes[shape].Attrs {
				if a.Column >= 0 && !f.loaded[a.Column] {
					f.loaded[a.Column] = true
					f.want = append(f.want, int(a.Column))
				}
			}
		}
	}
	for _, col := range f.want {
		f.loaded[col] = false
	}
	return f.loadAll(ctx, r, i)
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
	rest := f.cols[c.Rest].BytesOf(row)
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
