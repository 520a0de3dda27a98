// Package spans decodes single spans from the pages that hold them: a trace as OTLP, outlines, identities and
// samples.
package spans

import (
	"bytes"
	"context"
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
	inPage []int // rows to read, ascending, relative to the start of their page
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
	w := newTraceWriter(ctx)
	defer w.close()
	w.begin(dst, id)
	var prefetched load.ByteRange
	for i := 0; i < len(groups) && err == nil; i++ {
		err = w.inGroup(ctx, b, groups[i:], &prefetched, func(ctx context.Context, g *groupReader) error {
			return g.addFirst(ctx, []trace.ID{id})
		})
	}
	if err != nil || len(w.spanIDs) == 0 {
		return dst, false, err
	}
	return w.em.Finish(), true, nil
}

// ReadTraces is ReadTrace for ascending IDs whose rows are all in one row group. It reads and decompresses each
// page once. It calls yield for each ID in turn, with nil if there are no rows. yield must not block.
func ReadTraces(ctx context.Context, b *load.Block, group bloom.RowGroupPlace, ids []trace.ID, yield func(otlp []byte) error) error {
	w := newTraceWriter(ctx)
	defer w.close()
	return w.inGroup(ctx, b, []bloom.RowGroupPlace{group}, new(load.ByteRange), func(ctx context.Context, g *groupReader) error {
		for k, id := range ids {
			g.begin(nil, id)
			if err := g.addFirst(ctx, ids[k:]); err != nil {
				return err
			}
			otlp := g.em.Finish()
			g.held.Release()
			if err := yield(otlp); err != nil {
				return err
			}
		}
		return nil
	})
}

func newTraceWriter(ctx context.Context) *traceWriter {
	w := traceWriters.Get().(*traceWriter)
	w.held = memory.NewMeter(ctx)
	return w
}

// begin starts a trace that is appended to dst.
func (w *traceWriter) begin(dst []byte, id trace.ID) {
	w.spanIDs, w.id = w.spanIDs[:0], id
	w.em.Reset(dst)
}

func (w *traceWriter) close() {
	w.held.Release()
	w.held = memory.Meter{}
	w.em.Reset(nil)
	traceWriters.Put(w)
}

// groupReader reads traces from one row group in the order of their IDs.
type groupReader struct {
	*traceReader
	r     *load.RowGroupReader
	index *index.RowGroupIndex
	fixed index.FixedColumns
	page  int          // that is loaded, or -1
	pages memory.Meter // of the loaded pages
}

// inGroup calls read with a reader of groups[0] that writes to w.
func (w *traceWriter) inGroup(ctx context.Context, b *load.Block, groups []bloom.RowGroupPlace, prefetched *load.ByteRange, read func(context.Context, *groupReader) error) error {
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
	defer r.Release()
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
	return read(ctx, &groupReader{traceReader: f, r: r, index: groupIndex, fixed: fixed, page: -1, pages: memory.NewMeter(ctx)})
}

// addFirst emits the rows of trace ids[0]. The pages that it loads also serve the other traces.
func (g *groupReader) addFirst(ctx context.Context, ids []trace.ID) error {
	for i, end := g.index.Pages(&ids[0]); i < end; i++ {
		if err := g.turnTo(ctx, i, ids); err != nil {
			return err
		}
		for row, to := g.rows(&ids[0]); row < to; row++ {
			if err := g.span(g.r, &g.fixed, i, row); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}

// turnTo loads page i for the rows that it has of some traces, unless it is loaded.
func (g *groupReader) turnTo(ctx context.Context, i int, ids []trace.ID) error {
	if g.page == i {
		return nil
	}
	g.page = i
	clear(g.loaded)
	if g.r.Block.Local() {
		g.r.Release()
		// The page nearly always has the trace, and each call opens the file.
		g.want = append(spanColumns(g.want[:0], &g.fixed), g.fixed.TraceID)
		if err := g.r.ReadPages(ctx, g.want, i); err != nil {
			return err
		}
	}
	g.want = append(g.want[:0], g.fixed.TraceID)
	if err := g.loadAll(ctx, g.r, i, 0, int(g.r.Group.Pages[i].Rows)); err != nil {
		return err
	}
	own := &g.cols[g.fixed.TraceID]
	if own.N != own.Rows {
		return g.r.ColumnError(g.fixed.TraceID, object.Corruptf("page %d: rows without a trace ID", i))
	}
	g.inPage = g.inPage[:0]
	for k, next := 0, 0; k < len(ids) && next < own.N; k++ {
		from, to := g.rows(&ids[k])
		for next = max(next, from); next < to; next++ {
			g.inPage = append(g.inPage, next)
		}
	}
	if err := g.loadSpans(ctx, g.r, &g.fixed, i); err != nil {
		return err
	}
	return g.pages.Reach(g.pageBytes() - usualPageBytes)
}

// rows finds the rows [from, to) of the loaded page that belong to a trace. IDs are in ascending order.
func (g *groupReader) rows(id *trace.ID) (from, to int) {
	ids := &g.cols[g.fixed.TraceID]
	from = sort.Search(ids.N, func(k int) bool { return bytes.Compare(ids.Bytes(k), id[:]) >= 0 })
	to = from + sort.Search(ids.N-from, func(k int) bool { return bytes.Compare(ids.Bytes(from+k), id[:]) > 0 })
	return from, to
}
