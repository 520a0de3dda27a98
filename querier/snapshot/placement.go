package snapshot

import (
	"encoding/binary"
	"slices"

	"github.com/cespare/xxhash/v2"
	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/manifest"
)

// Blocks are placed on shards by rendezvous hashing with bounded loads. A block therefore stays with its
// querier, and so with its cached results, when the time range or the other queriers change. The bound matters
// only for queries of few blocks, which hashing alone would spread unevenly.
//
// Queriers of different releases share queries, so a change of this placement needs a new field in plan.Task.

// place returns the shard of each block. blocks must be sorted, oldest first, so that a new block does not
// displace older ones.
func place(blocks []*manifest.Entry, seeds []uint64) map[ulid.ULID]uint32 {
	rows := (*manifest.Entry).Rows
	total := uint64(0)
	for _, e := range blocks {
		total += rows(e)
	}
	most := total / uint64(len(seeds)) * 5 / 4
	placed, loads := make(map[ulid.ULID]uint32, len(blocks)), make([]uint64, len(seeds))
	for _, e := range blocks {
		least := slices.Min(loads)
		n := preferred(e.ID, seeds, func(n int) bool { return loads[n] == least || loads[n]+rows(e) <= most })
		placed[e.ID], loads[n] = n, loads[n]+rows(e)
	}
	return placed
}

// preferred returns the shard that ranks highest for a block, among those that have room. A nil hasRoom
// allows all.
func preferred(id ulid.ULID, seeds []uint64, hasRoom func(shard int) bool) (shard uint32) {
	var key [len(id) + 8]byte
	copy(key[:], id[:])
	best := uint64(0)
	for n, seed := range seeds {
		binary.LittleEndian.PutUint64(key[len(id):], seed)
		if rank := xxhash.Sum64(key[:]); rank >= best && (hasRoom == nil || hasRoom(n)) {
			shard, best = uint32(n), rank
		}
	}
	return shard
}
