package view

import (
	"context"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/engine/plan"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/rollups"
)

// Rollups returns the rollups of the source that agree with the view.
//
// Every user sees the service, name, kind, status and times of every span, so redaction does not
// affect the rollup of operations, and hidden rows are subtracted from it. Redaction does affect
// what depends on attributes. Edges and names cannot be corrected by subtraction, and are not
// offered where something is redacted or deleted.
func (v View) Rollups() (r plan.Rollups) {
	s := v.set
	_, isBlock := v.source().BlockKey()
	intact := s.reader == nil && !v.namesIncludeDeleted()
	if intact {
		r |= plan.AttributeNames | plan.OperationNames
	}
	if isBlock && s.Shard.All() {
		if r |= plan.Operations; s.reader == nil {
			r |= plan.Resources | plan.Derived
		}
		if intact {
			r |= plan.Edges
		}
	}
	return s.redactions.usable(v.Source, r)
}

// Rollup returns the rollups of a block for which Rollups has them.
func (v View) Rollup() rollups.Block { return rollup{v.source().Handle.(rollups.Block), v} }

type rollup struct {
	rollups.Block
	view View
}

// Rollup implements rollups.Block. It returns the block's rollup less the hidden rows.
func (r rollup) Rollup(ctx context.Context, subject rollups.Subject, want rollups.View) (stored rollups.Stored, ok bool, err error) {
	v := r.view
	stored, ok, err = r.Block.Rollup(ctx, subject, want)
	if !ok || err != nil || subject == rollups.Edges || len(v.hiddenDuplicates()) == 0 && !v.set.tombstones.mayHold(v.Source) {
		return stored, ok, err
	}
	hidden, err := v.hiddenRows(ctx, want)
	// A span may have been counted in other rows than those from which it would be subtracted.
	if len(hidden) == 0 || stored.Folded || want.Weighted && (stored.Series.HasExtra() || hidden.HasExtra()) || err != nil {
		return stored, len(hidden) == 0 && err == nil, err
	}
	want.By |= rollups.ByService // callers add resource attributes by service
	t := rollups.NewTable(want)
	t.Add(stored.Series)
	t.Subtract(hidden)
	stored.Series = t.Pack()
	return stored, true, nil
}

var cachedHidden = cache.Kind[rollups.Packed]{Name: "hidden_rows", Size: func(p rollups.Packed) int64 { return int64(cap(p)) }}

// hiddenRows returns the rollup of the rows that the view hides. Most queries share one result.
func (v View) hiddenRows(ctx context.Context, want rollups.View) (rollups.Packed, error) {
	fine := rollups.Finest
	if !want.UsesAttributes() {
		fine.By, fine.HTTPErrors, fine.Weighted = fine.By&^(rollups.ByOperation|rollups.ByNamespace), false, false
	} else if want.By&rollups.ByName == 0 {
		fine.By &^= rollups.ByName | rollups.ByOperation&^want.By
	}
	digest, _ := v.Digest()
	key := cache.Key{Tenant: v.set.Tenant, Query: cache.DigestOf(fmt.Sprint(fine)), Inputs: digest}
	if hidden, cached := cachedHidden.Get(v.set.Cache, key); cached {
		return hidden, nil
	}
	t := rollups.NewTable(fine)
	if err := v.countHidden(ctx, rollups.OperationFields(ctx, fine, nil), t); err != nil {
		return nil, err
	}
	hidden := t.Pack()
	cachedHidden.Put(v.set.Cache, key, hidden)
	return hidden, nil
}

// countHidden reads the pages that have hidden rows.
func (v View) countHidden(ctx context.Context, fields []storage.Field, into *rollups.Table) error {
	batches, err := v.Batches(ctx)
	if err != nil {
		return err
	}
	batches = slices.DeleteFunc(batches, func(b Batch) bool { return b.Traces == nil && b.Except == nil })
	return v.set.Step(ctx, "count copies", v.Name(), func(ctx context.Context, step *traceql.PlanStep) error {
		prefetch := snapshot.NewPrefetch(SpansOf(batches), func(context.Context, int) []storage.Field { return fields }).Start(ctx)
		for n := range batches {
			step.Spans += int64(batches[n].Spans.Rows())
			if err := v.set.ReadBatch(ctx, prefetch, n, 0, func(ctx context.Context) error { return batches[n].countHidden(ctx, fields, into) }); err != nil {
				return err
			}
		}
		return nil
	})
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
