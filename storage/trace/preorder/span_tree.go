package preorder

import (
	"cmp"
	"context"
	"encoding/binary"
	"math/bits"
	"slices"

	"github.com/clewtrace/clew/internal/ctxsort"
	"github.com/clewtrace/clew/storage/trace"
)

// spanTree is a fast path for trace.Linker's depth-first preorder. It handles traces in which span IDs are
// unique and no span is its own ancestor, which is nearly all traces.
type spanTree struct {
	spans   []treeSpan
	byID    []uint32     // 1 + span; open addressing
	factor  uint64       // odd and random, so that clients cannot craft colliding IDs
	sorted  []sortedSpan // used only if siblings arrived far out of order
	root    uint32       // the first span without a parent
	order   []uint32     // spans in preorder
	place   []uint32     // each span's index in order
	subtree []uint32     // subtree sizes, indexed like order
}

type treeSpan struct {
	id, parent, start uint64
	up, first, next   uint32 // parent, first child, next sibling
}

type sortedSpan struct {
	start, id uint64
	span      uint32
}

// noSpan marks the absence of a span.
const noSpan = ^uint32(0)

func idKey(id trace.SpanID) uint64 { return binary.BigEndian.Uint64(id[:]) }

func spanIDOf(key uint64) (id trace.SpanID) {
	binary.BigEndian.PutUint64(id[:], key)
	return id
}

// reset sizes the tree for n spans, whose id, parent and start the caller then sets.
func (t *spanTree) reset(n int) {
	if cap(t.spans) < n || cap(t.spans) >= largeTree {
		c := n + min(n/2, 1<<16)
		t.spans = make([]treeSpan, c)
		t.order, t.place, t.subtree = make([]uint32, c), make([]uint32, c), make([]uint32, c)
	}
	t.spans = t.spans[:n]
	t.order, t.place, t.subtree = t.order[:n], t.place[:n], t.subtree[:n]
}

// build fills order, place, subtree and the links between spans. It returns false if the fast path cannot
// handle the trace, or if the context has ended.
func (t *spanTree) build(ctx context.Context) bool {
	return t.index(ctx) && t.link(ctx) && t.walk(ctx)
}

// index builds byID. It returns false if two spans share an ID.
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
		t.spans[i].first = noSpan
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
	return noSpan
}

// link finds each span's parent, and builds sibling lists sorted by (start, ID). Siblings usually arrive
// almost in that order, so inserting them in reverse takes a step or two each.
func (t *spanTree) link(ctx context.Context) bool {
	spans, steps := t.spans, 256+8*len(t.spans)
	t.root = noSpan
	for i := len(spans) - 1; i >= 0; i-- {
		if cancelled(ctx, i) {
			return false
		}
		s := &spans[i]
		if s.up = noSpan; s.parent != 0 && s.parent != s.id {
			s.up = t.find(s.parent)
		}
		at := t.firstBeside(s)
		for ; *at != noSpan && steps > 0; steps-- {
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

// firstBeside returns the head of the sibling list that a span belongs to.
func (t *spanTree) firstBeside(s *treeSpan) *uint32 {
	if s.up == noSpan {
		return &t.root
	}
	return &t.spans[s.up].first
}

// linkSorted rebuilds the sibling lists by sorting, which is efficient for any arrival order.
func (t *spanTree) linkSorted(ctx context.Context) bool {
	t.root, t.sorted = noSpan, slices.Grow(t.sorted[:0], len(t.spans))
	for i := range t.spans {
		s := &t.spans[i]
		s.first, t.sorted = noSpan, append(t.sorted, sortedSpan{s.start, s.id, uint32(i)})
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

// walk traverses the tree. It returns false if a parent cycle makes some spans unreachable from the roots.
func (t *spanTree) walk(ctx context.Context) bool {
	n := uint32(0)
	for at := t.root; at != noSpan; {
		if cancelled(ctx, int(n)) {
			return false
		}
		t.order[n], t.place[at] = at, n
		n++
		if first := t.spans[at].first; first != noSpan {
			at = first
			continue
		}
		for at != noSpan {
			s := &t.spans[at]
			t.subtree[t.place[at]] = n - t.place[at]
			if s.next != noSpan {
				at = s.next
				break
			}
			at = s.up
		}
	}
	return int(n) == len(t.spans)
}

// cancelCheckEvery is the number of spans between two polls of the context. It must be a power of two.
const cancelCheckEvery = 1 << 14

// cancelled reports whether the context has ended. It polls only once per cancelCheckEvery values of i.
func cancelled(ctx context.Context, i int) bool {
	return i&(cancelCheckEvery-1) == cancelCheckEvery-1 && ctx.Err() != nil
}
