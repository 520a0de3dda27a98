package querier

import (
	"context"
	"fmt"
	"time"

	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/metrics"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/querier/exec"
	"github.com/clewtrace/clew/querier/rollup"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// QueryMetrics answers a TraceQL metrics query. Each span counts once, wherever it lies and however
// often it was sent.
func (q *Querier) QueryMetrics(ctx context.Context, id tenant.ID, req *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	passes := metrics.NewPasses(req)
	for pass := passes.Next(); pass != nil; pass = passes.Next() {
		var last exec.Counted
		c, err := q.countMetrics(ctx, id, pass, pass.Progress != nil, func(ctx context.Context, counted exec.Counted) error {
			if counted.Finished != nil {
				return reportFinished(ctx, counted, pass.Progress)
			}
			last = counted
			return passes.Add(ctx, counted.Total)
		})
		if err != nil {
			return nil, err
		}
		last.Completeness.Completeness = c
		passes.Record(last.Completeness, last.Steps)
		if err := passes.Charge(ctx); err != nil {
			return nil, err
		}
	}
	return passes.Answer(), nil
}

// reportFinished passes the points that are final to progress.
func reportFinished(ctx context.Context, counted exec.Counted, progress func(*traceql.MetricsAnswer)) error {
	out, err := counted.Total.Finished(ctx, counted.Finished)
	if err != nil {
		return err
	}
	out.Completeness = counted.Completeness
	out.Plan = counted.Steps
	progress(out)
	return nil
}

// CountMetrics counts the spans of req.Shard, for a frontend that merges the shards. If progress is
// not nil, it is called at intervals with what is counted so far.
func (q *Querier) CountMetrics(ctx context.Context, id tenant.ID, req *traceql.MetricsRequest, progress func(*wire.MetricsCount)) (*wire.MetricsCount, error) {
	var out *wire.MetricsCount
	c, err := q.countMetrics(ctx, id, req, progress != nil, func(ctx context.Context, counted exec.Counted) error {
		part, err := counted.Total.Part(ctx)
		out = &wire.MetricsCount{Part: part, Finished: counted.Finished, Completeness: counted.Completeness, Plan: counted.Steps}
		if counted.Finished == nil {
			out.Finished = counted.Total.AllPoints()
		} else if err == nil {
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

func (q *Querier) countMetrics(ctx context.Context, id tenant.ID, req *traceql.MetricsRequest, progress bool, answer func(context.Context, exec.Counted) error) (c storage.Completeness, err error) {
	m, err := metrics.New(req, q.cfg.MetricsOptions())
	var needs plan.Needs
	if err == nil && req.Shard.All() { // a rollup covers all shards
		needs = m.Needs()
	}
	within := storage.TimeRange{Start: req.Start, End: req.End}
	if err := q.checkRange(id, within, needs); err != nil {
		return c, err
	}
	if err != nil {
		return c, err
	}
	return view.Run(ctx, q.env, snapshot.Request{Tenant: id, Kind: "metrics", Shard: req.Shard, Explain: req.Explain, IsLong: q.isLong(id, within)}, func(ctx context.Context, s *view.Set) error {
		s.DependsOn(scan.DerivedIn(req.Query))
		if req.Query.ReadsWeights() {
			s.DependsOnWeights(req.Start)
		}
		return exec.Metrics(ctx, s, m, progress, answer)
	})
}

// Rollups implements rollups.Source.
func (q *Querier) Rollups(ctx context.Context, id tenant.ID, req *rollups.Request) (*rollups.Answer, error) {
	if err := req.Check(); err != nil {
		return nil, err
	}
	if req.From == req.To {
		return new(rollups.Answer), nil
	}
	isLong := false
	if needs := rollup.Needs(req); plan.ReadsSpans(needs, q.env.Rules) { // otherwise not even the tenant's limit applies
		if err := q.checkRange(id, req.Within(), needs); err != nil {
			return nil, err
		}
		isLong = q.isLong(id, req.Within())
	}
	return runKind(ctx, q, call.Rollups, snapshot.Request{Tenant: id, Kind: "minutes", Explain: req.Explain, IsLong: isLong}, func(ctx context.Context, s *view.Set) (*rollups.Answer, error) {
		s.DependsOn(derived.Parts{Operations: req.By&rollups.ByOperation != 0, Environments: req.View().Needs()&rollups.ByEnvironment != 0})
		if req.Weighted {
			s.DependsOnWeights(req.Within().Start)
		}
		return rollup.Answer(ctx, s, req)
	})
}

// isLong is snapshot.Request.IsLong. An operator who has set a limit wants the ranges within it to be attempted.
func (q *Querier) isLong(id tenant.ID, within storage.TimeRange) bool {
	isLimited := q.cfg.MaxMetricsRange > 0 || q.env.Limits.Of(id).Query.MaxMetricsRange > 0
	return !isLimited && within.Length(time.Now()) > uint64(plan.UsualRange)
}

// checkRange refuses a metrics query over more time than the tenant may ask for. If its plan reads
// no spans, only the tenant's own limit applies.
func (q *Querier) checkRange(id tenant.ID, within storage.TimeRange, needs plan.Needs) error {
	most, key := q.cfg.MaxMetricsRange, "querier.max_metrics_range"
	if own := q.env.Limits.Of(id).Query.MaxMetricsRange; own > 0 {
		most, key = own, "limits.query.max_metrics_range"
	} else if most == 0 || !plan.ReadsSpans(needs, q.env.Rules) {
		return nil
	}
	n := within.Length(time.Now())
	if within.End <= within.Start || n <= uint64(most) {
		return nil
	}
	q.env.Report.OverLimit(id, reasons.QueryMetricsRange, key)
	return &traceql.RequestError{Field: "end", Offer: most, Reason: fmt.Sprintf("is %v after start, but the time range of a metrics query is limited to %v (%s): use a shorter time range", time.Duration(n), most, key)}
}

// Rows estimates how many spans a query over a time range reads.
func (q *Querier) Rows(ctx context.Context, id tenant.ID, within storage.TimeRange) (int64, error) {
	return q.env.Rows(ctx, id, within)
}
