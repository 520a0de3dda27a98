package index

import (
	"math"
	"slices"

	"github.com/clewtrace/clew/storage/block/page"
)

// AppendRowGroups encodes row groups without their page locations, which AppendPages encodes. Start times
// are deltas from the smallest start of the group.
//
//	texts: count, per text its bytes: what Chunk.Small lists refer to
//	groups: count, per group: rows, out of window, min start, max start - min, max end
//	  - min, min and max duration, errors,
//	  pages: count, per page: rows, min start - group's, max start - page's min,
//	    min duration, max duration - min,
//	  shapes: count, differences,
//	  chunks, one per column: nulls, dictionary values; unless all are null and
//	    where the type is an integer: min, max - min, number of values, or 0 for
//	    more than 256, differences between them but for the first and the last;
//	    where it is a byte array: 0, or 1 + number of small values, text numbers
func AppendRowGroups(e *Encoder, groups []RowGroup, cols []Column) {
	var texts, list Encoder
	number := map[string]uint64{}
	for i := range groups {
		g := &groups[i]
		list.Uvarint(uint64(g.Rows))
		list.Bool(g.Wild)
		list.Uvarint(g.MinStart)
		list.Uvarint(g.MaxStart - g.MinStart)
		list.Uvarint(g.MaxEnd - g.MinStart) // wraps around if all spans end before they start
		list.varint(g.MinDuration)
		list.varint(g.MaxDuration)
		list.Uvarint(uint64(g.Errors))
		list.Uvarint(uint64(len(g.Pages)))
		for j := range g.Pages {
			z := &g.Pages[j]
			list.Uvarint(uint64(z.Rows))
			list.Uvarint(z.MinStart - g.MinStart)
			list.Uvarint(z.MaxStart - z.MinStart)
			list.varint(z.MinDur)
			list.Uvarint(uint64(z.MaxDur) - uint64(z.MinDur))
		}
		list.Uvarint(uint64(len(g.Shapes)))
		last := uint32(0)
		for _, s := range g.Shapes {
			list.Uvarint(uint64(s - last))
			last = s
		}
		for j := range g.Chunks {
			c := &g.Chunks[j]
			list.Uvarint(uint64(c.Nulls))
			list.Uvarint(uint64(c.DictValues))
			if c.Nulls == g.Rows {
				continue
			}
			switch cols[j].Physical {
			case page.Int32, page.Int64:
				list.varint(c.Min)
				list.Uvarint(uint64(c.Max) - uint64(c.Min))
				appendInts(&list, c.Ints)
			case page.ByteArray:
				if c.Small == nil {
					list.Uvarint(0)
					continue
				}
				list.Uvarint(1 + uint64(c.Small.Len()))
				for v := range c.Small.Each {
					n, ok := number[string(v)]
					if !ok {
						n = uint64(len(number))
						number[string(v)] = n
						texts.bytes(v)
					}
					list.Uvarint(n)
				}
			}
		}
	}
	e.Uvarint(uint64(len(number)))
	e.Raw(texts.B)
	e.Uvarint(uint64(len(groups)))
	e.Raw(list.B)
}

// ParseRowGroups decodes SectionRowGroups. x.Columns, x.Tables.Shapes and x.Rows must be set.
func ParseRowGroups(p *Parser, x *Index) {
	texts := make([][]byte, p.Count(1))
	for i := range texts {
		texts[i] = p.bytes()
	}
	x.RowGroups = make([]RowGroup, p.Count(10+2*len(x.Columns)))
	row, lists := uint64(0), &valueLists{texts: texts}
	for i := range x.RowGroups {
		g := &x.RowGroups[i]
		g.FirstRow, g.Rows, g.Wild = uint32(row), p.Uint32v(), p.Bool()
		row += uint64(g.Rows)
		g.MinStart = p.Uvarint()
		g.MaxStart = g.MinStart + p.Uvarint()
		g.MaxEnd = g.MinStart + p.Uvarint()
		g.MinDuration, g.MaxDuration = p.varint(), p.varint()
		g.Errors = p.Uint32v()
		if !parseZones(p, g) || !parseGroupShapes(p, g, len(x.Tables.Shapes)) {
			p.Fail()
			return
		}
		g.Chunks = make([]Chunk, len(x.Columns))
		for j := range g.Chunks {
			parseChunk(p, &g.Chunks[j], g.Rows, x.Columns[j].Physical, lists)
		}
		if p.bad {
			return
		}
	}
	if row > math.MaxUint32 || uint32(row) != x.Rows {
		p.Fail()
	}
}

