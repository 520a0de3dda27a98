package copies

import "encoding/binary"

// Of live columns most batches that a query sees are there the next time. One has grown, and with
// it a few of its traces: the others need not be compared again.

// fragmentKey names what a source has of a trace: two with the same key have the same spans.
type fragmentKey struct {
	source         uint64 // 0: the spans have no name
	ordinal, spans uint32
	live           bool
}

type fragmentPair struct{ earlier, later fragmentKey }

// worthNoting reports whether a fragment may have to be compared again, while the trace does not
// change. What blocks share is remembered as a whole.
func (p *fragmentPair) worthNoting() bool {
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

// allSpans stands for the places of all spans of a trace, in place of a list of them.
var allSpans = []uint32{1<<32 - 1}

func isAll(spans []uint32) bool { return len(spans) == 1 && spans[0] == allSpans[0] }

// copiesIn returns the places of copies in the later fragment.
func (x *Index) copiesIn(p fragmentPair) (spans []uint32, ok bool) {
	if x == nil || !p.worthNoting() {
		return nil, false
	}
	return cachedFragments.Get(x.cache, cacheKey(p))
}

func (x *Index) noteCopies(p fragmentPair, spans []uint32) {
	if x == nil || !p.worthNoting() {
		return
	}
	cachedFragments.Put(x.cache, cacheKey(p), spans)
}
