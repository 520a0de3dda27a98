package querier

import (
	"bytes"
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/traceindex"
)

// startsOf is when spans of a source start.
func startsOf(b *storage.Bounds) extent { return extent{b.MinStart, b.MaxStart} }

// traceHashes returns those of the traces of a source that is read by column.
func (scan *columnScan) traceHashes(ctx context.Context, i int32, s storage.Source) (out []uint64, err error) {
	own, err := scan.open(ctx, i, s)
	if err != nil {
		return nil, err
	}
	expectTraces(ctx, s)
	out = make([]uint64, 0, scan.plan.sources[i].bounds.Traces/int(max(scan.plan.shard.Of, 1))*9/8)
	for _, b := range own.batches {
		t, err := storage.TraceIDsOf(ctx, b)
		if err != nil {
			return nil, err
		}
		if out, err = appendHashes(ctx, out, t.IDs, func(id *trace.ID, _ uint64) bool { return scan.plan.shard.Has(id) }); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// maxLocated is for how many traces of unindexed sources the filters of blocks are asked; for
// more, the IDs of all traces in the blocks are read.
const maxLocated = 1000

// blockHashes returns those of the traces of a block that are wanted.
func (scan *columnScan) blockHashes(ctx context.Context, b *block.Part, wanted func(hash uint64) bool) ([]uint64, error) {
	ids, _, err := b.TraceIDs(ctx)
	if err != nil {
		return nil, err
	}
	return appendHashes(ctx, nil, ids, func(id *trace.ID, h uint64) bool { return wanted(h) && scan.plan.shard.Has(id) })
}

// findInIndexed returns for each indexed source which traces of the unindexed ones it has, and
// maybe others. lists has the hashes of the latter, by source.
func (scan *columnScan) findInIndexed(ctx context.Context, unindexed []int32, lists [][]uint64, indexed []int32) ([][]uint64, error) {
	all := slices.Concat(lists...)
	found := make([][]uint64, len(indexed))
	if len(all) == 0 || len(indexed) == 0 {
		return found, nil
	}
	if scan.plan.split.table != nil {
		sorted, err := sortHashes(ctx, all)
		if err != nil {
			return nil, err
		}
		places, err := scan.plan.split.table.Find(ctx, sorted)
		if err == nil {
			number := make(map[int32]int, len(indexed))
			for k, i := range indexed {
				number[i] = k
			}
			for _, p := range places {
				if k, ok := number[scan.plan.split.sourceOf[p.Part]]; ok {
					found[k] = append(found[k], p.Hash)
				}
			}
			return found, nil
		}
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		scan.plan.split.table = nil // another has taken its place; what it said of blocks holds
	}
	var few []trace.ID
	some := filterOf(all)
	if len(all) <= maxLocated {
		var err error
		if few, err = scan.traceIDs(ctx, unindexed, some.has); err != nil {
			return nil, err
		}
	}
	return found, scan.plan.readSources(ctx, indexed, func(ctx context.Context, k int, s storage.Source) (err error) {
		if len(few) == 0 {
			found[k], err = scan.blockHashes(ctx, s.(*block.Part), some.has)
			return err
		}
		at, err := s.Locate(ctx, few)
		for i := range at {
			if at[i].Found {
				found[k] = append(found[k], traceindex.Hash(&few[i]))
			}
		}
		return err
	})
}

// traceIDs returns those of the traces of sources that are wanted, sorted.
func (scan *columnScan) traceIDs(ctx context.Context, list []int32, wanted func(hash uint64) bool) ([]trace.ID, error) {
	found := make([][]trace.ID, len(list))
	add := func(k int, ids []trace.ID) {
		for i := range ids {
			if wanted(traceindex.Hash(&ids[i])) && scan.plan.shard.Has(&ids[i]) {
				found[k] = append(found[k], ids[i])
			}
		}
	}
	err := scan.plan.readSources(ctx, list, func(ctx context.Context, k int, s storage.Source) error {
		if b, ok := s.(*block.Part); ok {
			ids, _, err := b.TraceIDs(ctx)
			add(k, ids)
			return err
		}
		own, err := scan.open(ctx, list[k], s)
		if err != nil {
			return err
		}
		for _, b := range own.batches {
			t, err := b.Traces(ctx)
			if err != nil {
				return err
			}
			add(k, t.IDs)
		}
		return nil
	})
	out := slices.Concat(found...)
	slices.SortFunc(out, func(a, b trace.ID) int { return bytes.Compare(a[:], b[:]) })
	return slices.Compact(out), err
}
