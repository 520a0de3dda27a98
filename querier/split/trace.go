// Package split finds the traces that lie in more than one source, and locates their fragments.
//
// A trace is split when it continues after its ingester has cut a block, or when its spans reach
// different ingesters. The pause can last for days, so no time window is safe to search. The
// compactor's trace index says which older blocks share traces. Newer blocks and live spans are
// compared by the hashes of their trace IDs, and the results are cached.
//
// A tenant with a segmented index has too many split traces for memory. A query then finds only those of
// the sources that it scans.
//
// The blocks' Bloom filters cannot replace the index. Every search would read one for each hour of retention, and
// after 14 days their false positives would make a third of all traces look split.
package split

import (
	"bytes"
	"context"
	"slices"

	"github.com/clewtrace/clew/internal/ctxsort"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// Trace is a trace that a query has found in one source, and that may have fragments in others.
type Trace struct {
	ID         trace.ID
	Start, End uint64   // of the fragments that are known
	Found      Fragment // where the query found it
	all        *located // nil unless it IsSplit
	Spans      uint32   // of Found; 0 if not known
	Unsure     bool     // it matches only if other fragments complete it
	Group      uint8    // it is joined into one batch only with traces of the same group
}

// TraceBytes is the size of a Trace.
const TraceBytes = 56

// Fragment is the part of a trace that one source has.
type Fragment struct {
	Source  int32
	Ordinal uint32 // of the trace in that source
}

// located is kept apart from Trace because few traces are split.
type located struct {
	fragments []Fragment
	spans     int // of all but Trace.Found
}

// TraceAt returns the trace at an index of a batch of a source.
func TraceAt(t *storage.TraceRows, at uint32, source int32) Trace {
	return Trace{ID: t.IDs[at], Start: t.Start[at], End: max(t.Start[at], t.End[at]), Found: Fragment{source, t.OrdinalOf(at)}, Spans: t.First[at+1] - t.First[at]}
}

// IsSplit reports whether Finder.Locate has found more than one fragment, or one with outdated rows.
func (t *Trace) IsSplit() bool { return t.all != nil }

// Fragments returns the fragments that are known.
func (t *Trace) Fragments() []Fragment {
	if t.all == nil {
		return []Fragment{t.Found}
	}
	return t.all.fragments
}

// AllSpans is the number of spans in the known fragments.
func (t *Trace) AllSpans() int {
	if t.all == nil {
		return int(t.Spans)
	}
	return int(t.Spans) + t.all.spans
}

func (t *Trace) add(f Fragment, at storage.Location) {
	t.Start, t.End = min(t.Start, at.Start), max(t.End, at.Start, at.End)
	if t.all == nil {
		t.all = &located{fragments: []Fragment{t.Found}}
	}
	t.all.fragments, t.all.spans = append(t.all.fragments, f), t.all.spans+at.Spans
}

// Only returns the trace with those of its fragments whose sources keep selects. Its times and its number of
// spans stay those of all fragments. ok is false if fewer than two are left.
func (t Trace) Only(keep func(source int32) bool) (_ Trace, ok bool) {
	kept := slices.DeleteFunc(slices.Clone(t.Fragments()), func(f Fragment) bool { return !keep(f.Source) })
	if len(kept) < 2 {
		return t, false
	}
	t.Found, t.all = kept[0], &located{kept, t.all.spans}
	return t, true
}

// CompareIDs orders traces by ID.
func CompareIDs(a, b Trace) int { return bytes.Compare(a.ID[:], b.ID[:]) }

// Distinct sorts traces by ID and keeps one entry for each, in place.
func Distinct(ctx context.Context, list []Trace) ([]Trace, error) {
	err := ctxsort.Func(ctx, list, CompareIDs)
	return slices.CompactFunc(list, func(a, b Trace) bool { return a.ID == b.ID }), err
}

// BySource groups fragments by their source, so that each source is read once.
type BySource struct {
	Sources  []int32
	Ordinals [][]uint32
	Labels   [][]int // what the caller passed to Add
}

// Add adds a fragment.
func (l *BySource) Add(f Fragment, label int) {
	n := slices.Index(l.Sources, f.Source)
	if n < 0 {
		n = len(l.Sources)
		l.Sources, l.Ordinals, l.Labels = append(l.Sources, f.Source), append(l.Ordinals, nil), append(l.Labels, nil)
	}
	l.Ordinals[n], l.Labels[n] = append(l.Ordinals[n], f.Ordinal), append(l.Labels[n], label)
}

// AddAll adds all known fragments of a trace.
func (l *BySource) AddAll(t *Trace, label int) {
	for _, f := range t.Fragments() {
		l.Add(f, label)
	}
}
