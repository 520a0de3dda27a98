package spans

import (
	"context"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/load"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/trace"
)

// SamplePages calls yield with the spans in some pages of row group g, one trace at a time, as OTLP
// TracesData that is valid until yield returns. x is the block's index.
//
// It is for statistics: a trace at the edge of a page lacks its other spans, and a span whose parent is
// among those gets a placeholder as its parent ID.
func SamplePages(ctx context.Context, b *load.Block, x *index.Index, g int, pages []int, yield func(id trace.ID, otlp []byte) error) error {
	ctx, done := memory.Step(ctx)
	defer done()
	fixed, err := x.Fixed()
	if err != nil {
		return b.IndexError(err)
	}
	r := b.Group(x, g, 0)
	if !b.Local() {
		if err := r.ReadAll(ctx); err != nil {
			return err
		}
	}
	var f traceReader
	f.grow(x)
	held := memory.NewMeter(ctx)
	for _, i := range pages {
		clear(f.loaded)
		f.inPage = f.inPage[:0]
		for row := range int(r.Group.Pages[i].Rows) {
			f.inPage = append(f.inPage, row)
		}
		ids, err := f.load(ctx, r, fixed.TraceID, i)
		if err == nil && ids.N != len(f.inPage) {
			err = r.ColumnError(fixed.TraceID, object.Corruptf("page %d: rows without a trace ID", i))
		}
		if err == nil {
			err = f.loadSpans(ctx, r, &fixed, i)
		}
		if err == nil {
			err = held.Reach(f.pageBytes())
		}
		if err == nil {
			err = f.eachTraceInPage(ctx, r, &fixed, i, yield)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// eachTraceInPage emits the rows of page i, whose columns are loaded.
func (f *traceReader) eachTraceInPage(ctx context.Context, r *load.RowGroupReader, c *index.FixedColumns, i int, yield func(trace.ID, []byte) error) error {
	ids, rows := &f.cols[c.TraceID], len(f.inPage)
	var otlp []byte
	for row := 0; row < rows; {
		if err := ctx.Err(); err != nil {
			return err
		}
		f.id = trace.ID(ids.Bytes(row))
		f.em.Reset(otlp[:0])
		// Dictionaries can make a page expand greatly, so a large trace is yielded in pieces.
		for ; row < rows && trace.ID(ids.Bytes(row)) == f.id && f.em.Bytes() < 2*usualPageBytes; row++ {
			var parent trace.SpanID
			if own := f.cols[c.ParentSpanID].BytesOf(row); own != nil {
				parent = trace.SpanID(own)
			} else if delta := int(uint32(f.cols[c.ParentDelta].NumberOf(row))); delta > row {
				parent = trace.SpanID{0: 1}
			} else if delta > 0 {
				parent = trace.SpanID(f.cols[c.SpanID].BytesOf(row - delta))
			}
			if _, _, err := f.emit(r, c, i, row, parent); err != nil {
				return err
			}
			f.em.End()
		}
		otlp = f.em.Finish()
		if err := yield(f.id, otlp); err != nil {
			return err
		}
	}
	return nil
}
