package view

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/trace"
)

// tombstones are the deleted traces of a query's tenants. A trace that one tenant has deleted is in
// no answer over several tenants.
//
// A tombstone stays in the manifest for weeks, and must slow down only the blocks that hold its
// traces. The manifest says which tombstones the compactor has applied to a block. For the others,
// the block's bloom filters are asked once, as for a lookup by ID, and the result is cached.
type tombstones struct {
	s      *snapshot.Snapshot
	exist  bool
	all    func() map[trace.ID]bool
	sorted func() []trace.ID
	digest func() cache.Digest // of all

	held   map[int32]deleted // by source, once findDeleted was called for it
	inLive bool              // a live source holds a deleted trace
}

// deleted describes the deleted traces that a source holds. For a block it covers both parts.
type deleted struct {
	n      int
	digest cache.Digest
	stable uint64 // a digest that is the same in every process
}

var cachedDeleted = cache.Kind[deleted]{Name: "deleted_traces", Size: func(deleted) int64 { return 32 }}

func (t *tombstones) init(s *snapshot.Snapshot) {
	t.s, t.held = s, map[int32]deleted{}
	t.exist = slices.ContainsFunc(s.Manifests, func(m snapshot.Manifest) bool { return len(m.Tombstones) > 0 })
	t.all = sync.OnceValue(func() map[trace.ID]bool {
		all := map[trace.ID]bool{}
		for _, m := range s.Manifests {
			for _, stone := range m.Tombstones {
				for _, id := range stone.Traces {
					all[id] = true
				}
			}
		}
		return all
	})
	t.sorted = sync.OnceValue(func() []trace.ID {
		return slices.SortedFunc(maps.Keys(t.all()), func(a, b trace.ID) int { return bytes.Compare(a[:], b[:]) })
	})
	t.digest = sync.OnceValue(func() (d cache.Digest) {
		for id := range t.all() {
			d.Add(cache.DigestOf(id))
		}
		return d
	})
}

// mayHold reports whether a source may hold a deleted trace.
func (t *tombstones) mayHold(source int32) bool {
	if !t.exist {
		return false
	}
	if d, ok := t.held[source]; ok {
		return d.n > 0
	}
	e := t.s.Sources[source].Entry
	for n, m := range t.s.Manifests {
		if last := len(m.Tombstones) - 1; last >= 0 && (e == nil || t.s.ManifestOf(e) != n || e.AppliedTombstones < m.Tombstones[last].Seq) {
			return true
		}
	}
	return false
}

// isDeleted reports whether a tombstone names a trace.
func (t *tombstones) isDeleted(id *trace.ID) bool { return t.exist && t.all()[*id] }

// hides reports whether a trace is deleted, or belongs to another shard.
func (s *Set) hides(id *trace.ID) bool {
	return !s.Shard.Has(id) || s.tombstones.isDeleted(id)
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

// locateDeleted asks a source for all deleted traces.
func (s *Set) locateDeleted(ctx context.Context, i int32) (d deleted, err error) {
	src := s.Sources[i].Handle
	if _, isBlock := src.(*block.Part); !isBlock {
		// The batches are fixed first, so that they cannot get a late span after the question.
		if _, err := s.Open(ctx, i); err != nil {
			return d, err
		}
	}
	ids := s.tombstones.sorted()
	for _, part := range wholeBlock(ctx, src) {
		places, err := part.Locate(ctx, ids)
		if err != nil {
			return d, err
		}
		for n, at := range places {
			if at.Found {
				d.n++
				d.digest.Add(cache.DigestOf(ids[n]))
				d.stable += traceindex.Digest(traceindex.Hash(&ids[n]))
			}
		}
	}
	return d, nil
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
