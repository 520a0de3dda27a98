package view

import (
	"context"
	"math"
	"slices"
	"sync"

	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/trace"
)

// tombstones are the deleted traces of a query's tenants. A trace that one tenant has deleted is in
// no answer over several tenants.
//
// A tombstone stays in the manifest for weeks, and must slow down only the blocks that hold its
// traces. The manifest says which tombstones the compactor has applied to a block. Any other block is
// checked once, and the result is cached. For few deleted traces the check asks the block's bloom
// filters, as a lookup by ID does. For many, it looks the block's traces up in the tombstones.
type tombstones struct {
	s      *snapshot.Snapshot
	exist  bool
	last   []uint64               // by manifest: the Seq of the last tombstone that deletes traces
	sets   func() []*deletion.Set // by manifest
	digest func() cache.Digest    // of sets

	held   map[int32]deleted // by source, once findDeleted was called for it
	inLive bool              // a live source holds a deleted trace
}

// deleted describes the deleted traces that a source holds. For a block it covers both parts.
type deleted struct {
	n      int
	digest cache.Digest
	stable uint64 // a digest that is the same in every process
}

func (d *deleted) add(id *trace.ID) {
	d.n++
	d.digest.Add(cache.DigestOf(*id))
	d.stable += traceindex.Digest(traceindex.Hash(id))
}

var (
	cachedDeleted = cache.Kind[deleted]{Name: "deleted_traces", Size: func(deleted) int64 { return 32 }}
	cachedInBatch = cache.Kind[storage.Bitmap]{Name: "deleted_in_batch", Size: func(b storage.Bitmap) int64 { return int64(8 * len(b)) }}
	cachedSets    = cache.Kind[*deletion.Set]{Name: "tombstones", Size: (*deletion.Set).Bytes}
)

func (t *tombstones) init(s *snapshot.Snapshot) {
	t.s, t.held, t.last = s, map[int32]deleted{}, make([]uint64, len(s.Manifests))
	for n, m := range s.Manifests {
		for i := len(m.Tombstones) - 1; i >= 0 && t.last[n] == 0; i-- {
			if m.Tombstones[i].Attribute == "" {
				t.last[n], t.exist = m.Tombstones[i].Seq, true
			}
		}
	}
	t.sets = sync.OnceValue(func() (sets []*deletion.Set) {
		for _, m := range s.Manifests {
			sets = append(sets, t.setOf(m))
		}
		return sets
	})
	t.digest = sync.OnceValue(func() (d cache.Digest) {
		for _, m := range s.Manifests {
			d.Add(cache.With(tombstonesDigest(m), m.Tenant))
		}
		return d
	})
}

func tombstonesDigest(m snapshot.Manifest) (d cache.Digest) {
	for i := range m.Tombstones {
		if t := &m.Tombstones[i]; t.Attribute == "" {
			d.Add(cache.With(cache.DigestOf(t.ID), t.Seq))
		}
	}
	return d
}

func (t *tombstones) setOf(m snapshot.Manifest) *deletion.Set {
	key := cache.Key{Tenant: m.Tenant, Inputs: tombstonesDigest(m)}
	set, ok := cachedSets.Get(t.s.Cache, key)
	if !ok {
		set = deletion.Deleted(storeOf(t.s), t.s.Cache, m.Tenant, m.Tombstones, 0)
		cachedSets.Put(t.s.Cache, key, set)
	}
	return set
}

// storeOf returns the store that has the runs of tombstones, or nil.
func storeOf(s *snapshot.Snapshot) backend.Store {
	if b, ok := s.Blocks.(interface{ Store() backend.Store }); ok {
		return b.Store()
	}
	return nil
}

// applied returns the Seq up to which a source lacks the traces of manifest n's tombstones.
func (t *tombstones) applied(source int32, n int) uint64 {
	if e := t.s.Sources[source].Entry; e != nil && t.s.ManifestOf(e) == n {
		return e.AppliedTombstones
	}
	return 0
}

// setsFor returns the deleted traces that a source may hold.
func (t *tombstones) setsFor(source int32) (sets []*deletion.Set) {
	for n, last := range t.last {
		if applied := t.applied(source, n); applied < last {
			sets = append(sets, t.sets()[n].After(applied))
		}
	}
	return sets
}

// count returns an upper bound on the deleted traces that a source holds.
func (t *tombstones) count(source int32) (n int) {
	for _, set := range t.setsFor(source) {
		n += set.Count()
	}
	return n
}

