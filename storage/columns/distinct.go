package columns

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/internal/ctxsort"
	"github.com/clewtrace/clew/storage/trace"
)

// identity is the canonical identity of a row. It costs ten times as much as all other work on a span, so it is
// computed only where cheaper comparisons cannot decide.
func (s *Set) identity(r uint32) [32]byte {
	e := s.encoded(r)
	id, err := trace.Identity(e.Resource, e.Scope, e.Span)
	mustBeReadable(r, err)
	return id
}

func (s *Set) encoded(r uint32) trace.Encoded {
	row := s.Row(r)
	return trace.Encoded{Resource: s.Resource(row.Resource), Scope: s.Scope(row.Scope), Span: s.appendSpanBytes(nil, row)}
}

// mustBeReadable panics if err is not nil. Append has validated the bytes of all rows, so an unreadable one is a bug.
// Continuing could treat two such rows as duplicates.
func mustBeReadable(row uint32, err error) {
	if err != nil {
		panic(fmt.Sprintf("columns: row %d: %v", row, err))
	}
}

// alike reports whether two rows arrived with the same contents in the same order.
func (s *Set) alike(a, b *Row) bool {
	moved := *a
	moved.Extra, moved.Prev, moved.Slots = b.Extra, b.Prev, b.Slots
	if moved != *b || !bytes.Equal(s.ExtraOf(a), s.ExtraOf(b)) {
		return false
	}
	slotsA, slotsB := s.SlotsOf(a), s.SlotsOf(b)
	for _, at := range s.shapes[a.Shape].Attrs {
		bitsA, valA := s.attrs[at.Attr].Value(slotsA, at.Slot)
		bitsB, valB := s.attrs[at.Attr].Value(slotsB, at.Slot)
		if bitsA != bitsB || !bytes.Equal(valA, valB) { // equal values need not have equal codes
			return false
		}
	}
	return true
}

// distinctRows sets w.rows to the rows of a trace in arrival order, keeping only the first of any duplicates. last is
// 1 + its newest row. If the context is canceled, duplicates may remain.
func (w *orderer) distinctRows(ctx context.Context, last uint32) (hasCopies bool) {
	w.follow(last)
	if !w.s.shareIDs(ctx, w.rows) {
		return false
	}
	w.fill()
	kept := w.tree.Distinct(w)
	hasCopies = w.hasCopies()
	for k, i := range kept {
		w.rows[k] = w.rows[i]
	}
	w.rows = w.rows[:len(kept)]
	return hasCopies
}

// shareIDs reports whether two of rows have the same span ID.
func (s *Set) shareIDs(ctx context.Context, rows []uint32) bool {
	var few [16]uint64
	ids := slices.Grow(few[:0], len(rows))
	for _, r := range rows {
		ids = append(ids, binary.BigEndian.Uint64(s.Row(r).SpanID[:]))
	}
	return ctxsort.Func(ctx, ids, cmp.Compare[uint64]) == nil && len(slices.Compact(ids)) < len(rows)
}
