package duplicates

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/versions"
)

// TableKey returns the object key of a tenant's duplicate index. storage/FORMAT.md specifies its format.
func TableKey(id tenant.ID) string { return string(id) + "/copies" }

const (
	tableMagic  = "CLEWCOPY"
	headerBytes = 16 // magic, version u32, CRC u32 of what follows
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	errCorrupt = errors.New("corrupt")
)

func (t *Table) encode() []byte {
	blocks := slices.SortedFunc(maps.Keys(t.blocks), ulid.ULID.Compare)
	b := binary.AppendUvarint(nil, uint64(len(blocks)))
	for _, id := range blocks {
		b = append(b, id[:]...)
	}
	b = binary.AppendUvarint(b, uint64(len(t.pairs)))
	for _, p := range slices.SortedFunc(maps.Keys(t.pairs), blockPair.compare) {
		for _, id := range []ulid.ULID{p.earlier, p.later} {
			n, _ := slices.BinarySearchFunc(blocks, id, ulid.ULID.Compare)
			b = binary.AppendUvarint(b, uint64(n))
		}
		b = appendCopies(b, t.pairs[p])
	}
	return withHeader(b)
}

func (p blockPair) compare(o blockPair) int {
	return cmp.Or(p.earlier.Compare(o.earlier), p.later.Compare(o.later))
}

func withHeader(body []byte) []byte {
	b := binary.LittleEndian.AppendUint32([]byte(tableMagic), versions.DuplicateIndex)
	return append(binary.LittleEndian.AppendUint32(b, crc32.Checksum(body, castagnoli)), body...)
}

func appendCopies(b []byte, c *Copies) []byte {
	b = binary.AppendUvarint(b, uint64(c.Len()))
	var last Trace
	for t := range c.Each {
		b = binary.LittleEndian.AppendUint64(b, t.Hash)
		b = binary.AppendUvarint(b, uint64(t.Place-last.Place))
		b = binary.AppendUvarint(b, uint64(t.First-last.First))
		b = binary.AppendUvarint(b, uint64(len(t.Spans)))
		for _, place := range t.Spans {
			b = binary.AppendUvarint(b, uint64(place))
		}
		last = t
	}
	return b
}

func decodeTable(b []byte) (*Table, error) {
	if len(b) < headerBytes || string(b[:len(tableMagic)]) != tableMagic {
		return nil, errCorrupt
	}
	switch v := binary.LittleEndian.Uint32(b[8:]); {
	case v == 1: // it does not know which blocks have differing copies
		return newTable(), nil
	case v != versions.DuplicateIndex:
		return nil, fmt.Errorf("of version %d: this release reads %d", v, versions.DuplicateIndex)
	}
	if crc32.Checksum(b[headerBytes:], castagnoli) != binary.LittleEndian.Uint32(b[12:]) {
		return nil, errCorrupt
	}
	t, p := newTable(), block.Parser{B: b[headerBytes:]}
	blocks := make([]ulid.ULID, p.Count(16))
	for i := range blocks {
		copy(blocks[i][:], p.Raw(16))
		t.blocks[blocks[i]] = true
	}
	for range p.Count(3) {
		earlier, later := p.Uvarint(), p.Uvarint()
		if earlier >= later || later >= uint64(len(blocks)) || blocks[earlier].Compare(blocks[later]) >= 0 {
			return nil, errCorrupt
		}
		t.pairs[blockPair{blocks[earlier], blocks[later]}] = parseCopies(&p)
	}
	if !p.End() {
		return nil, errCorrupt
	}
	return t, nil
}

func parseCopies(p *block.Parser) *Copies {
	n := p.Count(11)
	if n == 0 {
		return nil
	}
	c := &Copies{traces: make([]copied, n)}
	var t copied
	for i := range c.traces {
		var hash [8]byte
		copy(hash[:], p.Raw(len(hash)))
		t = copied{hash: binary.LittleEndian.Uint64(hash[:]), trace: t.trace + p.Uint32v(), first: t.first + p.Uint32v(), from: uint32(len(c.spans))}
		for range p.Count(1) {
			c.spans = append(c.spans, p.Uint32v())
		}
		t.to = uint32(len(c.spans))
		c.traces[i] = t
	}
	return c
}
