package view

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/dedup"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/trace"
)

// If the copies of a span differ and lie in several sources, the span that counts is in none of them (see
// trace.MergeCopies). A pass over Spans hides all such copies, and gets the merged spans from EachMerged. A query on
// whole traces joins their traces, whatever the fragments contain, because the merged span may match where no copy does.
// The outdated rows of a block of 0.6.0 or earlier are treated in the same way.

// findCopies compares some sources with all others of the pass. Queriers that share a query by block cannot hide each
// other's rows, so differing copies end such a query.
func (s *Set) findCopies(ctx context.Context, sources []int32) error {
	if err := s.duplicates.FindOutdated(ctx, sources); err != nil {
		return err
	}
	if err := s.duplicates.Find(ctx, sources); err != nil {
		return err
	}
	if s.ByBlock() && len(s.duplicates.Differing()) > 0 {
		return plan.ErrDifferingCopies
	}
	return nil
}

// differingRows returns the differing copies that a source hides in the pass.
func (s *Set) differingRows(source int32) (rows []dedup.Found) {
	for _, d := range s.duplicates.Differing()[source] {
		if own := d.DifferingRows(source); own.Len() > 0 {
			rows = append(rows, own)
		}
	}
	return rows
}

// isDuplicate reports whether an outdated row equals one of an earlier source. That one counts, unless it is hidden for
// a reason of its own.
func (s *Set) isDuplicate(source int32, row duplicates.Copy) bool {
	return slices.ContainsFunc(s.duplicates.All()[source], func(d dedup.Found) bool {
		return !s.Sources[d.Earlier.Source].Failed && d.Has(row.Place, row.Span)
	})
}

// CopyRows returns, for each of the view's batches, the rows that a pass over Spans hides for merged spans, or nil. It
// leaves out duplicates and deleted traces. The query must not be sharded.
func (v View) CopyRows(ctx context.Context) ([]storage.Bitmap, error) {
	s := v.set
	o, err := s.Open(ctx, v.Source)
	if err != nil || !v.HasMergedSpans() {
		return nil, err
	}
	rows, err := s.duplicates.Rows(ctx, o, s.differingRows(v.Source))
	if err != nil {
		return nil, err
	}
	equal, err := s.duplicates.Rows(ctx, o, s.duplicates.All()[v.Source])
	if err != nil {
		return nil, err
	}
	deleted, err := v.deletedIn(ctx, o.Batches)
	for n := 0; n < len(rows) && err == nil; n++ {
		var t *storage.TraceRows
		if t, err = storage.TraceIDsOf(ctx, o.Batches[n]); err != nil || rows[n] == nil {
			continue
		}
		hidden := storage.NewBitmap(o.Batches[n].Rows())
		copy(hidden, equal[n])
		for at := range t.IDs {
			if s.hides(t.IDs, at, deleted[n]) {
				hidden.SetRange(int(t.First[at]), int(t.First[at+1]))
			}
		}
		for w := range hidden {
			rows[n][w] &^= hidden[w]
		}
	}
	return rows, err
}

// HasMergedSpans reports whether the view's source hides spans that EachMerged adds.
func (v View) HasMergedSpans() bool { return v.set.prepared[v.Source].merged }

// Merged is the merged spans of one trace.
type Merged struct {
	ID     trace.ID
	OTLP   []byte           // TracesData; do not write
	Weight uint32           // see View.Weight
	Parts  []*snapshot.Part // those that have the copies
}

// MergedStep is what explain calls merging the copies that lie in several sources.
const MergedStep = "merge copies of several sources"

var cachedMerged = cache.Kind[[]byte]{Name: "merged_spans", Size: func(otlp []byte) int64 { return int64(cap(otlp)) }}

// copiedTrace is a trace with differing copies.
type copiedTrace struct {
	id     trace.ID
	parts  []*snapshot.Part // those that have the copies
	keys   []trace.SpanKey
	weight uint32
}

// copiedTraceBytes is the memory of a copiedTrace, apart from its keys.
const copiedTraceBytes = 160

// EachMerged calls yield with the spans that count for the differing copies which a pass over Spans has hidden. It
// passes a few traces at a time, all of one weight. The spans are not redacted for the user: see BatchesOf.
func (s *Set) EachMerged(ctx context.Context, yield func(context.Context, []Merged) error) error {
	return s.EachMergedOnlyIn(ctx, nil, yield)
}

