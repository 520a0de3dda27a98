package split

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/trace"
)

// The trace index lacks the newest blocks and all live spans. What the newer blocks share with
// each other and with indexed blocks is cached. Live traces are compared for each query.

// classes are the working sources of a snapshot, by how their trace IDs are compared.
type classes struct {
	indexed, newer, live       []int32
	indexedDigest, newerDigest cache.Digest
}

func (f *Finder) classify() (c classes) {
	for _, i := range f.s.Working(f.s.All()) {
		switch key, isBlock := f.s.Sources[i].BlockKey(); {
		case !isBlock:
			c.live = append(c.live, i)
		case f.indexed.Has(int(i)):
			c.indexed = append(c.indexed, i)
			c.indexedDigest.Add(cache.DigestOf(key))
		default:
			c.newer = append(c.newer, i)
			c.newerDigest.Add(cache.DigestOf(key))
		}
	}
	return c
}

// compareUnindexed finds the traces of unindexed sources that another source has too.
func (f *Finder) compareUnindexed(ctx context.Context) error {
	c := f.classify()
	ofBlocks, err := f.sharedByNewer(ctx, &c)
	if err != nil {
		return err
	}
	ofLive, err := f.sharedByLive(ctx, &c)
	if err != nil {
		return err
	}
	f.unindexed = new(newOccurrences(mergeOccurrences(ofBlocks, ofLive)))
	return nil
}

// sharedByNewer returns the traces of newer blocks that another block has too, by source.
func (f *Finder) sharedByNewer(ctx context.Context, c *classes) ([]occurrence, error) {
	if len(c.newer) == 0 {
		return nil, nil
	}
	s, blocks := f.s, slices.Concat(c.newer, c.indexed)
	key := f.key(cache.With(c.indexedDigest, c.newerDigest))
	if known, ok := cachedOverlaps.Get(s.Cache, key); ok {
		sourceOf := make([]int32, len(blocks))
		for _, i := range blocks {
			part, _ := s.Sources[i].BlockKey()
			sourceOf[known.numbers[part]] = i
		}
		return renumbered(slices.Clone(known.traces.list), sourceOf), nil
	}
	complete := s.Watch()
	lists, err := f.hashesIn(ctx, c.newer, anyHash)
	if err != nil {
		return nil, err
	}
	found, err := f.lookUp(ctx, c.newer, c)
	if err != nil {
		return nil, err
	}
	list, err := inSeveralLists(ctx, narrowLongest(append(lists, found...)))
	if err != nil {
		return nil, err
	}
	known := &overlap{numbers: map[duplicates.Key]int32{}, traces: occurrences{list: slices.Clone(list)}}
	for n, i := range blocks {
		part, _ := s.Sources[i].BlockKey()
		known.numbers[part] = int32(n)
	}
	if complete() && len(known.numbers) == len(blocks) { // otherwise a block is listed twice
		cachedOverlaps.Put(s.Cache, key, known)
	}
	return renumbered(list, blocks), nil
}

// sharedByLive returns the live traces that another source has too, by source.
func (f *Finder) sharedByLive(ctx context.Context, c *classes) ([]occurrence, error) {
	lists, err := f.hashesIn(ctx, c.live, anyHash)
	if err != nil || !slices.ContainsFunc(lists, func(list []uint64) bool { return len(list) > 0 }) {
		return nil, err
	}
	var inNewer [][]uint64
	if len(c.newer) > 0 {
		if inNewer, err = f.hashesIn(ctx, c.newer, filterOf(lists...).has); err != nil {
			return nil, err
		}
	}
	inIndexed, err := f.lookUp(ctx, c.live, c)
	if err != nil {
		return nil, err
	}
	list, err := inSeveralLists(ctx, narrowLongest(slices.Concat(lists, inNewer, inIndexed)))
	return renumbered(list, slices.Concat(c.live, c.newer, c.indexed)), err
}

func anyHash(uint64) bool { return true }

// hashesIn returns, for each source, the wanted hashes of its traces in the query's shard.
func (f *Finder) hashesIn(ctx context.Context, sources []int32, wanted func(hash uint64) bool) ([][]uint64, error) {
	lists := make([][]uint64, len(sources))
	return lists, f.s.Read(ctx, sources, func(ctx context.Context, k int, _ storage.Source) error {
		return f.eachIDList(ctx, sources[k], func(_ idList, ids []trace.ID) (err error) {
			lists[k], err = f.appendHashes(ctx, lists[k], sources[k], ids, wanted)
			return err
		})
	})
}

func (f *Finder) appendHashes(ctx context.Context, out []uint64, source int32, ids []trace.ID, wanted func(hash uint64) bool) ([]uint64, error) {
	shard := f.shardOf(source)
	return appendHashes(ctx, out, ids, func(id *trace.ID, hash uint64) bool { return wanted(hash) && shard.Has(id) })
}

// shardOf returns the traces of a source that matter to the query.
func (f *Finder) shardOf(source int32) storage.Shard {
	if f.scope != nil && f.s.ByBlock() && !f.s.InManifest(source) {
		return f.s.LiveShard()
	}
	return f.s.Shard
}

// idList identifies a list of trace IDs: that of a block, of a live batch, or of a range of
// ordinals in live columns, which late spans do not change. The zero value identifies nothing.
type idList struct {
	duplicates.Key
	first, n uint32
}

// eachIDList calls yield with the trace IDs of a source, all at once or batch by batch.
func (f *Finder) eachIDList(ctx context.Context, i int32, yield func(idList, []trace.ID) error) error {
	src := &f.s.Sources[i]
	snapshot.ExpectTraces(ctx, src.Handle)
	if key, ok := src.BlockKey(); ok {
		ids, _, err := src.Handle.(*block.Part).TraceIDs(ctx)
		if err != nil {
			return err
		}
		return yield(idList{Key: key}, ids)
	}
	o, err := f.s.Open(ctx, i)
	if err != nil {
		return err
	}
	for _, b := range o.Batches {
		t, err := storage.TraceIDsOf(ctx, b)
		if err != nil {
			return err
		}
		list := idList{Mark: t.Mark}
		if t.Mark != 0 && t.Source != 0 && t.Ordinals == nil {
			list = idList{duplicates.Key{Mark: t.Source}, t.Ordinal, uint32(len(t.IDs))}
		}
		if err := yield(list, t.IDs); err != nil {
			return err
		}
	}
	return nil
}
