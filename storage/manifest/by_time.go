package manifest

import (
	"cmp"
	"slices"
)

// Overlapping returns the ascending indexes in Blocks of the blocks that were active at some time from
// from to to, inclusive. A block is active from the first start to the last start or end of its normal
// traces, and likewise of its out-of-window traces. Blocks that have only rollups are included.
//
// The cost depends on the number of results, and not on the number of blocks: each chunk has an index by
// time, which all versions share.
func (s *State) Overlapping(from, to uint64) []int {
	out, _ := s.overlapping(from, to)
	return out
}

// overlapping also returns how many entries it has looked at.
func (s *State) overlapping(from, to uint64) (out []int, visited int) {
	overlaps := func(e *Entry) bool {
		visited++
		return e.Normal.overlaps(from, to) || e.OutOfWindow.overlaps(from, to)
	}
	if len(s.Blocks) == 0 || !sameSlice(s.Blocks, s.storedBlocks) {
		for i, e := range s.Blocks { // this version was not stored, so the chunks do not describe it
			if overlaps(e) {
				out = append(out, i)
			}
		}
		return out, visited
	}
	add := func(e *Entry) {
		if i, found := s.index(e.ID); found {
			out = append(out, i)
		}
	}
	for i := range s.chunks {
		c := &s.chunks[i]
		visited += c.items.timeIndex().find(from, to, func(block int) {
			if !c.dropped.has(block) {
				add(c.items.blocks[block])
			}
		})
	}
	for _, e := range s.rest.blocks {
		if overlaps(e) {
			add(e)
		}
	}
	slices.Sort(out)
	return slices.Compact(out), visited
}

// active returns when the traces of a part were active. ok is false if the part is empty.
func (p *Part) active() (from, to uint64, ok bool) {
	return p.MinStart, max(p.MaxStart, p.MaxEnd), p.Traces > 0 || p.MaxEnd > 0
}

func (p *Part) overlaps(from, to uint64) bool {
	first, last, ok := p.active()
	return ok && first <= to && last >= from
}

// timeIndex is an interval tree over the parts of a chunk's blocks. The nodes are sorted by from. The
// middle node of a slice is the root of that slice's tree.
type timeIndex []timeNode

type timeNode struct {
	from, to uint64
	latest   uint64 // the largest to in the node's tree
	block    int    // index in items.blocks
}

// timeIndex returns the index of a chunk's items. It is built on first use, because only queries need it.
func (p *items) timeIndex() timeIndex {
	p.indexOnce.Do(func() {
		p.byTime = make(timeIndex, 0, len(p.blocks))
		for i, e := range p.blocks {
			for _, part := range [...]*Part{&e.Normal, &e.OutOfWindow} {
				if from, to, ok := part.active(); ok {
					p.byTime = append(p.byTime, timeNode{from: from, to: to, block: i})
				}
			}
		}
		slices.SortFunc(p.byTime, func(a, b timeNode) int { return cmp.Compare(a.from, b.from) })
		p.byTime.setLatest()
	})
	return p.byTime
}

func (x timeIndex) setLatest() uint64 {
	if len(x) == 0 {
		return 0
	}
	mid := len(x) / 2
	x[mid].latest = max(x[mid].to, x[:mid].setLatest(), x[mid+1:].setLatest())
	return x[mid].latest
}

// find calls yield for each part that overlaps a range, and returns how many nodes it has descended into.
func (x timeIndex) find(from, to uint64, yield func(block int)) (visited int) {
	if len(x) == 0 || x[0].from > to || x[len(x)/2].latest < from {
		return 0
	}
	mid := len(x) / 2
	if n := &x[mid]; n.from <= to && n.to >= from {
		yield(n.block)
	}
	return 1 + x[:mid].find(from, to, yield) + x[mid+1:].find(from, to, yield)
}
