package search

import (
	"context"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
)

// A block is sorted by trace ID, so each of its batches is a sample of its whole time range. A search evaluates them in
// waves that grow. Once it has enough matches, the next waves evaluate only the traces that are no older than the
// last of those that it needs. A query with many matches thus evaluates little more than one batch. A query without
// any evaluates each batch once, and reads no times of traces.

// matchNewest evaluates the batches of a view until their newest limit matches are known. It returns how many spans it
// has evaluated.
func (f *columnFinder) matchNewest(ctx context.Context, v view.View, found []matches, limit int) (int64, error) {
	snapshot.ExpectTraces(ctx, f.set.Sources[v.Source].Handle)
	w := &waves{columnFinder: f, view: v, found: found}
	w.startPrefetch(ctx)
	needsAll := limit >= f.set.Sources[v.Source].Bounds.Traces
	if needsAll || !f.set.InManifest(v.Source) || f.briefs.cover(v) {
		err := w.run(ctx, 0, len(found))
		return w.spans.Load(), err
	}
	for from := 0; from < len(found); {
		hits := countMatches(found)
		if hits > 0 { // the times of the traces are needed anyway
			w.leastDuration = f.program.MinSpanDuration()
		}
		if hits >= limit {
			newest, err := newestOf(ctx, found, v.Source, limit)
			if err != nil {
				return 0, err
			}
			w.since = oldest(newest)
		}
		to := min(endOfWave(from, hits, limit), len(found))
		if err := w.run(ctx, from, to); err != nil {
			return 0, err
		}
		from = to
	}
	return w.spans.Load(), nil
}

// endOfWave returns where the wave ends that follows some batches. It ends where there should be enough matches, if
// that is near. The batches of a wave are read concurrently, so there must be few waves.
func endOfWave(done, hits, limit int) int {
	if hits >= limit {
		return 4*done + 1
	}
	enough := done * limit / max(hits, 1)
	return min(max(enough, done+done/2), 16*done) + 1
}

func countMatches(found []matches) (n int) {
	for i := range found {
		n += len(found[i].traces)
	}
	return n
}

// waves evaluates the batches of one view.
type waves struct {
	*columnFinder
	view     view.View
	found    []matches
	prefetch *snapshot.Prefetch
	spans    atomic.Int64 // that were evaluated

	// The current wave leaves out the traces that start before since, and those shorter than leastDuration.
	since         uint64
	leastDuration uint64
}

func (w *waves) startPrefetch(ctx context.Context) {
	batches := make([]storage.Batch, len(w.found))
	isDone := make([]bool, len(w.found))
	for n := range w.found {
		batches[n] = w.found[n].Spans
		isDone[n] = !w.found[n].hasMore()
	}
	reads := w.readsOf(w.view.Source)
	w.prefetch = snapshot.NewPrefetch(batches, func(ctx context.Context, n int) []storage.Field {
		switch {
		case isDone[n]:
			return nil
		case w.briefs.cover(w.view):
			return w.briefs.reads(ctx, w.view, batches[n])
		}
		return reads(ctx, batches[n])
	}).Start(ctx)
}

// run evaluates the batches [from, to) as one wave.
func (w *waves) run(ctx context.Context, from, to int) error {
	if to-from == 1 {
		return w.evaluate(ctx, from)
	}
	var taken atomic.Int64
	g, ctx := errgroup.WithContext(ctx)
	for range min(w.view.BatchesAtOnce(w.width), to-from) {
		g.Go(func() (err error) {
			for err == nil {
				n := from + int(taken.Add(1)) - 1
				if n >= to {
					break
				}
				err = w.evaluate(ctx, n)
			}
			return err
		})
	}
	return g.Wait()
}

// evaluate adds the matches among those traces of batch n that the wave wants, and that were not evaluated before.
func (w *waves) evaluate(ctx context.Context, n int) error {
	m := &w.found[n]
	if m.isBegun && m.since <= w.since {
		w.prefetch.Skip(n)
		return nil
	}
	part := matches{Batch: m.Batch}
	spans := m.Spans.Rows()
	if m.isBegun || w.since > 0 || w.leastDuration > 0 {
		rows, err := m.Spans.Traces(ctx)
		if err != nil {
			return err
		}
		var traces storage.Bitmap
		traces, spans = w.wanted(m, rows)
		keepOnly(&part.Batch, traces)
	}
	w.spans.Add(int64(spans))
	if err := w.matchPart(ctx, n, &part, spans); err != nil {
		return err
	}
	m.traces = append(m.traces, part.traces...)
	m.isBegun = true
	m.since = w.since
	return nil
}

// wanted returns the traces of a batch that the wave has to evaluate, and the number of their spans.
func (w *waves) wanted(m *matches, rows *storage.TraceRows) (traces storage.Bitmap, spans int) {
	first := w.since
	last := w.program.Range().End - 1 // a later trace has no span in the range; wraps to the maximum if End is 0
	if m.isBegun {
		last = min(last, m.since-1)
	}
	traces = storage.NewBitmap(len(rows.IDs))
	if first > last {
		return traces, 0
	}
	for at := nextWithin(rows.Start, 0, first, last); at < len(rows.Start); at = nextWithin(rows.Start, at+1, first, last) {
		if rows.End[at]-rows.Start[at] >= w.leastDuration {
			traces.Set(at)
			spans += int(rows.First[at+1] - rows.First[at])
		}
	}
	return traces, spans
}

// nextWithin returns the first place, starting at from, with a time in [first, last], or else len(times).
func nextWithin(times []uint64, from int, first, last uint64) int {
	for i, t := range times[from:] {
		if t-first <= last-first {
			return from + i
		}
	}
	return len(times)
}

// matchPart sets the traces of a part of batch n, which has so many spans.
func (w *waves) matchPart(ctx context.Context, n int, part *matches, spans int) error {
	if w.briefs.cover(w.view) {
		return w.matchBriefly(ctx, w.view, w.prefetch, n, part)
	}
	if spans == 0 {
		w.prefetch.Skip(n)
		return nil
	}
	if some, err := w.narrow(ctx, &part.Batch); err != nil || !some {
		w.prefetch.Skip(n)
		return err
	}
	match := w.matchBatch
	if w.mayBeRare(w.view.Source) && !w.program.PerSpan() {
		match = w.matchFew
	}
	read := func(ctx context.Context) error { return match(ctx, part) }
	return w.set.ReadBatch(ctx, w.prefetch, n, w.program.Bytes(part.Spans), read)
}
