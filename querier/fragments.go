package querier

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/ctxsort"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/memory"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/traceindex"
)

// locateFragments finds the other fragments of traces, and with them their starts, whatever
// range was searched, wherever they lie and however long the traces were silent. list is
// sorted by ID.
func (p *plan) locateFragments(ctx context.Context, list []candidate) error {
	if len(list) == 0 {
		return ctx.Err()
	}
	lookups, err := p.lookupsFor(ctx, list)
	if err != nil {
		return err
	}
	found, err := p.locate(ctx, list, lookups)
	if err != nil {
		return err
	}
	return p.addFragments(ctx, list, found)
}

// lookupsFor returns, by source, the places in list of the traces that it may have. Where
// it is not known which sources have a trace, these are what is live, and the blocks whose
// range of IDs and filters allow it.
func (p *plan) lookupsFor(ctx context.Context, list []candidate) ([][]int32, error) {
	split := p.knownSplitTraces(ctx)
	if split == nil {
		p.add(func(e *manifest.Entry, _ *manifest.Part, outOfWindow bool) bool {
			return slices.ContainsFunc(list, func(c candidate) bool { return e.MayHold(&c.id, outOfWindow) })
		})
	}
	lookups := make([][]int32, len(p.sources))
	add := func(source int32, k int) {
		if l := lookups[source]; source != list[k].found.source && (len(l) == 0 || l[len(l)-1] != int32(k)) {
			lookups[source] = append(l, int32(k))
		}
	}
	unknown, err := p.lookupsByIndex(ctx, split, list, add)
	if err != nil {
		return nil, err
	}
	check := storage.NewCancelCheck(ctx)
	for i := range p.sources {
		s := &p.sources[i]
		indexed := split != nil && split.indexed.has(i)
		if s.failed || !indexed && split != nil && split.unindexed != nil || indexed && len(unknown) == 0 {
			continue // it is known which traces it has
		}
		if err := check.Step(1 + len(list)>>6); err != nil {
			return nil, err
		}
		addIfHeld := func(k int) {
			if s.entry == nil || s.entry.MayHold(&list[k].id, s.outOfWindow) {
				add(int32(i), k)
			}
		}
		if indexed {
			for _, k := range unknown {
				addIfHeld(k)
			}
			continue
		}
		for k := range list {
			addIfHeld(k)
		}
	}
	for _, l := range lookups {
		slices.Sort(l)
	}
	return lookups, nil
}

// lookupsByIndex calls add for the sources that are known to have traces, by their places in
// list. It returns those traces for which all indexed blocks must be asked.
func (p *plan) lookupsByIndex(ctx context.Context, split *splitTraces, list []candidate, add func(source int32, k int)) (unknown []int, err error) {
	if split == nil {
		return nil, nil
	}
	check := storage.NewCancelCheck(ctx)
	var unindexed []ctxsort.Key // hashes of traces that were found in other sources, and their places
	for k := range list {
		if err := check.Step(1); err != nil {
			return nil, err
		}
		hash := traceindex.Hash(&list[k].id)
		if split.unindexed == nil && !split.indexed.has(int(list[k].found.source)) {
			unindexed = append(unindexed, ctxsort.Key{Key: hash, Index: uint32(k)})
			continue
		}
		split.eachSource(hash, func(source int32) { add(source, k) })
	}
	if len(unindexed) == 0 {
		return nil, nil
	}
	if split.table != nil {
		done, err := split.lookupsByTable(ctx, unindexed, add)
		if done || err != nil {
			return nil, err
		}
	}
	for _, f := range unindexed {
		unknown = append(unknown, int(f.Index))
	}
	slices.Sort(unknown)
	return unknown, nil
}

// lookupsByTable calls add for the indexed sources that have traces, given by their hashes.
// done is false if the table cannot be read any more.
func (t *splitTraces) lookupsByTable(ctx context.Context, traces []ctxsort.Key, add func(source int32, k int)) (done bool, err error) {
	if traces, err = ctxsort.Keys(ctx, traces); err != nil {
		return false, err
	}
	hashes := make([]uint64, len(traces))
	for i := range traces {
		hashes[i] = traces[i].Key
	}
	reading, cancel := memory.WithHalfTheTime(ctx)
	places, err := t.table.Find(reading, hashes)
	cancel()
	if err != nil {
		if ctx.Err() != nil {
			return false, context.Cause(ctx)
		}
		t.table = nil // another has taken its place; what it said of blocks holds
		return false, nil
	}
	sources := map[uint64][]int32{}
	for _, f := range places {
		if s := t.sourceOf[f.Part]; s >= 0 {
			sources[f.Hash] = append(sources[f.Hash], s)
		}
	}
	slices.SortFunc(traces, func(a, b ctxsort.Key) int { return cmp.Compare(a.Index, b.Index) })
	for _, f := range traces {
		for _, s := range sources[f.Key] {
			add(s, int(f.Index))
		}
	}
	return true, nil
}

