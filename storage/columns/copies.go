package columns

import (
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// Append does not look for the copies of a span (trace.SpanKey), which would cost a lookup for every span. Whoever
// reads the Set next has them merged. Rows never change, so the merged span becomes a new row, unless one of the copies
// equals it. The other copies are marked as replaced.

// rowBits has a bit for some rows of a Set, from the first on.
type rowBits []uint64

func (b rowBits) has(r uint32) bool { return int(r>>6) < len(b) && b[r>>6]>>(r&63)&1 != 0 }

func (b rowBits) with(r uint32) rowBits {
	for int(r>>6) >= len(b) {
		b = append(b, 0)
	}
	b[r>>6] |= 1 << (r & 63)
	return b
}

// Replaced reports whether another row counts in the place of row r. The Set must have an Order.
func (s *Set) Replaced(r uint32) bool { return s.replaced.has(r) }

// copiesAmong returns some spans of the tree, and the groups of copies among them.
func (w *orderer) copiesAmong(spans []uint32) (list []trace.Encoded, groups [][]int) {
	for _, i := range spans {
		list = append(list, w.s.encoded(w.rows[i]))
	}
	groups, err := trace.Copies(list)
	mustBeReadable(w.rows[spans[0]], err)
	return list, groups
}

// hasCopies reports whether the tree has differing copies of a span.
func (w *orderer) hasCopies() bool {
	for _, rivals := range w.tree.Rivals {
		if _, groups := w.copiesAmong(rivals); len(groups) > 0 {
			return true
		}
	}
	return false
}

// tracesWithCopies returns the traces with copies that are still to be merged, among those that have rows from a given
// one on. The Set must be frozen or locked.
func (s *Set) tracesWithCopies(ctx context.Context, from uint32) (traces []uint32, err error) {
	if from >= s.nrows {
		return nil, nil
	}
	w := orderer{s: s, arrivals: s.chainsFrom(from)}
	isFollowed := storage.NewBitmap(len(w.arrivals.prev))
	for _, prev := range w.arrivals.prev {
		if prev > from {
			isFollowed.Set(int(prev - 1 - from))
		}
	}
	check := storage.NewCancelCheck(ctx)
	for i, prev := range w.arrivals.prev {
		if err := check.Step(1); err != nil {
			return nil, err
		}
		if newest := from + uint32(i); prev != 0 && !isFollowed.Has(i) && w.distinctRows(ctx, newest+1) {
			traces = append(traces, s.Row(newest).Trace)
		}
	}
	return traces, ctx.Err()
}

// readSettled merges all copies, and calls read with the Set locked before further ones arrive. Appends wait only for the
// traces that they have changed meanwhile.
func (s *Set) readSettled(ctx context.Context, read func()) error {
	frozen := s.freeze()
	seen := frozen.nrows
	traces, err := frozen.tracesWithCopies(ctx, s.settled.Load())
	for k := 0; k < len(traces) && err == nil; k++ {
		s.mergeCopies(traces[k], func() {})
		err = ctx.Err()
	}
	if err != nil {
		return err
	}
	s.markSettled(seen)
	if s.readIfRows(seen, read) {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if traces, err = s.tracesWithCopies(ctx, seen); err != nil {
		return err
	}
	for _, t := range traces {
		s.mergeLocked(t)
	}
	s.markSettled(s.nrows)
	read()
	return nil
}

// readIfRows calls read if the Set still has so many rows. It does not wait for other readers.
func (s *Set) readIfRows(rows uint32, read func()) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.nrows == rows {
		read()
	}
	return s.nrows == rows
}

// markSettled raises Set.settled.
func (s *Set) markSettled(rows uint32) {
	for old := s.settled.Load(); old < rows && !s.settled.CompareAndSwap(old, rows); {
		old = s.settled.Load()
	}
}

// mergeCopies merges the copies in trace t, and calls read before it unlocks the Set.
func (s *Set) mergeCopies(t uint32, read func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mergeLocked(t)
	read()
}

func (s *Set) mergeLocked(t uint32) {
	w := orderer{s: s}
	w.follow(s.traces.at(t).Last)
	w.fill()
	w.tree.Distinct(&w)
	if !w.hasCopies() {
		return
	}
	// Spans that equal a rival are in no group of the tree, but must be replaced with it.
	alike := map[idAndStart][]uint32{}
	for i, r := range w.rows {
		key := s.Row(r).idAndStart()
		alike[key] = append(alike[key], uint32(i))
	}
	var added []byte
	for _, rivals := range w.tree.Rivals {
		spans := alike[s.Row(w.rows[rivals[0]]).idAndStart()]
		list, groups := w.copiesAmong(spans)
		for _, group := range groups {
			merged, same, err := trace.MergeCopies(list, group)
			mustBeReadable(w.rows[spans[0]], err)
			for _, k := range group {
				if len(same) == 0 || k != same[0] {
					s.replaced = s.replaced.with(w.rows[spans[k]])
				}
			}
			if len(same) == 0 {
				added = merged.AppendTo(added)
			}
		}
	}
	s.mark = rand.Uint64() // the trace has changed, even if it has as many spans as before
	s.appendMerged(added)
}

type idAndStart struct {
	id    trace.SpanID
	start uint64
}

func (r *Row) idAndStart() idAndStart { return idAndStart{r.SpanID, r.Start} }

// appendMerged appends merged spans. They have the times of earlier rows, so they change no bounds.
func (s *Set) appendMerged(otlp []byte) {
	if len(otlp) == 0 {
		return
	}
	if s.names.slots == nil {
		s.restoreIndexes()
	}
	bounds := s.bounds
	res, err := s.appendLocked(otlp, 0)
	if err != nil || res.Rejected != nil { // all of their fields were accepted before
		panic(fmt.Sprintf("columns: merged copies: %v, rejected %v", err, res.Rejected))
	}
	s.bounds, s.mergedRows = bounds, s.mergedRows+uint32(res.Spans)
}

// restoreIndexes builds again what Seal has dropped.
func (s *Set) restoreIndexes() {
	s.names.reindex()
	s.opIndex = map[opKey]uint32{}
	for op := range s.ops {
		s.indexOp(uint32(op))
	}
}
