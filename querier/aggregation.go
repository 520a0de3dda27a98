package querier

import (
	"context"
	"errors"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/engine"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/ctxsort"
)

// aggregator is what a query gathers of all spans: series, names, values.
type aggregator[A any] interface {
	// Fork returns the same with nothing gathered, for another goroutine.
	Fork() A
	// Observe takes what a batch has, of all traces or of only some. After an error it
	// may have taken a part.
	Observe(ctx context.Context, b storage.Batch, only storage.Bitmap) error
	// Bytes estimates what Observe reads of files.
	Bytes(b storage.Batch) int64
	// Reads returns what Observe may read, for storage.Prefetcher. It is safe for concurrent use.
	Reads(ctx context.Context, b storage.Batch) []storage.Field
	// MayMatch returns the traces that may matter if they have other spans elsewhere.
	MayMatch(ctx context.Context, b storage.Batch, only storage.Bitmap) (storage.Bitmap, error)
	// Merge adds what a fork has gathered, which is not used again.
	Merge(ctx context.Context, fork A) error
}

// unit is what an aggregation must have together to look at it.
type unit int

const (
	wholeTraces   unit = iota // traces are put together that lie in several sources
	distinctSpans             // single spans: those that several sources have count once
	anyFragments              // it does not matter how often a span is seen
)

// aggregation is a full scan: a query that reads all spans of a time. It goes through the
// sources, as many at a time as querier.concurrency says, and then through the traces that
// lie in several of them.
type aggregation[A aggregator[A]] struct {
	plan    *plan
	scan    *columnScan
	unit    unit
	total   A       // without what forks have
	charged int64   // memory that was charged for it
	order   []int32 // all sources that are read; run sets it if it is nil
	// fromIndex, if not nil, gathers what a source knows without being read by column. It
	// reports whether that is all.
	fromIndex func(context.Context, *source) (bool, error)
	// beforeWave, if not nil, is called with sources before they are read.
	beforeWave func(ctx context.Context, wave []int32) error

	// Guarded by progressMu: one goroutine at a time tells the client what is gathered so far.
	progressMu sync.Mutex
	progress   *progress

	forks forks[A]
	// memory, if not nil, remembers what sources contribute.
	memory sourceMemory[A]

	mu       sync.Mutex  // guards what follows, and plan.completeness.SourcesRead
	split    []candidate // fragments of traces that other sources have too
	seen     traceql.Completeness
	finished *finishedPoints // nil: no progress is wanted
}

// concurrentBatches is how many batches are read at the same time. Each has a fork, which
// takes memory.
const concurrentBatches = 8

