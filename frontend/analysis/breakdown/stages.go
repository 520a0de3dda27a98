package breakdown

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/trace"
)

// spanKey identifies a span. Zipkin's client and server spans share an ID, so it has the start too.
type spanKey struct {
	trace trace.ID
	id    trace.SpanID
	start uint64
}

// findStages returns the spans of some traces that have a stage. A stage depends on large attributes, such as URLs,
// so a second search is cheaper than to select them for all spans. Most traces need none.
func (j *job) findStages(ctx context.Context, traces []traceql.TraceMatch, within storage.TimeRange) (map[spanKey]bool, error) {
	mayHaveStage := func(set traceql.Spanset) bool {
		return slices.ContainsFunc(set.Spans, func(s traceql.SpanMatch) bool { return derived.MayHaveStage(s.Name) })
	}
	var ids []trace.ID
	for i := range traces {
		if slices.ContainsFunc(traces[i].Spansets, mayHaveStage) {
			ids = append(ids, traces[i].ID)
		}
	}
	if len(ids) == 0 {
		return nil, nil
	}
	if j.AllEnvironments != nil { // the traces are whole
		ctx = j.AllEnvironments(ctx)
	}
	staged := map[spanKey]bool{}
	stages := spans.Selection{Query: "{ " + derived.StageCondition() + " }", Within: within, Sample: spans.ByID(ids), Page: len(ids)}
	err := j.each(ctx, &stages, func(_ context.Context, found *traceql.SearchAnswer) error {
		for i := range found.Traces {
			for _, set := range found.Traces[i].Spansets {
				for k := range set.Spans {
					staged[spanKey{found.Traces[i].ID, set.Spans[k].ID, set.Spans[k].Start}] = true
				}
			}
		}
		return nil
	})
	return staged, err
}
