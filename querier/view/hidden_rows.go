package view

import (
	"context"
	"fmt"
	"hash/fnv"
	"slices"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/rollups"
)

// A few thousand duplicates lie in nearly every row group of a block, so counting them takes longer than reading
// the block's rollups. The compactor therefore stores their counts as a correction.

var cachedHidden = cache.Kind[rollups.Packed]{Name: "hidden_rows", Size: func(p rollups.Packed) int64 { return int64(cap(p)) }}

// hiddenRows returns the negated rollup of the rows that the view hides. Most queries share one result.
func (v View) hiddenRows(ctx context.Context, want rollups.View) (rollups.Packed, error) {
	fine := rollups.Finest
	fine.By &^= (rollups.ByFormat5 | rollups.ByFacts) &^ want.Needs()
	if !want.UsesAttributes() {
		fine.By, fine.HTTPErrors, fine.Weighted = fine.By&^(rollups.ByOperation|rollups.ByNamespace), false, false
	} else if want.By&rollups.ByName == 0 {
		fine.By &^= rollups.ByName | rollups.ByOperation&^want.By
	}
	digest, _ := v.Digest()
	key := func(in rollups.View) cache.Key {
		return cache.Key{Tenant: v.set.Tenant, Query: cache.DigestOf(fmt.Sprint(in)), Inputs: digest}
	}
	if hidden, cached := cachedHidden.Get(v.set.Cache, key(fine)); cached {
		return hidden, nil
	}
	if hidden, cached := cachedHidden.Get(v.set.Cache, key(rollups.Finest)); cached {
		return hidden, nil
	}
	if hidden, ok := v.storedHiddenRows(ctx); ok {
		cachedHidden.Put(v.set.Cache, key(rollups.Finest), hidden)
		return hidden, nil
	}
	hidden, err := v.countHidden(ctx, fine)
	if err == nil {
		cachedHidden.Put(v.set.Cache, key(fine), hidden)
	}
	return hidden, err
}

// duplicatesName returns the name of the correction for the view's hidden rows. part is nil unless those are
// duplicates of spans in other blocks, and are the same for everybody.
func (v View) duplicatesName() (part *snapshot.Part, n corrections.Name) {
	s := v.set
	if s.tombstones.mayHold(v.Source) || len(s.redactions.all) > 0 || v.HasMergedSpans() {
		return nil, n
	}
	rules := fnv.New64a()
	rules.Write([]byte(s.Derived.ID()))
	n = corrections.Name{Kind: corrections.Duplicates, Digest: rules.Sum64()}
	for _, found := range v.hiddenDuplicates() {
		if s.storable(found.Part) == nil || s.Sources[found.Earlier.Source].Entry == nil || len(found.TooLarge()) > 0 {
			return nil, n
		}
		part, n.Block = found.Part, found.Part.Block
		n.Digest += s.PartDigest(found.Earlier) * uint64(2*found.Len()+1)
	}
	return part, n
}

// storedHiddenRows returns what StoreDuplicates has stored for the view.
func (v View) storedHiddenRows(ctx context.Context) (hidden rollups.Packed, ok bool) {
	part, name := v.duplicatesName()
	if part == nil || !v.set.MayHaveCorrections(part) || !v.set.usesStoredCorrections() {
		return nil, false
	}
	_ = v.set.Step(ctx, "read corrections", v.Name(), func(ctx context.Context, _ *traceql.PlanStep) error {
		hidden, ok = v.set.Correction(ctx, name)
		return nil
	})
	return hidden, ok && hidden.Valid() && memory.Of(ctx).Charge(int64(len(hidden))) == nil
}

// StoreDuplicates counts the duplicates in those of some blocks whose corrections notes wants. It is for the
// compactor, and begins a new pass.
func (s *Set) StoreDuplicates(ctx context.Context, sources []int32, notes corrections.Sink) error {
	sources = s.Working(sources)
	s.Begin(Spans, s.Working(s.AddAround(sources, 0, 0)))
	for round := range slices.Chunk(sources, s.Concurrency) {
		if s.NearlyOver(ctx) {
			s.NameMissing(storage.Failure("duplicates", storage.ErrAskAgain))
			return nil
		}
		s.FreeMemory(ctx)
		if err := s.Prepare(ctx, s.Working(round)); err != nil {
			return err
		}
		for _, i := range s.Working(round) {
			if err := s.View(i).storeDuplicates(ctx, notes); err != nil {
				return err
			}
		}
	}
	return nil
}

func (v View) storeDuplicates(ctx context.Context, notes corrections.Sink) error {
	s := v.set
	part, name := v.duplicatesName()
	if part == nil || !s.Wants(notes, part, name) {
		return nil
	}
	if s.NearlyOver(ctx) {
		s.NameMissing(storage.Failure("duplicates", storage.ErrAskAgain))
		return nil
	}
	var hidden rollups.Packed
	err := s.ReadOne(ctx, v.Source, func(ctx context.Context, _ storage.Source) (err error) {
		hidden, err = v.countHidden(ctx, rollups.Finest)
		return err
	})
	if err != nil || s.Sources[v.Source].Failed {
		return err
	}
	return notes.Put(ctx, name, hidden)
}

// countHidden reads the pages that have hidden rows, and returns their negated rollup.
func (v View) countHidden(ctx context.Context, in rollups.View) (rollups.Packed, error) {
	batches, err := v.Batches(ctx)
	if err != nil {
		return nil, err
	}
	fields, into := rollups.OperationFields(v.set.Derived, in, nil), rollups.NewTable(in)
	batches = slices.DeleteFunc(batches, func(b Batch) bool { return b.Traces == nil && b.Except == nil })
	err = v.set.Step(ctx, "count copies", v.Name(), func(ctx context.Context, step *traceql.PlanStep) error {
		prefetch := snapshot.NewPrefetch(SpansOf(batches), func(context.Context, int) []storage.Field { return fields }).Start(ctx)
		for n := range batches {
			step.Spans += int64(batches[n].Spans.Rows())
			if err := v.set.ReadBatch(ctx, prefetch, n, 0, func(ctx context.Context) error { return batches[n].countHidden(ctx, fields, into) }); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return into.Pack().Negated(in), nil
}

// countHidden counts the hidden rows of a batch.
func (b *Batch) countHidden(ctx context.Context, fields []storage.Field, into *rollups.Table) error {
	counted, err := b.Rows(ctx)
	if err != nil {
		return err
	}
	all, err := storage.TraceIDsOf(ctx, b.Spans)
	if err != nil {
		return err
	}
	var traces []uint32
	for at := range all.IDs {
		if from, to := int(all.First[at]), int(all.First[at+1]); counted.CountRange(from, to) < to-from {
			traces = append(traces, uint32(at))
		}
	}
	ctx = storage.WithFields(ctx, fields)
	few, places, err := storage.ExcerptOf(ctx, b.Spans, traces, fields)
	if err != nil {
		return err
	}
	inFew, err := storage.TraceIDsOf(ctx, few)
	if err != nil {
		return err
	}
	hidden := storage.NewBitmap(few.Rows())
	for k, at := range traces {
		for row := all.First[at]; row < all.First[at+1]; row++ {
			if !counted.Has(int(row)) {
				hidden.Set(int(inFew.First[places[k]] + row - all.First[at]))
			}
		}
	}
	return rollups.CountOperations(ctx, few, hidden, nil, into)
}
