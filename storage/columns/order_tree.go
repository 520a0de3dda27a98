package columns

import (
	"cmp"
	"context"
	"encoding/binary"
	"math/bits"
	"slices"

	"github.com/clewtrace/clew/storage/ctxsort"
	"github.com/clewtrace/clew/storage/trace"
)

// spanTree puts the spans of one trace into depth-first preorder, as
// trace.Linker does, for traces in which no two spans share an ID and no span is
// its own ancestor: nearly all of them, and then it takes a fraction of the time.
type spanTree struct {
	spans   []treeSpan
	byID    []uint32     // 1 + span; open addressing
	factor  uint64       // odd, random: nobody can choose IDs that collide
	sorted  []sortedSpan // only where siblings came in no order
	root    uint32       // the first span without a parent
	order   []uint32     // spans in preorder
	place   []uint32     // by span: its place in order
	subtree []uint32     // by place in order
}

type treeSpan struct {
	id, parent, start uint64
	up, first, next   uint32 // parent, first child, next sibling
}

type sortedSpan struct {
	start, id uint64
	span      uint32
}

// none marks the absence of a span.
const none = ^uint32(0)

func idKey(id trace.SpanID) uint64 { return binary.BigEndian.Uint64(id[:]) }

func spanIDOf(key uint64) (id trace.SpanID) {
	binary.BigEndian.PutUint64(id[:], key)
	return id
}

// reset makes room for the id, parent and start of n spans.
func (t *spanTree) reset(n int) {
	if cap(t.spans) < n || cap(t.spans) >= largeTree {
		c := n + min(n/2, 1<<16)
		t.spans = make([]treeSpan, c)
		t.order, t.place, t.subtree = make([]uint32, c), make([]uint32, c), make([]uint32, c)
	}
	t.spans = t.spans[:n]
	t.order, t.place, t.subtree = t.order[:n], t.place[:n], t.subtree[:n]
}

// cancelCheckEvery is after how many spans of a large trace the context is looked at, a power
// of two.
const cancelCheckEvery = 1 << 14

// cancelled reports whether the context has ended. While i counts up, it looks at every
// cancelCheckEvery-th.
func cancelled(ctx context.Context, i int) bool {
	return i&(cancelCheckEvery-1) == cancelCheckEvery-1 && ctx.Err() != nil
}

// build fills order, place, subtree and the links of spans. It reports false if
// the spans are not of the kind that it is for, or if the context has ended.
func (t *spanTree) build(ctx context.Context) bool {
	return t.index(ctx) && t.link(ctx) && t.walk(ctx)
}

// index makes byID; false if two spans share an ID.
func (t *spanTree) index(ctx context.Context) bool {
	size := 1 << bits.Len(uint(2*len(t.spans))) // at most half full
	if cap(t.byID) < size {
		t.byID = make([]uint32, size)
	}
	t.byID = t.byID[:size]
	clear(t.byID)
	mask, shift := uint32(size-1), t.shift()
	for i := range t.spans {
		if cancelled(ctx, i) {
			return false
		}
		id := t.spans[i].id
		t.spans[i].first = none
		at := uint32(id * t.factor >> shift)
		for ; t.byID[at] != 0; at = (at + 1) & mask {
			if t.spans[t.byID[at]-1].id == id {
				return false
			}
		}
		t.byID[at] = uint32(i) + 1
	}
	return true
}

func (t *spanTree) shift() uint { return 64 - uint(bits.Len(uint(len(t.byID)-1))) }

// find returns the span with an ID.
func (t *spanTree) find(id uint64) uint32 {
	mask := uint32(len(t.byID) - 1)
	for at := uint32(id * t.factor >> t.shift()); t.byID[at] != 0; at = (at + 1) & mask {
		if i := t.byID[at] - 1; t.spans[i].id == id {
			return i
		}
	}
	return none
}

// link finds parents, and makes lists of siblings by (start, ID). These mostly arrive nearly in that order, so
// from the back each finds its place after a step or two.
func (t *spanTree) link(ctx context.Context) bool {
	spans, steps := t.spans, 256+8*len(t.spans)
	t.root = none
	for i := len(spans) - 1; i >= 0; i-- {
		if cancelled(ctx, i) {
			return false
		}
		s := &spans[i]
		if s.up = none; s.parent != 0 && s.parent != s.id {
			s.up = t.find(s.parent)
		}
		at := t.firstBeside(s)
		for ; *at != none && steps > 0; steps-- {
			o := &spans[*at]
			if s.start < o.start || s.start == o.start && s.id < o.id {
				break
			}
			at = &o.next
		}
		s.next, *at = *at, uint32(i)
	}
	return steps > 0 || t.linkSorted(ctx)
}

// firstBeside returns where the list of a span's siblings begins.
func (t *spanTree) firstBeside(s *treeSpan) *uint32 {
	if s.up == none {
		return &t.root
	}
	return &t.spans[s.up].first
}

// linkSorted makes the lists of siblings anew, in whatever order they came.
func (t *spanTree) linkSorted(ctx context.Context) bool {
	t.root, t.sorted = none, slices.Grow(t.sorted[:0], len(t.spans))
	for i := range t.spans {
		s := &t.spans[i]
		s.first, t.sorted = none, append(t.sorted, sortedSpan{s.start, s.id, uint32(i)})
	}
	err := ctxsort.Func(ctx, t.sorted, func(a, b sortedSpan) int {
		if a.start != b.start {
			return cmp.Compare(a.start, b.start)
		}
		return cmp.Compare(a.id, b.id)
	})
	if err != nil {
		return false
	}
	for k, o := range slices.Backward(t.sorted) {
		if cancelled(ctx, k) {
			return false
		}
		at := t.firstBeside(&t.spans[o.span])
		t.spans[o.span].next, *at = *at, o.span
	}
	return true
}

// walk goes through the tree; false if some spans hang on no root: they go around in circles.
func (t *spanTree) walk(ctx context.Context) bool {
	n := uint32(0)
	for at := t.root; at != none; {
		if cancelled(ctx, int(n)) {
			return false
		}
		t.order[n], t.place[at] = at, n
		n++
		if first := t.spans[at].first; first != none {
			at = first
			continue
		}
		for at != none {
			s := &t.spans[at]
			t.subtree[t.place[at]] = n - t.place[at]
			if s.next != none {
				at = s.next
				break
			}
			at = s.up
		}
	}
	return int(n) == len(t.spans)
}
