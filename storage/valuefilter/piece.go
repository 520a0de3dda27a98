package valuefilter

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math"
	"slices"
)

// Each segment's filter is divided into stripes, and all bits of a value are in one stripe. A piece holds
// the same stripes of every segment, so one ranged read answers for the whole block. The number of pieces
// follows from the length of the section, so readers need no directory.
const (
	stripeBits    = 10
	stripes       = 1 << stripeBits
	minPieceBytes = 4096
	pieceHeader   = 8
)

// ErrDamaged reports a piece that differs from what was written.
var ErrDamaged = errors.New("the value filter is damaged")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// segment is the filter of some consecutive row groups, or some of its stripes.
type segment struct {
	groups int
	width  int // bytes in a stripe; 0 if the segment may contain any value
	bits   []byte
}

func stripeOf(h Hash) int { return int(h >> (32 - stripeBits)) }

func setBits(stripe []byte, h Hash) {
	x, size := mix(uint64(h)), 8*uint64(len(stripe))
	for i, at := 0, uint32(x>>32); i < probes; i, at = i+1, at+uint32(x) {
		bit := uint64(at) * size >> 32
		stripe[bit>>3] |= 1 << (bit & 7)
	}
}

func hasBits(stripe []byte, h Hash) bool {
	x, size := mix(uint64(h)), 8*uint64(len(stripe))
	for i, at := 0, uint32(x>>32); i < probes; i, at = i+1, at+uint32(x) {
		if bit := uint64(at) * size >> 32; stripe[bit>>3]&(1<<(bit&7)) == 0 {
			return false
		}
	}
	return true
}

// encode returns the section that holds the segments.
func encode(segments []segment) []byte {
	list, width := binary.AppendUvarint(nil, uint64(len(segments))), 0
	for _, s := range segments {
		list = binary.AppendUvarint(binary.AppendUvarint(list, uint64(s.groups)), uint64(s.width))
		width += s.width
	}
	pieceBytes := func(pieces int) int { return pieceHeader + len(list) + stripes/pieces*width }
	pieces := stripes
	for pieces > 1 && pieceBytes(pieces) < minPieceBytes {
		pieces /= 2
	}
	out := make([]byte, 0, pieces*pieceBytes(pieces))
	for k := range pieces {
		start := len(out)
		out = binary.LittleEndian.AppendUint16(append(out, 0, 0, 0, 0), uint16(k))
		out = append(binary.LittleEndian.AppendUint16(out, uint16(pieces)), list...)
		for _, s := range segments {
			n := stripes / pieces * s.width
			out = append(out, s.bits[k*n:][:n]...)
		}
		binary.LittleEndian.PutUint32(out[start:], crc32.Checksum(out[start+4:], castagnoli))
	}
	return out
}

// Layout says where the pieces of a section are.
type Layout struct {
	Pieces     int
	PieceBytes uint64
}

// LayoutOf returns the layout of a section of the given length.
func LayoutOf(length uint64) Layout {
	pieces := uint64(stripes)
	for pieces > 1 && length/pieces < minPieceBytes {
		pieces /= 2
	}
	return Layout{int(pieces), length / pieces}
}

// PieceOf returns the number of the piece that answers for a value.
func (l Layout) PieceOf(h Hash) int { return stripeOf(h) / (stripes / l.Pieces) }

// Piece is a decoded piece.
type Piece struct {
	stripes  int // of each segment
	segments []segment
}

// Parse verifies and decodes piece k. The result aliases data.
func (l Layout) Parse(k int, data []byte) (*Piece, error) {
	if len(data) < pieceHeader || binary.LittleEndian.Uint32(data) != crc32.Checksum(data[4:], castagnoli) ||
		int(binary.LittleEndian.Uint16(data[4:])) != k || int(binary.LittleEndian.Uint16(data[6:])) != l.Pieces {
		return nil, ErrDamaged
	}
	data, sound := data[pieceHeader:], true
	number := func(most int) int {
		v, n := binary.Uvarint(data)
		if sound = sound && n > 0 && v <= uint64(most); !sound {
			return 0
		}
		data = data[n:]
		return int(v)
	}
	p := &Piece{stripes: stripes / l.Pieces, segments: make([]segment, number(len(data)/2))}
	for i := range p.segments {
		p.segments[i] = segment{groups: number(math.MaxInt32), width: number(len(data))}
	}
	for i := range p.segments {
		s := &p.segments[i]
		n := s.width * p.stripes
		if n > len(data) {
			return nil, ErrDamaged
		}
		s.bits, data = data[:n], data[n:]
	}
	if !sound || len(data) > 0 {
		return nil, ErrDamaged
	}
	return p, nil
}

// Bytes returns the memory that the piece needs in addition to the data that it aliases.
func (p *Piece) Bytes() int64 { return 32 + 40*int64(len(p.segments)) }

func (p *Piece) mayHave(segment int, h Hash) bool {
	s := &p.segments[segment]
	return s.width == 0 || hasBits(s.bits[stripeOf(h)%p.stripes*s.width:][:s.width], h)
}

// Check verifies every piece of a section.
func Check(section []byte) error {
	l := LayoutOf(uint64(len(section)))
	if uint64(l.Pieces)*l.PieceBytes != uint64(len(section)) {
		return ErrDamaged
	}
	for k := range l.Pieces {
		if _, err := l.Parse(k, section[uint64(k)*l.PieceBytes:][:l.PieceBytes]); err != nil {
			return err
		}
	}
	return nil
}

// Groups says which row groups of a block lack the wanted values. A nil *Groups rules out none.
type Groups struct {
	ends    []int  // by segment: the row group after its last
	lacking []bool // by segment
}

// Filter returns the piece of a filter that answers for a value.
type Filter func(Hash) *Piece

// Match evaluates w for each segment of a block. A value counts if one of the filters has it. They must have the pieces
// for all of w.Hashes.
func (w *Wanted) Match(filters ...Filter) (*Groups, error) {
	segments := filters[0](w.hashes[0]).segments
	for _, pieceOf := range filters {
		for _, h := range w.hashes {
			if !slices.EqualFunc(segments, pieceOf(h).segments, func(a, b segment) bool { return a.groups == b.groups }) {
				return nil, ErrDamaged
			}
		}
	}
	g, end := new(Groups), 0
	for i, s := range segments {
		may := w.holds(func(h Hash) bool {
			return slices.ContainsFunc(filters, func(pieceOf Filter) bool { return pieceOf(h).mayHave(i, h) })
		})
		end += s.groups
		g.ends, g.lacking = append(g.ends, end), append(g.lacking, !may)
	}
	return g, nil
}

// Lacks reports whether no span of a row group has the wanted values.
func (g *Groups) Lacks(group int) bool {
	if g == nil {
		return false
	}
	i, _ := slices.BinarySearch(g.ends, group+1)
	return i < len(g.ends) && g.lacking[i]
}

// Count returns the number of row groups that may have the wanted values, and the number of all.
func (g *Groups) Count() (left, all int) {
	for i, end := range g.ends {
		if !g.lacking[i] {
			left += end - all
		}
		all = end
	}
	return left, all
}

// None reports whether no span of the block has the wanted values.
func (g *Groups) None() bool {
	return g != nil && len(g.ends) > 0 && !slices.Contains(g.lacking, false)
}
