package traceindex

import (
	"encoding/binary"
	"iter"
	"slices"
)

// Overlap is the traces that the same parts have, and no other.
type Overlap struct {
	Parts  []int    // ascending
	Hashes []uint64 // as far as they are known, see Mask
	Digest uint64   // the sum of their digests
}

// Mask has the bits of a hash that a Table knows.
const Mask = ^uint64(1<<partBits - 1)

// Digest is what a trace adds to a sum that stands for a set of traces.
func Digest(hash uint64) uint64 {
	h := (hash & Mask) >> partBits * 0x9E3779B97F4A7C15
	h = (h ^ h>>29) * 0xD6E8FEB86659FD93
	return h ^ h>>32
}

// Overlaps returns the traces that several parts have, by these parts. Do not write.
func (t *Table) Overlaps() []Overlap { return t.overlaps() }

// eachShared is for OverlapsOf.
func (t *Table) eachShared(yield func(hash uint64, part int) bool) {
	for _, k := range t.shared {
		if !yield(uint64(k)&Mask, k.part()) {
			return
		}
	}
}

// OverlapsOf groups traces by the parts that have them. shared is sorted by hash, then part.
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
