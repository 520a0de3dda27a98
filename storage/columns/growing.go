package columns

import (
	"context"
	"math/bits"

	"github.com/clewtrace/clew/storage"
)

// growingBatch is a batch of the traces of normal times, where these are nearly all.
type growingBatch struct {
	*batch
	outOfWindow traceBits // those out of window; may be nil
}

var _ storage.Growing = (*growingBatch)(nil)

// sparseAmong reports whether the traces that are set are few among n.
func (b traceBits) sparseAmong(n int) bool {
	set := 0
	for _, w := range b {
		set += bits.OnesCount64(w)
	}
	return set <= 16+n/16
}

// Growth implements storage.Growing.
func (b *growingBatch) Growth(upTo uint64) storage.Growth {
	g := storage.Growth{Source: b.s.mark, Rows: b.s.nrows, Operations: uint32(len(b.s.ops))}
	for _, r := range b.s.runs {
		if r.times.MinStart <= upTo {
			g.Traces = r.end()
		}
	}
	return g
}

// Others implements storage.Growing.
func (b *growingBatch) Others() []storage.Batch {
	if b.outOfWindow == nil {
		return nil
	}
	return b.s.batches(b.s.runsOfPart(b.outOfWindow, true))
}

// Since implements storage.Growing. It costs what has changed: runs of new traces are not copied.
func (b *growingBatch) Since(ctx context.Context, earlier storage.Growth, traces uint32) (then, now []storage.Batch, err error) {
	m := runBuilder{ctx: ctx, s: b.s.Set}
	was, is := []*run{m.start(0, 0)}, []*run{m.start(0, 0)} // the last ones are not finished
	var whole []*run                                        // of new traces
	for _, r := range b.s.runs {
		among := func(traces uint32) int { return int(min(max(traces, r.traces.Ordinal), r.end()) - r.traces.Ordinal) }
		old, end := among(earlier.Traces), among(traces)
		for i := 0; i < old && r.newest > earlier.Rows; i++ {
			last := r.last[i]
			if last <= earlier.Rows {
				continue
			}
			is[len(is)-1].take(r, i)
			for last > earlier.Rows {
				last = b.s.Row(last - 1).Prev
			}
			t, to := r.traces.Ordinal+uint32(i), was[len(was)-1]
			m.order(to, t, last)
			to.traces.Ordinals = append(to.traces.Ordinals, t)
		}
		if end-old == len(r.last) {
			whole = append(whole, r)
		} else if old < end {
			some := m.start(r.traces.Ordinal+uint32(old), int(r.traces.First[end]-r.traces.First[old]))
			some.keep(r, old, end)
			whole = append(whole, m.finish(some))
		}
		if err := ctx.Err(); err != nil {
			return nil, nil, err
		}
		if len(is[len(is)-1].rows) >= runRows {
			was, is = append(was, m.start(0, 0)), append(is, m.start(0, 0))
		}
	}
	for i := range is {
		m.finish(was[i])
		m.finish(is[i])
	}
	return b.s.batches(was), b.s.batches(append(is, whole...)), nil
}
