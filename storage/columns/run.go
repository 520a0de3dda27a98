package columns

import (
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"sync/atomic"

	"github.com/clewtrace/clew/storage"
)

// runRows is the minimum number of rows in a run, unless the Set has no more. The maximum is about twice
// as many.
const runRows = 16 << 10

// run holds consecutively numbered traces of a Set, each with its spans in block order. New spans mostly
// belong to the traces of the last runs. A run is immutable.
type run struct {
	rows []uint32 // of the Set
	// The fields that most queries read, copied in run order. The Set stores rows in arrival order, where
	// each access would miss the CPU cache.
	starts, durations      []int64
	ops, shapes, resources []uint32
	slots                  []uint32 // Row.Slots
	flags                  []uint8
	scopes, spanFlags      []uint16 // Row.Scope and Row.Flags; see narrow
	// mayHaveWeights is false only if no span has a trace state.
	mayHaveWeights bool
	// The distinct operations, shapes and resources of the rows, and a bit for each status code and
	// each kind that occurs.
	opsIn, shapesIn, resourcesIn []uint32
	statusesIn, kindsIn          uint8

	last []uint32 // by trace: 1 + its newest row

	traces storage.TraceRows
	tree   storage.Tree
	times  storage.Times

	kept  atomic.Pointer[keptColumn]
	facts atomic.Pointer[keptFacts] // see KeepFacts
}

// end returns 1 + the number of the run's last trace.
func (r *run) end() uint32 { return r.traces.Ordinal + uint32(len(r.traces.IDs)) }

func (r *run) bytes() int64 {
	const factBytes = 8 // for each row; see KeepFacts
	return int64((53+factBytes)*cap(r.rows) + 40*cap(r.traces.IDs) + 4*(cap(r.opsIn)+cap(r.shapesIn)+cap(r.resourcesIn)))
}

// trace returns the row range [from, to) of the run's trace i.
func (r *run) trace(i int) (from, to uint32) { return r.traces.First[i], r.traces.First[i+1] }

// runBuilder builds runs. If its context ends, the runs are invalid. It is not safe for concurrent use.
type runBuilder struct {
	ctx     context.Context
	s       *Set // sealed
	grown   []traceGrowth
	w       orderer
	ordered []rowRange // the rows of the current run that were not copied from an older run
	// Scratch space for distinct.
	seen  []bool
	found []uint32
}

// rowRange is the rows [from, to) of a run.
type rowRange struct{ from, to int }

// runs builds the runs of a segment. It orders the traces that have grown, and reuses the order of the
// others.
func (m *runBuilder) runs(g segment) (out []*run) {
	if g.old != nil && g.end == g.old.end() && g.rows == len(g.old.rows) {
		return []*run{g.old}
	}
	pieces := max(1, g.rows/runRows)
	size := (g.rows + pieces - 1) / pieces
	capacity := min(g.rows, size+size/32)
	r := m.start(g.first, capacity)
	r.reserve(int(g.end-g.first)/pieces + 16*(pieces-1))
	m.ordered = m.ordered[:0]
	for t := g.first; t < g.end; t++ {
		if len(r.rows) >= size {
			out = append(out, m.finish(r))
			r = m.start(t, capacity)
		}
		if m.grown[t].last != 0 {
			from := len(r.rows)
			m.order(r, t, m.grown[t].last)
			m.ordered = append(m.ordered, rowRange{from, len(r.rows)})
			continue
		}
		from, rows := int(t-g.old.traces.Ordinal), len(r.rows)
		to := from + 1
		for ; t+1 < g.end && m.grown[t+1].last == 0 && rows+int(g.old.traces.First[to]-g.old.traces.First[from]) < size; t++ {
			to++
		}
		r.keep(g.old, from, to)
	}
	if g.old != nil && len(out) == 0 && m.s.replaced == nil { // otherwise the run may have lost spans
		return []*run{m.finishGrown(r, g.old, m.ordered)}
	}
	return append(out, m.finish(r))
}

// start returns an empty run that begins with trace t and has capacity for rows.
func (m *runBuilder) start(t uint32, rows int) *run {
	numbers := func() []uint32 { return make([]uint32, 0, rows) }
	return &run{rows: numbers(), starts: make([]int64, 0, rows), durations: make([]int64, 0, rows), ops: numbers(), shapes: numbers(), resources: numbers(), slots: numbers(),
		scopes: make([]uint16, 0, rows), spanFlags: make([]uint16, 0, rows),
		flags: make([]uint8, 0, rows), traces: storage.TraceRows{Ordinal: t, Source: m.s.mark}, tree: storage.Tree{Parent: numbers(), Subtree: numbers()}}
}

// reserve adds capacity for n traces.
func (r *run) reserve(n int) {
	t := &r.traces
	t.IDs, t.First, t.Start, t.End, r.last = slices.Grow(t.IDs, n), slices.Grow(t.First, n+1), slices.Grow(t.Start, n), slices.Grow(t.End, n), slices.Grow(r.last, n)
}

