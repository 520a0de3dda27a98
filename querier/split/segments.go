package split

import (
	"context"
	"slices"
	"time"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/crossblock/segments"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/manifest"
)

// A very large tenant has a segmented trace index. It answers two questions without being loaded: which traces
// a block shares, and where some traces are. Only the blocks in its answers become sources.

// segmentedIndex is the index of one of the query's tenants.
type segmentedIndex struct {
	index   *segments.Index   // nil if the tenant has none, or if it can no longer be read
	lacking []*manifest.Entry // the blocks that index does not cover
}

// RootMaxAge is how long a root is used before the store is checked for a newer one. Only tests change it.
var RootMaxAge = 30 * time.Second

// knownSegments is a root, or the knowledge that there is none.
type knownSegments struct {
	segmentedIndex
	checkedAt time.Time
	version   uint64 // of the manifest for which lacking was determined
}

var cachedSegments = cache.Kind[knownSegments]{Name: "trace_index_root", Size: func(k knownSegments) int64 {
	return k.index.Bytes() + 8*int64(len(k.lacking))
}}

// cachedPlaces has answers of the segmented index: for the traces that a block shares, and for those of an idList.
var cachedPlaces = cache.Kind[[]segments.Place]{Name: "trace_places", Size: func(list []segments.Place) int64 { return 32 * int64(cap(list)) }}

// inStore is implemented by snapshot.Blocks that lie in a store.
type inStore interface{ Store() backend.Store }

// readSegments sets segmented if one of the query's tenants has a segmented index.
func (f *Finder) readSegments(ctx context.Context) {
	from, ok := f.s.Blocks.(inStore)
	if !ok {
		return
	}
	all := make([]segmentedIndex, len(f.s.Manifests))
	for n, m := range f.s.Manifests {
		if segments.Possible(m.Blocks) {
			all[n] = f.readRoot(ctx, from.Store(), m)
		}
		if all[n].index == nil {
			all[n].lacking = m.Blocks
		} else {
			f.segmented = all
		}
	}
}

// readRoot returns the index of a tenant. A root that cannot be read counts as missing.
func (f *Finder) readRoot(ctx context.Context, store backend.Store, m snapshot.Manifest) segmentedIndex {
	key := cache.Key{Tenant: m.Tenant}
	k, _ := cachedSegments.Get(f.s.Cache, key)
	before := k.index
	if time.Since(k.checkedAt) >= RootMaxAge || f.s.Refreshing() {
		x, err := segments.Read(ctx, store, m.Tenant, k.index)
		if ctx.Err() == nil {
			k.checkedAt = time.Now()
		}
		if err == nil { // otherwise an old root still saves reads
			k.index = x
		}
	}
	if k.index != nil && (k.index != before || k.version != m.Version) {
		k.lacking, k.version = k.index.Lacking(m.Blocks), m.Version
	}
	cachedSegments.Put(f.s.Cache, key, k)
	return k.segmentedIndex
}

// dropIndex makes all blocks of manifest n unindexed for the rest of the query.
func (f *Finder) dropIndex(n int) { f.segmented[n] = segmentedIndex{lacking: f.s.Manifests[n].Blocks} }

// covering returns the number of the manifest whose index covers a source. It is safe for concurrent use.
func (f *Finder) covering(source int32) (n int, ok bool) {
	e := f.s.Sources[source].Entry
	if e == nil {
		return 0, false
	}
	n = f.s.ManifestOf(e)
	return n, f.segmented[n].index != nil && f.segmented[n].index.Covers(e.ID)
}

// placesKey returns the cache key of an answer of the index of manifest n.
func (f *Finder) placesKey(n int, question cache.Digest) cache.Key {
	return cache.Key{Tenant: f.s.Manifests[n].Tenant, Query: question, Inputs: cache.DigestOf(f.segmented[n].index.Contents())}
}

