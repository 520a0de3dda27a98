package index

import (
	"slices"

	"github.com/clewtrace/clew/storage/block/page"
)

// AppendPages encodes the page locations.
//
//	per group: offset, bytes, per chunk with values: gap from the end of the
//	  chunk before, dictionary size if it has one, size of each page
func AppendPages(e *Encoder, groups []RowGroup) {
	for i := range groups {
		g := &groups[i]
		e.Uvarint(g.Offset)
		e.Uvarint(g.Bytes)
		end := g.Offset
		for j := range g.Chunks {
			c := &g.Chunks[j]
			if c.Pages == nil {
				continue
			}
			from, to := c.Extent()
			e.Uvarint(from - end)
			end = to
			if c.DictValues > 0 {
				e.Uvarint(uint64(c.Dict.Size))
			}
			for _, p := range c.Pages {
				e.Uvarint(uint64(p.Size))
			}
		}
	}
}

// ParsePages decodes the page locations into groups.
func ParsePages(p *Parser, groups []RowGroup) {
	for i := range groups {
		g := &groups[i]
		g.Offset, g.Bytes = p.Uvarint(), p.Uvarint()
		end, limit := g.Offset, g.Offset+g.Bytes
		if limit < end {
			p.Fail()
		}
		place := func() (page page.Place) {
			page.Offset, page.Size = end, p.Uint32v()
			end += uint64(page.Size)
			if page.Size == 0 || end < page.Offset || end > limit {
				p.Fail()
			}
			return page
		}
		for j := range g.Chunks {
			c := &g.Chunks[j]
			if c.Nulls == g.Rows {
				continue
			}
			if len(g.Pages) > len(p.B) {
				p.Fail()
			}
			if p.bad {
				return
			}
			gap := p.Uvarint()
			if end += gap; end < gap {
				p.Fail()
			}
			if c.DictValues > 0 {
				c.Dict = place()
			}
			c.Pages = make([]page.Place, len(g.Pages))
			for k := range c.Pages {
				c.Pages[k] = place()
			}
		}
	}
}

// AppendCuts encodes the row groups that begin in the middle of a trace. firsts holds the first row of
// each trace.
//
//	count, differences
func AppendCuts(e *Encoder, groups []RowGroup, firsts []uint32) {
	var list Encoder
	n, last := 0, 0
	for i := range groups {
		if _, begins := slices.BinarySearch(firsts, groups[i].FirstRow); !begins {
			list.Uvarint(uint64(i - last))
			n, last = n+1, i
		}
	}
	e.Uvarint(uint64(n))
	e.Raw(list.B)
}

func parseCuts(p *Parser, groups int) []uint32 {
	out := make([]uint32, p.Count(1))
	last := uint64(0)
	for i := range out {
		step := p.Uvarint()
		if last += step; step == 0 || step >= uint64(groups) || last >= uint64(groups) {
			p.Fail()
			return nil
		}
		out[i] = uint32(last)
	}
	return out
}
