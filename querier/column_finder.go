package querier

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/engine"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// columnFinder finds the traces that a TraceQL pipeline selects. A trace that lies in one
// source is evaluated there; one that lies in several when its fragments are put together,
// if any of them may matter.
type columnFinder struct {
	plan    *plan
	scan    *columnScan
	program *engine.Program
	width   int // batches of a source that are read at the same time

	mu    sync.Mutex
	spans map[int32]int64 // by source, how many were looked at
}

// prepare implements traceFinder.
func (f *columnFinder) prepare(ctx context.Context, wave []int32) error {
	f.scan.makeRoom(ctx)
	f.width = max(1, concurrentRowGroups/len(wave))
	if f.program.PerSpan() {
		return nil
	}
	return f.scan.steps.run(ctx, "compare trace IDs", "", func(ctx context.Context, _ *traceql.PlanStep) error { return f.scan.markSplitTraces(ctx, wave) })
}

// find implements traceFinder.
func (f *columnFinder) find(ctx context.Context, i int32, s storage.Source, newest int) ([]candidate, error) {
	own, err := f.scan.openAsStep(ctx, i, s)
	if err != nil {
		return nil, err
	}
	if !own.matched {
		if err := f.scan.steps.run(ctx, "match", s.Name(), func(ctx context.Context, step *traceql.PlanStep) error {
			expectTraces(ctx, s)
			return f.matchSource(ctx, own, step)
		}); err != nil {
			return nil, err
		}
		own.matched = true
		f.noteMatched(i, own)
	}
	return own.newest(ctx, i, newest)
}

func (f *columnFinder) noteMatched(i int32, own *scannedSource) {
	spans := int64(0)
	for _, b := range own.batches {
		spans += int64(b.Rows())
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.spans == nil {
		f.spans = map[int32]int64{}
	}
	f.spans[i] = spans
}

// matchSource looks at every batch of a source.
func (f *columnFinder) matchSource(ctx context.Context, own *scannedSource, step *traceql.PlanStep) error {
	ahead := newPrefetch(own.batches, f.program.Reads)
	ahead.start(ctx)
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(f.width)
	for n, b := range own.batches {
		step.Spans += int64(b.Rows())
		bytes := f.program.Bytes(b)
		expect(ctx, func() int64 { return bytes })
		if err := f.plan.checkReadLimit(0, bytes); err != nil {
			_ = g.Wait()
			return err
		}
		g.Go(func() error {
			return ahead.read(ctx, n, func() (err error) {
				own.matches[n], err = f.matchBatch(ctx, own, n)
				return err
			})
		})
	}
	return g.Wait()
}

// matchBatch returns the traces of batch n that match or, of those that are split, may.
func (f *columnFinder) matchBatch(ctx context.Context, own *scannedSource, n int) ([]uint32, error) {
	ctx, leave := f.plan.limiter.enter(ctx, own.batches[n])
	defer leave()
	whole, err := f.scan.wholeIn(ctx, own, n)
	if err != nil {
		return nil, err
	}
	found, err := f.program.Match(ctx, own.batches[n], whole)
	split := own.splitIn(n)
	if err != nil || split == nil {
		return found, err
	}
	maybe, err := f.program.MayMatch(ctx, own.batches[n], split)
	return append(found, maybe...), err
}

// newest returns the n newest of the traces that were found, or all.
func (own *scannedSource) newest(ctx context.Context, source int32, n int) ([]candidate, error) {
	total := 0
	for _, f := range own.matches {
		total += len(f)
	}
	n = min(n, total)
	// Twice as many are kept, so that they are sorted seldom.
	kept, cut := make([]candidate, 0, min(2*n, total)), uint64(0)
	for i, f := range own.matches {
		if len(f) == 0 {
			continue
		}
		t, err := own.batches[i].Traces(ctx)
		if err != nil {
			return nil, err
		}
		for _, at := range f {
			if t.Start[at] < cut {
				continue
			}
			if len(kept) == cap(kept) {
				selectNewest(kept, n)
				kept = kept[:n]
				cut = oldest(kept)
			}
			c := candidateAt(t, at, source)
			split := own.splitIn(i)
			c.unsure = split != nil && split.Has(int(at))
			kept = append(kept, c)
		}
	}
	if len(kept) > n {
		selectNewest(kept, n)
		kept = kept[:n]
	}
	return kept, nil
}

// candidateAt is the trace at a place of a batch of a source.
func candidateAt(t *storage.TraceRows, at uint32, source int32) candidate {
	return candidate{id: t.IDs[at], start: t.Start[at], end: max(t.Start[at], t.End[at]), found: fragment{source, t.OrdinalOf(at)}, spans: t.First[at+1] - t.First[at]}
}

// verify implements traceFinder.
func (f *columnFinder) verify(ctx context.Context, list []candidate) ([]candidate, error) {
	if f.program.PerSpan() {
		return list, nil
	}
	// Of one that is unsure no other fragment may be found: it cannot be read, or there is
	// none.
	sure := func(c candidate) bool { return c.split == nil && !c.unsure }
	unsure := slices.DeleteFunc(slices.Clone(list), sure)
	if len(unsure) == 0 {
		return list, nil
	}
	var mu sync.Mutex
	matches := map[trace.ID]bool{}
	err := f.scan.steps.run(ctx, "match traces of several sources", "", func(ctx context.Context, step *traceql.PlanStep) error {
		return f.scan.assemble(ctx, unsure, func(ctx context.Context, b storage.Batch) error {
			expect(ctx, func() int64 { return f.program.Bytes(b) })
			found, err := f.matchWhole(ctx, b)
			if err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			step.Spans += int64(b.Rows())
			for _, id := range found {
				matches[id] = true
			}
			return nil
		})
	})
	check := storage.NewCancelCheck(ctx)
	list = slices.DeleteFunc(list, func(c candidate) bool { return check.Step(1) != nil || !sure(c) && !matches[c.id] })
	return list, cmp.Or(err, ctx.Err())
}

// matchWhole returns the traces of a batch that match.
func (f *columnFinder) matchWhole(ctx context.Context, b storage.Batch) ([]trace.ID, error) {
	found, err := f.program.Match(ctx, b, nil)
	if err != nil {
		return nil, err
	}
	t, err := b.Traces(ctx)
	if err != nil {
		return nil, err
	}
	ids := make([]trace.ID, len(found))
	for i, at := range found {
		ids[i] = t.IDs[at]
	}
	return ids, nil
}
