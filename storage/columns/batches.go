package columns

import (
	"context"
	"math/bits"

	"github.com/clewtrace/clew/storage"
)

var _ storage.Scanner = (*Part)(nil)

// Batches implements storage.Scanner. All batches show the Set at the same moment.
func (p *Part) Batches(ctx context.Context) ([]storage.Batch, error) {
	s, err := p.s.snapshot(ctx)
	if err != nil {
		return nil, err
	}
	odd := p.tracesOutOfWindow(s.traces.n)
	if odd == nil && p.outOfWindow {
		return nil, nil
	}
	return s.batches(s.runsOfPart(odd, p.outOfWindow)), nil
}

// batches returns a batch for each non-empty run.
func (s *snapshot) batches(runs []*run) (out []storage.Batch) {
	for _, r := range runs {
		if len(r.rows) > 0 {
			out = append(out, &batch{s: s, r: r})
		}
	}
	return out
}

// tracesOutOfWindow returns which of the first n traces were out of window when the Part was created, or
// nil if none was.
func (p *Part) tracesOutOfWindow(n int) (odd traceBits) {
	p.s.mu.RLock()
	defer p.s.mu.RUnlock()
	if !p.s.bounds[1].any {
		return nil
	}
	for t := range uint32(n) {
		if tr := p.s.traces.at(t); tr.OutOfWindow && tr.outOfWindowSince < p.rows {
			if odd == nil {
				odd = make(traceBits, (n+63)/64)
			}
			odd.set(t)
		}
	}
	return odd
}

// runsOfPart returns runs of either the out-of-window traces or the other traces. odd marks the
// out-of-window traces.
func (s *snapshot) runsOfPart(odd traceBits, outOfWindow bool) []*run {
	if odd == nil {
		return s.runs
	}
	m := runBuilder{s: s.Set}
	var out []*run
	some := m.start(0, 0) // collects traces from runs that have both kinds
	mark := uint64(0)     // stays the same as long as those runs do
	for _, r := range s.runs {
		n := 0
		for i := range r.traces.IDs {
			if odd.has(r.traces.Ordinal+uint32(i)) == outOfWindow {
				n++
			}
		}
		if n == len(r.traces.IDs) {
			out = append(out, r)
			continue
		}
		if n > 0 { // a trace leaves the window only by growing, which changes its run's mark
			some := uint64(n) << 1
			if outOfWindow {
				some++
			}
			mark = bits.RotateLeft64(mark, 1) ^ (r.traces.Mark + some)
		}
		for i := 0; i < len(r.traces.IDs) && n > 0; i++ {
			if odd.has(r.traces.Ordinal+uint32(i)) == outOfWindow {
				some.take(r, i)
				n--
			}
		}
		if len(some.rows) >= runRows {
			out = append(out, m.finish(some))
			some.traces.Mark = mark
			some, mark = m.start(0, 0), 0
		}
	}
	out = append(out, m.finish(some))
	some.traces.Mark = mark
	return out
}

// take appends trace i of another run, and records its ordinal.
func (r *run) take(from *run, i int) {
	r.keep(from, i, i+1)
	r.traces.Ordinals = append(r.traces.Ordinals, from.traces.Ordinal+uint32(i))
}

// batch is a run as a storage.Batch.
type batch struct {
	s *snapshot
	r *run
}

// Rows implements storage.Batch.
func (b *batch) Rows() int { return len(b.r.rows) }

// Times implements storage.Batch.
func (b *batch) Times() storage.Times { return b.r.times }

// Traces implements storage.Batch.
func (b *batch) Traces(context.Context) (*storage.TraceRows, error) { return &b.r.traces, nil }

// Tree implements storage.Batch.
func (b *batch) Tree(context.Context) (*storage.Tree, error) { return &b.r.tree, nil }

// Bytes implements storage.Batch.
func (b *batch) Bytes(storage.Field) int64 { return 0 }
