package search

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
)

// A caller that chooses the blocks of a search (traceql.TraceFilter.Blocks) wants whole traces from all their row groups.

func hasChosenBlocks(only *traceql.TraceFilter) bool { return only != nil && len(only.Blocks) > 0 }

// readsOf returns the function that tells which fields to request of a source's batches. Of a chosen block, those include
// what the answer shows, if the local disk keeps it until then.
func (f *columnFinder) readsOf(source int32) func(context.Context, storage.Batch) []storage.Field {
	part, isBlock := f.set.Sources[source].Handle.(*block.Part)
	if !isBlock || !hasChosenBlocks(f.only) || f.set.OneIn(source) == 0 || part.Block().AlwaysRemote() {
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

// shortTraces is how many times longer than a trace a block is, if the trace leaves it only by chance.
const shortTraces = 20

// leavesChosenBlocks reports whether a located trace is short, and continues in a block that was left out. The sample
// hardly changes without such traces, and each would cost row groups of that block.
func (s *search) leavesChosenBlocks(t split.Trace) bool {
	b := &s.set.Sources[t.Found.Source].Bounds
	if !hasChosenBlocks(s.only) || t.End-t.Start > (b.MaxStart-b.MinStart)/shortTraces {
		return false
	}
	return slices.ContainsFunc(t.Fragments(), func(f split.Fragment) bool {
		other := &s.set.Sources[f.Source]
		oneIn, listed := s.only.Blocks[other.Name()]
		// Blocks of the same time may share any of their traces.
		overlap := min(b.MaxStart, other.Bounds.MaxStart) - min(max(b.MinStart, other.Bounds.MinStart), b.MaxStart, other.Bounds.MaxStart)
		return listed && oneIn == 0 && overlap <= (b.MaxStart-b.MinStart)/shortTraces
	})
}