// mayHold reports whether a source may hold a deleted trace.
func (t *tombstones) mayHold(source int32) bool {
	if d, ok := t.held[source]; ok {
		return d.n > 0
	}
	for n, last := range t.last {
		if t.applied(source, n) < last {
			return true
		}
	}
	return false
}

// clean reports whether a source holds no deleted trace and cannot get one. A live source may get a late
// span at any time.
func (t *tombstones) clean(source int32) bool {
	_, isBlock := t.s.Sources[source].BlockKey()
	return !t.exist || isBlock && !t.mayHold(source)
}

// find returns, for each list of traces of a source, the indexes of those that are deleted, or nil.
func (t *tombstones) find(ctx context.Context, source int32, lists [][]trace.ID) ([]storage.Bitmap, error) {
	return findInAny(ctx, t.setsFor(source), lists)
}

// inlineHas returns the indexes of the traces that the manifests themselves list as deleted, or nil. It
// reads nothing.
func (t *tombstones) inlineHas(ctx context.Context, ids []trace.ID) (storage.Bitmap, error) {
	if !t.exist {
		return nil, nil
	}
	var sets []*deletion.Set
	for _, set := range t.sets() {
		sets = append(sets, set.After(math.MaxUint64))
	}
	found, err := findInAny(ctx, sets, [][]trace.ID{ids})
	if err != nil {
		return nil, err
	}
	return found[0], nil
}

func findInAny(ctx context.Context, sets []*deletion.Set, lists [][]trace.ID) ([]storage.Bitmap, error) {
	all := make([]storage.Bitmap, len(lists))
	for _, set := range sets {
		found, err := set.HasEach(ctx, lists)
		if err != nil {
			return nil, err
		}
		for n, bits := range found {
			if all[n] == nil {
				all[n] = bits
				continue
			}
			for w := range bits {
				all[n][w] |= bits[w]
			}
		}
	}
	return all, nil
}

// hides reports whether the trace ids[at] belongs to another shard, or is in deleted, which may be nil.
func (s *Set) hides(ids []trace.ID, at int, deleted storage.Bitmap) bool {
	return !s.Shard.Has(&ids[at]) || deleted != nil && deleted.Has(at)
}

// withoutHidden removes from a list the items whose traces the view hides.
func withoutHidden[T any](ctx context.Context, v View, list []T, idOf func(*T) trace.ID) ([]T, error) {
	t := &v.set.tombstones
	if t.clean(v.Source) && v.set.Shard.All() {
		return list, nil
	}
	ids := make([]trace.ID, len(list))
	for i := range list {
		ids[i] = idOf(&list[i])
	}
	deleted, err := t.find(ctx, v.Source, [][]trace.ID{ids})
	if err != nil {
		return nil, err
	}
	out := list[:0]
	for i := range list {
		if !v.set.hides(ids, i, deleted[0]) {
			out = append(out, list[i])
		}
	}
	return out, nil
}

// deletedIn returns, for each of some batches of the view's source, the traces that are deleted, or nil.
func (v View) deletedIn(ctx context.Context, batches []storage.Batch) ([]storage.Bitmap, error) {
	t, out := &v.set.tombstones, make([]storage.Bitmap, len(batches))
	if t.clean(v.Source) {
		return out, nil
	}
	part, isBlock := v.source().BlockKey()
	lists, keys := make([][]trace.ID, len(batches)), map[int]cache.Key{}
	for n, b := range batches {
		rows, err := storage.TraceIDsOf(ctx, b)
		if err != nil {
			return nil, err
		}
		if isBlock || rows.Mark != 0 {
			key := cache.Key{Tenant: v.set.Tenant, Query: t.digest(), Inputs: cache.DigestOf(rows.Mark)}
			if isBlock {
				key.Inputs = cache.With(cache.DigestOf(part.Block), [2]int{int(rows.Ordinal), len(rows.IDs)})
			}
			var cached bool
			if out[n], cached = cachedInBatch.Get(v.set.Cache, key); cached {
				continue
			}
			keys[n] = key
		}
		lists[n] = rows.IDs
	}
	found, err := t.find(ctx, v.Source, lists)
	if err != nil {
		return nil, err
	}
	for n := range found {
		if lists[n] != nil {
			out[n] = found[n]
		}
		if key, ok := keys[n]; ok {
			cachedInBatch.Put(v.set.Cache, key, found[n])
		}
	}
	return out, nil
}

