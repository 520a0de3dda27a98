package split

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/crossblock/segments"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/trace"
)

// This file finds the split traces of a scope that involve live spans, or blocks that the index lacks.

const (
	// idBytes is what reading a trace ID of a block costs.
	idBytes = 16
	// lookupBytes is the memory of a trace while it is looked up.
	lookupBytes = 32
	// nearby is how far from a source its traces are searched if the index cannot be used.
	nearby = 10 * time.Minute
)

// unindexedSources returns the live sources and the blocks that the indexes lack. wanted selects the blocks, and
// may be nil.
func (f *Finder) unindexedSources(wanted func(source int32) bool) []int32 {
	sources := f.s.Live()
	for _, x := range f.segmented {
		for _, e := range x.lacking {
			for kind, p := range [...]*manifest.Part{&e.Normal, &e.OutOfWindow} {
				if p.Traces > 0 && e.MayHoldOf(f.s.Shard) {
					if i := f.s.Add(e, kind == 1); wanted == nil || wanted(i) {
						sources = append(sources, i)
					}
				}
			}
		}
	}
	return f.s.Working(sources)
}

// addUnindexed completes the traces of the new sources of a scope. addShared has succeeded for the listed ones.
func (f *Finder) addUnindexed(ctx context.Context, listed, unlisted []int32, wanted func(source int32) bool) error {
	all, isListed := slices.Concat(listed, unlisted), setOf(listed)
	asked, compared := unlisted, all
	outside := slices.DeleteFunc(f.unindexedSources(wanted), func(i int32) bool { return f.scope.sources[i] })
	if len(f.segmented) > 1 { // the index of one tenant does not list what a block shares with another
		asked = all
	} else if f.lookUpIsCheaper(outside, listed) {
		asked, compared = slices.Concat(unlisted, outside), unlisted
	}
	var near []int32
	for n := range f.segmented {
		others := slices.DeleteFunc(slices.Clone(asked), func(i int32) bool { return isListed[i] && f.s.ManifestOf(f.s.Sources[i].Entry) == n })
		failure, err := f.lookUpSources(ctx, n, others)
		if err != nil {
			return err
		} else if failure == nil {
			continue
		}
		compared = all
		if others = slices.DeleteFunc(others, func(i int32) bool { return !f.scope.sources[i] }); len(others) > 0 {
			near = append(near, f.doWithoutIndex(ctx, n, others, failure)...)
		}
	}
	return f.compare(ctx, compared, slices.Concat(f.unindexedSources(wanted), near), func(list []occurrence) error {
		f.scope.pending = append(f.scope.pending, list...)
		return f.settleIfLarge(ctx)
	})
}

func (f *Finder) isUnindexed(source int32) bool {
	_, covered := f.covering(source)
	return !covered
}

// lookUpIsCheaper reports whether looking up the traces of some unindexed sources reads less than the trace IDs
// of some blocks.
func (f *Finder) lookUpIsCheaper(unindexed, blocks []int32) bool {
	cost := int64(0)
	for pass := range f.passes(unindexed, lookupBytes) {
		for _, x := range f.segmented {
			if x.index != nil {
				cost += x.index.FindBytes(f.tracesIn(pass))
			}
		}
	}
	return cost < f.idBytesOf(blocks)
}

// idBytesOf returns the size of the trace IDs of the blocks among some sources.
func (f *Finder) idBytesOf(sources []int32) (n int64) {
	for _, i := range sources {
		if f.s.InManifest(i) {
			n += idBytes * int64(f.s.Sources[i].Bounds.Traces)
		}
	}
	return n
}

// doWithoutIndex is called if the traces of some sources cannot be looked up in the index of manifest n. If the
// query can afford it, all blocks of the tenant become unindexed. Otherwise the answer says what it lacks, and
// doWithoutIndex returns the blocks to search instead. They include all that may have duplicates.
func (f *Finder) doWithoutIndex(ctx context.Context, n int, sources []int32, failure error) (near []int32) {
	allowed, _ := f.s.MayRead()
	if !errors.Is(failure, storage.ErrNoTime) && ctx.Err() == nil && idBytes*int64(f.segmented[n].index.Traces()) <= allowed/2 {
		f.dropIndex(n)
		return nil
	}
	f.s.NameMissing(storage.Failure("trace index", fmt.Errorf("%w; traces that paused for more than %.0f minutes may be evaluated in parts", failure, nearby.Minutes())))
	return f.s.AddAround(sources, nearby, nearby)
}

// tracesIn estimates how many traces of some sources matter to the query.
func (f *Finder) tracesIn(sources []int32) (n int) {
	for _, i := range sources {
		n += f.s.Sources[i].Bounds.Traces/int(max(f.shardOf(i).Of, 1)) + 1
	}
	return n
}