// EachMergedOnlyIn is EachMerged for the spans whose copies all lie in fragments for which in is true. It may be nil.
func (s *Set) EachMergedOnlyIn(ctx context.Context, in func(source int32, id trace.ID) bool, yield func(context.Context, []Merged) error) error {
	if s.unit != Spans || len(s.duplicates.Differing()) == 0 {
		return nil
	}
	ctx, done := memory.Step(ctx)
	defer done()
	list, err := s.copiedTraces(ctx, in)
	for len(list) > 0 && err == nil {
		if s.NearlyOver(ctx) {
			s.NameMissing(storage.Failure("spans that were sent more than once", storage.ErrAskAgain))
			return nil
		}
		n := 1
		for n < min(len(list), assembleChunk) && list[n].weight == list[0].weight {
			n++
		}
		err = s.Step(ctx, MergedStep, "", func(ctx context.Context, _ *traceql.PlanStep) error {
			ctx, done := memory.Step(ctx)
			defer done()
			merged, err := s.merge(ctx, list[:n])
			if err != nil || len(merged) == 0 {
				return err
			}
			return yield(ctx, merged)
		})
		list = list[n:]
	}
	return err
}

// differingCopies yields this shard's differing copies, each with the part that has it.
func (s *Set) differingCopies(yield func(*snapshot.Part, duplicates.Differing) bool) {
	for source, list := range s.duplicates.Differing() {
		for _, found := range list {
			for _, d := range found.Differing() {
				if !s.Shard.Has(&d.Trace) || s.leftOutOf(source).traces[d.Trace] || found.IsOutdated() && s.isDuplicate(source, d.Later) {
					continue
				}
				if !yield(found.PartIn(source), d) {
					return
				}
			}
		}
	}
}

// copiedTraces returns the traces of EachMergedOnlyIn, by weight and ID, and charges them to ctx.
func (s *Set) copiedTraces(ctx context.Context, in func(int32, trace.ID) bool) ([]*copiedTrace, error) {
	type span struct {
		id  trace.ID
		key trace.SpanKey
	}
	elsewhere := map[span]bool{}
	if in != nil {
		for part, d := range s.differingCopies {
			if !in(part.Source, d.Trace) {
				elsewhere[span{d.Trace, d.Key}] = true
			}
		}
	}
	byID, keys := map[trace.ID]*copiedTrace{}, 0
	for part, d := range s.differingCopies {
		if elsewhere[span{d.Trace, d.Key}] {
			continue
		}
		t := cmp.Or(byID[d.Trace], &copiedTrace{id: d.Trace})
		byID[d.Trace], t.keys, keys = t, append(t.keys, d.Key), keys+1
		if !slices.Contains(t.parts, part) {
			t.parts, t.weight = append(t.parts, part), max(t.weight, s.View(part.Source).Weight())
		}
	}
	list := slices.SortedFunc(maps.Values(byID), func(a, b *copiedTrace) int {
		return cmp.Or(cmp.Compare(a.weight, b.weight), bytes.Compare(a.id[:], b.id[:]))
	})
	return list, memory.Of(ctx).Charge(int64(copiedTraceBytes*len(list) + 8*keys))
}

// merge returns the merged spans of some traces, which ascend by ID. Copies in sources that fail are left out.
func (s *Set) merge(ctx context.Context, list []*copiedTrace) (out []Merged, err error) {
	version := cache.DigestOf(s.Version())
	keyOf := func(t *copiedTrace) cache.Key {
		inputs := cache.DigestOf(t.id)
		for _, key := range t.keys {
			inputs.Add(cache.DigestOf(key))
		}
		for _, p := range t.parts {
			rows, _ := s.ViewOf(p).Digest() // it changes when the trace is deleted
			inputs.Add(rows)
		}
		return cache.Key{Tenant: s.Tenant, Query: version, Inputs: inputs}
	}
	var unknown []*copiedTrace
	wanted := map[int32][]trace.ID{}
	for _, t := range list {
		if otlp, ok := cachedMerged.Get(s.Cache, keyOf(t)); ok {
			out = append(out, Merged{t.id, otlp, t.weight, t.parts})
			continue
		}
		unknown = append(unknown, t)
		for _, p := range t.parts {
			wanted[p.Source] = append(wanted[p.Source], t.id)
		}
	}
	fragments, err := s.readUndeleted(ctx, wanted)
	if err != nil {
		return nil, err
	}
	for _, t := range unknown {
		otlp, err := spansWithKeys(ctx, fragments[t.id], t.keys)
		if err != nil {
			return nil, err
		}
		if len(otlp) == 0 {
			continue
		}
		if !slices.ContainsFunc(t.parts, func(p *snapshot.Part) bool { return s.Sources[p.Source].Failed }) {
			cachedMerged.Put(s.Cache, keyOf(t), otlp)
		}
		out = append(out, Merged{t.id, otlp, t.weight, t.parts})
	}
	return out, nil
}

// readUndeleted is readSpans without the traces that are deleted. It modifies wanted.
func (s *Set) readUndeleted(ctx context.Context, wanted map[int32][]trace.ID) (map[trace.ID][][]byte, error) {
	sources := slices.Sorted(maps.Keys(wanted))
	left := make([][]trace.ID, len(sources))
	err := s.Read(ctx, sources, func(ctx context.Context, k int, _ storage.Source) (err error) {
		left[k], err = withoutHidden(ctx, s.View(sources[k]), slices.Compact(wanted[sources[k]]), func(id *trace.ID) trace.ID { return *id })
		return err
	})
	if err != nil {
		return nil, err
	}
	for k, i := range sources {
		wanted[i] = left[k]
	}
	return s.readSpans(ctx, wanted)
}

