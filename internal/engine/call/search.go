package call

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// Conditions is the request of Search.
type Conditions struct {
	Query storage.Query
	Limit int
}

type summaries = List[storage.Summary]

// Search is the search of Jaeger and Zipkin. A block evaluates the conditions on all of its traces, so a large
// search is sharded by block.
var Search = Define(Kind[Conditions, summaries]{
	Name: "Search",
	Compute: Method(func(q Lists, ctx context.Context, id tenant.ID, r *Conditions) (*summaries, error) {
		return listOf(q.Search(ctx, id, &r.Query, r.Limit))
	}),
	Fields: func(r *Conditions) Fields {
		return Fields{Start: &r.Query.Start, End: &r.Query.End, Results: &r.Limit, MayReturnFewer: true}
	},
	Basis: func(a *summaries) Basis {
		b := ListBasis(a)
		for i := range a.List {
			b.Spans += int64(a.List[i].Spans)
		}
		return b
	},
	Split: func(r *Conditions, _ Limits) (Split, error) {
		return Split{By: ByBlock, Merge: Merging(r.merge)}, nil
	},
})

// merge returns the newest traces of the shards' lists, each of which is sorted newest first.
func (r *Conditions) merge(_ context.Context, parts []*summaries, all traceql.Completeness) (*summaries, error) {
	found, read := []storage.Summary{}, 0
	for _, p := range parts {
		found = append(found, p.List...)
		read += p.Completeness.SourcesRead
	}
	// Shards see live spans at different moments, so they may disagree on the start of a trace that both found.
	slices.SortFunc(found, func(a, b storage.Summary) int {
		return cmp.Or(bytes.Compare(a.ID[:], b.ID[:]), cmp.Compare(b.Spans, a.Spans))
	})
	found = slices.CompactFunc(found, func(a, b storage.Summary) bool { return a.ID == b.ID })
	slices.SortStableFunc(found, func(a, b storage.Summary) int { return cmp.Compare(b.Start, a.Start) })
	for _, p := range parts {
		if p.Completeness.HasFailure(storage.FailureOlderTraces) {
			found = slices.DeleteFunc(found, func(t storage.Summary) bool { return len(p.List) == 0 || t.Start < p.List[len(p.List)-1].Start })
		}
	}
	all.SourcesRead = min(read, all.SourcesPlanned) // each shard has read other sources
	all.SourcesPruned = max(0, all.SourcesPlanned-all.SourcesRead-len(all.Failed))
	return &summaries{found[:min(len(found), max(r.Limit, 0))], all.Completeness}, nil
}