// sharedBy returns the places of the traces that a source shares with indexed blocks of its tenant, ordered by
// hash. ok is false if the index does not cover the source, or cannot be read. It is safe for concurrent use.
func (f *Finder) sharedBy(ctx context.Context, source int32) (places []segments.Place, ok bool) {
	n, ok := f.covering(source)
	if !ok {
		return nil, false
	}
	part, _ := f.s.Sources[source].BlockKey()
	key := f.placesKey(n, cache.DigestOf(part))
	if places, ok = cachedPlaces.Get(f.s.Cache, key); ok {
		return places, true
	}
	places, err := f.segmented[n].index.SharedBy(ctx, part.Block, part.OutOfWindow)
	if err == nil {
		cachedPlaces.Put(f.s.Cache, key, places)
	}
	return places, err == nil
}

// eachPlace calls yield for the places whose blocks are in manifest n, and makes these blocks sources.
func (f *Finder) eachPlace(n int, places []segments.Place, yield func(hash uint64, source int32)) {
	for _, p := range places {
		if e := f.s.Manifests[n].Block(p.Block); e != nil {
			yield(p.Hash, f.s.Add(e, p.OutOfWindow))
		}
	}
}

// findInSegments is findInTable for the segmented indexes. It drops an index that cannot be read.
func (f *Finder) findInSegments(ctx context.Context, hashes []uint64, yield func(hash uint64, source int32)) (ok bool, err error) {
	reading, cancel := memory.WithHalfTheTime(ctx)
	defer cancel()
	ok = true
	for n, x := range f.segmented {
		if x.index == nil {
			ok = false
		} else if places, err := x.index.Find(reading, hashes); err == nil {
			f.eachPlace(n, places, yield)
		} else {
			f.dropIndex(n)
			ok = false
		}
	}
	return ok, context.Cause(ctx)
}

// askSegments is whomToAsk with the segmented indexes.
func (f *Finder) askSegments(ctx context.Context, list []Trace) ([][]int32, error) {
	bySource := map[int32][]int32{}
	add := func(source, k int32) {
		if source != list[k].Found.Source {
			bySource[source] = append(bySource[source], k)
		}
	}
	var unknown []int32
	for k := range list {
		var known []occurrence
		if f.scope != nil {
			known = f.unindexed.of(traceindex.Hash(&list[k].ID))
		}
		for _, o := range known {
			add(o.list, int32(k))
		}
		if len(known) == 0 && (f.scope == nil || !f.scope.sources[list[k].Found.Source]) {
			unknown = append(unknown, int32(k))
		}
	}
	if len(unknown) > 0 {
		if err := f.askAbout(ctx, list, unknown, add); err != nil {
			return nil, err
		}
	}
	asks := make([][]int32, len(f.s.Sources))
	for i, traces := range bySource {
		slices.Sort(traces)
		asks[i] = slices.Compact(traces)
	}
	return asks, context.Cause(ctx)
}

// askAbout calls add for each source that may have one of the traces at some indexes of a list.
func (f *Finder) askAbout(ctx context.Context, list []Trace, traces []int32, add func(source, k int32)) error {
	s, byHash, hashes := f.s, map[uint64][]int32{}, make([]uint64, len(traces))
	for n, k := range traces {
		hashes[n] = traceindex.Hash(&list[k].ID)
		byHash[hashes[n]] = append(byHash[hashes[n]], k)
	}
	hashes, err := sortHashes(ctx, hashes)
	if err == nil {
		_, err = f.findInSegments(ctx, hashes, func(hash uint64, source int32) {
			for _, k := range byHash[hash] {
				add(source, k)
			}
		})
	}
	if err != nil {
		return err
	}
	for _, i := range s.Live() {
		for _, k := range traces {
			add(i, k)
		}
	}
	for _, x := range f.segmented {
		for _, e := range x.lacking {
			for kind, p := range [...]*manifest.Part{&e.Normal, &e.OutOfWindow} {
				for n := 0; n < len(traces) && p.Traces > 0; n++ {
					if e.MayHold(&list[traces[n]].ID, kind == 1) {
						add(s.Add(e, kind == 1), traces[n])
					}
				}
			}
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
		}
	}
	return nil
}
