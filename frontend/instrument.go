package frontend

import (
	"context"

	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// Instrument wraps q so that the cost of each result is added to the query in the context, for metrics and
// the slow query log. It counts the spans that are returned.
func Instrument(q Querier) Querier { return instrumented{q} }

type instrumented struct{ Querier }

func (q instrumented) Trace(ctx context.Context, t tenant.ID, id trace.ID, within storage.TimeRange) (*trace.Trace, storage.Completeness, error) {
	tr, c, err := q.Querier.Trace(ctx, t, id, within)
	addQueryStats(ctx, &c, spanCount(tr))
	return tr, c, err
}

func (q instrumented) Search(ctx context.Context, t tenant.ID, query *storage.Query, limit int) ([]storage.Summary, storage.Completeness, error) {
	list, c, err := q.Querier.Search(ctx, t, query, limit)
	spans := int64(0)
	for i := range list {
		spans += int64(list[i].Spans)
	}
	addQueryStats(ctx, &c, spans)
	return list, c, err
}

func (q instrumented) Traces(ctx context.Context, t tenant.ID, ids []trace.ID, within storage.TimeRange) ([]*trace.Trace, storage.Completeness, error) {
	list, c, err := q.Querier.Traces(ctx, t, ids, within)
	spans := int64(0)
	for _, tr := range list {
		spans += spanCount(tr)
	}
	addQueryStats(ctx, &c, spans)
	return list, c, err
}

func (q instrumented) Services(ctx context.Context, t tenant.ID) ([]string, storage.Completeness, error) {
	list, c, err := q.Querier.Services(ctx, t)
	addQueryStats(ctx, &c, 0)
	return list, c, err
}

func (q instrumented) Operations(ctx context.Context, t tenant.ID, service string) ([]storage.Operation, storage.Completeness, error) {
	list, c, err := q.Querier.Operations(ctx, t, service)
	addQueryStats(ctx, &c, 0)
	return list, c, err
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
	addQueryStats(ctx, &a.Completeness, 0)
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

// recordTraceQL adds the cost of a TraceQL result to its query.
func recordTraceQL[A any, P traceQLAnswer[A]](ctx context.Context, a *A, err error) (*A, error) {
	if err != nil {
		return nil, err
	}
	c := P(a).RestsOn()
	addQueryStats(ctx, &c.Completeness, c.Spans)
	return a, nil
}

func (q instrumentedTraceQL) SearchTraceQL(ctx context.Context, t tenant.ID, req *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	a, err := q.TraceQL.SearchTraceQL(ctx, t, req)
	return recordTraceQL(ctx, a, err)
}

func (q instrumentedTraceQL) QueryMetrics(ctx context.Context, t tenant.ID, req *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	a, err := q.TraceQL.QueryMetrics(ctx, t, req)
	return recordTraceQL(ctx, a, err)
}

func (q instrumentedTraceQL) TagNames(ctx context.Context, t tenant.ID, req *traceql.TagNamesRequest) (*traceql.TagNamesAnswer, error) {
	a, err := q.TraceQL.TagNames(ctx, t, req)
	return recordTraceQL(ctx, a, err)
}

func (q instrumentedTraceQL) TagValues(ctx context.Context, t tenant.ID, req *traceql.TagValuesRequest) (*traceql.TagValuesAnswer, error) {
	a, err := q.TraceQL.TagValues(ctx, t, req)
	return recordTraceQL(ctx, a, err)
}
