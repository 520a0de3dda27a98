// Package bloom implements the bloom-N objects, which let a lookup by ID find a trace with two reads:
//
//	trace ID ──ranges in meta.json──> bloom-N: filter ──no──> not in the block
//	                                             └─maybe─> tail: where its row groups lie
//
//	header: hashes, bits, sizes, checksums | filter | tail: ambiguous IDs, row groups
//
// Package indexer writes these objects and package read queries them.
//
// One filter covers both normal and out-of-window traces. With two filters, a false positive would cost a third
// read.
package bloom

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/bits-and-blooms/bloom/v3"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/trace"
)

// A bloom object covers a range of trace IDs, for both normal and out-of-window traces:
//
//	"CLEWBLOM" | version u16 | 0 u16 | k u32 | bits m u64, a multiple of 64 |
//	traces u64 | tail: codec u16, 0 u16, crc32c u32, length u64, raw length u64 |
//	crc32c u32 of the words | crc32c u32 of all before it |
//	m/64 words u64 | tail
//
// The filter precedes the tail, so the first BloomMeta.Probe bytes are enough to rule out a trace. The
// hash is that of bits-and-blooms/bloom v3 (murmur3) over the 16 bytes of the trace ID. IDs of
// out-of-window traces are hashed with all bits inverted, so the filter also reveals the kind of a trace.
// Version 1 has separate objects for the two kinds and does not invert IDs.
const (
	bloomMagic = "CLEWBLOM"

	HeaderSize = 64

	// falsePositives is the false positive rate that filters are sized for. It costs 14.4 bits per trace.
	falsePositives = 0.001
	// MaxTraces limits the traces of a shard, so that its filter is at most 54 kB.
	MaxTraces = 30_000
	// MaxBytes limits the size of a bloom object, because lookups read all of it.
	MaxBytes = 100_000
	// maxBloomHashes limits the number of hashes that a corrupt header can demand.
	maxBloomHashes = 64
)

// Header is the decoded header of a bloom object.
type Header struct {
	Version uint16
	Hashes  uint32 // k
	Bits    uint64 // m
	Traces  uint64

	TailCodec           uint16
	TailCRC, wordsCRC   uint32
	TailLength, TailRaw uint64
}

// Probe returns the length of the prefix that MayHold needs: the header and the filter. The tail follows
// it.
func (h *Header) Probe() uint64 { return HeaderSize + h.Bits/8 }

// ParseHeader reads the header from the front of a bloom object.
func ParseHeader(b []byte) (*Header, error) {
	if len(b) < HeaderSize || string(b[:8]) != bloomMagic {
		return nil, object.Corruptf("no bloom object")
	}
	version := binary.LittleEndian.Uint16(b[8:])
	if version == 0 || version > meta.BloomVersion {
		return nil, fmt.Errorf("bloom object of version %d: %w", version, object.ErrNewer)
	}
	if crc32.Checksum(b[:HeaderSize-4], object.Castagnoli) != binary.LittleEndian.Uint32(b[HeaderSize-4:]) {
		return nil, fmt.Errorf("bloom header: %w", object.ErrChecksum)
	}
	h := &Header{
		Version: version, Hashes: binary.LittleEndian.Uint32(b[12:]), Bits: binary.LittleEndian.Uint64(b[16:]),
		Traces: binary.LittleEndian.Uint64(b[24:]), TailCodec: binary.LittleEndian.Uint16(b[32:]),
		TailCRC: binary.LittleEndian.Uint32(b[36:]), TailLength: binary.LittleEndian.Uint64(b[40:]),
		TailRaw: binary.LittleEndian.Uint64(b[48:]), wordsCRC: binary.LittleEndian.Uint32(b[56:]),
	}
	if h.Hashes == 0 || h.Hashes > maxBloomHashes || h.Bits == 0 || h.Bits%64 != 0 || h.Bits > page.MaxBytes || h.TailLength > page.MaxBytes {
		return nil, object.Corruptf("bloom filter of %d bits, %d hashes", h.Bits, h.Hashes)
	}
	return h, nil
}

// Check verifies the checksum of the filter. front must hold at least the first Probe bytes of the object.
func (h *Header) Check(front []byte) error {
	if uint64(len(front)) < h.Probe() {
		return object.Corruptf("bloom filter of %d bits in %d bytes", h.Bits, len(front))
	}
	if crc32.Checksum(front[HeaderSize:h.Probe()], object.Castagnoli) != h.wordsCRC {
		return fmt.Errorf("bloom filter: %w", object.ErrChecksum)
	}
	return nil
}

// MayHold reports whether the object may contain the trace among its normal or its out-of-window traces.
// There are no false negatives. front must already have passed Check. MayHold neither verifies nor decodes
// it, so a filter can be cached as raw bytes.
func (h *Header) MayHold(front []byte, id *trace.ID, outOfWindow bool) bool {
	if outOfWindow && h.Version > 1 {
		inverted := InvertID(id)
		id = &inverted
	}
	return MayHold(front[HeaderSize:], h.Hashes, h.Bits, id)
}

// InvertID returns the key under which a filter stores the ID of an out-of-window trace.
func InvertID(id *trace.ID) (out trace.ID) {
	for i := range id {
		out[i] = ^id[i]
	}
	return out
}

// FilterSize returns the bits and hashes of a filter for n traces.
func FilterSize(n int) (m, k uint) {
	m, k = bloom.EstimateParameters(uint(max(n, 1)), falsePositives)
	return (m + 63) / 64 * 64, k
}

// BuildFilter builds the filter for n IDs. It returns the number of hashes and the bits in their stored
// form.
func BuildFilter(ids func(yield func(*trace.ID) bool), n int) (k uint32, words []byte) {
	m, hashes := FilterSize(n)
	filter := bloom.New(m, hashes)
	for id := range ids {
		filter.Add(id[:])
	}
	words = make([]byte, 0, m/8)
	for _, w := range filter.BitSet().Words() {
		words = binary.LittleEndian.AppendUint64(words, w)
	}
	return uint32(hashes), words
}

// Append appends a bloom object that consists of a filter for n traces and a tail.
func Append(dst []byte, version uint16, k uint32, words []byte, n int, tail index.Packed) []byte {
	start := len(dst)
	dst = append(dst, bloomMagic...)
	dst = binary.LittleEndian.AppendUint16(dst, version)
	dst = binary.LittleEndian.AppendUint16(dst, 0)
	dst = binary.LittleEndian.AppendUint32(dst, k)
	dst = binary.LittleEndian.AppendUint64(dst, 8*uint64(len(words)))
	dst = binary.LittleEndian.AppendUint64(dst, uint64(n))
	dst = binary.LittleEndian.AppendUint16(dst, tail.Codec)
	dst = binary.LittleEndian.AppendUint16(dst, 0)
	dst = binary.LittleEndian.AppendUint32(dst, crc32.Checksum(tail.Stored, object.Castagnoli))
	dst = binary.LittleEndian.AppendUint64(dst, uint64(len(tail.Stored)))
	dst = binary.LittleEndian.AppendUint64(dst, tail.Raw)
	dst = binary.LittleEndian.AppendUint32(dst, crc32.Checksum(words, object.Castagnoli))
	dst = binary.LittleEndian.AppendUint32(dst, crc32.Checksum(dst[start:], object.Castagnoli))
	dst = append(dst, words...)
	return append(dst, tail.Stored...)
}
