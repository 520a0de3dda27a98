package columns

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
)

// snapshot is a point-in-time view of a Set, with the spans of each trace in block order.
type snapshot struct {
	*Set   // sealed
	runs   []*run
	fields fields
}

// freeze returns a sealed Set with the rows that s has now. The result shares the append-only memory of s,
// and can be read without a lock while spans are appended. Only metadata is copied: about 100 bytes per
// attribute column and chunk.
func (s *Set) freeze() *Set {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.freezeLocked()
}

func (s *Set) freezeLocked() *Set {
	if s.sealed && s.settled.Load() == s.nrows {
		return s
	}
	f := &Set{name: s.name, mark: s.mark, sealed: true, nrows: s.nrows, rows: s.rows, services: s.services, serviceNums: s.serviceNums, ops: s.ops, shapes: s.shapes}
	f.replaced = slices.Clone(s.replaced)
	f.traces = traceTable{chunks: s.traces.chunks, n: s.traces.n}
	f.blobs.chunks, f.slots.chunks = slices.Clone(s.blobs.chunks), slices.Clone(s.slots.chunks)
	f.resources = internTable{values: s.resources.values, blobs: &f.blobs}
	f.names = internTable{values: s.names.values, blobs: &f.blobs}
	f.scopes = internTable{values: s.scopes.values, blobs: &f.blobs}
	f.attrs = make([]*Attr, len(s.attrs))
	attrs := make([]Attr, len(s.attrs))
	for i, a := range s.attrs {
		attrs[i] = Attr{Key: a.Key, Type: a.Type, shapes: a.shapes}
		attrs[i].Dict = Dict{tab: internTable{values: a.Dict.tab.values, blobs: &f.blobs}, unhashed: a.Dict.unhashed}
		f.attrs[i] = &attrs[i]
	}
	return f
}

// snapshot returns a view of the Set as it is now. It orders the traces that have grown since the last
// snapshot, at about 0.2 µs per span. The result is cached, and takes 53 bytes per span and 40 per trace.
// Appends can run concurrently.
func (s *Set) snapshot(ctx context.Context) (*snapshot, error) {
	select {
	case s.snapshotting <- struct{}{}:
		defer func() { <-s.snapshotting }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	// Ordering shows at no cost whether there are copies. Only a Set that has some looks for them first.
	frozen := s.freeze()
	if frozen.replaced == nil {
		if now, err := s.snapshotOf(ctx, frozen); now != nil || err != nil {
			return now, err
		}
	}
	if err := s.readSettled(ctx, func() { frozen = s.freezeLocked() }); err != nil {
		return nil, err
	}
	return s.snapshotOf(ctx, frozen)
}

// snapshotOf orders a frozen Set. It returns nil if that has copies that are still to be merged.
func (s *Set) snapshotOf(ctx context.Context, frozen *Set) (*snapshot, error) {
	old, now := s.latest(), &snapshot{Set: frozen}
	if old == nil {
		old = &snapshot{Set: &Set{}}
	} else if now.nrows == old.nrows {
		return old, nil
	}
	grown, came := now.grown(old.nrows)
	segments := segmentsOf(old.runs, grown)
	made := make([][]*run, len(segments))
	var next atomic.Int64
	var hasCopies atomic.Bool
	work := func() {
		m := runBuilder{ctx: ctx, s: now.Set, grown: grown, w: orderer{arrivals: came}}
		for ctx.Err() == nil && !hasCopies.Load() {
			i := int(next.Add(1)) - 1
			if i >= len(segments) {
				return
			}
			made[i] = m.runs(segments[i])
			if m.w.metCopies {
				hasCopies.Store(true)
			}
		}
	}
	var wg sync.WaitGroup
	for range min(len(segments), runtime.GOMAXPROCS(0)) - 1 {
		wg.Go(work)
	}
	work()
	wg.Wait()
	if err := ctx.Err(); err != nil || hasCopies.Load() {
		return nil, err
	}
	s.markSettled(now.nrows)
	bytes := int64(0)
	for _, runs := range made {
		now.runs = append(now.runs, runs...)
		for _, r := range runs {
			bytes += r.bytes()
		}
	}
	s.lastSnapshot.Store(now)
	s.snapshotBytes.Store(bytes)
	return now, nil
}

// latest returns the last snapshot, whose runs the next one reuses, or nil. With an atomic.Pointer[snapshot],
// every package that uses a Set would compile wrappers for all methods of the embedded Set.
func (s *Set) latest() *snapshot {
	last, _ := s.lastSnapshot.Load().(*snapshot)
	return last
}

// traceGrowth describes the rows that a trace has gained since it was last ordered.
type traceGrowth struct{ last, rows uint32 } // 1 + the newest row, or 0; number of new rows

// grown returns the growth of each trace from the rows starting at from, and the chains of those rows.
func (s *snapshot) grown(from uint32) ([]traceGrowth, chains) {
	out, came := make([]traceGrowth, s.traces.n), chains{from, make([]uint32, s.nrows-from)}
	for r := from; r < s.nrows; r++ {
		row := s.Row(r)
		g := &out[row.Trace]
		g.last, came.prev[r-from] = r+1, row.Prev
		g.rows++
	}
	return out, came
}

// segment is a range of consecutive traces: the traces of an old run, new traces, or both.
type segment struct {
	old        *run // may be nil
	first, end uint32
	rows       int // duplicates included
}

// segmentsOf divides all traces into segments. New traces are added to the last segment until it is full.
func segmentsOf(runs []*run, grown []traceGrowth) (out []segment) {
	t := uint32(0)
	for _, r := range runs {
		g := segment{r, t, r.end(), len(r.rows)}
		for ; t < g.end; t++ {
			g.rows += int(grown[t].rows)
		}
		out = append(out, g)
	}
	for ; int(t) < len(grown); t++ {
		if len(out) == 0 || out[len(out)-1].rows >= runRows {
			out = append(out, segment{first: t})
		}
		g := &out[len(out)-1]
		g.end, g.rows = t+1, g.rows+int(grown[t].rows)
	}
	return out
}
