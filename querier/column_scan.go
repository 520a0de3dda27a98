package querier

import (
	"context"
	"slices"
	"sync"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/traceindex"
)

// columnScan reads the sources of a plan by column, in batches of whole fragments. It
// remembers what the query has opened.
type columnScan struct {
	plan  *plan
	steps planSteps

	mu      sync.Mutex
	sources map[int32]*scannedSource // by place in plan.sources

	// By source, see skipCopies and skipCopiedTraces.
	spanSets   map[int32][]spanSet
	allSets    []*spanSet // the same, in the order of the sources
	copied     map[int32][]copiedFrom
	fullCopies map[whollyCopied]firstCopy
	noted      map[int32]int // of copied, how many are in fullCopies

	recalled map[int32]*recalledSource // by source, if it is remembered what it contributes
}

// scannedSource is what a query knows of a source.
type scannedSource struct {
	batches []storage.Batch       // as the reader sees them
	all     []storage.Batch       // the same, whole
	split   []storage.Bitmap      // by batch: traces that another source has too; nil: none
	places  map[uint32]batchTrace // by ordinal, of traces whose ordinals do not follow each other
	ranges  []ordinalRange        // of other batches, sorted

	// Of queries that count single spans. Batches behind those of all have some rows of them.
	copied     []storage.Bitmap       // by batch: rows that another source has too
	skipped    []storage.Bitmap       // by batch: their traces
	remainders map[int]batchRemainder // by batch, if their traces have other spans too
	counted    map[int]countedTraces  // by batch

	// Of queries on whole traces that remember the source: its split traces that may matter.
	candidates []candidate

	// Of searches.
	matches [][]uint32 // by batch: traces that match, or may match with other fragments
	matched bool       // matches is complete
}

// newColumnScan returns a columnScan of a plan. explain has it note its steps.
func newColumnScan(p *plan, explain bool) *columnScan {
	return &columnScan{plan: p, sources: map[int32]*scannedSource{}, steps: planSteps{wanted: explain, hideBytes: p.reader != nil}}
}

func (scan *columnScan) opened(i int32) *scannedSource {
	scan.mu.Lock()
	defer scan.mu.Unlock()
	return scan.sources[i]
}

// open returns the batches of source i. They are the same throughout the query, also
// where a source grows meanwhile.
func (scan *columnScan) open(ctx context.Context, i int32, s storage.Source) (*scannedSource, error) {
	if own := scan.opened(i); own != nil {
		return own, nil
	}
	by, ok := s.(storage.Scanner)
	if !ok {
		return nil, storage.ErrNoColumns
	}
	expectOf(ctx, s, func(e storage.Estimator) int64 {
		batches, _ := e.TableBytes(ctx)
		return batches
	})
	batches, err := by.Batches(ctx)
	if err == nil && !scan.plan.shard.All() {
		batches, err = inShard(ctx, batches, &scan.plan.shard)
	}
	if err != nil {
		return nil, err
	}
	own := &scannedSource{batches: scan.plan.reader.Batches(batches), all: batches, matches: make([][]uint32, len(batches))}
	if b, ok := s.(*block.Part); ok {
		scan.plan.held.opened(b, own)
	}
	scan.mu.Lock()
	defer scan.mu.Unlock()
	scan.sources[i] = own
	return own, nil
}

// openAsStep is open as a step of its own, if it reads.
func (scan *columnScan) openAsStep(ctx context.Context, i int32, s storage.Source) (own *scannedSource, err error) {
	if own = scan.opened(i); own != nil {
		return own, nil
	}
	err = scan.steps.run(ctx, "read index", s.Name(), func(ctx context.Context, _ *traceql.PlanStep) error {
		own, err = scan.open(ctx, i, s)
		return err
	})
	return own, err
}

// inShard returns the batches that have traces of a shard. Blocks are sorted by ID, so of
// large ones most are left out.
func inShard(ctx context.Context, all []storage.Batch, shard *storage.Shard) (some []storage.Batch, err error) {
	for _, b := range all {
		t, err := storage.TraceIDsOf(ctx, b)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(t.IDs, func(id trace.ID) bool { return shard.Has(&id) }) {
			some = append(some, b)
		}
	}
	return some, nil
}

// far reports whether the source is in another process.
func (own *scannedSource) far() bool {
	return slices.ContainsFunc(own.all, func(b storage.Batch) bool { _, ok := b.(storage.Evaluator); return ok })
}

// splitIn returns the traces of batch n that another source has too, nil if there are
// none.
func (own *scannedSource) splitIn(n int) storage.Bitmap {
	if own.split == nil {
		return nil
	}
	return own.split[n]
}

// skippedIn returns the traces of batch n that have copies, nil if there are none.
func (own *scannedSource) skippedIn(n int) storage.Bitmap {
	if n >= len(own.skipped) {
		return nil
	}
	return own.skipped[n]
}

// wholeIn returns the traces of batch n that are looked at where they lie: those that no other
// source has, or has copies of, but those that are in no answer; nil if that is all.
func (scan *columnScan) wholeIn(ctx context.Context, own *scannedSource, n int) (storage.Bitmap, error) {
	split, skipped := own.splitIn(n), own.skippedIn(n)
	if split == nil && skipped == nil && !scan.plan.excludesAny() {
		return nil, nil
	}
	t, err := storage.TraceIDsOf(ctx, own.batches[n])
	if err != nil {
		return nil, err
	}
	whole := storage.NewBitmap(len(t.IDs))
	whole.SetRange(0, len(t.IDs))
	for i := range split {
		whole[i] &^= split[i]
	}
	for i := range skipped {
		whole[i] &^= skipped[i]
	}
	if scan.plan.excludesAny() {
		for i := range t.IDs {
			if scan.plan.excludes(&t.IDs[i]) {
				whole[i>>6] &^= 1 << (i & 63)
			}
		}
	}
	return whole, nil
}

// markSplitTraces marks the traces in the sources of wave that another source has too,
// wherever it is and however long the trace was silent. For that it compares the IDs of
// all traces of the tenant; what blocks share is remembered.
func (scan *columnScan) markSplitTraces(ctx context.Context, wave []int32) error {
	if scan.plan.split == nil || scan.plan.split.unindexed == nil {
		if err := scan.plan.compareBlocks(ctx); err != nil {
			return err
		}
		if err := scan.compareUnindexed(ctx); err != nil {
			return err
		}
	}
	return scan.mark(ctx, wave, scan.plan.split.has)
}

// mark notes in the sources of a list which traces are split.
func (scan *columnScan) mark(ctx context.Context, list []int32, split func(hash uint64) bool) error {
	return scan.plan.readSources(ctx, list, func(ctx context.Context, k int, s storage.Source) error {
		own, err := scan.open(ctx, list[k], s)
		if err != nil {
			return err
		}
		expectTraces(ctx, s)
		for n, b := range own.batches {
			t, err := storage.TraceIDsOf(ctx, b)
			if err != nil {
				return err
			}
			for at := range t.IDs {
				if at%storage.StepsPerCheck == 0 && ctx.Err() != nil {
					return ctx.Err()
				}
				if !split(traceindex.Hash(&t.IDs[at])) {
					continue
				}
				if own.split == nil {
					own.split = make([]storage.Bitmap, len(own.batches))
				}
				if own.split[n] == nil {
					own.split[n] = storage.NewBitmap(len(t.IDs))
				}
				own.split[n].Set(at)
			}
		}
		return nil
	})
}
