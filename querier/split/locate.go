package split

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/trace"
)

// Locate finds the other fragments of traces, in any source and at any time, and so the real
// starts of the traces. list must be sorted by ID.
func (f *Finder) Locate(ctx context.Context, list []Trace) error {
	if len(list) == 0 {
		return ctx.Err()
	}
	asks, err := f.whomToAsk(ctx, list)
	if err != nil {
		return err
	}
	found, err := f.ask(ctx, list, asks)
	if err != nil {
		return err
	}
	if err := f.addFragments(ctx, list, found); err != nil {
		return err
	}
	return f.markOutdated(ctx, list)
}

// markOutdated makes the located traces split that have outdated rows.
func (f *Finder) markOutdated(ctx context.Context, list []Trace) error {
	var earlier []int32
	for k := range list {
		for _, fragment := range list[k].Fragments() {
			if f.s.MayBeOutdated(fragment.Source) && !slices.Contains(earlier, fragment.Source) {
				earlier = append(earlier, fragment.Source)
			}
		}
	}
	found, err := f.s.AnyOutdated(ctx, earlier)
	for k := 0; k < len(list) && found; k++ {
		if t := &list[k]; !t.IsSplit() && f.s.IsOutdated(&t.ID) {
			t.all = &located{fragments: []Fragment{t.Found}}
		}
	}
	return err
}

// nowhere is the source of a trace that was not found in the snapshot.
const nowhere = -1

// EachHolder calls yield with the index of each of some ascending traces, and each source that has spans of it.
func (f *Finder) EachHolder(ctx context.Context, ids []trace.ID, yield func(k int, source int32)) error {
	list := make([]Trace, len(ids))
	for k, id := range ids {
		list[k] = Trace{ID: id, Found: Fragment{Source: nowhere}}
	}
	asks, err := f.whomToAsk(ctx, list)
	if err != nil {
		return err
	}
	found, err := f.ask(ctx, list, asks)
	for i := range found {
		yield(int(found[i].trace), found[i].Source)
	}
	return err
}

// whomToAsk returns, for each source, the indexes in list of the traces that it may have.
func (f *Finder) whomToAsk(ctx context.Context, list []Trace) ([][]int32, error) {
	s, hasIndex := f.s, f.loadIndex(ctx)
	if f.scope != nil || !hasIndex && f.segmented != nil {
		return f.askSegments(ctx, list)
	}
	if !hasIndex {
		s.AddBlocks(func(e *manifest.Entry, _ *manifest.Part, outOfWindow bool) bool {
			return slices.ContainsFunc(list, func(t Trace) bool { return e.MayHold(&t.ID, outOfWindow) })
		})
	}
	asks := make([][]int32, len(s.Sources))
	add := func(source int32, k int) {
		if source != list[k].Found.Source {
			asks[source] = append(asks[source], int32(k))
		}
	}
	var unknown []int // traces for which all indexed blocks must be asked
	if hasIndex {
		var err error
		if unknown, err = f.askIndex(ctx, list, add); err != nil {
			return nil, err
		}
	}
	check := storage.NewCancelCheck(ctx)
	for _, i := range s.Working(s.All()) {
		addIfHeld := func(k int) {
			if src := &s.Sources[i]; src.Entry == nil || src.Entry.MayHold(&list[k].ID, src.OutOfWindow) {
				add(i, k)
			}
		}
		if hasIndex && f.indexed.Has(int(i)) {
			for _, k := range unknown {
				addIfHeld(k)
			}
		} else if f.unindexed == nil {
			for k := range list {
				addIfHeld(k)
			}
		}
		if err := check.Step(1 + len(asks[i]) + len(list)>>6); err != nil {
			return nil, err
		}
		slices.Sort(asks[i])
		asks[i] = slices.Compact(asks[i])
	}
	return asks, nil
}

