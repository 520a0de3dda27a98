package duplicates

import "encoding/binary"

// Most live batches are unchanged from one query to the next. In a batch that has grown, only a few traces
// have new spans. Comparisons are therefore cached per fragment, so that the other traces need not be
// compared again.

// fragmentKey identifies the spans of one trace in one source. Fragments with equal keys have the same
// spans.
type fragmentKey struct {
	source         uint64 // 0 if the source has no stable identity
	ordinal, spans uint32
	live           bool
}

type fragmentPair struct{ earlier, later fragmentKey }

// cacheable reports whether the comparison is worth caching per fragment. That requires a live fragment:
// duplicates between two blocks are cached for the blocks as a whole.
func (p *fragmentPair) cacheable() bool {
	return p.earlier.source != 0 && p.later.source != 0 && (p.earlier.live || p.later.live)
}

// keyOf returns the key of a fragment.
func (s *Spans) keyOf(f *fragment) fragmentKey {
	t := s.traces[f.batch]
	k := fragmentKey{source: t.Source, ordinal: t.OrdinalOf(f.at), spans: f.to - f.from, live: s.key.Mark != 0}
	if !k.live {
		k.source = binary.BigEndian.Uint64(s.key.Block[8:]) // random
	}
	return k
}

// allSpans is a sentinel that stands for the positions of all spans of a fragment.
var allSpans = []uint32{1<<32 - 1}

func isAll(spans []uint32) bool { return len(spans) == 1 && spans[0] == allSpans[0] }

// traceCopies is the result of comparing two fragments.
type traceCopies struct {
	equal     []uint32    // the positions of the duplicates in the later one
	differing []Differing // without the trace and its places
}

func (t traceCopies) bytes() int64 { return int64(4*len(t.equal) + differingBytes*len(t.differing)) }

func (x *Index) cachedCopies(p fragmentPair) (found traceCopies, ok bool) {
	if x == nil || !p.cacheable() {
		return found, false
	}
	return cachedFragments.Get(x.cache, resultKey(x, p))
}

func (x *Index) cacheCopies(p fragmentPair, found traceCopies) {
	if x == nil || !p.cacheable() {
		return
	}
	cachedFragments.Put(x.cache, resultKey(x, p), found)
}
