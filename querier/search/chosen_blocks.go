package search

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// A caller that chooses the blocks of a search (traceql.TraceFilter.Blocks) wants whole traces from all their row groups.

func hasChosenBlocks(only *traceql.TraceFilter) bool { return only != nil && len(only.Blocks) > 0 }

// readsOf returns the function that tells which fields to request of a source's batches. Of a chosen block, those include
// what the answer shows, if the local disk keeps it until then.
func (f *columnFinder) readsOf(source int32) func(context.Context, storage.Batch) []storage.Field {
	if !hasChosenBlocks(f.only) || f.set.OneIn(source) == 0 || !f.set.StaysOnDisk(source) {
		return f.program.Reads
	}
	return func(ctx context.Context, b storage.Batch) []storage.Field {
		fields := f.program.Reads(ctx, b)
		if len(fields) == 0 {
			return nil
		}
		return slices.Concat(fields, f.program.Shows(), scan.AllAttributes)
	}
}

// withoutValueFilters keeps a search of chosen blocks from waiting for their value filters, which would save no read.
func (f *columnFinder) withoutValueFilters(ctx context.Context) context.Context {
	if !hasChosenBlocks(f.only) {
		return ctx
	}
	return snapshot.WithoutValueFilters(ctx)
}

// fewSplit is the share of its candidates up to which a search of chosen blocks leaves out the split traces. The sample
// hardly changes without them, and they would cost several round trips and the row groups of further blocks.
const fewSplit = 0.1

// withoutFewSplit applies fewSplit to a list, in place.
func (s *search) withoutFewSplit(list []split.Trace) []split.Trace {
	if !hasChosenBlocks(s.only) {
		return list
	}
	unsure := 0
	for _, t := range list {
		if t.Unsure {
			unsure++
		}
	}
	if float64(unsure) > fewSplit*float64(len(list)) {
		return list
	}
	return slices.DeleteFunc(list, func(t split.Trace) bool { return t.Unsure })
}
