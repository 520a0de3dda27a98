package columns

import (
	"cmp"
	"context"
	"encoding/binary"
	"slices"
	"sort"

	"github.com/clewtrace/clew/internal/prefetch"
	"github.com/clewtrace/clew/storage/trace/preorder"
)

// Order is the order in which a block stores the spans of a sealed Set. Normal traces come first and
// out-of-window traces last, each sorted by ID. The spans of a trace are in depth-first preorder, with
// siblings sorted by (start, span ID). The copies of a span are merged.
type Order struct {
	// Rows holds row numbers of the Set. A position is an index in Rows.
	Rows []uint32
	// Parent holds, for each position, 1 + the position of the parent, or 0 if the parent is not in the
	// Set. A parent precedes its children.
	Parent []uint32
	// Subtree is, by position, the number of spans of the subtree, itself included.
	Subtree []uint32
	Traces  []OrderedTrace
	// Normal is the number of normal traces. The out-of-window traces follow them.
	Normal int
	// Duplicates counts the rows that were removed as duplicates.
	Duplicates int
}

// OrderedTrace is the positions [First, First+Rows) of one trace.
type OrderedTrace struct {
	Trace       uint32 // index for Set.TraceAt
	First, Rows uint32
}

// orderer is the scratch space of Order.
type orderer struct {
	s        *Set
	rows     []uint32 // of the trace, in the order of arrival
	tree     preorder.Tree
	arrivals chains // may be empty
	// metCopies is set once a trace had copies that are still to be merged.
	metCopies bool
}

// chains is a dense copy of Row.Prev for the rows starting at from. Following the links in the rows
// themselves would cause one cache miss after another.
type chains struct {
	from uint32
	prev []uint32
}

// chainsFrom returns the chains of a sealed Set, starting at the given row.
func (s *Set) chainsFrom(from uint32) chains {
	c := chains{from, make([]uint32, s.nrows-from)}
	for i := range c.prev {
		c.prev[i] = s.Row(from + uint32(i)).Prev
	}
	return c
}

// orderPrefetchDistance is how many rows ahead Order prefetches.
const orderPrefetchDistance = 32

// Order computes the block order of a sealed Set and caches it for later calls. It takes about 0.2 µs per
// span, and less for traces that a query has already ordered. Queries can run concurrently.
func (s *Set) Order() *Order {
	s.mu.RLock()
	sealed := s.sealed
	s.mu.RUnlock()
	if !sealed {
		panic("columns: Order of an open Set")
	}
	s.orderMu.Lock()
	defer s.orderMu.Unlock()
	for s.ordering == nil {
		if s.ordering = s.order(); s.ordering == nil {
			_ = s.readSettled(context.Background(), func() {}) // cannot fail, because the context never ends
		}
	}
	return s.ordering
}

// order returns nil if the Set has copies that are still to be merged.
func (s *Set) order() *Order {
	s.mu.RLock()
	defer s.mu.RUnlock()
	o := &Order{
		Rows:    prefetch.Pages(make([]uint32, s.nrows)),
		Parent:  prefetch.Pages(make([]uint32, s.nrows)),
		Subtree: prefetch.Pages(make([]uint32, s.nrows)),
		Traces:  make([]OrderedTrace, 0, s.traces.n),
	}
	w := &orderer{s: s}
	traces := s.tracesByID()
	var runs []*run
	if known := s.latest(); known != nil && known.nrows > s.nrows/2 {
		runs, w.arrivals = known.runs, s.chainsFrom(known.nrows)
	} else {
		s.rowsByTrace(traces, o.Rows)
	}
	from, at := uint32(0), uint32(0) // read and write positions of the next trace; at <= from
	for _, t := range traces {
		tr := s.traces.at(t)
		if !tr.OutOfWindow {
			o.Normal++
		}
		n := o.addKnown(runs, t, tr.Last, at)
		if n == 0 {
			if runs == nil {
				s.Prefetch(o.Rows[min(from+orderPrefetchDistance, s.nrows):min(from+orderPrefetchDistance+tr.Rows, s.nrows)])
				w.rows = append(w.rows[:0], o.Rows[from:from+tr.Rows]...)
			} else {
				w.follow(tr.Last)
			}
			n = w.add(o, at)
		}
		if w.metCopies {
			return nil
		}
		o.Traces = append(o.Traces, OrderedTrace{Trace: t, First: at, Rows: n})
		from, at = from+tr.Rows, at+n
	}
	o.Duplicates = int(s.nrows - s.mergedRows - at)
	o.Rows, o.Parent, o.Subtree = o.Rows[:at], o.Parent[:at], o.Subtree[:at]
	s.markSettled(s.nrows)
	return o
}

