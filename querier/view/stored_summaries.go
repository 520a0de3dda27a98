package view

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
)

// Summary is a kind of partial aggregate that the compactor stores for all but the smallest blocks. It covers
// all rows of corrections.PartOf the block, without the weight that thinning has given to the block. Which rows are
// duplicates depends on the query, so a summary that counts must be able to leave out those for which View.Hides is true.
type Summary struct {
	// Kind begins with "own-", and ends with the version of the format.
	Kind corrections.Kind
	// Rules identifies what the contents depend on, besides the rows and the tenant's derived.Rules.
	Rules string
	// Begin returns a Summarizer for a view that hides nothing.
	Begin func(rules *derived.Rules, v View) (Summarizer, error)
	// whole takes the place of Begin in a BlockSummary.
	whole func(context.Context, *block.Block, *manifest.Entry) ([]byte, error)
}

// A Summarizer makes a summary of the batches that it gets.
type Summarizer interface {
	// Fields returns the fields that Add is likely to read.
	Fields() []storage.Field
	Add(ctx context.Context, b storage.Batch) error
	// Bytes returns the memory that it needs so far.
	Bytes() int64
	// Summary returns nil if the result would exceed corrections.MaxBytes.
	Summary() []byte
}

// maxSummarizerBytes limits the memory in which a summary is made.
const maxSummarizerBytes = 32 << 20

// BlockSummary returns a Summary of how a whole block is stored, including its out-of-window part. Its reader must
// not use it while a tombstone may affect either part.
func BlockSummary(kind corrections.Kind, compute func(context.Context, *block.Block, *manifest.Entry) ([]byte, error)) Summary {
	return Summary{Kind: kind, whole: compute}
}

func (v View) nameOf(of Summary) corrections.Name {
	return corrections.SummaryName(v.source().Entry.ID, of.Kind, v.set.Derived, of.Rules)
}

// isAsStored reports whether the view is the part of a block that summaries cover, with nothing deleted,
// redacted or left to other shards.
func (v View) isAsStored() bool {
	s, src := v.set, v.source()
	seesAll := s.reader == nil && v.isUndivided() && len(s.Manifests) == 1
	isCovered := src.Entry != nil && src.OutOfWindow == corrections.IsOutOfWindow(src.Entry)
	return seesAll && isCovered && !s.tombstones.mayHold(v.Source) && len(s.redactions.Of(v.Source)) == 0
}

// MayHaveSummaries reports whether the store may have summaries that agree with the view, and the rules of the
// plan allow them. Before Prepare, it is false for a block that a tombstone may affect.
func (v View) MayHaveSummaries() bool { return v.MayHave(corrections.Summaries) }

// MayHave is MayHaveSummaries for one kind. Small blocks have only some.
func (v View) MayHave(k corrections.Kind) bool {
	store, ok := v.set.Blocks.(correctionStore)
	return ok && v.isAsStored() && store.MayHave(k, v.source().Entry) && plan.UsesSummaries(v.set.Rules)
}

// KeepSummarizedWhole keeps the large blocks that may have summaries from being divided by row group. Call it before Divide.
func (s *Set) KeepSummarizedWhole() {
	now := time.Now()
	s.KeepWhole(func(i int32) bool {
		// All shards must decide alike, and only some may know that a pending redaction does not affect a block.
		return len(s.redactions.pending(i)) == 0 && s.View(i).MayHaveSummaries() && corrections.StaysWhole(s.Sources[i].Entry, now)
	})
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
		if err := s.View(i).storeSummaries(ctx, all, notes); err != nil {
			return err
		}
	}
	return nil
}

func (v View) storeSummaries(ctx context.Context, all []Summary, notes corrections.Sink) error {
	if !v.isAsStored() {
		return nil
	}
	isUnwanted := func(of Summary) bool { return !notes.Wants(v.source().Entry, v.nameOf(of)) }
	wanted := slices.DeleteFunc(slices.Clone(all), isUnwanted)
	if len(wanted) == 0 {
		return nil
	}
	var results [][]byte
	err := v.set.ReadOne(ctx, v.Source, func(ctx context.Context, _ storage.Source) (err error) {
		results, err = v.summarize(ctx, wanted)
		return err
	})
	for i := 0; i < len(results) && err == nil && !v.source().Failed; i++ {
		err = notes.Put(ctx, v.nameOf(wanted[i]), corrections.Compress(results[i]))
	}
	return err
}

// summarize returns nil for each summary that is too large.
func (v View) summarize(ctx context.Context, all []Summary) (results [][]byte, err error) {
	results = make([][]byte, len(all))
	active := make([]Summarizer, len(all))
	for i, of := range all {
		if of.whole != nil {
			results[i], err = v.summarizeBlock(ctx, of)
		} else {
			active[i], err = of.Begin(v.set.Derived, v)
		}
		if err != nil {
			return nil, err
		}
	}
	if err := v.feed(ctx, active); err != nil {
		return nil, err
	}
	for i, s := range active {
		if s != nil {
			results[i] = s.Summary()
		}
	}
	return results, nil
}

func (v View) summarizeBlock(ctx context.Context, of Summary) ([]byte, error) {
	b, err := v.set.Blocks.Open(v.set.Tenant, v.source().Entry)
	if err != nil {
		return nil, err
	}
	return of.whole(ctx, b, v.source().Entry)
}

var errAllTooLarge = errors.New("the summaries are too large")

// feed passes each batch to all summarizers in turn, so that its columns and outcomes are read once. It skips those that
// are nil, and sets one to nil when it needs too much memory.
func (v View) feed(ctx context.Context, active []Summarizer) error {
	var fields []storage.Field
	for _, s := range active {
		if s != nil {
			fields = append(fields, s.Fields()...)
		}
	}
	if fields == nil {
		return nil
	}
	held := memory.NewMeter(ctx)
	defer held.Release()
	err := v.Each(ctx, "summarize", fields, func(ctx context.Context, _ int, b *Batch) error {
		bytes, err := addToAll(ctx, active, b.Spans)
		if err != nil {
			return err
		}
		return held.Reach(int(bytes))
	})
	if errors.Is(err, errAllTooLarge) {
		return nil
	}
	return err
}

func addToAll(ctx context.Context, active []Summarizer, b storage.Batch) (bytes int64, err error) {
	err = errAllTooLarge
	for i, s := range active {
		if s == nil {
			continue
		}
		if err := s.Add(ctx, b); err != nil {
			return 0, err
		}
		if s.Bytes() > maxSummarizerBytes {
			active[i] = nil
			continue
		}
		bytes += s.Bytes()
		err = nil
	}
	return bytes, err
}
