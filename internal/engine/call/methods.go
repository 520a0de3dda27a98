package call

import (
	"context"

	"github.com/clewtrace/clew/internal/engine/callsample"
	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// Methods gives a Runner the methods of a querier, for callers that depend on an interface with some of them. A
// new kind needs none, because Kind.Ask accepts Methods.
type Methods struct{ Runner }

func unpack[T any](a *List[T], err error) ([]T, storage.Completeness, error) {
	if a == nil {
		return nil, storage.Completeness{}, err
	}
	return a.List, a.Completeness, err
}

// Trace is Traces for one ID.
func (m Methods) Trace(ctx context.Context, id tenant.ID, tid trace.ID, within storage.TimeRange) (*trace.Trace, storage.Completeness, error) {
	found, c, err := m.Traces(ctx, id, []trace.ID{tid}, within)
	if err != nil {
		return nil, c, err
	}
	return found[0], c, nil
}

// Traces asks the kind of that name.
func (m Methods) Traces(ctx context.Context, id tenant.ID, ids []trace.ID, within storage.TimeRange) ([]*trace.Trace, storage.Completeness, error) {
	return unpack(Traces.Ask(ctx, m.Runner, id, &Lookup{ids, within}))
}

// Search asks the kind of that name.
func (m Methods) Search(ctx context.Context, id tenant.ID, q *storage.Query, limit int) ([]storage.Summary, storage.Completeness, error) {
	return unpack(Search.Ask(ctx, m.Runner, id, &Conditions{*q, limit}))
}

// Services asks the kind of that name.
func (m Methods) Services(ctx context.Context, id tenant.ID) ([]string, storage.Completeness, error) {
	return unpack(Services.Ask(ctx, m.Runner, id, new(any)))
}

// Operations asks the kind of that name.
func (m Methods) Operations(ctx context.Context, id tenant.ID, service string) ([]storage.Operation, storage.Completeness, error) {
	return unpack(Operations.Ask(ctx, m.Runner, id, &service))
}

// Rows asks the kind of that name.
func (m Methods) Rows(ctx context.Context, id tenant.ID, within storage.TimeRange) (int64, error) {
	n, err := Rows.Ask(ctx, m.Runner, id, &within)
	if err != nil {
		return 0, err
	}
	return *n, nil
}

// CountMetrics asks the kind of that name.
func (m Methods) CountMetrics(ctx context.Context, id tenant.ID, req *traceql.MetricsRequest, progress func(*wire.MetricsCount)) (*wire.MetricsCount, error) {
	return CountMetrics.Ask(ctx, m.Runner, id, &Count{*req, progress})
}

// SearchTraceQL asks the kind of that name.
func (m Methods) SearchTraceQL(ctx context.Context, id tenant.ID, req *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	return SearchTraceQL.Ask(ctx, m.Runner, id, req)
}

// QueryMetrics asks the kind of that name.
func (m Methods) QueryMetrics(ctx context.Context, id tenant.ID, req *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	return QueryMetrics.Ask(ctx, m.Runner, id, req)
}

// TagNames asks the kind of that name.
func (m Methods) TagNames(ctx context.Context, id tenant.ID, req *traceql.TagNamesRequest) (*traceql.TagNamesAnswer, error) {
	return TagNames.Ask(ctx, m.Runner, id, req)
}

// TagValues asks the kind of that name.
func (m Methods) TagValues(ctx context.Context, id tenant.ID, req *traceql.TagValuesRequest) (*traceql.TagValuesAnswer, error) {
	return TagValues.Ask(ctx, m.Runner, id, req)
}

// Rollups asks the kind of that name.
func (m Methods) Rollups(ctx context.Context, id tenant.ID, req *rollups.Request) (*rollups.Answer, error) {
	return Rollups.Ask(ctx, m.Runner, id, req)
}

// CountErrors asks the kind of that name. It leaves req as it is.
func (m Methods) CountErrors(ctx context.Context, id tenant.ID, req *errorcount.Request) (*errorcount.Answer, error) {
	return CountErrors.Ask(ctx, m.Runner, id, new(*req))
}

// SampleCalls asks the kind of that name. It leaves req as it is.
func (m Methods) SampleCalls(ctx context.Context, id tenant.ID, req *callsample.Request) (*callsample.Answer, error) {
	return SampleCalls.Ask(ctx, m.Runner, id, new(*req))
}