func (a *aggregation[A]) run(ctx context.Context, within storage.TimeRange) error {
	if a.forks.from = a.total; a.order == nil {
		var err error
		if a.order, err = a.plan.withSpansIn(ctx, within, mayLack); err != nil {
			return err
		}
	}
	for _, i := range a.order {
		a.finished.sourcePending(i, &a.plan.sources[i].bounds)
	}
	for wave := range slices.Chunk(a.order, a.plan.querier.cfg.Concurrency) {
		if a.beforeWave != nil {
			if err := a.beforeWave(ctx, wave); err != nil {
				return err
			}
		}
		wave, err := a.markSplit(ctx, wave)
		if err != nil {
			return err
		}
		atOnce := a.plan.atOnce(ctx, wave)
		err = a.plan.readSomeAtOnce(ctx, wave, atOnce, func(ctx context.Context, k int, s storage.Source) error {
			return a.readSource(ctx, wave[k], s, max(1, concurrentBatches/atOnce))
		})
		if err != nil {
			return err
		}
		if err := a.mergeForks(ctx); err != nil {
			return err
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
	a.seen.Oldest, a.seen.Newest = within.Start, within.End-1 // the largest number if there is no end
	if a.unit == distinctSpans {
		return a.readFreedCopies(ctx)
	}
	return a.readSplitTraces(ctx)
}

// markSplit marks the traces in some sources that must be put together. It returns the sources that
// are left to read.
func (a *aggregation[A]) markSplit(ctx context.Context, wave []int32) ([]int32, error) {
	switch a.unit {
	case anyFragments:
		return wave, nil
	case distinctSpans:
		if err := a.scan.findCopies(ctx, wave, a.order, a.mayRecall); err != nil {
			return nil, err
		}
		left, err := a.recall(ctx, wave)
		if err != nil {
			return nil, err
		}
		return left, a.scan.skipCopies(ctx, left)
	}
	if a.memory != nil {
		err := a.scan.findCopiedTraces(ctx, wave, a.order)
		if err != nil {
			return nil, err
		}
		if wave, err = a.recall(ctx, wave); err != nil {
			return nil, err
		}
	}
	if err := a.scan.markSplitTraces(ctx, wave); err != nil {
		return nil, err
	}
	return wave, a.scan.skipCopiedTraces(ctx, wave, a.order)
}

// readSource looks at the batches of a source, so many at the same time.
func (a *aggregation[A]) readSource(ctx context.Context, i int32, s storage.Source, concurrency int) error {
	if a.plan.sources[i].failed {
		return nil // what it shares with others is not known
	}
	if a.fromIndex != nil {
		all, err := a.fromIndex(ctx, &a.plan.sources[i])
		if err != nil {
			return err
		}
		if all {
			a.sourceRead(i)
			return a.reportIfDue()
		}
	}
	own, err := a.scan.openAsStep(ctx, i, s)
	if err != nil {
		return err
	}
	if apart := a.apart(i); apart != nil {
		if err := a.readPerSource(ctx, i, s, own, concurrency, apart); !errors.Is(err, engine.ErrSourceCounts) {
			return err
		}
		a.uncount(ctx, own, apart)
	}
	return a.readBatches(ctx, i, s, own, concurrency, &a.forks)
}

// readBatches has forks gather what the batches of a source have.
func (a *aggregation[A]) readBatches(ctx context.Context, i int32, s storage.Source, own *scannedSource, concurrency int, to *forks[A]) error {
	return a.scan.steps.run(ctx, "count", s.Name(), func(ctx context.Context, step *traceql.PlanStep) error {
		expectTraces(ctx, s)
		ahead := newPrefetch(own.batches, a.total.Reads)
		ahead.start(ctx)
		g, each := errgroup.WithContext(ctx)
		g.SetLimit(concurrency)
		along := map[int]bool{} // batches that are counted with others
		far := a.countsFar(own)
		for n, b := range own.batches {
			step.Spans += int64(b.Rows())
			if far {
				if n%farBatches == 0 && n < len(own.all) {
					g.Go(func() error { return a.readFar(each, i, own, n, to) })
				}
				continue
			}
			if rest, ok := a.remainderAlong(own, n); ok {
				along[rest] = true
			} else if along[n] {
				continue
			}
			bytes := a.total.Bytes(b)
			expect(ctx, func() int64 { return bytes })
			if err := a.plan.checkReadLimit(0, bytes); err != nil {
				_ = g.Wait()
				return err
			}
			g.Go(func() error {
				if err := ahead.read(each, n, func() error { return a.readBatch(each, i, own, n, to) }); err != nil {
					return err
				}
				return a.reportIfDue()
			})
		}
		err := g.Wait()
		if to.perSource {
			err = a.addPerSource(ctx, i, own, to, err)
		}
		if err == nil {
			a.sourceRead(i)
		}
		return err
	})
}

// countSplitStep is what a plan calls it that traces are put together and counted.
const countSplitStep = "count traces of several sources"

// readSplitTraces looks at the traces that lie in several sources.
func (a *aggregation[A]) readSplitTraces(ctx context.Context) error {
	again, err := a.scan.skippedAfterAll(ctx)
	if err != nil {
		return err
	}
	a.split = append(a.split, again...)
	if err := ctxsort.Func(ctx, a.split, compareIDs); err != nil {
		return err
	}
	list := slices.DeleteFunc(a.split, func(c candidate) bool { return a.plan.excludes(&c.id) })
	list = slices.CompactFunc(list, func(a, b candidate) bool { return a.id == b.id })
	if by, ok := a.memory.(splitMemory[A]); ok {
		if list, err = by.addSplitTraces(ctx, list, a.total); err != nil {
			return err
		}
	}
	if err := a.plan.locateFragments(ctx, list); err != nil {
		return err
	}
	if len(list) == 0 {
		return nil
	}
	return a.scan.steps.run(ctx, countSplitStep, "", func(ctx context.Context, step *traceql.PlanStep) error {
		var adding sync.Mutex // guards the total
		return a.scan.assemble(ctx, list, func(ctx context.Context, b storage.Batch) error {
			expect(ctx, func() int64 { return a.total.Bytes(b) })
			adding.Lock()
			f := a.total.Fork()
			adding.Unlock()
			if err := f.Observe(ctx, b, nil); err != nil {
				return err
			}
			adding.Lock()
			defer adding.Unlock()
			step.Spans += int64(b.Rows())
			if err := a.total.Merge(ctx, f); err != nil {
				return err
			}
			_ = a.chargeTotal(ctx) // it counts anyway; after an error these traces would be joined and added again
			return nil
		})
	})
}

// sourceRead notes that a source was looked at.
func (a *aggregation[A]) sourceRead(i int32) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.plan.completeness.SourcesRead++
	a.finished.sourceRead(i)
}
