package storage

import "slices"

// MergeCompleteness returns the Completeness of a result that took two queries.
func MergeCompleteness(a, b *Completeness) Completeness {
	c := Completeness{
		SourcesPlanned: max(a.SourcesPlanned, b.SourcesPlanned),
		SourcesRead:    max(a.SourcesRead, b.SourcesRead),
		SourcesPruned:  min(a.SourcesPruned, b.SourcesPruned),
		BlockBytes:     max(a.BlockBytes, b.BlockBytes),
		Failed:         slices.Clone(a.Failed),
		Replaying:      a.Replaying || b.Replaying,
		Estimated:      a.Estimated || b.Estimated,
		Outdated:       a.Outdated || b.Outdated,
		Ahead:          max(a.Ahead, b.Ahead),
		Gets:           a.Gets + b.Gets,
		Bytes:          a.Bytes + b.Bytes,
	}
	c.AddFailed(b.Failed)
	return c
}
