package load

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/trace"
)

// Traces is the trace table of a block. IDs, rows and times are decoded. The details, which only summaries
// need, stay encoded. That takes a third of the memory, and a sparse index of positions is enough to find
// any trace.
type Traces struct {
	Table   index.TraceTable // Normal, IDs, FirstRow, Start, End and Strings are set
	section index.TraceSection
	Firsts  batchRows

	once      sync.Once
	positions []index.TracePosition // of every positionEvery-th trace
	err       error

	rootsOnce sync.Once
	roots     *index.TraceRoots // nil: damaged
}

const positionEvery = 16

// findPositions builds t.positions on the first call, in one pass over the section.
func (t *Traces) findPositions() error {
	t.once.Do(func() {
		w := t.section.Iterate(&t.Table)
		var services []index.TraceService
		for i := range t.Table.IDs {
			if i%positionEvery == 0 {
				t.positions = append(t.positions, w.TracePosition)
			}
			e, ok := w.Next(services[:0])
			if !ok {
				t.err = object.Corruptf("section %d: trace %d", index.SectionTraces, i)
				return
			}
			services = e.Services
		}
		if !w.End() {
			t.err = object.Corruptf("section %d", index.SectionTraces)
		}
	})
	return t.err
}

// seek moves w to a trace. It continues from the current position if the trace is close ahead.
// findPositions must have succeeded.
func (t *Traces) seek(w *index.TraceIterator, trace int, scratch []index.TraceService) []index.TraceService {
	if at := t.positions[trace/positionEvery]; w.Trace > trace || w.Trace < at.Trace {
		w.TracePosition = at
	}
	for w.Trace < trace {
		e, _ := w.Next(scratch[:0])
		scratch = e.Services
	}
	return scratch
}

// TraceTable returns the trace table.
func (b *Block) TraceTable(ctx context.Context) (*Traces, error) {
	t, err := cache.Load(ctx, b.Cache, b.Key(cache.Traces, 0, 0), func() (*Traces, int64, error) {
		b.planTraces()
		ids, err := b.IDs(ctx)
		if err != nil {
			return nil, 0, err
		}
		raw, err := b.Sections(ctx, 1<<index.SectionTraces)
		if err != nil {
			return nil, 0, b.IndexError(err)
		}
		t := &Traces{Table: index.TraceTable{IDs: ids}}
		err = WithSlot(ctx, func() error {
			p := index.Parser{B: raw[index.SectionTraces]}
			t.section = index.OpenTraces(&p, &t.Table)
			if !p.End() || !t.section.DecodeTimes(&t.Table) {
				return b.IndexError(object.Corruptf("section %d", index.SectionTraces))
			}
			return nil
		})
		if err != nil {
			return nil, 0, err
		}
		if h := &t.Table; uint64(h.FirstRow[len(ids)]) != b.meta.Rows || uint64(h.Normal) != b.meta.Normal.Traces {
			return nil, 0, b.IndexError(object.Corruptf("%d rows, %d normal traces: %s says %d, %d", h.FirstRow[len(ids)], h.Normal, object.Meta, b.meta.Rows, b.meta.Normal.Traces))
		}
		return t, int64(len(ids))*(24+40/positionEvery) + int64(len(raw[index.SectionTraces])), nil
	})
	return t, err
}

// SummariesAndRoots returns the summaries of some traces, and the row of each root, or NoRow for a trace without a root.
func (b *Block) SummariesAndRoots(ctx context.Context, ordinals []uint32) (out []storage.Summary, roots []uint32, err error) {
	t, err := b.TraceTable(ctx)
	if err != nil {
		return nil, nil, err
	}
	if err := t.findPositions(); err != nil {
		return nil, nil, b.IndexError(err)
	}
	order := make([]int, len(ordinals)) // by ordinal, so that the table is walked once at most
	for k, i := range ordinals {
		if int(i) >= len(t.Table.IDs) {
			return nil, nil, fmt.Errorf("block %s: no trace %d of %d", b.ID, i, len(t.Table.IDs))
		}
		order[k] = k
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Compare(ordinals[a], ordinals[b]) })
	out, roots = make([]storage.Summary, len(ordinals)), make([]uint32, len(ordinals))
	w := t.section.Iterate(&t.Table)
	var services []index.TraceService
	var counts []storage.ServiceCount // one allocation serves several traces
	for n, k := range order {
		if n%4096 == 0 && ctx.Err() != nil {
			return nil, nil, ctx.Err()
		}
		i := int(ordinals[k])
		services = t.seek(&w, i, services)
		e, _ := w.Next(services[:0])
		services = e.Services
		if len(counts) < len(e.Services) {
			counts = make([]storage.ServiceCount, max(min(8*(len(order)-n), 1024), len(e.Services)))
		}
		out[k], roots[k] = t.Table.Summary(i, e, counts[:len(e.Services):len(e.Services)]), e.Root
		counts = counts[len(e.Services):]
	}
	return out, roots, b.correctEnds(ctx, &t.Table, ordinals, out)
}

