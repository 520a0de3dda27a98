package system

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strconv"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/jaegerapi"
	"github.com/clewtrace/clew/frontend/tempoapi"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/rollupstest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/trace"
)

// truth is a brute-force evaluator over plain spans. It is served by the same APIs as the engine, so that
// its responses can be compared with those of a process.
type truth struct {
	data          *traceqltest.Data
	traces        []*trace.Trace
	tempo, jaeger http.Handler
}

func newTruth(t *testing.T, pushes [][]byte) *truth {
	t.Helper()
	o := &truth{}
	var err error
	if o.data, err = traceqltest.Read(pushes...); err != nil {
		t.Fatal(err)
	}
	if o.traces, err = trace.AssembleAll(pushes...); err != nil {
		t.Fatal(err)
	}
	defaults, err := limits.New(limits.DefaultConfig(), limits.Options{})
	if err != nil {
		t.Fatal(err)
	}
	options := frontend.Options{Multitenancy: true, Limits: defaults}
	o.tempo = tempoapi.New(frontend.DefaultConfig(), o, o, options)
	o.jaeger = jaegerapi.New(frontend.DefaultConfig(), o, options)
	return o
}

func (o *truth) SearchTraceQL(_ context.Context, _ tenant.ID, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	return o.data.Search(r), nil
}

func (o *truth) QueryMetrics(_ context.Context, _ tenant.ID, r *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	a := o.data.Metrics(r)
	first := 0
	if r.After != nil {
		first = int(r.After.Nth)
	}
	byLabels := slices.Clone(a.Series)
	size := func(s traceql.Series) (sum float64) {
		for _, p := range s.Points {
			sum += p.Value
		}
		return sum
	}
	slices.SortStableFunc(a.Series, func(a, b traceql.Series) int { return cmp.Compare(size(b), size(a)) })
	a.Series = a.Series[min(first, len(a.Series)):]
	if r.MaxSeries > 0 && r.MaxSeries < len(a.Series) {
		a.Series, a.Next, a.Truncated = a.Series[:r.MaxSeries], &traceql.SeriesKey{Nth: uint32(first + r.MaxSeries)}, "there is more"
	}
	a.Series = slices.DeleteFunc(byLabels, func(s traceql.Series) bool {
		return !slices.ContainsFunc(a.Series, func(own traceql.Series) bool { return &own.Labels[0] == &s.Labels[0] })
	})
	return a, nil
}

func (o *truth) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	return rollupstest.Traces(o.traces).Rollups(ctx, id, r)
}

func (o *truth) TagNames(_ context.Context, _ tenant.ID, r *traceql.TagNamesRequest) (*traceql.TagNamesAnswer, error) {
	return o.data.TagNames(r), nil
}

func (o *truth) TagValues(_ context.Context, _ tenant.ID, r *traceql.TagValuesRequest) (*traceql.TagValuesAnswer, error) {
	return o.data.TagValues(r), nil
}

func (o *truth) Trace(_ context.Context, _ tenant.ID, id trace.ID, _ storage.TimeRange) (t *trace.Trace, c storage.Completeness, err error) {
	if i := slices.IndexFunc(o.traces, func(t *trace.Trace) bool { return t.ID == id }); i >= 0 {
		t = o.traces[i]
	}
	return t, c, nil
}

func (o *truth) Traces(ctx context.Context, who tenant.ID, ids []trace.ID, within storage.TimeRange) (list []*trace.Trace, c storage.Completeness, err error) {
	for _, id := range ids {
		t, _, _ := o.Trace(ctx, who, id, within)
		list = append(list, t)
	}
	return list, c, nil
}

// Search implements the search of Jaeger's API.
func (o *truth) Search(ctx context.Context, who tenant.ID, q *storage.Query, limit int) (list []storage.Summary, c storage.Completeness, err error) {
	all, err := traceql.Parse("{}")
	if err != nil {
		return nil, c, err
	}
	for _, m := range o.data.Search(&traceql.SearchRequest{Query: all, Limit: len(o.traces)}).Traces {
		t, _, _ := o.Trace(ctx, who, m.ID, storage.TimeRange{})
		if len(list) < limit && slices.ContainsFunc(spansOf(t), func(s placed) bool { return s.matches(q) }) {
			list = append(list, m.Summary)
		}
	}
	return list, c, nil
}