// passes divides sources into groups whose traces fit into memory together, at some bytes each. A group takes up
// to 128 bytes for each fragment of a full scope, which is 256 MiB.
func (f *Finder) passes(sources []int32, each int) iter.Seq[[]int32] {
	return func(yield func([]int32) bool) {
		for rest, most := sources, 128/each*f.fullAt(); len(rest) > 0; {
			n, traces := 1, f.tracesIn(rest[:1])
			for ; n < len(rest) && traces+f.tracesIn(rest[n:n+1]) <= most; n++ {
				traces += f.tracesIn(rest[n : n+1])
			}
			if !yield(rest[:n:n]) {
				return
			}
			rest = rest[n:]
		}
	}
}

// eachHashes is eachIDList for the sorted hashes of the traces that matter to the query.
func (f *Finder) eachHashes(ctx context.Context, source int32, yield func(idList, []uint64) error) error {
	return f.eachIDList(ctx, source, func(list idList, ids []trace.ID) error {
		hashes, err := f.appendHashes(ctx, nil, source, ids, anyHash)
		if err == nil {
			hashes, err = sortHashes(ctx, hashes)
		}
		if err != nil {
			return err
		}
		return yield(list, hashes)
	})
}

// placesOf returns the places of some traces. Both lists are ordered by hash.
func placesOf(places []segments.Place, hashes []uint64) (out []segments.Place) {
	for _, hash := range hashes {
		at, _ := slices.BinarySearchFunc(places, hash, func(p segments.Place, h uint64) int { return cmp.Compare(p.Hash, h) })
		for places = places[at:]; len(places) > 0 && places[0].Hash == hash; places = places[1:] {
			out = append(out, places[0])
		}
	}
	return out
}

// lookUpSources looks the traces of some sources up in the index of manifest n, and adds those that have a fragment
// in the scope. failure says why that was not possible.
func (f *Finder) lookUpSources(ctx context.Context, n int, sources []int32) (failure, err error) {
	if f.segmented[n].index == nil {
		return nil, nil
	}
	for pass := range f.passes(sources, lookupBytes) {
		if failure, err = f.lookUpPass(ctx, n, pass); failure != nil || err != nil {
			break
		}
	}
	return failure, err
}

// lookup is a list of traces of a source, with their places in an index.
type lookup struct {
	source int32
	list   idList
	hashes []uint64 // nil if places is from the cache
	places []segments.Place
}

func (f *Finder) lookUpPass(ctx context.Context, n int, sources []int32) (failure, err error) {
	s, x := f.s, f.segmented[n].index
	ctx, done := memory.Step(ctx)
	defer done()
	if err := memory.Of(ctx).Charge(lookupBytes * int64(f.tracesIn(sources))); err != nil {
		return nil, err
	}
	keyOf := func(source int32, list idList) cache.Key {
		return f.placesKey(n, cache.With(cache.DigestOf(list), f.shardOf(source)))
	}
	var mu sync.Mutex // guards all and hashes
	var all []lookup
	var hashes []uint64
	add := func(source int32, list idList, own []uint64) (cached bool) {
		places, cached := cachedPlaces.Get(s.Cache, keyOf(source, list))
		if cached {
			own = nil
		}
		mu.Lock()
		defer mu.Unlock()
		all, hashes = append(all, lookup{source, list, own, places}), append(hashes, own...)
		return cached
	}
	err = s.Read(ctx, sources, func(ctx context.Context, k int, _ storage.Source) error {
		if part, isBlock := s.Sources[sources[k]].BlockKey(); isBlock && add(sources[k], idList{Key: part}, nil) {
			return nil
		}
		return f.eachHashes(ctx, sources[k], func(list idList, own []uint64) error {
			add(sources[k], list, own)
			return nil
		})
	})
	if err != nil {
		return nil, err
	}
	found, failure, err := f.findWithinLimits(ctx, x, hashes)
	if failure != nil || err != nil {
		return failure, err
	}
	for _, l := range all {
		if l.hashes != nil {
			if l.places = placesOf(found, l.hashes); l.list != (idList{}) {
				cachedPlaces.Put(s.Cache, keyOf(l.source, l.list), l.places)
			}
		}
		var list []occurrence
		f.eachPlace(n, l.places, func(hash uint64, source int32) {
			list = append(list, occurrence{hash, source}, occurrence{hash, l.source})
		})
		f.scope.pending = append(f.scope.pending, keepTraces(list, f.scope.sources)...)
		if err := f.settleIfLarge(ctx); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// findWithinLimits looks up some hashes, unless that takes more than half of what the query has left to read or
// of its time. failure says why there is no result.
func (f *Finder) findWithinLimits(ctx context.Context, x *segments.Index, hashes []uint64) (places []segments.Place, failure, err error) {
	if hashes, err = sortHashes(ctx, hashes); err != nil || len(hashes) == 0 {
		return nil, nil, err
	}
	if allowed, key := f.s.MayRead(); x.FindBytes(len(hashes)) > allowed/2 {
		return nil, fmt.Errorf("the lookups would read more than %s allows", key), nil
	}
	reading, cancel := memory.WithHalfTheTime(ctx)
	defer cancel()
	switch places, err = x.Find(reading, hashes); {
	case ctx.Err() != nil:
		return nil, nil, context.Cause(ctx)
	case err == nil:
		return places, nil, nil
	case reading.Err() != nil:
		return nil, storage.ErrNoTime, nil
	}
	return nil, err, nil
}
