package columns

import (
	"cmp"
	"context"
	"encoding/binary"
	"slices"
	"sort"

	"github.com/clewtrace/clew/storage/prefetch"
)

// Order is the order of a sealed Set in a block: traces of normal times by ID,
// then those out of window by ID; within a trace the spans in depth-first preorder with
// siblings by (start, span ID); equal spans once.
type Order struct {
	// Rows are row numbers of the Set. Positions below index it.
	Rows []uint32
	// Parent is, by position, 1 + the position of the parent; 0 if the span has
	// none in the Set. A parent stands before its children.
	Parent []uint32
	// Subtree is, by position, the number of spans of the subtree, itself included.
	Subtree []uint32
	Traces  []OrderedTrace
	// Normal counts the traces of normal times; the others follow.
	Normal int
	// Duplicates counts the rows left out because an equal span is there.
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
	tree     Tree
	arrivals chains // may be empty
}

// chains has Row.Prev of the rows from one on, close together: in the rows each would be waited for
// before the next is known.
type chains struct {
	from uint32
	prev []uint32
}

// chainsFrom returns those of a sealed Set.
func (s *Set) chainsFrom(from uint32) chains {
	c := chains{from, make([]uint32, s.nrows-from)}
	for i := range c.prev {
		c.prev[i] = s.Row(from + uint32(i)).Prev
	}
	return c
}

// orderAhead is how far before they are put in order rows are asked for.
const orderAhead = 32

// Order computes the block order of a sealed Set. It takes about 0.2 µs a
// span, less for traces that queries have put in order, and keeps the result: later calls return the same. Queries go on
// meanwhile: what is sealed does not change.
func (s *Set) Order() *Order {
	s.mu.RLock()
	sealed := s.sealed
	s.mu.RUnlock()
	if !sealed {
		panic("columns: Order of an open Set")
	}
	s.orderMu.Lock()
	defer s.orderMu.Unlock()
	if s.ordering != nil {
		return s.ordering
	}
	o := &Order{
		Rows:    prefetch.Pages(make([]uint32, s.nrows)),
		Parent:  prefetch.Pages(make([]uint32, s.nrows)),
		Subtree: prefetch.Pages(make([]uint32, s.nrows)),
		Traces:  make([]OrderedTrace, 0, s.traces.n),
	}
	w := &orderer{s: s}
	traces := s.tracesByID()
	var runs []*run
	if known := s.lastSnapshot.Load(); known != nil && known.nrows > s.nrows/2 {
		runs, w.arrivals = known.runs, s.chainsFrom(known.nrows)
	} else {
		s.rowsByTrace(traces, o.Rows)
	}
	from, at := uint32(0), uint32(0) // rows of the next trace, where they go: never behind from
	for _, t := range traces {
		tr := s.traces.at(t)
		if !tr.OutOfWindow {
			o.Normal++
		}
		n := o.addKnown(runs, t, tr.Last, at)
		if n == 0 {
			if runs == nil {
				s.Prefetch(o.Rows[min(from+orderAhead, s.nrows):min(from+orderAhead+tr.Rows, s.nrows)])
				w.rows = append(w.rows[:0], o.Rows[from:from+tr.Rows]...)
			} else {
				w.follow(tr.Last)
			}
			n = w.add(o, at)
		}
		o.Traces = append(o.Traces, OrderedTrace{Trace: t, First: at, Rows: n})
		from, at = from+tr.Rows, at+n
	}
	o.Duplicates = int(s.nrows - at)
	o.Rows, o.Parent, o.Subtree = o.Rows[:at], o.Parent[:at], o.Subtree[:at]
	s.ordering = o
	return o
}

// addKnown puts trace t to position first if one of the runs has all of it, up to row last-1. It returns
// how many rows that are; 0: none has.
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

// follow sets rows to those of the trace whose newest row is last-1.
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

// rowsByTrace sorts all rows by trace, each trace's in the order of arrival. It
// reads the rows once as they lie: following the chain of each trace would wait
// for memory at every row.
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
	return w.tree.Build(ctx, w)
}

// fill tells the tree of the rows.
func (w *orderer) fill() {
	w.tree.Reset(len(w.rows))
	for i, r := range w.rows {
		row := w.s.Row(r)
		w.tree.Span(i, row.SpanID, row.Parent, row.Start)
	}
}

// add puts the rows of one trace to position first of o, and returns how many.
func (w *orderer) add(o *Order, first uint32) uint32 {
	_ = w.build(context.Background()) // which does not end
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