// keep appends the traces [i, j) of another run unchanged.
func (r *run) keep(from *run, i, j int) {
	t, a, b := &r.traces, from.traces.First[i], from.traces.First[j]
	for _, first := range from.traces.First[i:j] {
		t.First = append(t.First, first-a+uint32(len(r.rows)))
	}
	t.IDs, t.Start, t.End = append(t.IDs, from.traces.IDs[i:j]...), append(t.Start, from.traces.Start[i:j]...), append(t.End, from.traces.End[i:j]...)
	r.last, r.rows, r.flags = append(r.last, from.last[i:j]...), append(r.rows, from.rows[a:b]...), append(r.flags, from.flags[a:b]...)
	r.starts, r.durations = append(r.starts, from.starts[a:b]...), append(r.durations, from.durations[a:b]...)
	r.ops, r.shapes, r.resources = append(r.ops, from.ops[a:b]...), append(r.shapes, from.shapes[a:b]...), append(r.resources, from.resources[a:b]...)
	r.slots, r.tree.Parent = append(r.slots, from.slots[a:b]...), append(r.tree.Parent, from.tree.Parent[a:b]...)
	r.tree.Subtree = append(r.tree.Subtree, from.tree.Subtree[a:b]...)
	r.scopes = append(r.scopes, from.scopes[a:b]...)
	r.spanFlags = append(r.spanFlags, from.spanFlags[a:b]...)
	r.mayHaveWeights = r.mayHaveWeights || from.mayHaveWeights
}

// order appends trace t, whose newest row is last-1.
func (m *runBuilder) order(r *run, t, last uint32) {
	w := &m.w
	w.s = m.s
	if w.follow(last); w.build(m.ctx) != nil {
		return
	}
	first := uint32(len(r.rows))
	start, end := uint64(math.MaxUint64), uint64(0)
	n := len(w.tree.Order)
	rows, starts, durations, flags := extend(&r.rows, n), extend(&r.starts, n), extend(&r.durations, n), extend(&r.flags, n)
	ops, shapes, resources := extend(&r.ops, n), extend(&r.shapes, n), extend(&r.resources, n)
	slots, parents := extend(&r.slots, n), extend(&r.tree.Parent, n)
	scopes := extend(&r.scopes, n)
	spanFlags := extend(&r.spanFlags, n)
	for k, i := range w.tree.Order {
		row := m.s.Row(w.rows[i])
		rows[k] = w.rows[i]
		starts[k] = int64(row.Start)
		durations[k] = row.Duration()
		scopes[k] = narrow(row.Scope)
		spanFlags[k] = narrow(row.Flags)
		var hasRest bool
		flags[k], hasRest = m.s.flagsOf(row)
		r.mayHaveWeights = r.mayHaveWeights || hasRest
		ops[k], shapes[k], resources[k], slots[k] = row.Op, row.Shape, row.Resource, row.Slots
		start, end = min(start, row.Start), max(end, row.EffectiveEnd())
		up := w.tree.Parent[k]
		if up != 0 {
			up = uint32(k) + 1 - up
		}
		parents[k] = up
	}
	r.tree.Subtree = append(r.tree.Subtree, w.tree.Subtree...)
	all := &r.traces
	all.IDs, all.First, r.last = append(all.IDs, m.s.traces.at(t).ID), append(all.First, first), append(r.last, last)
	all.Start, all.End = append(all.Start, start), append(all.End, end)
}

// extend lengthens a slice by n elements, and returns the new elements.
func extend[T any](list *[]T, n int) []T {
	had := len(*list)
	if had+n > cap(*list) {
		*list = slices.Grow(*list, n)
	}
	*list = (*list)[:had+n]
	return (*list)[had:][:n]
}

// noRun has no rows.
var noRun = &run{times: storage.Times{MinStart: math.MaxUint64, MinDuration: math.MaxInt64, MaxDuration: math.MinInt64}}

// finish completes a run after its last trace has been added.
func (m *runBuilder) finish(r *run) *run {
	return m.finishGrown(r, noRun, []rowRange{{0, len(r.rows)}})
}

// finishGrown is like finish for a run that contains all spans of old. It scans only the ranges in more,
// which must contain all the new spans.
func (m *runBuilder) finishGrown(r, old *run, more []rowRange) *run {
	r.traces.First = append(r.traces.First, uint32(len(r.rows)))
	r.traces.Mark = rand.Uint64()
	times, statuses, kinds := old.times, old.statusesIn, old.kindsIn
	for _, some := range more {
		starts := r.starts[some.from:some.to]
		durations, flags := r.durations[some.from:][:len(starts)], r.flags[some.from:][:len(starts)]
		for i, start := range starts {
			times.MinStart, times.MaxStart = min(times.MinStart, uint64(start)), max(times.MaxStart, uint64(start))
			times.MinDuration, times.MaxDuration = min(times.MinDuration, durations[i]), max(times.MaxDuration, durations[i])
			statuses |= 1 << (flags[i] & otherStatus)
			kinds |= 1 << (flags[i] >> kindShift)
		}
	}
	r.times, r.statusesIn, r.kindsIn = times, statuses, kinds
	r.opsIn, r.shapesIn = m.distinct(old.opsIn, r.ops, more, len(m.s.ops)), m.distinct(old.shapesIn, r.shapes, more, len(m.s.shapes))
	r.resourcesIn = m.distinct(old.resourcesIn, r.resources, more, m.s.NumResources())
	return r
}

// distinct returns the union of known and the elements of list in the given row ranges. All numbers must
// be below n.
func (m *runBuilder) distinct(known, list []uint32, rows []rowRange, n int) []uint32 {
	if len(m.seen) < n {
		m.seen = make([]bool, n)
	}
	seen, found := m.seen, append(m.found[:0], known...)
	for _, i := range known {
		seen[i] = true
	}
	for _, some := range rows {
		for _, i := range list[some.from:some.to] {
			if !seen[i] {
				seen[i], found = true, append(found, i)
			}
		}
	}
	for _, i := range found {
		seen[i] = false
	}
	if m.found = found; len(found) == len(known) {
		return known
	}
	return slices.Clone(found)
}