func (o *truth) Services(context.Context, tenant.ID) (list []string, c storage.Completeness, err error) {
	for _, t := range o.traces {
		for _, s := range spansOf(t) {
			list = append(list, s.service())
		}
	}
	slices.Sort(list)
	return slices.Compact(list), c, nil
}

func (o *truth) Operations(_ context.Context, _ tenant.ID, service string) (list []storage.Operation, c storage.Completeness, err error) {
	for _, t := range o.traces {
		for _, s := range spansOf(t) {
			if s.service() == service {
				list = append(list, storage.Operation{Name: s.Name(), Kind: uint8(s.Kind())})
			}
		}
	}
	slices.SortFunc(list, func(a, b storage.Operation) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Kind, b.Kind))
	})
	return slices.Compact(list), c, nil
}

// placed is a span with what it lies in.
type placed struct {
	ptrace.Span
	resource pcommon.Map
	scope    pcommon.InstrumentationScope
}

func spansOf(t *trace.Trace) (list []placed) {
	for _, rs := range trace.Decode(t).ResourceSpans().All() {
		for _, ss := range rs.ScopeSpans().All() {
			for _, s := range ss.Spans().All() {
				list = append(list, placed{s, rs.Resource().Attributes(), ss.Scope()})
			}
		}
	}
	return list
}

func (s placed) service() string {
	if v, ok := s.resource.Get("service.name"); ok && v.AsString() != "" {
		return v.AsString()
	}
	return "unknown-service"
}

// matches implements the contract of storage.Query.
func (s placed) matches(q *storage.Query) bool {
	start, lasts := uint64(s.StartTimestamp()), time.Duration(s.EndTimestamp()-s.StartTimestamp())
	return start >= q.Start && (q.End == 0 || start < q.End) &&
		(q.Service == "" || q.Service == s.service()) && (q.Operation == "" || q.Operation == s.Name()) &&
		(q.MinDuration == 0 || lasts >= q.MinDuration) && (q.MaxDuration == 0 || lasts <= q.MaxDuration) &&
		!slices.ContainsFunc(q.Tags, func(t storage.Tag) bool { return !s.has(t) })
}

// has implements the contract of storage.Tag.
func (s placed) has(t storage.Tag) bool {
	lists := []pcommon.Map{s.Attributes(), s.resource, s.scope.Attributes()}
	for _, e := range s.Events().All() {
		lists = append(lists, e.Attributes())
	}
	for _, m := range lists {
		for key, v := range m.All() {
			if key == t.Key && plainText(v, t.Value) {
				return true
			}
		}
	}
	switch code := s.Status().Code(); t.Key {
	case "error":
		return t.Value == strconv.FormatBool(code == ptrace.StatusCodeError)
	case "span.kind":
		return s.Kind() != ptrace.SpanKindUnspecified && t.Value == map[ptrace.SpanKind]string{1: "internal", 2: "server", 3: "client", 4: "producer", 5: "consumer"}[s.Kind()]
	case "otel.status_code":
		return t.Value == "ERROR" && code == ptrace.StatusCodeError || t.Value == "OK" && code == ptrace.StatusCodeOk
	case "otel.status_description":
		return t.Value != "" && t.Value == s.Status().Message()
	case "otel.scope.name":
		return t.Value != "" && t.Value == s.scope.Name()
	}
	return false
}

// plainText reports whether text is the string form of a value, or of an element of a list. Maps and bytes
// have no string form here.
func plainText(v pcommon.Value, text string) bool {
	switch v.Type() {
	case pcommon.ValueTypeStr, pcommon.ValueTypeBool, pcommon.ValueTypeInt:
		return v.AsString() == text
	case pcommon.ValueTypeDouble:
		return strconv.FormatFloat(v.Double(), 'g', -1, 64) == text || v.AsString() == text
	case pcommon.ValueTypeSlice:
		for _, e := range v.Slice().All() {
			if plainText(e, text) {
				return true
			}
		}
		return v.AsString() == text
	}
	return false
}