// spansWithKeys returns some spans of a trace as OTLP. It sorts their keys.
func spansWithKeys(ctx context.Context, fragments [][]byte, keys []trace.SpanKey) ([]byte, error) {
	whole, err := trace.AssembleFor(ctx, fragments...)
	if whole == nil {
		return nil, err
	}
	slices.Sort(keys)
	keep := make([]bool, len(whole.Spans))
	for i := range keep {
		_, keep[i] = slices.BinarySearch(keys, whole.Key(&whole.Spans[i]))
	}
	return whole.Only(keep).Wire(), nil
}

// BatchesOf returns merged spans as the user may see them.
func (s *Set) BatchesOf(ctx context.Context, list []Merged) ([]storage.Batch, error) {
	all := make([][]byte, len(list))
	for k := range list {
		all[k] = list[k].OTLP
	}
	set, err := columns.Assemble(all...)
	if err != nil {
		return nil, err
	}
	batches, err := set.Batches(ctx)
	return s.reader.Batches(batches), err
}

// TracesWithCopies returns, for each of some sources that a pass over Traces or Values has prepared, its traces with
// outdated rows, or with spans of which another source has a differing copy.
func (s *Set) TracesWithCopies(ctx context.Context, sources []int32) ([][]split.Trace, error) {
	if s.unit != Traces && s.unit != Values {
		return make([][]split.Trace, len(sources)), nil
	}
	return s.locateCopies(ctx, s.duplicates, sources)
}

// FindTracesWithCopies is TracesWithCopies for a query that prepares no sources. It compares them with those among others.
func (s *Set) FindTracesWithCopies(ctx context.Context, sources, others []int32) ([][]split.Trace, error) {
	f, err := s.compareWith(ctx, sources, others)
	if err == nil {
		err = f.FindOutdated(ctx, sources)
	}
	if err != nil {
		return nil, err
	}
	return s.locateCopies(ctx, f, sources)
}

// FindTracesWithCopiesElsewhere is FindTracesWithCopies without the outdated rows, whose search reads whole blocks.
func (s *Set) FindTracesWithCopiesElsewhere(ctx context.Context, sources, others []int32) ([][]split.Trace, error) {
	f, err := s.compareWith(ctx, sources, others)
	if err != nil {
		return nil, err
	}
	return s.locateCopies(ctx, f, sources)
}

// compareWith returns a Finder that has compared some sources with those among others.
func (s *Set) compareWith(ctx context.Context, sources, others []int32) (*dedup.Finder, error) {
	overlaps := func(a, b int32) bool {
		return a != b && snapshot.StartsOf(&s.Sources[a].Bounds).Overlaps(snapshot.StartsOf(&s.Sources[b].Bounds))
	}
	var compared, scope []int32
	for _, i := range s.Working(sources) {
		before := len(scope)
		for _, o := range others {
			if overlaps(i, o) {
				scope = append(scope, o)
			}
		}
		if len(scope) > before {
			compared, scope = append(compared, i), append(scope, i)
		}
	}
	slices.Sort(scope)
	f := dedup.NewFinder(s.Snapshot, slices.Compact(scope), &s.redactions)
	f.OfAllShards = true
	if len(compared) == 0 {
		return f, nil
	}
	return f, f.Find(ctx, compared)
}

func (s *Set) locateCopies(ctx context.Context, f *dedup.Finder, sources []int32) ([][]split.Trace, error) {
	out := make([][]split.Trace, len(sources))
	with := slices.DeleteFunc(slices.Clone(sources), func(i int32) bool { return len(f.Differing()[i]) == 0 })
	return out, s.Read(ctx, with, func(ctx context.Context, k int, src storage.Source) error {
		var ids []trace.ID
		for _, found := range f.Differing()[with[k]] {
			for _, d := range found.Differing() {
				if s.Shard.Has(&d.Trace) && !s.leftOutOf(with[k]).traces[d.Trace] {
					ids = append(ids, d.Trace)
				}
			}
		}
		slices.SortFunc(ids, compareIDs)
		ids, err := withoutHidden(ctx, s.View(with[k]), slices.Compact(ids), func(id *trace.ID) trace.ID { return *id })
		if err != nil {
			return err
		}
		places, err := src.Locate(ctx, ids)
		own := &out[slices.Index(sources, with[k])]
		for n, at := range places {
			if at.Found {
				found := split.Fragment{Source: with[k], Ordinal: at.Ordinal}
				*own = append(*own, split.Trace{ID: ids[n], Start: at.Start, End: max(at.Start, at.End), Found: found, Spans: uint32(at.Spans), Unsure: true})
			}
		}
		return err
	})
}
