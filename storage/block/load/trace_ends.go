package load

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/trace"
)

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
