package view

import (
	"context"

	"github.com/clewtrace/clew/engine/plan"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/manifest"
)

// Summary is a kind of partial aggregate that the compactor stores for each large block. It covers all rows of
// the block's normal part, without the weight that thinning has given to the block. Which rows are duplicates
// depends on the query, so a summary that counts must be able to leave out those for which View.Hides is true.
type Summary struct {
	// Kind begins with "own-", and ends with the version of the format.
	Kind corrections.Kind
	// Rules identifies what the contents depend on, besides the rows and the tenant's derived.Rules.
	Rules string
	// Compute returns the summary of a view that hides nothing, or nil if it would exceed corrections.MaxBytes.
	Compute func(ctx context.Context, v View) ([]byte, error)
}

// BlockSummary returns a Summary of how a whole block is stored, including its out-of-window part. Its reader must
// not use it while a tombstone may affect either part.
func BlockSummary(kind corrections.Kind, compute func(context.Context, *block.Block, *manifest.Entry) ([]byte, error)) Summary {
	return Summary{Kind: kind, Compute: func(ctx context.Context, v View) ([]byte, error) {
		b, err := v.set.Blocks.Open(v.set.Tenant, v.source().Entry)
		if err != nil {
			return nil, err
		}
		return compute(ctx, b, v.source().Entry)
	}}
}

// summaryStore is implemented by snapshot.Blocks that have the summaries which the compactor has stored.
type summaryStore interface {
	correctionStore
	// MayHaveSummaries reports whether it is worth asking for those of a block.
	MayHaveSummaries(e *manifest.Entry) bool
}

func (v View) nameOf(of Summary) corrections.Name {
	return corrections.SummaryName(v.source().Entry.ID, of.Kind, v.set.Derived, of.Rules)
}

// isAsStored reports whether the view is the normal part of a block with nothing deleted, redacted or left to
// other shards.
func (v View) isAsStored() bool {
	s, src := v.set, v.source()
	seesAll := s.reader == nil && v.isUndivided() && len(s.Manifests) == 1
	return seesAll && src.Entry != nil && !src.OutOfWindow && !s.tombstones.mayHold(v.Source) && len(s.redactions.Of(v.Source)) == 0
}

// MayHaveSummaries reports whether the store may have summaries that agree with the view, and the rules of the
// plan allow them. Before Prepare, it is false for a block that a tombstone may affect.
func (v View) MayHaveSummaries() bool {
	store, ok := v.set.Blocks.(summaryStore)
	return ok && v.isAsStored() && store.MayHaveSummaries(v.source().Entry) && plan.UsesSummaries(v.set.Rules)
}

// KeepSummarizedWhole keeps the blocks that may have summaries from being divided by row group. Call it before Divide.
func (s *Set) KeepSummarizedWhole() {
	s.KeepWhole(func(i int32) bool {
		// All shards must decide alike, and only some may know that a pending redaction does not affect a block.
		return len(s.redactions.pending(i)) == 0 && s.View(i).MayHaveSummaries()
	})
}

// Stored returns a summary of the view, and charges it to ctx. ok is false if there is no usable one.
func (v View) Stored(ctx context.Context, of Summary) (summary []byte, ok bool) {
	if !v.MayHaveSummaries() {
		return nil, false
	}
	stored, ok := v.set.Correction(ctx, v.nameOf(of))
	if !ok {
		return nil, false
	}
	summary, err := corrections.Decompress(stored, func(n int64) error { return memory.Of(ctx).Charge(n + int64(len(stored))) })
	return summary, err == nil
}

// Hides returns a test for the duplicates that the view of a block hides. trace is the ordinal of a trace, and span
// the index of a row within it.
func (v View) Hides() func(trace, span uint32) bool {
	found := v.hiddenDuplicates()
	return func(trace, span uint32) bool {
		for _, d := range found {
			if d.Has(trace, span) {
				return true
			}
		}
		return false
	}
}

// StoreSummaries computes those summaries of some blocks that notes wants. It is for the compactor, and begins a
// new pass. It skips the blocks that a tombstone affects, because they are about to be rewritten.
func (s *Set) StoreSummaries(ctx context.Context, sources []int32, all []Summary, notes corrections.Sink) error {
	s.Begin(Fragments, sources)
	if err := s.Prepare(ctx, sources); err != nil {
		return err
	}
	for _, i := range s.Working(sources) {
		for _, of := range all {
			if err := s.View(i).storeSummary(ctx, of, notes); err != nil {
				return err
			}
		}
	}
	return nil
}

func (v View) storeSummary(ctx context.Context, of Summary, notes corrections.Sink) error {
	if !v.isAsStored() || !notes.Wants(v.source().Entry, v.nameOf(of)) {
		return nil
	}
	var summary []byte
	err := v.set.ReadOne(ctx, v.Source, func(ctx context.Context, _ storage.Source) (err error) {
		summary, err = of.Compute(ctx, v)
		return err
	})
	if err != nil || v.source().Failed {
		return err
	}
	return notes.Put(ctx, v.nameOf(of), corrections.Compress(summary))
}
