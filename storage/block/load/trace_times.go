package load

import (
	"context"
	"io"
	"slices"
	"sync"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/trace"
)

// The trace table of a merged block takes 50 MB and 0.1 s to decode, and a query often wants only a few
// of its traces. Until a query needs the whole table, only its times are read, and they are decoded on demand.

const (
	// usualTraceBytes is the typical memory of one trace in the trace table, excluding its ID.
	usualTraceBytes = 64
	// cachedTables is how many tables of this size must fit in the cache for the whole table to be used.
	cachedTables = 32
	// largeTable is the number of traces from which decoding the table costs more than reading it once more.
	largeTable = 16 << 10
)

// TimesAlone reports whether callers that need only times should avoid loading the whole trace table.
func (b *Block) TimesAlone() bool {
	return b.Cache != nil && (b.meta.Traces >= largeTable || !b.tableStaysCached()) && !b.Cached(cache.Traces, 0, 0)
}

func (b *Block) tableStaysCached() bool {
	return int64(b.meta.Traces)*usualTraceBytes*cachedTables <= b.Cache.IndexBytes()
}

// ChoosePages reports whether to summarize traces from some pages rather than from the trace table, which costs as
// much as tablePages. A table that stays cached serves later queries too, so it is chosen once the pages of all
// queries together have cost as much. TimesAlone must be true.
func (b *Block) ChoosePages(ctx context.Context, pages, tablePages int) (bool, error) {
	if pages > tablePages || !b.tableStaysCached() {
		return pages <= tablePages, nil
	}
	t, err := b.TraceTimes(ctx)
	if err != nil {
		return false, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pagesChosen += pages
	if t.pagesChosen <= tablePages {
		return true, nil
	}
	t.pagesChosen = 0
	return false, nil
}

// TraceTimes holds the encoded trace times of a block and the ranges decoded so far. It is safe for
// concurrent use.
type TraceTimes struct {
	*index.TraceTimes
	mu      sync.Mutex
	decoded map[uint32][]uint64 // by the first trace of a batch: starts, then ends
	// pagesChosen is the count of ChoosePages. It is here because a Block lasts for only one query.
	pagesChosen int
}

// TraceTimes returns the times of the traces, without the rest of the trace table.
func (b *Block) TraceTimes(ctx context.Context) (*TraceTimes, error) {
	return cache.Load(ctx, b.Cache, b.Key(cache.TraceTimes, 0, 0), func() (*TraceTimes, int64, error) {
		t := &TraceTimes{decoded: map[uint32][]uint64{}}
		err := b.readTraceSection(ctx, func(s *index.SectionPlace, stored io.Reader) (err error) {
			t.TraceTimes, err = s.UnpackTimes(stored, int(b.meta.Traces))
			return err
		})
		if err != nil {
			return nil, 0, b.IndexError(err)
		}
		return t, t.Cost() + 16*int64(b.meta.Traces), nil
	})
}

// Of returns the times of the n traces of a batch.
func (t *TraceTimes) Of(first uint32, n int) (starts, ends []uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	both := t.decoded[first]
	if both == nil {
		both = make([]uint64, 2*n)
		t.Read(int(first), both[:n], both[n:])
		t.decoded[first] = both
	}
	return both[:n:n], both[n:]
}

// LocateByTimes fills in the start, end and span count of the traces that were found.
func (b *Block) LocateByTimes(ctx context.Context, list []storage.Location) error {
	rows, err := b.TraceList(ctx)
	if err != nil {
		return err
	}
	times, err := b.TraceTimes(ctx)
	if err != nil {
		return err
	}
	for i := range list {
		if at := &list[i]; at.Found {
			var start, end [1]uint64
			times.Read(int(at.Ordinal), start[:], end[:])
			at.Start, at.End, at.Spans = start[0], end[0], int(rows.First[at.Ordinal+1]-rows.First[at.Ordinal])
		}
	}
	return nil
}

// The trace table stores the largest end time of each trace as it was sent. If a span ends before it
// starts, the trace's effective end may be later (see trace.EndOf). A row group has such spans only if its
// minimum duration is negative, and only then are the span times read.

// TraceEnds returns the effective end of each trace in the row groups [from, to), which must contain only
// whole traces.
func (b *Block) TraceEnds(ctx context.Context, x *index.Index, h *index.TraceTable, from, to int) ([]uint64, error) {
	last := &x.RowGroups[to-1]
	first, _ := slices.BinarySearch(h.FirstRow, x.RowGroups[from].FirstRow)
	behind, _ := slices.BinarySearch(h.FirstRow, last.FirstRow+last.Rows)
	if !slices.ContainsFunc(x.RowGroups[from:to], func(rg index.RowGroup) bool { return rg.Inverted() }) {
		return h.End[first:behind:behind], nil
	}
	return cache.Load(ctx, b.Cache, b.Key(cache.TraceEnds, from, 0), func() ([]uint64, int64, error) {
		f, err := x.Fixed()
		if err != nil {
			return nil, 0, b.IndexError(err)
		}
		out := make([]uint64, behind-first)
		for g, t := from, first; g < to; g++ {
			r := b.Group(x, g, 0)
			r.Want = []int{f.Start, f.Duration}
			starts, err := r.Vector(ctx, f.Start)
			if err != nil {
				return nil, 0, err
			}
			durations, err := r.Vector(ctx, f.Duration)
			if err != nil {
				return nil, 0, err
			}
			r.Release()
			if starts.N != starts.Rows || durations.N != starts.Rows {
				return nil, 0, r.GroupError(object.Corruptf("rows without times"))
			}
			for i := range starts.Rows {
				if h.FirstRow[t+1] == r.Group.FirstRow+uint32(i) {
					t++
				}
				start := starts.Number(i)
				out[t-first] = max(out[t-first], trace.EndOf(start, start+durations.Number(i)))
			}
		}
		return out, 8 * int64(len(out)), nil
	})
}

// correctEnds sets End in sums to the effective end. sums[k] is the summary of trace ordinals[k].
func (b *Block) correctEnds(ctx context.Context, h *index.TraceTable, ordinals []uint32, sums []storage.Summary) error {
	x, err := b.Index(ctx)
	if err != nil || !slices.ContainsFunc(x.RowGroups, func(rg index.RowGroup) bool { return rg.Inverted() }) {
		return err
	}
	for k, i := range ordinals {
		g := x.GroupOf(h.FirstRow[i])
		if g == len(x.RowGroups) {
			return b.IndexError(object.Corruptf("no row %d", h.FirstRow[i]))
		}
		from, to := x.WholeTraces(g, h)
		ends, err := b.TraceEnds(ctx, x, h, from, to)
		if err != nil {
			return err
		}
		first, _ := slices.BinarySearch(h.FirstRow, x.RowGroups[from].FirstRow)
		sums[k].End = ends[int(i)-first]
	}
	return nil
}
