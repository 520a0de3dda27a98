package split

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/base/memory"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/crossblock/segments"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/manifest"
)

// A very large tenant has a segmented trace index. Its split traces may not fit into memory, so Locate looks
// each trace up, and makes only the blocks that have one sources.

// segmentsMaxAge is how long a root is used before the store is checked for a newer one.
const segmentsMaxAge = 30 * time.Second

// knownSegments is a root, or the knowledge that there is none.
type knownSegments struct {
	index     *segments.Index
	checkedAt time.Time
	// lacking has the blocks of one version of the manifest that the index does not cover.
	lacking []*manifest.Entry
	version uint64
}

var cachedSegments = cache.Kind[knownSegments]{Name: "trace_index_root", Size: func(k knownSegments) int64 {
	return k.index.Bytes() + 8*int64(len(k.lacking))
}}

// inStore is implemented by snapshot.Blocks that lie in a store.
type inStore interface{ Store() backend.Store }

// readSegments looks for the tenant's segmented index. A root that cannot be read counts as missing.
func (f *Finder) readSegments(ctx context.Context) {
	s := f.s
	from, ok := s.Blocks.(inStore)
	if !ok || len(s.Manifests) != 1 || !segments.Possible(s.Entries) {
		return
	}
	key := cache.Key{Tenant: s.Tenant}
	k, _ := cachedSegments.Get(s.Cache, key)
	before := k.index
	if time.Since(k.checkedAt) >= segmentsMaxAge {
		x, err := segments.Read(ctx, from.Store(), s.Tenant, k.index)
		if ctx.Err() != nil {
			return
		} else if k.checkedAt = time.Now(); err == nil { // otherwise an old root still saves reads
			k.index = x
		}
	}
	if version := s.Manifests[0].Version; k.index != nil && (k.index != before || k.version != version) {
		k.lacking, k.version = k.index.Lacking(s.Entries), version
	}
	cachedSegments.Put(s.Cache, key, k)
	f.segments, f.lacking = k.index, k.lacking
}

// sourceAt returns the source of a place, and adds it if necessary. ok is false if the block is not in the
// manifest.
func (f *Finder) sourceAt(p segments.Place) (source int32, ok bool) {
	e := f.s.Manifests[0].Block(p.Block)
	if e == nil {
		return 0, false
	}
	return f.s.Add(e, p.OutOfWindow), true
}

// findInSegments is findInTable for the segmented index.
func (f *Finder) findInSegments(ctx context.Context, hashes []uint64, yield func(hash uint64, source int32)) (ok bool, err error) {
	reading, cancel := memory.WithHalfTheTime(ctx)
	defer cancel()
	places, err := f.segments.Find(reading, hashes)
	if err != nil {
		f.segments = nil
		return false, context.Cause(ctx)
	}
	for _, p := range places {
		if i, ok := f.sourceAt(p); ok {
			yield(p.Hash, i)
		}
	}
	return true, nil
}

// askSegments is whomToAsk with the segmented index. ok is false if the index can no longer be read.
func (f *Finder) askSegments(ctx context.Context, list []Trace) (asks [][]int32, ok bool, err error) {
	s, byHash, hashes := f.s, map[uint64][]int32{}, make([]uint64, len(list))
	for k := range list {
		hashes[k] = traceindex.Hash(&list[k].ID)
		byHash[hashes[k]] = append(byHash[hashes[k]], int32(k))
	}
	if hashes, err = sortHashes(ctx, hashes); err != nil {
		return nil, false, err
	}
	bySource := map[int32][]int32{}
	add := func(source int32, k int32) {
		if source != list[k].Found.Source {
			bySource[source] = append(bySource[source], k)
		}
	}
	ok, err = f.findInSegments(ctx, hashes, func(hash uint64, source int32) {
		for _, k := range byHash[hash] {
			add(source, k)
		}
	})
	if !ok {
		return nil, false, err
	}
	for i := int32(0); int(i) < len(s.Sources) && s.Sources[i].Entry == nil; i++ { // the live sources come first
		for k := range list {
			add(i, int32(k))
		}
	}
	for _, e := range f.lacking {
		for kind, p := range [...]*manifest.Part{&e.Normal, &e.OutOfWindow} {
			for k := 0; k < len(list) && p.Traces > 0; k++ {
				if e.MayHold(&list[k].ID, kind == 1) {
					add(s.Add(e, kind == 1), int32(k))
				}
			}
		}
		if ctx.Err() != nil {
			return nil, false, context.Cause(ctx)
		}
	}
	asks = make([][]int32, len(s.Sources))
	for i, traces := range bySource {
		slices.Sort(traces)
		asks[i] = slices.Compact(traces)
	}
	return asks, true, nil
}

func (f *Finder) segmentsFit() bool {
	return f.segments != nil && f.segments.FitsInMemory()
}

// loadSegments makes the split traces of the segmented index the index of FindAll, if they are few enough.
func (f *Finder) loadSegments(ctx context.Context) (ok bool, err error) {
	s, x := f.s, f.segments
	if !f.segmentsFit() {
		return false, nil
	}
	covered, digest := []*manifest.Entry(nil), cache.DigestOf("segments")
	for _, e := range s.Entries {
		if x.Covers(e.ID) {
			covered = append(covered, e)
			digest.Add(cache.DigestOf(e.ID))
		}
	}
	key := cache.Key{Tenant: s.Tenant, Inputs: digest}
	o, ok := cachedOverlaps.Get(s.Cache, key)
	if !ok {
		reading, cancel := memory.WithHalfTheTime(ctx)
		defer cancel()
		places, err := x.AllShared(reading)
		if err != nil {
			return false, context.Cause(ctx)
		}
		o = &overlap{numbers: map[duplicates.Key]int32{}}
		for n, e := range covered {
			o.numbers[duplicates.Key{Block: e.ID}], o.numbers[duplicates.Key{Block: e.ID, OutOfWindow: true}] = int32(2*n), int32(2*n+1)
		}
		list := make([]occurrence, 0, len(places))
		for _, p := range places {
			if n, ok := o.numbers[duplicates.Key{Block: p.Block, OutOfWindow: p.OutOfWindow}]; ok {
				list = append(list, occurrence{p.Hash, n})
			}
		}
		if err := sortOccurrences(ctx, list); err != nil {
			return false, err
		}
		o.setTraces(keepRepeated(list))
		cachedOverlaps.Put(s.Cache, key, o)
	}
	f.use(o, allBits)
	return true, nil
}

// setTraces completes an overlap, given the sorted occurrences of its split traces.
func (o *overlap) setTraces(list []occurrence) {
	o.traces = newOccurrences(list)
	o.overlaps = sync.OnceValue(func() []traceindex.Overlap { return traceindex.OverlapsOf(o.traces.each) })
}