// locatedFragment is a fragment of a trace, given by its place in a list, and what the
// source says of it.
type locatedFragment struct {
	fragment
	trace int32
	at    storage.Location
}

// locate asks sources for traces. lookups has their places in list, by source.
func (p *plan) locate(ctx context.Context, list []candidate, lookups [][]int32) ([]locatedFragment, error) {
	var jobs []int32
	for i := range lookups {
		if len(lookups[i]) > 0 && !p.sources[i].failed {
			jobs = append(jobs, int32(i))
		}
	}
	found := make([][]locatedFragment, len(jobs))
	err := p.readSources(ctx, jobs, func(ctx context.Context, n int, s storage.Source) error {
		traces := lookups[jobs[n]]
		ids := make([]trace.ID, len(traces))
		for i, k := range traces {
			ids[i] = list[k].id
		}
		places, err := s.Locate(ctx, ids)
		for i, at := range places {
			if at.Found {
				found[n] = append(found[n], locatedFragment{fragment{jobs[n], at.Ordinal}, traces[i], at})
			}
		}
		return err
	})
	return slices.Concat(found...), err
}

// addFragments notes fragments in the traces that they belong to.
func (p *plan) addFragments(ctx context.Context, list []candidate, found []locatedFragment) error {
	check := storage.NewCancelCheck(ctx)
	spans := make([]int, len(list))
	for i := range found {
		spans[found[i].trace] += found[i].at.Spans
	}
	tooLarge := map[int32][]locatedFragment{}
	for _, f := range found {
		if err := check.Step(1); err != nil {
			return err
		}
		if spans[f.trace] > p.maxTraceSpans() {
			tooLarge[f.trace] = append(tooLarge[f.trace], f)
		} else {
			list[f.trace].addFragment(f.fragment, f.at)
		}
	}
	for k, fragments := range tooLarge {
		p.addNearest(&list[k], fragments)
	}
	return nil
}

// spanBytes is about what a span of a trace in several blocks takes in memory while the
// trace is put together.
const spanBytes = 128

// maxTraceSpans is how many spans a trace in several sources may have.
func (p *plan) maxTraceSpans() int { return int(p.querier.cfg.MaxMemoryBytes) / spanBytes }

// addNearest adds to a trace with more spans than fit into memory, like one whose ID
// never changes, the fragments that are nearest in time. It names the trace as incomplete.
func (p *plan) addNearest(c *candidate, list []locatedFragment) {
	near := extent{c.start, c.end}
	distance := func(f *locatedFragment) uint64 {
		return max(near.from, f.at.End) - f.at.End + max(near.to, f.at.Start) - near.to
	}
	slices.SortFunc(list, func(a, b locatedFragment) int {
		return cmp.Or(cmp.Compare(distance(&a), distance(&b)), cmp.Compare(a.source, b.source))
	})
	taken, spans := 0, 0
	for _, f := range list {
		if spans += f.at.Spans; spans > p.maxTraceSpans() {
			break
		}
		c.addFragment(f.fragment, f.at)
		taken++
	}
	p.tooLargeTraces++
	p.nameMissing(storage.FailedSource{Name: "trace " + c.id.String(),
		Reason: fmt.Sprintf("it has more spans than fit into querier.max_memory_bytes: those in %d of %d other places count, the nearest in time", taken, len(list))})
}

// nameTooLarge names a trace that was not looked through for copies.
func (p *plan) nameTooLarge(id trace.ID) {
	p.tooLargeTraces++
	p.nameMissing(storage.FailedSource{Name: "trace " + id.String(),
		Reason: "it has more spans than fit into querier.max_memory_bytes: those that were pushed more than once may count as often"})
}

// nameMissing has the answer say, once, what it lacks beside sources.
func (p *plan) nameMissing(f storage.FailedSource) {
	if !slices.Contains(p.completeness.Failed, f) {
		p.completeness.Failed = append(p.completeness.Failed, f)
	}
}