// addKnown copies trace t to position first, if one of the runs has the whole trace up to row last-1. It
// returns the number of rows copied, or 0 if no run has it.
func (o *Order) addKnown(runs []*run, t, last, first uint32) uint32 {
	k := sort.Search(len(runs), func(k int) bool { return runs[k].end() > t })
	if k == len(runs) || runs[k].last[t-runs[k].traces.Ordinal] != last {
		return 0
	}
	r := runs[k]
	from, to := r.trace(int(t - r.traces.Ordinal))
	copy(o.Rows[first:], r.rows[from:to])
	copy(o.Subtree[first:], r.tree.Subtree[from:to])
	for i, up := range r.tree.Parent[from:to] {
		if at := first + uint32(i); up != 0 {
			o.Parent[at] = at + 1 - up
		}
	}
	return to - from
}

// follow sets w.rows to the rows of the trace whose newest row is last-1.
func (w *orderer) follow(last uint32) {
	rows := w.rows[:0]
	for ; last > w.arrivals.from && w.arrivals.prev != nil; last = w.arrivals.prev[last-1-w.arrivals.from] {
		rows = append(rows, last-1)
	}
	w.s.Prefetch(rows)
	for ; last != 0; last = w.s.Row(last - 1).Prev {
		rows = append(rows, last-1)
	}
	slices.Reverse(rows)
	w.rows = rows
}

// tracesByID returns the traces in the order of a block.
func (s *Set) tracesByID() []uint32 {
	type entry struct {
		hi, lo      uint64
		trace       uint32
		outOfWindow bool
	}
	list := make([]entry, s.traces.n)
	for i := range list {
		t := s.traces.at(uint32(i))
		list[i] = entry{binary.BigEndian.Uint64(t.ID[:]), binary.BigEndian.Uint64(t.ID[8:]), uint32(i), t.OutOfWindow}
	}
	slices.SortFunc(list, func(a, b entry) int {
		switch {
		case a.outOfWindow != b.outOfWindow:
			if b.outOfWindow {
				return -1
			}
			return 1
		case a.hi != b.hi:
			return cmp.Compare(a.hi, b.hi)
		}
		return cmp.Compare(a.lo, b.lo)
	})
	out := make([]uint32, len(list))
	for i := range list {
		out[i] = list[i].trace
	}
	return out
}

// rowsByTrace groups all rows by trace, in arrival order within each trace. It reads the rows once,
// sequentially, because following each trace's chain would miss the CPU cache at every row.
func (s *Set) rowsByTrace(traces, dst []uint32) {
	next := make([]uint32, s.traces.n)
	n := uint32(0)
	for _, t := range traces {
		next[t] = n
		n += s.traces.at(t).Rows
	}
	for r := range s.nrows {
		t := s.Row(r).Trace
		dst[next[t]] = r
		next[t]++
	}
}

// build fills the tree with the rows of one trace.
func (w *orderer) build(ctx context.Context) error {
	w.fill()
	err := w.tree.Build(ctx, w)
	w.metCopies = w.metCopies || w.hasCopies()
	return err
}

// fill passes the rows to the tree, after removing those that were replaced.
func (w *orderer) fill() {
	if w.s.replaced != nil {
		w.rows = slices.DeleteFunc(w.rows, w.s.Replaced)
	}
	w.tree.Reset(len(w.rows))
	for i, r := range w.rows {
		row := w.s.Row(r)
		w.tree.Span(i, row.SpanID, row.Parent, row.Start)
	}
}

// add writes the ordered rows of one trace at position first of o, and returns their number.
func (w *orderer) add(o *Order, first uint32) uint32 {
	_ = w.build(context.Background()) // cannot fail, because the context never ends
	for k, i := range w.tree.Order {
		o.Rows[first+uint32(k)] = w.rows[i]
		p := w.tree.Parent[k]
		if p != 0 {
			p += first
		}
		o.Parent[first+uint32(k)] = p
	}
	copy(o.Subtree[first:], w.tree.Subtree)
	return uint32(len(w.tree.Order))
}

// Kind implements TreeSpans.
func (w *orderer) Kind(i uint32) int32 { return w.s.ops[w.s.Row(w.rows[i]).Op].Kind }

// Identity implements TreeSpans.
func (w *orderer) Identity(i uint32) [32]byte { return w.s.identity(w.rows[i]) }

// Alike implements TreeSpans.
func (w *orderer) Alike(i, j uint32) bool { return w.s.alike(w.s.Row(w.rows[i]), w.s.Row(w.rows[j])) }