// findDeleted finds out which deleted traces some sources hold.
func (s *Set) findDeleted(ctx context.Context, sources []int32) error {
	t := &s.tombstones
	if !t.exist {
		return nil
	}
	keyOf := func(i int32) (cache.Key, bool) {
		k, isBlock := s.Sources[i].BlockKey()
		return cache.Key{Tenant: s.Tenant, Query: t.digest(), Inputs: cache.DigestOf(k.Block)}, isBlock
	}
	// The names of one live source may include those of another, so all are looked at together.
	for i := 0; i < len(s.Sources) && s.Sources[i].Entry == nil; i++ {
		if !slices.Contains(sources, int32(i)) {
			sources = append(slices.Clip(sources), int32(i))
		}
	}
	var unknown []int32
	for _, i := range s.Working(sources) {
		if _, done := t.held[i]; done || !t.mayHold(i) {
			continue
		}
		if key, isBlock := keyOf(i); isBlock {
			if d, ok := cachedDeleted.Get(s.Cache, key); ok {
				t.held[i] = d
				continue
			}
		}
		unknown = append(unknown, i)
	}
	found := make([]deleted, len(unknown))
	err := s.Read(ctx, unknown, func(ctx context.Context, k int, _ storage.Source) (err error) {
		found[k], err = s.locateDeleted(ctx, unknown[k])
		return err
	})
	if err != nil {
		return err
	}
	for k, i := range unknown {
		if key, isBlock := keyOf(i); s.Sources[i].Failed {
			continue
		} else if isBlock {
			cachedDeleted.Put(s.Cache, key, found[k])
		} else if found[k].n > 0 {
			t.inLive = true
		}
		t.held[i] = found[k]
	}
	return nil
}

// locateDeleted finds all deleted traces of a source.
func (s *Set) locateDeleted(ctx context.Context, i int32) (d deleted, err error) {
	src := s.Sources[i].Handle
	var live *snapshot.Opened
	if _, isBlock := src.(*block.Part); !isBlock {
		// The batches are fixed first, so that they cannot get a late span after the question.
		if live, err = s.Open(ctx, i); err != nil {
			return d, err
		}
	}
	if ids, few := listed(s.tombstones.setsFor(i)); few {
		return locate(ctx, src, ids)
	}
	var batches []storage.Batch
	if live != nil {
		batches = live.Batches
	} else if batches, err = allBatches(ctx, src); err != nil {
		return d, err
	}
	found, err := s.View(i).deletedIn(ctx, batches)
	for n := 0; n < len(found) && err == nil; n++ {
		var rows *storage.TraceRows
		if rows, err = storage.TraceIDsOf(ctx, batches[n]); err == nil {
			for at := range found[n].Each {
				d.add(&rows.IDs[at])
			}
		}
	}
	return d, err
}

// listed returns the IDs of some sets in ascending order, if each set has few.
func listed(sets []*deletion.Set) (all []trace.ID, few bool) {
	for _, set := range sets {
		ids, ok := set.Listed()
		if !ok || len(sets) == 1 {
			return ids, ok
		}
		all = append(all, ids...)
	}
	slices.SortFunc(all, func(a, b trace.ID) int { return slices.Compare(a[:], b[:]) })
	return slices.Compact(all), true
}

// locate asks a source, or both parts of a block, for some deleted traces.
func locate(ctx context.Context, src storage.Source, ids []trace.ID) (d deleted, err error) {
	if len(ids) == 0 {
		return d, nil
	}
	for _, part := range wholeBlock(ctx, src) {
		places, err := part.Locate(ctx, ids)
		if err != nil {
			return d, err
		}
		for n, at := range places {
			if at.Found {
				d.add(&ids[n])
			}
		}
	}
	return d, nil
}

// allBatches returns the batches of a source, or of both parts of a block.
func allBatches(ctx context.Context, src storage.Source) (all []storage.Batch, err error) {
	for _, part := range wholeBlock(ctx, src) {
		scanner, ok := part.(storage.Scanner)
		if !ok {
			return nil, storage.ErrNoColumns
		}
		batches, err := scanner.Batches(ctx)
		if err != nil {
			return nil, err
		}
		all = append(all, batches...)
	}
	return all, nil
}

// wholeBlock returns both parts of the block that a source belongs to. For other sources it
// returns the source itself.
func wholeBlock(ctx context.Context, src storage.Source) []storage.Source {
	if b, ok := src.(*block.Part); ok {
		parts, _ := b.Block().Parts(ctx) // it reads nothing, and cannot fail
		return parts
	}
	return []storage.Source{src}
}
