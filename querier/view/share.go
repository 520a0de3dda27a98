package view

import (
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
)

// OfAllShards returns the view with the live traces that other shards count, in a query that is sharded by
// block. It needs Snapshot.OpenLiveWhole.
func (v View) OfAllShards() View {
	v.ofAllShards = true
	return v
}

// Shard returns the traces that the view keeps of a live source in a query that is sharded by block. For any
// other view it returns the zero Shard.
func (v View) Shard() storage.Shard {
	if v.ofAllShards || !v.set.ByBlock() || v.source().Entry != nil {
		return storage.Shard{}
	}
	return v.set.LiveShard()
}

// WithShard adds View.Shard, or the view's run of row groups, to a digest. It does not change the digest of a
// whole block, so a querier can use its cached results with any number of shards.
func (v View) WithShard(d cache.Digest) cache.Digest {
	if shard := v.Shard(); !shard.All() {
		return cache.With(d, shard)
	}
	if run := v.set.RowGroupsOf(v.Source); !run.All() {
		return cache.With(cache.With(d, "row groups"), run)
	}
	return d
}

// isUndivided reports whether no other shard counts a part of the view's block.
func (v View) isUndivided() bool { return v.set.Shard.All() && v.set.RowGroupsOf(v.Source).All() }

// OwnRemovedIn is RemovedIn without the rollups that other shards count. They have no trace IDs, so in a query
// that is sharded by trace the first shard counts them all.
func (s *Set) OwnRemovedIn(t storage.TimeRange) []Removed {
	return slices.DeleteFunc(s.RemovedIn(t), func(r Removed) bool { return s.Shard.N > 0 || !s.OwnsBlock(r.entry) })
}
