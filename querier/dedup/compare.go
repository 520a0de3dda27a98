package dedup

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
)

// pair is two parts that may have the same spans.
type pair struct {
	own, other *snapshot.Part
	shared     []duplicates.Shared // their common traces; see withShared
}

func (f *Finder) hasFailed(p pair) bool {
	return f.s.Sources[p.own.Source].Failed || f.s.Sources[p.other.Source].Failed
}

// compare compares pairs, and calls yield for each that could be read. Those with the same own part must be
// neighbours. If wanted is not nil it compares only those traces, and caches nothing. Otherwise it compares those of
// the query's shard.
func (f *Finder) compare(ctx context.Context, pairs []pair, wanted map[uint64]bool, yield func(Found)) error {
	if len(pairs) == 0 {
		return nil
	}
	blocks := blocksOf(pairs)
	if err := f.openRemote(ctx, blocks); err != nil {
		return err
	}
	shard := f.s.Shard
	if wanted != nil {
		shard = storage.Shard{}
	}
	report := func(p pair, found *duplicates.Copies) {
		earlier, later := inOrder(p.own, p.other)
		switch yield(Found{later, earlier, found}); {
		case wanted != nil:
		case len(p.shared) == 0: // that holds for all shards
			f.index.Put(earlier.Key, later.Key, nil)
		default:
			f.indexFor(later).Put(earlier.Key, later.Key, found)
		}
	}
	atOnce := f.pairsAtOnce(ctx, blocks)
	var sharing []pair // whose spans are still to be compared
	for len(pairs) > 0 {
		n := 1
		for n < len(pairs) && pairs[n].own == pairs[0].own {
			n++
		}
		next, err := f.withShared(ctx, pairs[:n], wanted)
		if err != nil {
			return err
		}
		for _, p := range next {
			if len(p.shared) > 0 {
				sharing = append(sharing, p)
			} else {
				report(p, nil)
			}
		}
		if pairs = pairs[n:]; len(sharing) < atOnce && len(pairs) > 0 {
			continue
		}
		for some := range slices.Chunk(sharing, atOnce) {
			if err := f.compareSpans(ctx, some, shard, report); err != nil {
				return err
			}
		}
		sharing = nil
	}
	return nil
}

// blocksOf returns the sources of the pairs that consist of two blocks.
func blocksOf(pairs []pair) (blocks []int32) {
	for _, p := range pairs {
		if !p.own.Live() && !p.other.Live() {
			blocks = append(blocks, p.own.Source, p.other.Source)
		}
	}
	slices.Sort(blocks)
	return slices.Compact(blocks)
}

// openRemote opens those of some blocks that are in a bucket, all at the same time.
func (f *Finder) openRemote(ctx context.Context, blocks []int32) error {
	return f.s.Read(ctx, blocks, func(ctx context.Context, k int, src storage.Source) (err error) {
		if !src.(*block.Part).Block().Local() {
			_, err = f.s.Open(ctx, blocks[k])
		}
		return err
	})
}

// pairsAtOnce returns how many pairs of some blocks are compared at a time. Each waits for a bucket up to four times.
func (f *Finder) pairsAtOnce(ctx context.Context, blocks []int32) int {
	if !f.s.SavesRoundTrips() || len(blocks) == 0 {
		return 1
	}
	var largest storage.Bounds
	for _, i := range blocks {
		b := &f.s.Sources[i].Bounds
		largest.Spans, largest.Traces = max(largest.Spans, b.Spans), max(largest.Traces, b.Traces)
	}
	return memory.Of(ctx).AtOnce(f.s.AtOnce(ctx, blocks), duplicates.ComparisonBytes(2*largest.Traces, 2*largest.Spans))
}

// withShared returns those of some pairs with the same own part that can be read, with their common traces.
func (f *Finder) withShared(ctx context.Context, pairs []pair, wanted map[uint64]bool) ([]pair, error) {
	if pairs = slices.DeleteFunc(slices.Clone(pairs), f.hasFailed); len(pairs) == 0 {
		return nil, nil
	}
	var own *duplicates.Hashes
	err := f.s.ReadOne(ctx, pairs[0].own.Source, func(ctx context.Context, src storage.Source) (err error) {
		own, err = f.hashesOf(ctx, pairs[0].own, src)
		return err
	})
	if err != nil || own == nil {
		return nil, err
	}
	sources := make([]int32, len(pairs))
	for k, p := range pairs {
		sources[k] = p.other.Source
	}
	err = f.s.Read(ctx, sources, func(ctx context.Context, k int, src storage.Source) error {
		p := &pairs[k]
		theirs, err := f.hashesOf(ctx, p.other, src)
		if err != nil {
			return err
		}
		earlier, later := own, theirs
		if p.own.Compare(p.other.Key) > 0 {
			earlier, later = theirs, own
		}
		p.shared = slices.DeleteFunc(earlier.In(later), func(t duplicates.Shared) bool { return wanted != nil && !wanted[later.List[t.Later]] })
		return nil
	})
	return slices.DeleteFunc(pairs, f.hasFailed), err
}

