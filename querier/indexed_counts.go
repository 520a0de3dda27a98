package querier

import (
	"context"

	"github.com/clewtrace/clew/engine"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
)

// indexCounter is a sourceMemory that can gather a source from its index and a few of its spans.
type indexCounter[A any] interface {
	// countByIndex has apart gather all of a source; if ok is false, nothing. After an error apart is of no use.
	countByIndex(ctx context.Context, i int32, s storage.Source, own *scannedSource, apart A) (ok bool, err error)
}

// countByIndex implements indexCounter, where fromMinutes leaves copies to be taken away or exemplars to be found.
func (c *countedSources) countByIndex(ctx context.Context, i int32, s storage.Source, own *scannedSource, apart *engine.Metrics) (ok bool, err error) {
	p := c.scan.plan
	b, isBlock := s.(*block.Part)
	if !isBlock || !c.query.MostlyByMinutes() || !p.shard.All() || p.excludesAny() {
		return false, nil
	}
	err = c.scan.steps.run(ctx, "count from the index", s.Name(), func(ctx context.Context, step *traceql.PlanStep) (err error) {
		var list []storage.SpanMinutes
		if list, ok, err = b.Minutes(ctx); err != nil || !ok {
			step.Step = "read index"
			return err
		}
		step.Spans = int64(p.sources[i].bounds.Spans)
		if err := apart.ObserveMinutes(ctx, list); err != nil {
			return err
		}
		if err := c.subtractCopies(ctx, own, apart); err != nil {
			return err
		}
		return c.findExemplars(ctx, own, apart, 0, func() bool { return false })
	})
	return ok, err
}

func (c *countedSources) subtractCopies(ctx context.Context, own *scannedSource, from *engine.Metrics) error {
	ahead := newPrefetch(own.all, from.Reads)
	ahead.startSome(ctx, func(n int) bool { return own.copiedIn(n) != nil })
	for n, b := range own.all {
		if own.copiedIn(n) == nil {
			continue
		}
		err := c.readBatch(ctx, ahead, n, func(ctx context.Context) error {
			t, err := storage.TraceIDsOf(ctx, b)
			if err != nil {
				return err
			}
			return from.Unobserve(ctx, b, t, own.copiedIn(n))
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// readBatch has batch n read within the limits of the query.
func (c *countedSources) readBatch(ctx context.Context, of *prefetch, n int, read func(context.Context) error) error {
	b := of.batches[n]
	bytes := c.query.Bytes(b)
	expect(ctx, func() int64 { return bytes })
	if err := c.scan.plan.checkReadLimit(0, bytes); err != nil {
		return err
	}
	ctx, leave := c.scan.plan.limiter.enter(ctx, b)
	defer leave()
	return of.read(ctx, n, func() error { return read(ctx) })
}

// copiedIn returns the rows of batch n that another source has too, nil if there are none.
func (own *scannedSource) copiedIn(n int) storage.Bitmap {
	if own.copied == nil {
		return nil
	}
	return own.copied[n]
}

// readPerSource gathers a source that is to be remembered.
func (a *aggregation[A]) readPerSource(ctx context.Context, i int32, s storage.Source, own *scannedSource, concurrency int, apart *forks[A]) error {
	by, ok := a.memory.(indexCounter[A])
	if !ok {
		return a.readBatches(ctx, i, s, own, concurrency, apart)
	}
	f := apart.take()
	if ok, err := by.countByIndex(ctx, i, s, own, f.gathered); err != nil {
		return err
	} else if !ok {
		apart.put(f)
		return a.readBatches(ctx, i, s, own, concurrency, apart)
	}
	if err := a.noteWhole(ctx, i, own, f); err != nil {
		return err
	}
	if apart.put(f); f.charge(ctx) != nil { // it takes more than to count the source with others
		return engine.ErrSourceCounts
	}
	if err := a.addPerSource(ctx, i, own, apart, nil); err != nil {
		return err
	}
	a.sourceRead(i)
	return a.reportIfDue()
}

// noteWhole notes that a fork has all batches of a source.
func (a *aggregation[A]) noteWhole(ctx context.Context, i int32, own *scannedSource, f *fork[A]) error {
	counted := map[int]countedTraces{}
	for n, b := range own.batches {
		t, err := storage.TraceIDsOf(ctx, b)
		if err != nil {
			return err
		}
		counted[n] = tracesOf(t)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	own.counted = counted
	spans, traces := own.looked()
	a.seen.Spans, a.seen.Traces = a.seen.Spans+spans, a.seen.Traces+traces
	a.noteGathered(f, i)
	return nil
}
