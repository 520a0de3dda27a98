package snapshot

import (
	"fmt"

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