// hashesOf returns the hashes of all traces of a part, including those outside the query's shard,
// because they are cached for other queries.
func (f *Finder) hashesOf(ctx context.Context, p *snapshot.Part, src storage.Source) (*duplicates.Hashes, error) {
	return f.index.Hashes(ctx, p.Key, func(ctx context.Context) ([]uint64, error) {
		if p.Live() {
			t, err := f.s.Opened(p.Source).Batches[p.Batch].Traces(ctx)
			if err != nil {
				return nil, err
			}
			return duplicates.AppendHashes(make([]uint64, 0, len(t.IDs)), t), nil
		}
		ids, _, err := src.(*block.Part).TraceIDs(ctx)
		hashes := make([]uint64, len(ids))
		for i := range ids {
			hashes[i] = traceindex.Hash(&ids[i])
		}
		return hashes, err
	})
}

// comparison is a pair while its spans are compared.
type comparison struct {
	pair
	duplicates.Comparison
	traces []duplicates.Shared // those of shared that this shard compares
	found  *duplicates.Copies
	err    error
}

// compareSpans compares the spans of the traces that some pairs share, all at the same time. It reports the pairs that
// could be read.
func (f *Finder) compareSpans(ctx context.Context, pairs []pair, shard storage.Shard, report func(pair, *duplicates.Copies)) error {
	ctx, done := memory.Step(ctx)
	defer done()
	var list []*comparison
	var opened []int32
	defer func() { f.s.DoneWith(ctx, opened...) }()
	for _, p := range pairs {
		c := &comparison{pair: p, Comparison: duplicates.Comparison{Index: f.index, MaxSpans: f.s.MaxTraceSpans(), Shard: shard}}
		if !f.hasFailed(p) {
			opened = append(opened, p.own.Source, p.other.Source)
			if err := f.openBoth(ctx, c); err != nil {
				return err
			}
		}
		if !f.hasFailed(p) {
			list = append(list, c)
		}
	}
	step, cancel := memory.WithHalfTheTime(ctx)
	defer cancel()
	var wg sync.WaitGroup
	for _, c := range list {
		if len(c.traces) > 0 {
			wg.Go(func() { c.found, c.err = c.Run(step, c.traces) })
		}
	}
	wg.Wait()
	for _, c := range list {
		if c.err == nil {
			report(c.pair, c.found)
		} else if err := f.s.HandleError(ctx, step, c.failedSource(), c.err); err != nil {
			return err
		}
	}
	return nil
}

// failedSource returns the source that has caused err.
func (c *comparison) failedSource() int32 {
	earlier, later := inOrder(c.own, c.other)
	if side := new(duplicates.SideError); errors.As(c.err, &side) && !side.Later {
		return earlier.Source
	}
	return later.Source
}

// openBoth chooses the traces of a comparison, and opens its parts if there are any. A source may fail.
func (f *Finder) openBoth(ctx context.Context, c *comparison) (err error) {
	earlier, later := inOrder(c.own, c.other)
	if c.traces, err = f.inOwnRowGroups(ctx, later, c.shared); err != nil || len(c.traces) == 0 {
		return err
	}
	if c.Earlier, err = f.open(ctx, earlier); c.Earlier != nil {
		c.Later, err = f.open(ctx, later)
	}
	return err
}

// open opens a part for comparing. It returns nil if the source fails.
func (f *Finder) open(ctx context.Context, p *snapshot.Part) (spans *duplicates.Spans, err error) {
	err = f.s.ReadOne(ctx, p.Source, func(ctx context.Context, src storage.Source) (err error) {
		var batches []storage.Batch
		if p.Live() {
			batches = []storage.Batch{identified(f.s.Opened(p.Source).Batches[p.Batch], src)}
		} else if batches, err = src.(storage.Scanner).Batches(ctx); err != nil { // of all shards
			return err
		}
		opened, err := duplicates.Open(ctx, p.Key, f.redacted(p.Source, batches))
		if err == nil {
			spans, opened.LastStart = opened, p.Starts.To
		}
		return err
	})
	return spans, err
}
