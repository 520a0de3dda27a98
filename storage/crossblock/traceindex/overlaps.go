package traceindex

import (
	"encoding/binary"
	"iter"
	"slices"
)

// Overlap is the set of traces that are in exactly the same parts.
type Overlap struct {
	Parts  []int    // ascending
	Hashes []uint64 // only the bits in Mask
	Digest uint64   // the sum of the traces' digests
}

// Mask selects the bits of a hash that a Table stores.
const Mask = ^uint64(1<<partBits - 1)

// Digest returns a trace's contribution to the digest of a set of traces, which is the sum of the
// contributions.
func Digest(hash uint64) uint64 {
	h := (hash & Mask) >> partBits * 0x9E3779B97F4A7C15
	h = (h ^ h>>29) * 0xD6E8FEB86659FD93
	return h ^ h>>32
}

// Overlaps returns the traces that are in several parts, grouped by those parts. The caller must not
// modify the result.
func (t *Table) Overlaps() []Overlap { return t.overlaps() }

// eachShared iterates over the shared keys in the form that OverlapsOf takes.
func (t *Table) eachShared(yield func(hash uint64, part int) bool) {
	for _, k := range t.shared {
		if !yield(uint64(k)&Mask, k.part()) {
			return
		}
	}
}

// OverlapsOf groups traces by the parts that contain them. shared must be sorted by hash, then by part.
func OverlapsOf(shared iter.Seq2[uint64, int]) (out []Overlap) {
	var last uint64
	var parts []int
	var name []byte
	places := map[string]int{}
	end := func() {
		name = name[:0]
		for _, p := range parts {
			name = binary.AppendUvarint(name, uint64(p))
		}
		at, ok := places[string(name)]
		if !ok {
			at, out = len(out), append(out, Overlap{Parts: slices.Clone(parts)})
			places[string(name)] = at
		}
		out[at].Hashes = append(out[at].Hashes, last)
		out[at].Digest += Digest(last)
		parts = parts[:0]
	}
	for hash, part := range shared {
		if len(parts) > 0 && hash != last {
			end()
		}
		last, parts = hash, append(parts, part)
	}
	if len(parts) > 0 {
		end()
	}
	return out
}