// askIndex calls add for each source that is known to have a trace of list. It returns the traces
// about which the index knows nothing.
func (f *Finder) askIndex(ctx context.Context, list []Trace, add func(source int32, k int)) (unknown []int, err error) {
	check := storage.NewCancelCheck(ctx)
	var hashes []uint64
	byHash := map[uint64][]int{} // traces that were found in unindexed sources
	for k := range list {
		if err := check.Step(1); err != nil {
			return nil, err
		}
		hash, in := traceindex.Hash(&list[k].ID), list[k].Found.Source
		if f.unindexed != nil || in != nowhere && f.indexed.Has(int(in)) {
			f.EachSource(hash, func(source int32) { add(source, k) })
		} else if unknown = append(unknown, k); f.table != nil {
			hashes, byHash[hash] = append(hashes, hash), append(byHash[hash], k)
		}
	}
	if len(hashes) == 0 {
		return unknown, nil
	}
	if hashes, err = sortHashes(ctx, hashes); err != nil {
		return nil, err
	}
	ok, err := f.findInTable(ctx, hashes, func(hash uint64, source int32) {
		for _, k := range byHash[hash] {
			add(source, k)
		}
	})
	if ok {
		return nil, nil
	}
	return unknown, err
}

// foundFragment is a fragment of the trace at an index of a list.
type foundFragment struct {
	Fragment
	trace int32
	at    storage.Location
}

// ask asks each source for the traces that whomToAsk has listed for it.
func (f *Finder) ask(ctx context.Context, list []Trace, asks [][]int32) ([]foundFragment, error) {
	sources := slices.DeleteFunc(f.s.Working(f.s.All()), func(i int32) bool { return len(asks[i]) == 0 })
	found := make([][]foundFragment, len(sources))
	err := f.s.Read(ctx, sources, func(ctx context.Context, n int, src storage.Source) error {
		traces := asks[sources[n]]
		ids := make([]trace.ID, len(traces))
		for i, k := range traces {
			ids[i] = list[k].ID
		}
		places, err := src.Locate(ctx, ids)
		for i, at := range places {
			if at.Found {
				found[n] = append(found[n], foundFragment{Fragment{sources[n], at.Ordinal}, traces[i], at})
			}
		}
		return err
	})
	return slices.Concat(found...), err
}

// addFragments adds fragments to the traces that they belong to.
func (f *Finder) addFragments(ctx context.Context, list []Trace, found []foundFragment) error {
	check := storage.NewCancelCheck(ctx)
	spans := make([]int, len(list))
	for i := range found {
		spans[found[i].trace] += found[i].at.Spans
	}
	tooLarge := map[int32][]foundFragment{}
	for _, fragment := range found {
		if err := check.Step(1); err != nil {
			return err
		}
		if k := fragment.trace; spans[k] > f.s.MaxTraceSpans() {
			tooLarge[k] = append(tooLarge[k], fragment)
		} else {
			list[k].add(fragment.Fragment, fragment.at)
		}
	}
	for k, fragments := range tooLarge {
		f.addNearest(&list[k], fragments)
	}
	return nil
}

// addNearest handles a trace with more spans than fit into memory, such as one from a client that
// always sends the same ID. It adds the fragments that are nearest in time, and names the trace
// as incomplete.
func (f *Finder) addNearest(t *Trace, list []foundFragment) {
	from, to := t.Start, t.End
	distance := func(o *foundFragment) uint64 { return max(from, o.at.End) - o.at.End + max(to, o.at.Start) - to }
	slices.SortFunc(list, func(a, b foundFragment) int {
		return cmp.Or(cmp.Compare(distance(&a), distance(&b)), cmp.Compare(a.Source, b.Source))
	})
	taken, spans := 0, 0
	for _, o := range list {
		if spans += o.at.Spans; spans > f.s.MaxTraceSpans() {
			break
		}
		t.add(o.Fragment, o.at)
		taken++
	}
	f.s.NameTooLarge(t.ID, fmt.Sprintf("only its spans in %d of %d other sources are counted, the nearest in time", taken, len(list)))
}
