package storage

import (
	"encoding/binary"
	"math/bits"

	"github.com/clewtrace/clew/storage/trace"
)

// Shard is one of several equal parts into which a query divides all traces: part N of Of, counted from 0.
// The zero value contains every trace.
//
// Shards are ranges of trace IDs, so each shard reads its own row groups of a large block. 64-bit IDs
// begin with zeros, so they are divided by their low half.
type Shard struct{ N, Of uint32 }

// All reports whether the shard has every trace.
func (s Shard) All() bool { return s.Of <= 1 }

// Has reports whether a trace is in the shard.
func (s Shard) Has(id *trace.ID) bool { return s.All() || s.of(id) == s.N }

// MayHave reports whether the shard may have a trace whose ID lies between two others, or is one of them.
func (s Shard) MayHave(first, last *trace.ID) bool {
	short := func(id *trace.ID) bool { return binary.BigEndian.Uint64(id[:]) == 0 }
	return s.All() || short(first) != short(last) || s.of(first) <= s.N && s.N <= s.of(last)
}

// of returns the shard of a trace.
func (s Shard) of(id *trace.ID) uint32 {
	place := binary.BigEndian.Uint64(id[:])
	if place == 0 {
		place = binary.BigEndian.Uint64(id[8:])
	}
	n, _ := bits.Mul64(place, uint64(s.Of))
	return uint32(n)
}
