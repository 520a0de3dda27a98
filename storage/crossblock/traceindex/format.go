// Package traceindex stores the trace index, which records which of a tenant's blocks contain which
// traces. With it, a query finds the spans of a trace that paused for days without checking every block,
// and knows that most traces are in a single block.
//
// The compactor writes the index. A query checks a block directly if the index is unreadable or does not
// cover that block. storage/FORMAT.md describes the format.
//
// Package segments could index every tenant, but it answers from the bucket which traces a block shares, where this index
// has them all in memory. With it, a metrics query that joins split traces over all of 12 or 200 blocks sends 2.7 times
// the requests at first, and takes 1.4 to 1.9 times the CPU when repeated. A search for spans sends 16 to 32 more
// requests each time. So both stay. See BenchmarkTwoTraceIndexes in package querier.
package traceindex

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/versions"
)

// Prefix returns the key prefix of a tenant's index objects.
func Prefix(id tenant.ID) string { return string(id) + "/traces/" }

const rootObject = "root"

// Hash returns the hash that represents a trace, in the index and wherever traces are compared. It is part
// of the format. Different traces can collide, which the caller discovers when it reads the blocks.
func Hash(id *trace.ID) uint64 {
	h := (binary.LittleEndian.Uint64(id[:]) ^ binary.LittleEndian.Uint64(id[8:])*0x9E3779B97F4A7C15) * 0xD6E8FEB86659FD93
	return h ^ h>>32 // makes the low bits as random as the high bits
}

// key identifies a trace in one part of a block: 48 bits of the hash, followed by the part number. The
// keys of one trace therefore sort together.
type key uint64

const partBits = 16

// maxBlocks is the maximum number of indexed blocks. Each block has two part numbers: for its normal
// traces and its out-of-window traces.
const maxBlocks = 1 << (partBits - 1)

func keyOf(hash uint64, part int) key { return key(hash&^(1<<partBits-1) | uint64(part)) }

func (k key) trace() uint64 { return uint64(k) >> partBits }
func (k key) part() int     { return int(k & (1<<partBits - 1)) }

// root is the index's root object, which describes the data object.
type root struct {
	data   ulid.ULID   // the data object, which holds all keys
	before ulid.ULID   // the previous root's data object, which may still be read; zero if none
	blocks []ulid.ULID // indexed by block number
	pages  []page
	shared []key // the keys of traces that are in several parts
}

// page is a run of keys in the data object. The keys after the first are delta-encoded as uvarints.
type page struct {
	first  key
	offset int64 // not stored; the sum of the lengths of the earlier pages
	length uint32
	crc    uint32
}

var (
	magic      = []byte("CLEWSEEN")
	castagnoli = crc32.MakeTable(crc32.Castagnoli)

	errCorrupt = errors.New("corrupt")
	errNewer   = errors.New("of a later version")
)

const headerBytes = 16 // magic, version u16, 0 u16, CRC u32 of what follows

func (r *root) encode() []byte {
	b := make([]byte, headerBytes, headerBytes+32+16*len(r.blocks)+14*len(r.pages)+5*len(r.shared))
	copy(b, magic)
	binary.LittleEndian.PutUint16(b[8:], versions.TraceIndex)
	b = append(append(b, r.data[:]...), r.before[:]...)
	b = binary.AppendUvarint(b, uint64(len(r.blocks)))
	for _, id := range r.blocks {
		b = append(b, id[:]...)
	}
	b = binary.AppendUvarint(b, uint64(len(r.pages)))
	for _, p := range r.pages {
		b = binary.LittleEndian.AppendUint64(b, uint64(p.first))
		b = binary.AppendUvarint(b, uint64(p.length))
		b = binary.LittleEndian.AppendUint32(b, p.crc)
	}
	b = binary.AppendUvarint(b, uint64(len(r.shared)))
	b = appendKeys(b, 0, r.shared)
	seal(b)
	return b
}

func seal(b []byte) {
	binary.LittleEndian.PutUint32(b[12:], crc32.Checksum(b[headerBytes:], castagnoli))
}

// appendKeys appends delta-encoded keys.
func appendKeys(b []byte, last key, keys []key) []byte {
	for _, k := range keys {
		b = binary.AppendUvarint(b, uint64(k-last))
		last = k
	}
	return b
}

func decodeRoot(b []byte) (*root, error) {
	if len(b) < headerBytes || string(b[:8]) != string(magic) {
		return nil, errCorrupt
	}
	v, zeros := binary.LittleEndian.Uint16(b[8:]), binary.LittleEndian.Uint16(b[10:])
	if v > versions.TraceIndex {
		return nil, fmt.Errorf("%w: %d", errNewer, v)
	}
	if v == 0 || zeros != 0 || crc32.Checksum(b[headerBytes:], castagnoli) != binary.LittleEndian.Uint32(b[12:]) {
		return nil, errCorrupt
	}
	d := block.Parser{B: b[headerBytes:]}
	r := new(root)
	copy(r.data[:], d.Raw(16))
	copy(r.before[:], d.Raw(16))
	r.blocks = make([]ulid.ULID, d.Count(16))
	for i := range r.blocks {
		copy(r.blocks[i][:], d.Raw(16))
	}
	r.pages = make([]page, d.Count(13))
	offset := int64(0)
	for i := range r.pages {
		p := &r.pages[i]
		if first := d.Raw(8); first != nil {
			p.first = key(binary.LittleEndian.Uint64(first))
		}
		p.offset, p.length = offset, uint32(d.Uvarint())
		offset += int64(p.length)
		if crc := d.Raw(4); crc != nil {
			p.crc = binary.LittleEndian.Uint32(crc)
		}
	}
	r.shared = make([]key, d.Count(1))
	last := key(0)
	for i := range r.shared {
		last += key(d.Uvarint())
		r.shared[i] = last
	}
	if !d.End() || len(r.blocks) > maxBlocks || !slices.IsSortedFunc(r.pages, func(a, b page) int { return cmp.Compare(a.first, b.first) }) {
		return nil, errCorrupt
	}
	return r, nil
}

// decode returns the keys of a page.
func (p *page) decode(b []byte) ([]key, error) {
	if len(b) != int(p.length) || crc32.Checksum(b, castagnoli) != p.crc {
		return nil, errCorrupt
	}
	d := block.Parser{B: b}
	keys := append(make([]key, 0, pageKeys), p.first)
	for len(d.B) > 0 {
		keys = append(keys, keys[len(keys)-1]+key(d.Uvarint()))
	}
	if !d.End() {
		return nil, errCorrupt
	}
	return keys, nil
}