// parseZones reads the zone maps of the pages, which must cover all rows of the row group.
func parseZones(p *Parser, g *RowGroup) bool {
	g.Pages = make([]PageZone, p.Count(5))
	at := uint64(g.FirstRow)
	for j := range g.Pages {
		z := &g.Pages[j]
		z.FirstRow, z.Rows = uint32(at), p.Uint32v()
		at += uint64(z.Rows)
		z.MinStart = g.MinStart + p.Uvarint()
		z.MaxStart = z.MinStart + p.Uvarint()
		z.MinDur = p.varint()
		z.MaxDur = int64(uint64(z.MinDur) + p.Uvarint())
		if z.Rows == 0 || z.Rows > page.MaxRows {
			return false
		}
	}
	return at == uint64(g.FirstRow)+uint64(g.Rows) && g.Rows > 0
}

// parseGroupShapes reads the list of shapes that occur in the row group.
func parseGroupShapes(p *Parser, g *RowGroup, shapes int) bool {
	g.Shapes = make([]uint32, p.Count(1))
	last := uint64(0)
	for j := range g.Shapes {
		if last += p.Uvarint(); last >= uint64(shapes) {
			return false
		}
		g.Shapes[j] = uint32(last)
	}
	return true
}

// parseChunk reads the metadata of a column chunk with the given number of rows.
func parseChunk(p *Parser, c *Chunk, rows uint32, physical page.Physical, lists *valueLists) {
	c.Nulls, c.DictValues = p.Uint32v(), p.Uint32v()
	if c.Nulls >= rows {
		if c.Nulls > rows || c.DictValues > 0 {
			p.Fail()
		}
		return
	}
	switch from := p.B; physical {
	case page.Int32, page.Int64:
		c.Min = p.varint()
		c.Max = int64(uint64(c.Min) + p.Uvarint())
		list := parseInts(p, c.Min, c.Max, lists.ints.scratch[:])
		c.Ints = lists.ints.share(list, from[:len(from)-len(p.B)])
	case page.ByteArray:
		if list := parseSmall(p, len(lists.texts), lists.small.scratch[:]); list != nil {
			c.Small = &Texts{lists.texts, lists.small.share(list, from[:len(from)-len(p.B)])}
		}
	}
}

// valueLists interns the Chunk.Ints and Chunk.Small lists of a block, because row groups often have
// identical lists.
type valueLists struct {
	texts [][]byte
	ints  sharedLists[int64]
	small sharedLists[uint32]
}

type sharedLists[T any] struct {
	known   map[string][]T // keyed by encoded form
	scratch [MaxSmallValues]T
}

// share returns a copy of list. Lists with the same encoded form share one copy.
func (s *sharedLists[T]) share(list []T, stored []byte) []T {
	if known, ok := s.known[string(stored)]; ok || list == nil {
		return known
	}
	if s.known == nil {
		s.known = map[string][]T{}
	}
	list = slices.Clip(slices.Clone(list))
	s.known[UnsafeString(stored)] = list
	return list
}

// parseSmall reads a list of indexes into a table with the given number of texts.
func parseSmall(p *Parser, texts int, buf []uint32) []uint32 {
	n := p.Uvarint()
	if n == 0 {
		return nil
	}
	if n--; n > uint64(len(p.B)) || n > MaxSmallValues {
		p.Fail()
		return nil
	}
	out := buf[:n]
	for i := range out {
		t := p.Uvarint()
		if t >= uint64(texts) {
			p.Fail()
			return nil
		}
		out[i] = uint32(t)
	}
	return out
}

// appendInts encodes Chunk.Ints. It omits the first and last values, which equal the chunk's bounds.
func appendInts(e *Encoder, list []int64) {
	e.Uvarint(uint64(len(list)))
	for i := 1; i < len(list)-1; i++ {
		e.Uvarint(uint64(list[i]) - uint64(list[i-1]))
	}
}

func parseInts(p *Parser, lo, hi int64, buf []int64) []int64 {
	n := p.Uvarint()
	if n == 0 {
		return nil
	}
	if n > MaxSmallValues || n > 2+uint64(len(p.B)) || (n == 1) != (lo == hi) {
		p.Fail()
		return nil
	}
	out := buf[:n]
	out[0], out[n-1] = lo, hi
	for i := 1; i < len(out)-1; i++ {
		out[i] = int64(uint64(out[i-1]) + p.Uvarint())
		if out[i] <= out[i-1] || out[i] >= hi {
			p.Fail()
			return nil
		}
	}
	return out
}
