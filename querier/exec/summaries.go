package exec

import (
	"context"

	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/view"
)

// addSummary adds a view from its summary. If ok is false it has added nothing, and the view must be scanned.
func (j *Job[A]) addSummary(ctx context.Context, v view.View) (ok bool, err error) {
	ctx, done := memory.Step(ctx)
	defer done()
	bounds := v.Bounds()
	err = j.Set.Step(ctx, "read summary", v.Name(), func(ctx context.Context, step *traceql.PlanStep) error {
		p := j.Summary(ctx, v)
		if p == nil {
			return nil
		}
		ok, step.Step, step.Spans = true, plan.Summary.StepName(), int64(bounds.Spans)
		return j.addPartial(ctx, v, p)
	})
	if !ok {
		return false, err
	}
	return true, j.done(v, Seen{Spans: int64(bounds.Spans), Traces: int64(bounds.Traces)}, err)
}
