package plan

import (
	"errors"
	"fmt"

	"github.com/cespare/xxhash/v2"
)

// Handover is what the lead of a query tells the shards that count its blocks.
//
// The lead is the querier that gets the query first, and the only one that asks the ingesters. If the blocks are
// too much work for it, it hands them over and goes on with the live spans. The shards count the blocks as if there
// were no live spans, and the lead counts all that those change: it hides their duplicates, and corrects or
// evaluates the traces that they continue. Live spans may therefore change at any time, but all must use the same
// blocks.
type Handover struct {
	// Work is that of the blocks, in the unit of Cost.
	Work int64
	// Versions has the version of each tenant's manifest.
	Versions []uint64
	// Newest is the start of the newest live span that is not in the future.
	Newest uint64
	// Linked lists the blocks whose span links the lead follows, because they may lead to live spans.
	Linked [][16]byte

	// TraceShards is 0 if the blocks are sharded by block. For a query on whole traces they are sharded by trace, and
	// TraceShards is the most shards for which that pays.
	TraceShards int
	// Taken lists the traces that the lead evaluates for such a query, because they have live spans.
	Taken []Taken
	// Roots replaces Taken for a query that needs only the root of each trace. The shards then count their spans
	// of those traces too.
	Roots []SharedRoot
}

// SharedRoot lists traces whose root spans have the same name and service.
type SharedRoot struct {
	Name, Service string
	Exists        bool // false for traces without a root span
	Traces        [][16]byte
}

// Taken lists the traces of a block that its shards leave out.
type Taken struct {
	Block  [16]byte
	Traces [][16]byte
}

// Digest identifies how the work is divided. A lead that is asked again may divide it differently.
func (h *Handover) Digest() uint64 {
	sum := uint64(0)
	for _, block := range h.Linked {
		sum += xxhash.Sum64(block[:])
	}
	for _, taken := range h.Taken {
		for _, id := range taken.Traces {
			sum += xxhash.Sum64(append(taken.Block[:], id[:]...))
		}
	}
	for _, root := range h.Roots {
		key := fmt.Appendf(nil, "%q %q %t", root.Name, root.Service, root.Exists)
		for _, id := range root.Traces {
			sum += xxhash.Sum64(append(key, id[:]...))
		}
	}
	return sum
}

// ErrOtherManifest refuses a shard whose querier cannot use the manifest that the lead has used.
var ErrOtherManifest = errors.New("the manifest has changed since the query began")

// ErrDifferingCopies ends a query that is sharded by block, because two sources have copies of a span that must be
// merged. The frontend shards it by trace instead, or runs it whole. It is an ErrOtherManifest, after which a frontend
// of 0.6.0 does the same.
var ErrDifferingCopies = fmt.Errorf("copies of a span lie in the blocks of several shards: %w", ErrOtherManifest)
