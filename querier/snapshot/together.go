package snapshot

import (
	"fmt"

	"github.com/cespare/xxhash/v2"
	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/manifest"
)

// CountTogether declares that one stored sum stands for some blocks of the query's range. Divide then counts them
// as the work of one block, and gives them to one shard. The shards must agree on that. Call it before Divide.
func (s *Snapshot) CountTogether(sources []int32, digest uint64) {
	if s.share.follows == nil {
		s.share.follows = map[*manifest.Entry]ulid.ULID{}
	}
	for _, i := range sources {
		s.share.follows[s.Sources[i].Entry] = s.Sources[sources[0]].Entry.ID
	}
	s.AgreeOn(fmt.Sprintf("%d blocks as %x", len(sources), digest))
}

// KeepWhole selects blocks that are not divided by row group, because a stored summary stands for all of their rows.
// Call it before Divide.
func (s *Snapshot) KeepWhole(selects func(source int32) bool) { s.share.keepWhole = selects }

// findWhole applies KeepWhole to the sources of the query. The lead and its shards must agree on the result.
func (s *Snapshot) findWhole(sources []int32) {
	if s.share.keepWhole == nil || s.share.task.RowGroupRows == 0 {
		return
	}
	s.share.whole = map[*manifest.Entry]bool{}
	digest := uint64(0)
	for _, i := range sources {
		if e := s.Sources[i].Entry; e != nil && s.share.keepWhole(i) {
			s.share.whole[e] = true
			digest += xxhash.Sum64(e.ID[:])
		}
	}
	s.AgreeOn(fmt.Sprintf("whole blocks %x", digest))
}
