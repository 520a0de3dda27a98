// Package traceindex keeps, beside a tenant's list of blocks, which of these blocks have
// which traces. So a query finds the spans of a trace that was silent for days without
// asking all blocks, and knows of most traces that they lie in one. The compactor writes
// it; whoever cannot read it, or finds blocks that are not in it, asks those blocks.
// storage/FORMAT.md has the bytes.
package traceindex

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/versions"
)

// Prefix is what the keys of the objects of a tenant begin with.
func Prefix(id tenant.ID) string { return string(id) + "/traces/" }

const rootObject = "root"

// Hash is what stands for a trace, here and wherever traces are compared. It is part of
// the format. Different traces may have the same: whoever asks the blocks finds out.
func Hash(id *trace.ID) uint64 {
	h := (binary.LittleEndian.Uint64(id[:]) ^ binary.LittleEndian.Uint64(id[8:])*0x9E3779B97F4A7C15) * 0xD6E8FEB86659FD93
	return h ^ h>>32 // the last bits tell as much as the first
}

// key is a trace in a part of a block: 48 bits of the hash, and the number of the part.
// Keys of the same trace follow each other.
type key uint64

const partBits = 16

// maxBlocks is how many have numbers: each has two, for its traces in and out of window.
const maxBlocks = 1 << (partBits - 1)

func keyOf(hash uint64, part int) key { return key(hash&^(1<<partBits-1) | uint64(part)) }

func (k key) trace() uint64 { return uint64(k) >> partBits }
func (k key) part() int     { return int(k & (1<<partBits - 1)) }

// root is the object that says what there is.
type root struct {
	data   ulid.ULID   // the object with all keys
	before ulid.ULID   // that of the root before this one, which may still be read; zero: none
	blocks []ulid.ULID // by number
	pages  []page
	shared []key // of traces that lie in several parts
}

// page is a run of keys in the data object: the first one, and how far each of the others
// is from the one before, as uvarints.
type page struct {
	first  key
	offset int64 // that of the page before and its length; not stored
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

// appendKeys adds how far each key is from the one before.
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
	d := decoder{b: b[headerBytes:]}
	r := new(root)
	copy(r.data[:], d.take(16))
	copy(r.before[:], d.take(16))
	r.blocks = make([]ulid.ULID, d.count(16))
	for i := range r.blocks {
		copy(r.blocks[i][:], d.take(16))
	}
	r.pages = make([]page, d.count(13))
	offset := int64(0)
	for i := range r.pages {
		p := &r.pages[i]
		if first := d.take(8); first != nil {
			p.first = key(binary.LittleEndian.Uint64(first))
		}
		p.offset, p.length = offset, uint32(d.uvarint())
		offset += int64(p.length)
		if crc := d.take(4); crc != nil {
			p.crc = binary.LittleEndian.Uint32(crc)
		}
	}
	r.shared = d.keys(make([]key, 0, d.count(1)), 0)
	if d.bad || len(d.b) > 0 || len(r.blocks) > maxBlocks || !slices.IsSortedFunc(r.pages, func(a, b page) int { return compareKeys(a.first, b.first) }) {
		return nil, errCorrupt
	}
	return r, nil
}

func compareKeys(a, b key) int {
	switch {
	case a < b:
		return -1
	case a > b:
		return 1
	}
	return 0
}

// decode returns the keys of a page.
func (p *page) decode(b []byte) ([]key, error) {
	if len(b) != int(p.length) || crc32.Checksum(b, castagnoli) != p.crc {
		return nil, errCorrupt
	}
	d := decoder{b: b}
	keys := append(make([]key, 0, pageKeys), p.first)
	for len(d.b) > 0 && !d.bad {
		keys = append(keys, keys[len(keys)-1]+key(d.uvarint()))
	}
	if d.bad {
		return nil, errCorrupt
	}
	return keys, nil
}

type decoder struct {
	b   []byte
	bad bool
}

// take returns nil if there is less.
func (d *decoder) take(n int) []byte {
	if n > len(d.b) {
		d.b, d.bad = nil, true
		return nil
	}
	out := d.b[:n]
	d.b = d.b[n:]
	return out
}

func (d *decoder) uvarint() uint64 {
	v, n := binary.Uvarint(d.b)
	if n <= 0 {
		d.b, d.bad = nil, true
		return 0
	}
	d.b = d.b[n:]
	return v
}

// count reads how many elements follow, which take so many bytes each at least.
func (d *decoder) count(each int) int {
	n := d.uvarint()
	if n > uint64(len(d.b)/each) {
		d.b, d.bad = nil, true
		return 0
	}
	return int(n)
}

// keys fills out, up to its capacity.
func (d *decoder) keys(out []key, last key) []key {
	for len(out) < cap(out) && !d.bad {
		last += key(d.uvarint())
		out = append(out, last)
	}
	return out
}
