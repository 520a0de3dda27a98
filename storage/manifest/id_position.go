package manifest

import (
	"encoding/binary"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/trace"
)

// longIDs is set in the positions of IDs that are longer than 8 bytes.
const longIDs = 1 << 63

// idPosition maps a trace ID to a 64-bit position that preserves order: a greater ID has an equal or
// greater position. The ID's leading bytes alone would give all 8-byte IDs the same position, because they
// start with 8 zero bytes. They therefore get the lower half of the range, and longer IDs the upper half.
func idPosition(id *trace.ID) uint64 {
	hi, lo := binary.BigEndian.Uint64(id[:8]), binary.BigEndian.Uint64(id[8:])
	if hi == 0 {
		return lo >> 1
	}
	return longIDs | hi>>1
}

// roundedBits are the low bits of a position, which the manifest omits to save space. They are zeros at
// the start of a range and ones at its end.
const roundedBits = 1<<24 - 1

// idsBetween is the smallest range that has all IDs whose positions are in [first, last].
func idsBetween(first, last uint64) (r block.IDRange) {
	if first < longIDs {
		binary.BigEndian.PutUint64(r.Min[8:], first<<1)
	} else {
		binary.BigEndian.PutUint64(r.Min[:8], max(1, first<<1))
	}
	if last < longIDs {
		binary.BigEndian.PutUint64(r.Max[8:], last<<1|1)
		return r
	}
	binary.BigEndian.PutUint64(r.Max[:8], last<<1|1)
	binary.BigEndian.PutUint64(r.Max[8:], 1<<64-1)
	return r
}

// previousID returns id minus one.
func previousID(id trace.ID) trace.ID {
	for i := len(id) - 1; i >= 0; i-- {
		if id[i]--; id[i] != 255 {
			break
		}
	}
	return id
}

// MayHoldOf reports whether the block may contain a trace of a shard, judging by the ID ranges in the manifest.
func (e *Entry) MayHoldOf(s storage.Shard) bool {
	return len(e.Blooms) == 0 || slices.ContainsFunc(e.Blooms, func(b Bloom) bool {
		ids := idsBetween(b.First, b.Last)
		return s.MayHave(&ids.Min, &ids.Max)
	})
}

// MayHold reports whether the block's normal or out-of-window part may contain the trace, judging by the
// ID ranges in the manifest.
func (e *Entry) MayHold(id *trace.ID, outOfWindow bool) bool {
	at := idPosition(id)
	for i := range e.Blooms {
		if b := &e.Blooms[i]; b.First <= at && at <= b.Last && (b.OutOfWindow == outOfWindow || !outOfWindow && e.MinReader > 1) {
			return true
		}
	}
	return false
}
