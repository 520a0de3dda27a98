package frontend

import (
	"context"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
	"github.com/clewtrace/clew/storage/trace"
)

// Instrument wraps q so that the cost of each result is added to the query in the context, for metrics and
// the slow query log. It counts the spans that are returned. It hides the cost from namespace-restricted
// users: see redact.Reader.Completeness.
func Instrument(q Querier) Querier { return instrumented{q} }

type instrumented struct{ Querier }

// recordAnswer adds the cost of a result to its query, and returns the Completeness that the user may see.
func recordAnswer(ctx context.Context, c *storage.Completeness, spans int64) storage.Completeness {
	addQueryStats(ctx, c, spans)
	return redact.FromContext(ctx).Completeness(*c)
}

func (q instrumented) Trace(ctx context.Context, t tenant.ID, id trace.ID, within storage.TimeRange) (*trace.Trace, storage.Completeness, error) {
	tr, c, err := q.Querier.Trace(ctx, t, id, within)
	return tr, recordAnswer(ctx, &c, spanCount(tr)), err
}

func (q instrumented) Search(ctx context.Context, t tenant.ID, query *storage.Query, limit int) ([]storage.Summary, storage.Completeness, error) {
	list, c, err := q.Querier.Search(ctx, t, query, limit)
	spans := int64(0)
	for i := range list {
		spans += int64(list[i].Spans)
	}
	return list, recordAnswer(ctx, &c, spans), err
}

func (q instrumented) Traces(ctx context.Context, t tenant.ID, ids []trace.ID, within storage.TimeRange) ([]*trace.Trace, storage.Completeness, error) {
	list, c, err := q.Querier.Traces(ctx, t, ids, within)
	spans := int64(0)
	for _, tr := range list {
		spans += spanCount(tr)
	}
	return list, recordAnswer(ctx, &c, spans), err
}

func (q instrumented) Services(ctx context.Context, t tenant.ID) ([]string, storage.Completeness, error) {
	list, c, err := q.Querier.Services(ctx, t)
	return list, recordAnswer(ctx, &c, 0), err
}

func (q instrumented) Operations(ctx context.Context, t tenant.ID, service string) ([]storage.Operation, storage.Completeness, error) {
	list, c, err := q.Querier.Operations(ctx, t, service)
	return list, recordAnswer(ctx, &c, 0), err
}

func spanCount(t *trace.Trace) int64 {
	if t == nil {
		return 0
	}
	return int64(len(t.Spans))
}

// InstrumentCounter combines InstrumentTraceQL and InstrumentRollups.
func InstrumentCounter(c Counter) Counter {
	return struct {
		TraceQL
		rollups.Source
	}{InstrumentTraceQL(c), InstrumentRollups(c)}
}

// InstrumentRollups is like Instrument, for rollup queries.
func InstrumentRollups(s rollups.Source) rollups.Source { return instrumentedRollups{s} }

type instrumentedRollups struct{ rollups.Source }

func (q instrumentedRollups) Rollups(ctx context.Context, t tenant.ID, req *rollups.Request) (*rollups.Answer, error) {
	a, err := q.Source.Rollups(ctx, t, req)
	if err != nil {
		return nil, err
	}
	if a.Completeness = recordAnswer(ctx, &a.Completeness, 0); redact.FromContext(ctx) != nil {
		a.Plan = nil
	}
	return a, nil
}

// InstrumentTraceQL is like Instrument, for TraceQL queries. It counts the spans that are scanned.
func InstrumentTraceQL(ql TraceQL) TraceQL { return instrumentedTraceQL{ql} }

type instrumentedTraceQL struct{ TraceQL }

// traceQLAnswer is any answer to a TraceQL query.
type traceQLAnswer[A any] interface {
	*A
	RestsOn() *traceql.Completeness
}

// recordTraceQL applies recordAnswer to the result of ask. It also redacts the partial results that are
// passed to progress.
func recordTraceQL[A any, P traceQLAnswer[A]](ctx context.Context, progress *func(*A), ask func() (*A, error)) (*A, error) {
	r := redact.FromContext(ctx)
	less := func(c *traceql.Completeness) {
		if r != nil {
			c.Completeness, c.Spans, c.Traces = r.Completeness(c.Completeness), 0, 0
		}
	}
	if tell := *progress; tell != nil {
		*progress = func(a *A) {
			own := *a // the querier may still use it
			less(P(&own).RestsOn())
			tell(&own)
		}
	}
	a, err := ask()
	if err != nil {
		return nil, err
	}
	c := P(a).RestsOn()
	addQueryStats(ctx, &c.Completeness, c.Spans)
	less(c)
	return a, nil
}

func (q instrumentedTraceQL) SearchTraceQL(ctx context.Context, t tenant.ID, req *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	a, err := recordTraceQL(ctx, &req.Progress, func() (*traceql.SearchAnswer, error) { return q.TraceQL.SearchTraceQL(ctx, t, req) })
	if err == nil && redact.FromContext(ctx) != nil {
		a.Plan = nil // it reveals block names and timings
	}
	return a, err
}

func (q instrumentedTraceQL) QueryMetrics(ctx context.Context, t tenant.ID, req *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	a, err := recordTraceQL(ctx, &req.Progress, func() (*traceql.MetricsAnswer, error) { return q.TraceQL.QueryMetrics(ctx, t, req) })
	if err == nil && redact.FromContext(ctx) != nil {
		a.Plan = nil
	}
	return a, err
}

func (q instrumentedTraceQL) TagNames(ctx context.Context, t tenant.ID, req *traceql.TagNamesRequest) (*traceql.TagNamesAnswer, error) {
	return recordTraceQL(ctx, &req.Progress, func() (*traceql.TagNamesAnswer, error) { return q.TraceQL.TagNames(ctx, t, req) })
}

func (q instrumentedTraceQL) TagValues(ctx context.Context, t tenant.ID, req *traceql.TagValuesRequest) (*traceql.TagValuesAnswer, error) {
	return recordTraceQL(ctx, &req.Progress, func() (*traceql.TagValuesAnswer, error) { return q.TraceQL.TagValues(ctx, t, req) })
}
