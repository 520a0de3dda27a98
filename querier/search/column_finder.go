package search

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"

	"github.com/clewtrace/clew/internal/engine"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// columnFinder finds the traces that a TraceQL pipeline selects. It evaluates a trace in its source,
// and a split trace after joining it if one of its fragments may matter.
type columnFinder struct {
	set     *view.Set
	program *engine.Program
	only    *traceql.TraceFilter
	floor   *durationFloor // nil if traces of any duration matter
	briefs  *briefs        // may be nil
	width   int            // batches of a source that are read at a time
	// mayLoseMatch means that a span which matches may be a copy for which another counts.
	mayLoseMatch bool

	mu      sync.Mutex
	matched map[int32][]matches // by source, in case it is asked again
	spans   map[int32]int64     // by source: how many were looked at
}

// matches are the traces of a batch that match, or may match after a join.
type matches struct {
	view.Batch
	traces []uint32
	// If isBegun is set, the traces that start at or after since have been evaluated.
	isBegun bool
	since   uint64
}

// hasMore reports whether some traces have not been evaluated yet.
func (m *matches) hasMore() bool { return !m.isBegun || m.since > 0 }

func newColumnFinder(set *view.Set, program *engine.Program) *columnFinder {
	if !program.PerSpan() {
		set.Begin(view.Traces, nil)
	}
	return &columnFinder{set: set, program: program, matched: map[int32][]matches{}, spans: map[int32]int64{}}
}

// prepare implements finder.
func (f *columnFinder) prepare(ctx context.Context, sources []int32) error {
	f.freeMemory(ctx)
	_, f.width = snapshot.RowGroupsEach(ctx, len(sources))
	if f.program.PerSpan() && !f.floor.applies() {
		return nil
	}
	err := f.findSplit(ctx, sources)
	if err != nil || !f.floor.applies() {
		return err
	}
	return f.floor.prepare(ctx, sources)
}

func (f *columnFinder) freeMemory(ctx context.Context) {
	if f.set.FreeMemory(ctx) {
		clear(f.matched)
	}
}

// straddling is view.Set.Straddling for any number of sources, which may not have been prepared.
func (f *columnFinder) straddling(ctx context.Context, sources []int32, wanted func(*split.Trace) bool) (list []split.Trace, err error) {
	if f.program.Returned() == nil {
		return nil, nil
	}
	for round := range f.set.Rounds(ctx, sources) {
		f.freeMemory(ctx)
		more, err := f.set.Straddling(ctx, round, f.program, wanted)
		if err != nil {
			return nil, err
		}
		list = append(list, more...)
	}
	return list, nil
}

func (f *columnFinder) findSplit(ctx context.Context, sources []int32) error {
	return f.set.Step(ctx, "compare trace IDs", "", func(ctx context.Context, _ *traceql.PlanStep) error { return f.set.Split.Find(ctx, sources) })
}

// find implements finder.
func (f *columnFinder) find(ctx context.Context, v view.View, limit int) ([]split.Trace, error) {
	found, err := f.match(f.withoutValueFilters(ctx), v, limit)
	if err != nil {
		return nil, err
	}
	return newestOf(ctx, found, v.Source, limit)
}

// match evaluates the pipeline on the candidates of a view, until it knows the newest limit matches. If the source is
// asked again, it goes on with the traces that it left out.
func (f *columnFinder) match(ctx context.Context, v view.View, limit int) (_ []matches, err error) {
	f.mu.Lock()
	found, askedBefore := f.matched[v.Source]
	spans := f.spans[v.Source]
	f.mu.Unlock()
	var ruledOut int64
	if !askedBefore {
		var batches []view.Batch
		batches, ruledOut, err = f.candidates(ctx, v)
		if err != nil || len(batches) == 0 && ruledOut == 0 {
			return nil, err
		}
		spans = ruledOut
		found = make([]matches, len(batches))
		for n, b := range batches {
			found[n].Batch = b
			spans += int64(b.Spans.Rows())
		}
	} else if !slices.ContainsFunc(found, func(m matches) bool { return m.hasMore() }) {
		return found, nil
	}
	err = f.set.Step(ctx, "match", v.Name(), func(ctx context.Context, step *traceql.PlanStep) error {
		evaluated, err := f.matchNewest(ctx, v, found, limit)
		step.Spans = ruledOut + evaluated
		return err
	})
	if err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.matched[v.Source] = found
	f.spans[v.Source] = spans
	return found, nil
}

