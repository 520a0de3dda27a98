package querier

import (
	"context"
	"fmt"
	"time"

	"github.com/clewtrace/clew/engine"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/reasons"
	"github.com/clewtrace/clew/storage/tenant"
)

// QueryMetrics answers a TraceQL metrics query. Each span counts once, wherever it lies
// and however often it was pushed.
func (q *Querier) QueryMetrics(ctx context.Context, id tenant.ID, req *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	var out *traceql.MetricsAnswer
	c, err := q.countMetrics(ctx, id, req, req.Progress != nil, func(ctx context.Context, counts *metricsAggregation, done bool) (err error) {
		if done {
			out, err = counts.total.Answer(ctx)
		} else {
			out, err = counts.total.Finished(ctx, counts.pointsFinished())
		}
		if err != nil {
			return err
		}
		truncated := out.Truncated
		out.Completeness, out.Plan = counts.completeness(), counts.scan.steps.list
		out.Truncated = truncated
		if !done {
			req.Progress(out)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	out.Completeness.Completeness = c
	return out, nil
}

// CountMetrics counts the spans of req.Shard. progress, if not nil, is called now and then
// with what is counted so far; engine.Metrics puts such parts together.
func (q *Querier) CountMetrics(ctx context.Context, id tenant.ID, req *traceql.MetricsRequest, progress func(*engine.MetricsCount)) (*engine.MetricsCount, error) {
	var out *engine.MetricsCount
	c, err := q.countMetrics(ctx, id, req, progress != nil, func(ctx context.Context, counts *metricsAggregation, done bool) error {
		finished := counts.total.Every()
		if !done {
			finished = counts.pointsFinished()
		}
		part, err := counts.total.Part(ctx)
		out = &engine.MetricsCount{Part: part, Finished: finished, Completeness: counts.completeness(), Plan: counts.scan.steps.list}
		if err == nil && !done {
			progress(out)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	out.Completeness.Completeness = c
	return out, nil
}

type metricsAggregation = aggregation[*engine.Metrics]

// countMetrics calls answer when everything is counted, which done says, and if there is
// progress to tell now and then before.
func (q *Querier) countMetrics(ctx context.Context, id tenant.ID, req *traceql.MetricsRequest, progress bool, answer func(ctx context.Context, counts *metricsAggregation, done bool) error) (storage.Completeness, error) {
	m, err := engine.NewMetrics(req, q.cfg.MetricsOptions())
	if err := q.checkRange(id, storage.TimeRange{Start: req.Start, End: req.End}, err == nil && m.ByMinutes()); err != nil {
		return storage.Completeness{}, err
	}
	if err != nil {
		return storage.Completeness{}, err
	}
	trusting := m.TrustingRoots()
	return q.withPlan(ctx, id, "metrics", func(ctx context.Context, p *plan) error {
		p.shard = req.Shard
		order, err := p.withSpansIn(ctx, m.Within(), isCut) // see boundsIn
		if err != nil {
			return err
		}
		counts, m := &metricsAggregation{plan: p, scan: newColumnScan(p, req.Explain), order: order}, m
		if trusting != nil && q.counts != nil && len(counts.order) > 0 {
			hold, err := counts.scan.rootsHold(ctx, m.Within())
			if err != nil {
				return err
			}
			if hold {
				m = trusting
			}
		}
		roots := m.SplitRoots()
		counts.total = m.Fork()
		if m.PerSpan() {
			counts.unit = distinctSpans
		}
		counted := newCountedSources(p, counts.scan, m)
		if counted != nil {
			counts.memory = counted
		}
		if progress {
			counts.finished = newFinishedPoints(m)
			counts.onProgress(ctx, func() error { return answer(ctx, counts, false) })
		}
		if roots != nil {
			counts, err = countCompared(ctx, counts, m, roots)
		} else {
			err = counts.run(ctx, m.Within())
		}
		if err == nil && counted != nil {
			err = counted.resumeExemplars(ctx, counts)
		}
		if err != nil {
			return err
		}
		return answer(ctx, counts, true)
	})
}

// checkRange refuses a metrics query over more time than the tenant may ask for. One that the minutes
// answer is held to the tenant's own limit alone.
func (q *Querier) checkRange(id tenant.ID, within storage.TimeRange, byMinutes bool) error {
	most, key := q.cfg.MaxMetricsRange, "querier.max_metrics_range"
	if own := q.limits.Of(id).Query.MaxMetricsRange; own > 0 {
		most, key = own, "limits.query.max_metrics_range"
	} else if byMinutes {
		return nil
	}
	n := within.Length(time.Now())
	if within.End <= within.Start || n <= uint64(most) {
		return nil
	}
	q.report.overLimit(id, reasons.QueryMetricsRange, key)
	return &traceql.RequestError{Field: "end", Reason: fmt.Sprintf("is %v behind start, and metrics queries may ask for %v (%s)", time.Duration(n), most, key)}
}
