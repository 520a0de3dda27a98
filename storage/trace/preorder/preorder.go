// Package preorder puts the spans of one trace into the order in which blocks store them, and removes duplicates.
// Ingesters, merges and queries that join fragments share it, so they agree on the tree of a trace.
package preorder

import (
	"bytes"
	"cmp"
	"context"
	"math/rand/v2"
	"slices"

	"github.com/clewtrace/clew/storage/trace"
)

// Tree puts the spans of one trace into block order: depth-first preorder, with siblings sorted by (start,
// span ID) and duplicates removed. Spans are numbered from 0.
//
// Call Reset, then Span for each span, and then Build. The zero Tree is ready to use, and reuses its
// memory between traces. It is not safe for concurrent use.
type Tree struct {
	// For each position, Order holds the span's number, Parent holds 1 + the position of its parent or 0,
	// and Subtree holds the size of its subtree. They are valid until the next Reset.
	Order, Parent, Subtree []uint32
	// Rivals has the groups of spans that have the same ID and start, but differ. The tree has them all. The caller
	// must find out whether they are copies of one span (trace.Copies).
	Rivals [][]uint32

	simple        spanTree
	link          trace.Linker
	distinctSpans []uint32 // on the slow path, the spans without duplicates
	nodes         []trace.Node
	ids           map[uint32][32]byte // identities, by span
	omitted       map[uint32]bool
}

// TreeSpans supplies the details that Build needs only for the rare traces in which spans share an ID or
// form a parent cycle.
type TreeSpans interface {
	Kind(i uint32) int32
	// Identity is trace.Identity of a span.
	Identity(i uint32) [32]byte
	// Alike reports whether two spans have the same encoding, as after a retry. It is a shortcut that
	// avoids computing identities, which is much slower. It may return false if it cannot tell.
	Alike(i, j uint32) bool
}

// Reset begins a trace of n spans.
func (t *Tree) Reset(n int) {
	if t.simple.factor == 0 {
		t.simple.factor = rand.Uint64() | 1
	}
	t.simple.reset(n)
	t.Rivals, t.omitted = nil, nil
}

// Omit leaves out span i, whose ID another span must have too.
func (t *Tree) Omit(i uint32) {
	if t.omitted == nil {
		t.omitted = map[uint32]bool{}
	}
	t.omitted[i] = true
}

// Span sets the fields of span i.
func (t *Tree) Span(i int, id, parent trace.SpanID, start uint64) {
	t.simple.spans[i] = treeSpan{id: idKey(id), parent: idKey(parent), start: start}
}

// largeTree is the number of spans from which a Tree frees its memory instead of reusing it. It frees
// Build's working memory immediately, and the rest at the next Reset.
const largeTree = 1 << 17

// Build fills Order, Parent and Subtree, keeping the first of any duplicates. It returns only context
// errors, after which the results are invalid.
func (t *Tree) Build(ctx context.Context, spans TreeSpans) error {
	plain := t.simple.build(ctx)
	if len(t.simple.spans) >= largeTree {
		t.simple.sorted, t.simple.byID = nil, nil
	}
	if !plain {
		if err := ctx.Err(); err != nil {
			return err
		}
		t.buildSharedIDs(spans)
		return nil
	}
	t.Order, t.Subtree, t.Parent = t.simple.order, t.simple.subtree, slices.Grow(t.Parent[:0], len(t.simple.order))
	for _, i := range t.simple.order {
		p := uint32(0)
		if up := t.simple.spans[i].up; up != noSpan {
			p = t.simple.place[up] + 1
		}
		t.Parent = append(t.Parent, p)
	}
	return nil
}

// buildSharedIDs is the slow path of Build, for traces in which spans share IDs or form a parent cycle.
func (t *Tree) buildSharedIDs(spans TreeSpans) {
	t.Distinct(spans)
	t.nodes = t.nodes[:0]
	for _, i := range t.distinctSpans {
		s := &t.simple.spans[i]
		t.nodes = append(t.nodes, trace.Node{ID: spanIDOf(s.id), Parent: spanIDOf(s.parent), Start: s.start, Kind: spans.Kind(i)})
	}
	less := func(i, j int32) bool {
		a, b := t.identity(spans, t.distinctSpans[i]), t.identity(spans, t.distinctSpans[j])
		return bytes.Compare(a[:], b[:]) < 0
	}
	parents := t.link.Parents(t.nodes, less)
	order, subtree := t.link.Preorder(t.nodes, parents, less)
	place := t.simple.place
	for k, i := range order {
		place[i] = uint32(k)
	}
	t.Order, t.Parent, t.Subtree = t.simple.order[:0], t.Parent[:0], subtree
	for _, i := range order {
		t.Order = append(t.Order, t.distinctSpans[i])
		p := uint32(0)
		if parents[i] != trace.NoParent {
			p = place[parents[i]] + 1
		}
		t.Parent = append(t.Parent, p)
	}
}

// Distinct returns the spans without duplicates, in ascending order. It takes the place of Build for a caller
// that needs no tree. The result is valid until the next Reset.
func (t *Tree) Distinct(spans TreeSpans) []uint32 {
	clear(t.ids)
	all, list := t.simple.spans, t.distinctSpans[:0]
	for i := range all {
		if !t.omitted[uint32(i)] {
			list = append(list, uint32(i))
		}
	}
	// Zipkin client and server spans share IDs, but rarely start times.
	compare := func(a, b uint32) int {
		return cmp.Or(cmp.Compare(all[a].id, all[b].id), cmp.Compare(all[a].start, all[b].start))
	}
	slices.SortFunc(list, func(a, b uint32) int { return cmp.Or(compare(a, b), cmp.Compare(a, b)) })
	kept := list[:0]
	for from, to := 0, 1; from < len(list); from, to = to, to+1 {
		first, at := list[from], len(kept)
		for kept = append(kept, first); to < len(list) && compare(first, list[to]) == 0; to++ {
			if !spans.Alike(first, list[to]) {
				kept = append(kept, list[to])
			}
		}
		if len(kept) > at+1 {
			kept = kept[:at+len(t.firstOfEach(spans, kept[at:]))]
		}
		if len(kept) > at+1 {
			t.Rivals = append(t.Rivals, slices.Clone(kept[at:]))
		}
	}
	slices.Sort(kept)
	t.distinctSpans = kept
	return kept
}

// firstOfEach filters list in place, keeping the first span of each identity.
func (t *Tree) firstOfEach(spans TreeSpans, list []uint32) []uint32 {
	seen, out := map[[32]byte]bool{}, list[:0]
	for _, i := range list {
		if id := t.identity(spans, i); !seen[id] {
			seen[id], out = true, append(out, i)
		}
	}
	return out
}

func (t *Tree) identity(spans TreeSpans, i uint32) [32]byte {
	if id, ok := t.ids[i]; ok {
		return id
	}
	if t.ids == nil {
		t.ids = map[uint32][32]byte{}
	}
	id := spans.Identity(i)
	t.ids[i] = id
	return id
}

// ID and ParentID return the values that were passed to Span.
func (t *Tree) ID(i uint32) trace.SpanID       { return spanIDOf(t.simple.spans[i].id) }
func (t *Tree) ParentID(i uint32) trace.SpanID { return spanIDOf(t.simple.spans[i].parent) }
