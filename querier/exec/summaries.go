package exec

import (
	"context"
	"errors"

	"github.com/clewtrace/clew/engine/plan"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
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

// maxSummarizerBytes limits the memory in which a summary is made.
const maxSummarizerBytes = 32 << 20

var errSummaryTooLarge = errors.New("the summary is too large")

// summarize passes the batches of a view to add, which returns the memory that the summary needs so far. fits is
// false if that is too much, and after an error.
func summarize(ctx context.Context, v view.View, fields []storage.Field, add func(context.Context, storage.Batch) (bytes int64, err error)) (fits bool, err error) {
	held := memory.NewMeter(ctx)
	defer held.Release()
	err = v.Each(ctx, "summarize", fields, func(ctx context.Context, _ int, b *view.Batch) error {
		bytes, err := add(ctx, b.Spans)
		if err != nil {
			return err
		}
		if bytes > maxSummarizerBytes {
			return errSummaryTooLarge
		}
		return held.Reach(int(bytes))
	})
	if errors.Is(err, errSummaryTooLarge) {
		return false, nil
	}
	return err == nil, err
}
