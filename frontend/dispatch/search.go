package dispatch

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/clewtrace/clew/cluster/querygrpc"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// Search implements frontend.Querier. A block evaluates the conditions on all of its traces, so a large search is
// sharded by block.
func (d *Dispatcher) Search(ctx context.Context, id tenant.ID, query *storage.Query, limit int) ([]storage.Summary, storage.Completeness, error) {
	lists, err := runLists(ctx, d, id, func(ctx context.Context, q querygrpc.Querier) ([]storage.Summary, storage.Completeness, error) {
		return q.Search(ctx, id, query, limit)
	})
	if err != nil {
		return nil, storage.Completeness{}, err
	}
	out := joinNewest(lists, limit)
	return out.list, out.Completeness, nil
}

// joinNewest returns the newest traces of the shards' lists, each of which is sorted newest first.
func joinNewest(lists []listed[storage.Summary], limit int) listed[storage.Summary] {
	if len(lists) == 1 {
		return lists[0]
	}
	all, completeness, read := []storage.Summary{}, make([]storage.Completeness, len(lists)), 0
	for n, l := range lists {
		all, completeness[n], read = append(all, l.list...), l.Completeness, read+l.SourcesRead
	}
	// Shards see live spans at different moments, so they may disagree on the start of a trace that both found.
	slices.SortFunc(all, func(a, b storage.Summary) int {
		return cmp.Or(bytes.Compare(a.ID[:], b.ID[:]), cmp.Compare(b.Spans, a.Spans))
	})
	all = slices.CompactFunc(all, func(a, b storage.Summary) bool { return a.ID == b.ID })
	slices.SortStableFunc(all, func(a, b storage.Summary) int { return cmp.Compare(b.Start, a.Start) })
	for _, l := range lists {
		if l.HasFailure(storage.FailureOlderTraces) {
			all = slices.DeleteFunc(all, func(t storage.Summary) bool { return len(l.list) == 0 || t.Start < l.list[len(l.list)-1].Start })
		}
	}
	out := listed[storage.Summary]{all[:min(len(all), max(limit, 0))], byBlock.joinSources(completeness)}
	out.SourcesRead = min(read, out.SourcesPlanned) // each shard has read other sources
	out.SourcesPruned = max(0, out.SourcesPlanned-out.SourcesRead-len(out.Failed))
	return out
}
