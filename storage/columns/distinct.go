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
	row := s.Row(r)
	id, err := trace.Identity(s.Resource(row.Resource), s.Scope(row.Scope), s.appendSpanBytes(nil, row))
	if err != nil {
		// Append validated these bytes, so an unreadable row is a bug. Continuing could treat two such
		// rows as duplicates.
		panic(fmt.Sprintf("columns: identity of row %d: %v", r, err))
	}
	return id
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
		bitsA, valA := s.attrs[at.Attr].value(slotsA, at.Slot)
		bitsB, valB := s.attrs[at.Attr].value(slotsB, at.Slot)
		if bitsA != bitsB || !bytes.Equal(valA, valB) { // equal values need not have equal codes
			return false
		}
	}
	return true
}

// distinctRows appends the rows of trace t in arrival order, keeping only the first of any duplicates. The
// caller must hold the lock, unless the Set is sealed. If the context is canceled, duplicates may remain.
func (s *Set) distinctRows(ctx context.Context, t uint32, dst []uint32) []uint32 {
	base := len(dst)
	for r := s.traces.at(t).Last; r != 0; r = s.Row(r - 1).Prev {
		dst = append(dst, r-1)
	}
	rows := dst[base:]
	slices.Reverse(rows)
	if !s.shareIDs(ctx, rows) {
		return dst
	}
	w := orderer{s: s, rows: rows}
	w.fill()
	kept := w.tree.Distinct(&w)
	for k, i := range kept {
		rows[k] = rows[i]
	}
	return dst[:base+len(kept)]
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
