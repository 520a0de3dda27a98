package split

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/trace"
)

// lookups records which indexed blocks have traces of unindexed sources. Most live batches are
// still there at the next query, which then looks up only the new ones. It is immutable.
type lookups struct {
	lists  map[idList]bool             // whose traces were looked up
	found  map[duplicates.Key][]uint64 // by block: the hashes of those that it has, and maybe of others
	hashes int                         // in found
}

var cachedLookups = cache.Kind[*lookups]{Name: "trace_lookups", Size: func(l *lookups) int64 {
	return int64(8*l.hashes + 64*len(l.lists) + 80*len(l.found))
}}

// Past these sizes, earlier lookups are dropped and done again when they are needed.
const (
	maxLookedUpHashes = 256 << 10
	maxLookedUpLists  = 16 << 10
)

// with returns the lookups of l and of more together.
func (l *lookups) with(more *lookups) *lookups {
	if l.hashes+more.hashes > maxLookedUpHashes || len(l.lists)+len(more.lists) > maxLookedUpLists {
		return more
	}
	maps.Copy(more.lists, l.lists)
	for k, list := range l.found {
		more.found[k] = slices.Concat(list, more.found[k])
	}
	more.hashes += l.hashes
	return more
}

// lookUp returns, for each indexed source, the traces of some unindexed sources that it has, and
// maybe others.
func (f *Finder) lookUp(ctx context.Context, unindexed []int32, c *classes) ([][]uint64, error) {
	key := f.key(c.indexedDigest)
	known, ok := cachedLookups.Get(f.s.Cache, key)
	if !ok {
		known = new(lookups)
	}
	var mu sync.Mutex // guards more.lists
	more, hashes := &lookups{lists: map[idList]bool{}, found: map[duplicates.Key][]uint64{}}, make([][]uint64, len(unindexed))
	err := f.s.Read(ctx, unindexed, func(ctx context.Context, k int, _ storage.Source) error {
		return f.eachIDList(ctx, unindexed[k], func(list idList, ids []trace.ID) (err error) {
			if list != (idList{}) && known.lists[list] {
				return nil
			}
			hashes[k], err = f.appendHashes(ctx, hashes[k], unindexed[k], ids, anyHash)
			mu.Lock()
			defer mu.Unlock()
			more.lists[list] = true
			return err
		})
	})
	if err != nil {
		return nil, err
	}
	out, err := f.findInIndexed(ctx, unindexed, slices.Concat(hashes...), c.indexed)
	if err != nil {
		return nil, err
	}
	for k, i := range c.indexed {
		part, _ := f.s.Sources[i].BlockKey()
		if len(out[k]) > 0 {
			more.found[part], more.hashes = out[k], more.hashes+len(out[k])
		}
		out[k] = slices.Concat(out[k], known.found[part])
	}
	if len(more.lists) > 0 && f.s.Failures() == 0 { // a source that failed earlier would be missing too
		cachedLookups.Put(f.s.Cache, key, known.with(more))
	}
	return out, nil
}

// maxFiltered is the number of traces up to which the bloom filters of blocks are asked. For
// more, the blocks' lists of trace IDs are read.
const maxFiltered = 1000

// findInIndexed is lookUp without the cache, for the traces with the given hashes.
func (f *Finder) findInIndexed(ctx context.Context, unindexed []int32, hashes []uint64, indexed []int32) ([][]uint64, error) {
	found := make([][]uint64, len(indexed))
	if len(hashes) == 0 || len(indexed) == 0 {
		return found, nil
	}
	hashes, err := sortHashes(ctx, hashes)
	if err != nil {
		return nil, err
	}
	ok, err := f.findInTable(ctx, hashes, func(hash uint64, source int32) {
		if k, ok := slices.BinarySearch(indexed, source); ok {
			found[k] = append(found[k], hash)
		}
	})
	if ok || err != nil {
		return found, err
	}
	wanted := filterOf(hashes)
	if len(hashes) > maxFiltered {
		return f.hashesIn(ctx, indexed, wanted.has)
	}
	ids, err := f.traceIDs(ctx, unindexed, wanted.has)
	if err != nil {
		return nil, err
	}
	return found, f.s.Read(ctx, indexed, func(ctx context.Context, k int, src storage.Source) error {
		at, err := src.Locate(ctx, ids)
		for i := range at {
			if at[i].Found {
				found[k] = append(found[k], traceindex.Hash(&ids[i]))
			}
		}
		return err
	})
}

// traceIDs returns the sorted IDs of the wanted traces of some sources.
func (f *Finder) traceIDs(ctx context.Context, sources []int32, wanted func(hash uint64) bool) ([]trace.ID, error) {
	found := make([][]trace.ID, len(sources))
	err := f.s.Read(ctx, sources, func(ctx context.Context, k int, _ storage.Source) error {
		return f.eachIDList(ctx, sources[k], func(_ idList, ids []trace.ID) error {
			for i := range ids {
				if wanted(traceindex.Hash(&ids[i])) && f.s.Shard.Has(&ids[i]) {
					found[k] = append(found[k], ids[i])
				}
			}
			return nil
		})
	})
	out := slices.Concat(found...)
	slices.SortFunc(out, func(a, b trace.ID) int { return bytes.Compare(a[:], b[:]) })
	return slices.Compact(out), err
}
