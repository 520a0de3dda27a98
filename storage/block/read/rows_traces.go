package read

import (
	"context"
	"slices"
	"sync"
	"weak"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/trace"
)

var _ storage.TraceLister = (*batch)(nil)

// traceList holds the ID and first row of each trace in a block. Most queries need no more of the trace
// table, and it costs a tenth as much.
type traceList struct {
	ids   []trace.ID
	first []uint32 // first row of each trace, then the total number of rows
}

// traceList returns the IDs and first rows of the block's traces.
func (b *Block) traceList(ctx context.Context) (*traceList, error) {
	ids, err := b.ids(ctx)
	if err != nil {
		return nil, err
	}
	first, err := load(ctx, b.cache, b.key(partTraceRows, 0, 0), func() ([]uint32, int64, error) {
		var first []uint32
		err := b.readTraceSection(ctx, func(s *index.SectionPlace, data []byte) (err error) {
			first, err = s.UnpackRows(data, s.Offset, len(ids))
			return err
		})
		if err != nil {
			return nil, 0, b.IndexError(err)
		}
		if uint64(first[len(ids)]) != b.meta.Rows {
			return nil, 0, b.IndexError(object.Corruptf("%d rows: %s says %d", first[len(ids)], object.Meta, b.meta.Rows))
		}
		return first, 4 * int64(len(first)), nil
	})
	return &traceList{ids, first}, err
}

// readTraceSection reads SectionTraces and passes it to unpack, still compressed.
func (b *Block) readTraceSection(ctx context.Context, unpack func(s *index.SectionPlace, data []byte) error) error {
	h, err := b.Header(ctx)
	if err != nil {
		return err
	}
	for i := range h.Sections {
		if s := &h.Sections[i]; s.ID == index.SectionTraces {
			data, err := b.Read(ctx, object.Index, s.Offset, s.Length)
			if err != nil {
				return err
			}
			return withSlot(ctx, func() error { return unpack(s, data) })
		}
	}
	return object.Corruptf("no section %s", index.SectionTraces)
}

// traceList returns the trace list of the block.
func (r *columnReader) traceList(ctx context.Context) (*traceList, error) {
	return whileInMemory(r, &r.lastList, func() (*traceList, error) { return r.b.traceList(ctx) })
}

// traceTable returns the trace table of the block.
func (r *columnReader) traceTable(ctx context.Context) (*traces, error) {
	return whileInMemory(r, &r.lastTable, func() (*traces, error) { return r.b.traces(ctx) })
}

// whileInMemory returns the value that last points to, or reads it and stores a weak pointer in last. The
// batches of a part request the same value one after another. Even if it does not fit in the cache, it can
// then be reused until the next garbage collection.
func whileInMemory[T any](r *columnReader, last *weak.Pointer[T], read func() (*T, error)) (*T, error) {
	r.mu.Lock()
	v := last.Value()
	r.mu.Unlock()
	if v != nil {
		return v, nil
	}
	v, err := read()
	if err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	*last = weak.Make(v)
	return v, nil
}

// TraceIDs implements storage.TraceLister.
func (b *batch) TraceIDs(ctx context.Context) (*storage.TraceRows, error) {
	if t := b.traces.Load(); t != nil {
		return t, nil
	}
	l, err := b.traceList(ctx)
	if err != nil {
		return nil, err
	}
	from, to, err := b.tracesIn(l.first)
	if err != nil {
		return nil, err
	}
	return &storage.TraceRows{IDs: l.ids[from:to:to], First: b.firstRows(l.first[from : to+1]), Ordinal: uint32(from)}, nil
}

// tracesIn returns the range [from, to) of the block's traces that are in the batch. first holds the first
// row of each trace.
func (b *batch) tracesIn(first []uint32) (from, to int, err error) {
	from, begins := slices.BinarySearch(first, b.first)
	to, ends := slices.BinarySearch(first, b.first+uint32(b.rows))
	if !begins || !ends {
		return 0, 0, b.b.IndexError(object.Corruptf("section %s: no trace begins at row %d, or ends %d rows after it", index.SectionCuts, b.first, b.rows))
	}
	return from, to, nil
}

// firstRows converts row numbers of the block to row numbers of the batch.
func (b *batch) firstRows(ofBlock []uint32) []uint32 {
	out := make([]uint32, len(ofBlock))
	for i, row := range ofBlock {
		out[i] = row - b.first
	}
	return out
}

// batchRows caches firstRows per batch, because a recent block is opened once for each live batch that
// shares a trace with it.
type batchRows struct {
	mu    sync.Mutex
	known map[uint32][]uint32 // by batch.first
}

func (r *batchRows) of(b *batch, ofBlock []uint32) []uint32 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.known == nil {
		r.known = map[uint32][]uint32{}
	}
	if r.known[b.first] == nil {
		r.known[b.first] = b.firstRows(ofBlock)
	}
	return r.known[b.first]
}
