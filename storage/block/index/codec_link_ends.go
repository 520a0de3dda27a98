package index

import (
	"math"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// Bits of the flags byte of a link end.
const (
	endFailed = 1 << iota
	endHasID
	endHasParent
)

// LinkEndEncoder builds SectionLinkEnds, row group by row group.
//
//	strings: count, per string its bytes | row groups | for each, behind its length: nothing, or the
//	smallest start | count | per entry: row as a difference from the one before, bits, kind, service,
//	queue, start - the smallest, duration, ID and parent ID where the bits say so
type LinkEndEncoder struct {
	groups      int
	list, group Encoder
	texts       stringTable
}

// Add adds the link ends of the next row group, sorted by row.
func (e *LinkEndEncoder) Add(list []storage.LinkEnd) {
	base := uint64(0)
	for i := range list {
		if i == 0 || list[i].Start < base {
			base = list[i].Start
		}
	}
	g, row := &e.group, uint32(0)
	g.B = g.B[:0]
	g.Uvarint(base)
	g.Uvarint(uint64(len(list)))
	for i := range list {
		s := &list[i]
		g.Uvarint(uint64(s.Row - row))
		g.byte(bitIf(s.Failed, endFailed) | bitIf(!s.ID.IsZero(), endHasID) | bitIf(!s.Parent.IsZero(), endHasParent))
		g.varint(int64(s.Kind))
		g.Uvarint(e.texts.number(s.Service))
		g.Uvarint(e.texts.number(s.Queue))
		g.Uvarint(s.Start - base)
		g.Uvarint(uint64(s.Duration))
		for _, id := range [...]*trace.SpanID{&s.ID, &s.Parent} {
			if !id.IsZero() {
				g.Raw(id[:])
			}
		}
		row = s.Row
	}
	e.list.section(g)
	e.groups++
}

func bitIf(is bool, bit byte) byte {
	if is {
		return bit
	}
	return 0
}

// AddUnlisted adds a row group without a list.
func (e *LinkEndEncoder) AddUnlisted() {
	e.list.bytes(nil)
	e.groups++
}

// Finish returns the section.
func (e *LinkEndEncoder) Finish() []byte { return e.texts.before(e.groups, &e.list) }

// LinkEnds is SectionLinkEnds, whose lists are decoded one at a time.
type LinkEnds struct {
	texts  []string
	groups [][]byte
}

// OpenLinkEnds locates the lists in the section of a block with the given number of row groups. The result
// aliases section. It returns nil if the section is corrupt.
func OpenLinkEnds(section []byte, groups int) *LinkEnds {
	p := Parser{B: section}
	if l := openLinkEnds(&p, groups); p.End() {
		return l
	}
	return nil
}

func openLinkEnds(p *Parser, groups int) *LinkEnds {
	l := &LinkEnds{texts: parseStrings(p)}
	if l.groups = make([][]byte, p.Count(1)); len(l.groups) != groups {
		p.Fail()
	}
	for g := range l.groups {
		l.groups[g] = p.bytes()
	}
	return l
}

// parseLinkEnds decodes all lists in order to detect corruption.
func parseLinkEnds(p *Parser, groups []RowGroup) *LinkEnds {
	l := openLinkEnds(p, len(groups))
	for g := 0; g < len(groups) && !p.bad; g++ {
		if l.Listed(g) {
			if _, ok := l.Of(g, groups[g].Rows); !ok {
				p.Fail()
			}
		}
	}
	return l
}

// Cost returns the memory of l in bytes, excluding the section itself.
func (l *LinkEnds) Cost() int64 { return int64(16*len(l.texts) + 24*len(l.groups)) }

// Listed reports whether a row group has a list.
func (l *LinkEnds) Listed(group int) bool { return len(l.groups[group]) > 0 }

// Of decodes the list of a row group with the given number of rows. ok is false if it is corrupt.
func (l *LinkEnds) Of(group int, rows uint32) (list []storage.LinkEnd, ok bool) {
	p := Parser{B: l.groups[group]}
	base, row := p.Uvarint(), uint64(0)
	list = make([]storage.LinkEnd, p.Count(7))
	for i := range list {
		step, has, kind, service, queue := p.Uint32v(), p.byte(), p.int32v(), p.Uvarint(), p.Uvarint()
		start, duration := p.Uvarint(), p.Uvarint()
		if row += uint64(step); row >= uint64(rows) || i > 0 && step == 0 || has >= endHasParent<<1 ||
			max(service, queue) >= uint64(len(l.texts)) || duration > math.MaxInt64 {
			return nil, false
		}
		s := &list[i]
		*s = storage.LinkEnd{Row: uint32(row), Kind: kind, Failed: has&endFailed != 0, Start: base + start, Duration: int64(duration),
			Service: l.texts[service], Queue: l.texts[queue]}
		if has&endHasID != 0 {
			copy(s.ID[:], p.Raw(len(s.ID)))
		}
		if has&endHasParent != 0 {
			copy(s.Parent[:], p.Raw(len(s.Parent)))
		}
	}
	return list, p.End()
}