func (f *columnFinder) matchBatch(ctx context.Context, m *matches) (err error) {
	if !m.Split.Any() { // MayMatch would decode the columns again
		var scratch storage.Scratch
		defer scratch.Release()
		ctx = storage.WithScratch(ctx, &scratch)
	}
	if m.traces, err = f.program.Match(ctx, m.Spans, m.Traces); err != nil || !m.Split.Any() {
		return err
	}
	maybe, err := f.program.MayMatch(ctx, m.Spans, m.Split)
	m.traces = append(m.traces, maybe...)
	return err
}

// narrow removes from a batch the traces that the request's filter excludes, and reports whether some remain.
func (f *columnFinder) narrow(ctx context.Context, b *view.Batch) (some bool, err error) {
	if f.only == nil || len(f.only.IDs) == 0 && f.only.MaxHash == math.MaxUint64 {
		return true, nil
	}
	rows, err := storage.TraceIDsOf(ctx, b.Spans)
	if err != nil {
		return false, err
	}
	passed := storage.NewBitmap(len(rows.IDs))
	for at := range rows.IDs {
		counts := b.Traces == nil || b.Traces.Has(at) || b.Split != nil && b.Split.Has(at)
		if counts && f.only.Has(&rows.IDs[at]) {
			passed.Set(at)
		}
	}
	return keepOnly(b, passed), nil
}

// keepOnly removes from a batch the traces that are not in a set, and reports whether the set has any.
func keepOnly(b *view.Batch, passed storage.Bitmap) bool {
	within := func(traces storage.Bitmap) storage.Bitmap { // the view's bitmaps must not change
		out := slices.Clone(passed)
		for i := range traces {
			out[i] &= traces[i]
		}
		return out
	}
	if b.Traces = within(b.Traces); b.Split != nil {
		b.Split = within(b.Split)
	}
	return passed.Any()
}

// newestOf returns the n newest of the traces that were found in a source, or all if there are fewer.
func newestOf(ctx context.Context, found []matches, source int32, n int) ([]split.Trace, error) {
	total := 0
	for _, m := range found {
		total += len(m.traces)
	}
	n = min(n, total)
	// It keeps up to twice as many, so that it rarely has to select.
	kept, cut := make([]split.Trace, 0, min(2*n, total)), uint64(0)
	for _, m := range found {
		if len(m.traces) == 0 {
			continue
		}
		rows, err := m.Spans.Traces(ctx)
		if err != nil {
			return nil, err
		}
		for _, at := range m.traces {
			if rows.Start[at] < cut {
				continue
			}
			if len(kept) == cap(kept) {
				selectNewest(kept, n)
				kept = kept[:n]
				cut = oldest(kept)
			}
			t := split.TraceAt(rows, at, source)
			t.Unsure = m.Split != nil && m.Split.Has(int(at))
			kept = append(kept, t)
		}
	}
	if len(kept) > n {
		selectNewest(kept, n)
		kept = kept[:n]
	}
	return kept, nil
}

// verify implements finder.
func (f *columnFinder) verify(ctx context.Context, list []split.Trace) ([]split.Trace, error) {
	// An unsure trace is evaluated even if no other fragment was found, because it has not been yet.
	sure := func(t split.Trace) bool { return f.program.PerSpan() && !f.mayLoseMatch || !t.IsSplit() && !t.Unsure }
	unsure := slices.DeleteFunc(slices.Clone(list), sure)
	if len(unsure) == 0 {
		return list, nil
	}
	var mu sync.Mutex
	matches := map[trace.ID]bool{}
	err := f.set.Step(ctx, "match traces of several sources", "", func(ctx context.Context, step *traceql.PlanStep) error {
		if f.briefs != nil {
			joined, err := f.briefs.ofSplit(ctx, unsure)
			for id, spans := range joined {
				matches[id] = len(spans.Traces(nil, f.briefs.longerThan)) > 0
			}
			return err
		}
		return f.set.Join(ctx, unsure, view.Joining{Whole: func(ctx context.Context, b storage.Batch) error {
			snapshot.Expect(ctx, func() int64 { return f.program.Bytes(b) })
			found, err := f.program.Match(ctx, b, nil)
			if err != nil {
				return err
			}
			t, err := b.Traces(ctx)
			if err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			step.Spans += int64(b.Rows())
			for _, at := range found {
				matches[t.IDs[at]] = true
			}
			return nil
		}})
	})
	check := storage.NewCancelCheck(ctx)
	list = slices.DeleteFunc(list, func(t split.Trace) bool { return check.Step(1) != nil || !sure(t) && !matches[t.ID] })
	return list, cmp.Or(err, ctx.Err())
}