// RootReader returns the root reader of a trace table and an empty result for n traces.
func (b *Block) RootReader(t *Traces, n int) (*index.TraceRoots, *storage.Roots, error) {
	t.rootsOnce.Do(func() { t.roots = t.section.Roots(&t.Table) })
	if t.roots == nil {
		return nil, nil, b.IndexError(object.Corruptf("section %s: roots", index.SectionTraces))
	}
	return t.roots, &storage.Roots{Service: make([]int32, n), Name: make([]int32, n), Texts: t.Table.Strings}, nil
}

// TraceList holds the ID and first row of each trace in a block. Most queries need no more of the trace
// table, and it costs a tenth as much.
type TraceList struct {
	IDs   []trace.ID
	First []uint32 // first row of each trace, then the total number of rows
	// Firsts is set by Block.TraceList.
	Firsts *batchRows
}

// traceRows is what the cache keeps of a TraceList besides the IDs.
type traceRows struct {
	first   []uint32
	byBatch batchRows
}

// TraceList returns the IDs and first rows of the block's traces.
func (b *Block) TraceList(ctx context.Context) (*TraceList, error) {
	if !b.Local() && !b.Cached(cache.TraceRows, 0, 0) {
		b.planTraces()
	}
	ids, err := b.IDs(ctx)
	if err != nil {
		return nil, err
	}
	rows, err := cache.Load(ctx, b.Cache, b.Key(cache.TraceRows, 0, 0), func() (*traceRows, int64, error) {
		var first []uint32
		err := b.readTraceSection(ctx, func(s *index.SectionPlace, stored io.Reader) (err error) {
			first, err = s.UnpackRows(stored, len(ids))
			return err
		})
		if err != nil {
			return nil, 0, b.IndexError(err)
		}
		if uint64(first[len(ids)]) != b.meta.Rows {
			return nil, 0, b.IndexError(object.Corruptf("%d rows: %s says %d", first[len(ids)], object.Meta, b.meta.Rows))
		}
		return &traceRows{first: first}, 8 * int64(len(first)), nil
	})
	if err != nil {
		return nil, err
	}
	return &TraceList{ids, rows.first, &rows.byBatch}, nil
}

// readTraceSection reads SectionTraces and passes it to unpack, still compressed.
func (b *Block) readTraceSection(ctx context.Context, unpack func(s *index.SectionPlace, stored io.Reader) error) error {
	h, err := b.Header(ctx)
	if err != nil {
		return err
	}
	s := SectionOf(h, index.SectionTraces)
	if s == nil {
		return object.Corruptf("no section %s", index.SectionTraces)
	}
	if stored := b.stream(ctx, s.Offset, s.Length); stored != nil {
		return unpack(s, stored) // it may wait for the disk, so it takes no compute slot
	}
	data, err := b.Read(ctx, object.Index, s.Offset, s.Length)
	if err != nil {
		return err
	}
	return WithSlot(ctx, func() error { return unpack(s, bytes.NewReader(data)) })
}

// batchRows caches firstRows per batch, because most queries need them, some several times.
type batchRows struct {
	mu    sync.Mutex
	known map[uint32][]uint32 // by the first row of the batch
}

// Of is firstRows with a cache.
func (r *batchRows) Of(first uint32, ofBlock []uint32) []uint32 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.known == nil {
		r.known = map[uint32][]uint32{}
	}
	if r.known[first] == nil {
		r.known[first] = firstRows(first, ofBlock)
	}
	return r.known[first]
}

// firstRows converts row numbers of the block to row numbers of a batch that begins at row first.
func firstRows(first uint32, ofBlock []uint32) []uint32 {
	out := make([]uint32, len(ofBlock))
	for i, row := range ofBlock {
		out[i] = row - first
	}
	return out
}
