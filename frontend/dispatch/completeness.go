package dispatch

import (
	"math"
	"slices"
	"strings"

	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// completenessOf merges the completeness of the shards' results. If led is true, the first is that of their lead.
func (s *splitCall) completenessOf(parts []any, led bool) traceql.Completeness {
	of := make([]traceql.Completeness, len(parts))
	for n, p := range parts {
		b := s.each.Kind.BasisOf(p)
		if b.Inspected != nil {
			of[n] = *b.Inspected
		} else if b.Sources != nil {
			of[n].Completeness = *b.Sources
		}
	}
	if len(of) == 1 {
		return of[0]
	}
	out := traceql.Completeness{Newest: math.MaxUint64}
	for _, c := range of {
		out.SourcesPlanned += c.SourcesPlanned
		out.SourcesRead += c.SourcesRead
		out.SourcesPruned += c.SourcesPruned
		out.BlockBytes = max(out.BlockBytes, c.BlockBytes) // every shard plans the same blocks
		out.Ahead = max(out.Ahead, c.Ahead)
		out.Gets += c.Gets
		out.Bytes += c.Bytes
		out.Replaying, out.Estimated = out.Replaying || c.Replaying, out.Estimated || c.Estimated
		out.Outdated = out.Outdated || c.Outdated
		out.Spans += c.Spans
		out.Traces += c.Traces
		out.Newest, out.Oldest = min(out.Newest, c.Newest), max(out.Oldest, c.Oldest)
		if out.Truncated == "" {
			out.Truncated = c.Truncated
		}
		out.Sampled = out.Sampled || c.Sampled
		out.AddFailed(c.Failed) // the same source may have failed for several
	}
	slices.SortFunc(out.Failed, func(a, b storage.FailedSource) int { return strings.Compare(a.Name, b.Name) })
	if led { // it alone knows the live sources
		of = of[:1]
	}
	if led || s.By == call.ByBlock { // every shard reports the sources of the whole query
		worst := slices.MinFunc(of, func(a, b traceql.Completeness) int { return a.SourcesRead - b.SourcesRead })
		out.SourcesPlanned, out.SourcesRead, out.SourcesPruned = worst.SourcesPlanned, worst.SourcesRead, worst.SourcesPruned
		out.Completeness = out.Consistent()
	}
	return out
}
