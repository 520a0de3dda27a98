package frontendtest

import (
	"context"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/rollupstest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// TraceQL is a fake that returns fixed results for all TraceQL queries. The results use every field.
type TraceQL struct {
	// Err, if set, is returned by every method. Wait makes every method block until its context ends.
	// Panic makes every method panic.
	Err         error
	Wait, Panic bool
	// SendProgress, if set, controls a search's progress reports. Each call of its argument sends a
	// partial result.
	SendProgress func(call func())
	// These fields record the last tenant and the last request of each type.
	Tenant  tenant.ID
	Search  *traceql.SearchRequest
	Metrics *traceql.MetricsRequest
	Names   *traceql.TagNamesRequest
	Values  *traceql.TagValuesRequest
	Counts  *rollups.Request
	// Counted holds the traces that Minutes counts.
	Counted rollupstest.Traces
}

// Rollups implements rollups.Source.
func (q *TraceQL) Rollups(ctx context.Context, t tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	q.Counts = r
	if err := q.begin(ctx, t); err != nil {
		return nil, err
	}
	return q.Counted.Rollups(ctx, t, r)
}

func (q *TraceQL) begin(ctx context.Context, t tenant.ID) error {
	q.Tenant = t
	if q.Panic {
		panic("frontendtest: as asked")
	}
	if q.Wait {
		<-ctx.Done()
		return context.Cause(ctx)
	}
	return q.Err
}

// Partial returns the completeness of the sample results, which are incomplete.
func Partial() traceql.Completeness {
	return traceql.Completeness{
		SourcesPlanned: 5, SourcesRead: 3, SourcesPruned: 1, BlockBytes: 7654321, Gets: 7, Bytes: 123456,
		Failed: []storage.FailedSource{{Name: "block 01M89KE3PEXBWWXVK0D17M5DJF", Reason: "index: checksum mismatch"}},
		Spans:  1000, Traces: 100, Newest: Epoch, Oldest: Epoch - 3600e9,
	}
}

func attribute(name string, v traceql.Value) traceql.Attribute {
	return traceql.Attribute{Name: name, Value: v}
}

func text(s string) traceql.Value { return traceql.Value{Type: traceql.String, S: s} }

// Values returns a value of each type, and some that are hard to encode.
func Values() []traceql.Value {
	return []traceql.Value{
		{Type: traceql.Int, N: -1 << 63}, {Type: traceql.Int}, {Type: traceql.Float, F: 0.5}, text(""), text("a\n\"b\"<c>"),
		{Type: traceql.Bool, N: 1}, {Type: traceql.Bool}, {Type: traceql.Duration, N: 1500 * 1e6},
		{Type: traceql.Status, N: 2}, {Type: traceql.Kind, N: 2}, {Type: traceql.Kind, N: 77},
		{Type: traceql.Array, A: []traceql.Value{text("x"), text("y")}}, {Type: traceql.Array}, {},
	}
}

// SampleSearch is two traces: one with two spansets, one without a root.
func SampleSearch() *traceql.SearchAnswer {
	summary := storage.Summarize(Shop())
	span := func(id byte, attributes ...traceql.Attribute) traceql.SpanMatch {
		return traceql.SpanMatch{ID: trace.SpanID{7: id}, Name: "GET /cart", Start: Epoch, End: Epoch + 20*ms, Attributes: attributes}
	}
	var all []traceql.Attribute
	for _, v := range Values() {
		all = append(all, attribute("v", v))
	}
	return &traceql.SearchAnswer{
		Traces: []traceql.TraceMatch{
			{Summary: summary, Spansets: []traceql.Spanset{
				{Matched: 2, Spans: []traceql.SpanMatch{span(1, all...), span(2)}, Attributes: []traceql.Attribute{attribute("by(resource.service.name)", text("frontend"))}},
				{Matched: 1, Spans: []traceql.SpanMatch{span(3, attribute("status", traceql.Value{Type: traceql.Status, N: 1}))}},
			}},
			{Summary: storage.Summarize(Orphan()), Spansets: []traceql.Spanset{{Matched: 1, Spans: []traceql.SpanMatch{{ID: trace.SpanID{7: 5}, Start: Epoch + 120_000*ms, End: Epoch + 120_000*ms}}}}},
		},
		Next: &traceql.Key{Start: Epoch, ID: ShopID}, Completeness: Partial(),
		Plan: []traceql.PlanStep{{Step: "scan", On: "block 01M89KE3PEXBWWXVK0D17M5DJF", EstimatedBytes: 1000, Bytes: 900, Spans: 40, Nanoseconds: 1e6, Note: "duration > 1s"}},
	}
}

// SampleMetrics is two series, one of them with exemplars.
func SampleMetrics() *traceql.MetricsAnswer {
	at := int64(Epoch / 1e6)
	return &traceql.MetricsAnswer{
		Series: []traceql.Series{
			{Labels: []traceql.Attribute{attribute("resource.service.name", text("cartservice"))}, Points: []traceql.Point{{Time: at, Value: 0}, {Time: at + 15000, Value: 1.5}}},
			{
				Labels:    []traceql.Attribute{attribute("resource.service.name", text("frontend")), attribute("p", traceql.Value{Type: traceql.Float, F: .99})},
				Points:    []traceql.Point{{Time: at, Value: 2}},
				Exemplars: []traceql.Exemplar{{Trace: ShopID, Span: trace.SpanID{7: 1}, Time: at, Value: .02, Labels: []traceql.Attribute{attribute("name", text("GET /cart"))}}},
			},
		},
		Next:         &traceql.SeriesKey{Nth: 2, Hash: 1 << 63},
		Completeness: Partial(),
	}
}

// SearchTraceQL implements frontend.TraceQL.
func (q *TraceQL) SearchTraceQL(ctx context.Context, t tenant.ID, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	q.Search = r
	if err := q.begin(ctx, t); err != nil {
		return nil, err
	}
	a := SampleSearch()
	if r.Progress != nil && q.SendProgress != nil {
		first := *a
		first.Traces = a.Traces[:1]
		q.SendProgress(func() { r.Progress(&first) })
	}
	a.Traces = a.Traces[:min(r.Limit, len(a.Traces))]
	if !r.Explain {
		a.Plan = nil
	}
	return a, nil
}

// QueryMetrics implements frontend.TraceQL.
func (q *TraceQL) QueryMetrics(ctx context.Context, t tenant.ID, r *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	q.Metrics = r
	if _, err := r.Steps(10_000); err != nil {
		return nil, err
	}
	return SampleMetrics(), q.begin(ctx, t)
}

// TagNames implements frontend.TraceQL.
func (q *TraceQL) TagNames(ctx context.Context, t tenant.ID, r *traceql.TagNamesRequest) (*traceql.TagNamesAnswer, error) {
	q.Names = r
	return &traceql.TagNamesAnswer{Scopes: []traceql.ScopeNames{
		{Scope: traceql.ScopeSpan, Names: []string{"cached", "http.method"}},
		{Scope: traceql.ScopeResource, Names: []string{"cached", "service.name"}},
	}, Completeness: Partial()}, q.begin(ctx, t)
}

// TagValues implements frontend.TraceQL.
func (q *TraceQL) TagValues(ctx context.Context, t tenant.ID, r *traceql.TagValuesRequest) (*traceql.TagValuesAnswer, error) {
	q.Values = r
	return &traceql.TagValuesAnswer{Values: Values()[:11], Completeness: Partial()}, q.begin(ctx, t)
}
