package bloom

import (
	"encoding/binary"
	"math/bits"

	"github.com/clewtrace/clew/storage/trace"
)

// bloomHashes returns the hashes that determine the bit positions of an ID: the 128-bit MurmurHash3 (x64,
// seed 0) of the ID, and that of the ID followed by the byte 1. It is reimplemented here because
// bits-and-blooms/bloom allocates, and a search probes thousands of filters.
func bloomHashes(id *trace.ID) (h [4]uint64) {
	const c1, c2 = 0x87c37b91114253d5, 0x4cf5ad432745937f
	k1, k2 := binary.LittleEndian.Uint64(id[:8]), binary.LittleEndian.Uint64(id[8:])
	a := bits.RotateLeft64(bits.RotateLeft64(k1*c1, 31)*c2, 27)*5 + 0x52dce729
	b := bits.RotateLeft64(bits.RotateLeft64(k2*c2, 33)*c1, 31)
	b = (b+a)*5 + 0x38495ab5
	h[0], h[1] = murmurEnd(a, b, 16)
	one := uint64(c1)
	h[2], h[3] = murmurEnd(a^bits.RotateLeft64(one, 31)*c2, b, 17)
	return h
}

// murmurEnd is the finalization step of MurmurHash3.
func murmurEnd(a, b, length uint64) (uint64, uint64) {
	a, b = a^length, b^length
	a += b
	b += a
	a, b = murmurMix(a), murmurMix(b)
	a += b
	return a, b + a
}

func murmurMix(k uint64) uint64 {
	k = (k ^ k>>33) * 0xff51afd7ed558ccd
	k = (k ^ k>>33) * 0xc4ceb9fe1a85ec53
	return k ^ k>>33
}

// MayHold reports whether all k bits of an ID are set in a filter.
func MayHold(words []byte, k uint32, bits uint64, id *trace.ID) bool {
	hashes := bloomHashes(id)
	for i := range uint64(k) {
		bit := (hashes[i%2] + i*hashes[2+(i+i%2)%4/2]) % bits
		if words[bit/8]>>(bit%8)&1 == 0 { // words are little endian: bit i is in byte i/8
			return false
		}
	}
	return true
}
