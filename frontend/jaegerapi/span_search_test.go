package jaegerapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/frontend"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/storage"
	testspans "github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// fixture is a real querier. It counts the whole traces that are read.
type fixture struct {
	frontend.FullQuerier
	spans []labSpan
	read  atomic.Int64
}

func (l *fixture) Traces(ctx context.Context, id tenant.ID, ids []trace.ID, within storage.TimeRange) ([]*trace.Trace, storage.Completeness, error) {
	l.read.Add(int64(len(ids)))
	return l.FullQuerier.Traces(ctx, id, ids, within)
}

// labSpan is what the tests compare of a span.
type labSpan struct {
	start, duration uint64
	trace           pcommon.TraceID
	id              pcommon.SpanID
	name, service   string
}

func labSpans(td ptrace.Traces) (out []labSpan) {
	for _, rs := range td.ResourceSpans().All() {
		for _, ss := range rs.ScopeSpans().All() {
			for _, s := range ss.Spans().All() {
				out = append(out, labSpan{uint64(s.StartTimestamp()), uint64(s.EndTimestamp() - s.StartTimestamp()), s.TraceID(), s.SpanID(), s.Name(), trace.ServiceName(rs.Resource().Attributes())})
			}
		}
	}
	return out
}

// labOf stores each batch in a block of its own, except the last one, which stays live.
func labOf(t *testing.T, batches ...ptrace.Traces) *fixture {
	t.Helper()
	l := lab.New(t)
	f := &fixture{FullQuerier: l.Querier}
	for i, td := range batches {
		f.spans = append(f.spans, labSpans(td)...)
		l.PushOTLP(tenant.Single, testspans.From(td).OTLP(), i < len(batches)-1)
	}
	return f
}

const labTraces = 40

// newLab has traces that are split among blocks and live spans. Many spans have the same start, duration or
// span ID, and some start long after their trace. One trace has more than listedSpans spans.
func newLab(t *testing.T) *fixture {
	r := rand.New(rand.NewPCG(1, 2))
	batches := []ptrace.Traces{ptrace.NewTraces(), ptrace.NewTraces(), ptrace.NewTraces()}
	for i := range labTraces {
		id, n := pcommon.TraceID{byte(r.IntN(256)), 15: byte(i + 1)}, 3
		if i == 5 {
			n = listedSpans + 8
		}
		for j := range n {
			testspans.From(batches[r.IntN(len(batches))]).Add(testspans.Span{Trace: id, ID: [8]byte{byte(r.IntN(3)), byte(j + 1)},
				Service: fmt.Sprint("s", j%3), Name: fmt.Sprint("op", r.IntN(3)),
				Start: time.Unix(int64(i/2+j%3*r.IntN(15)), int64(ft.Epoch)), Duration: time.Duration(r.IntN(6)) * time.Millisecond,
				Attributes: testspans.Attributes{"code": 200 + 100*(i%4), "ratio": 2500000.5, "cached": i%2 == 0, "list": []any{"a", "b"}}})
		}
	}
	return labOf(t, batches...)
}

// spansOf reads a FindSpansResponse.
func spansOf(t *testing.T, m proto.Message) (spans []labSpan, token string) {
	t.Helper()
	fields := m.ProtoReflect().Descriptor().Fields()
	td, err := (&ptrace.ProtoUnmarshaler{}).UnmarshalTraces(wireOf(t, m.ProtoReflect().Get(fields.ByName("spans")).Message().Interface()))
	if err != nil {
		t.Fatal(err)
	}
	return labSpans(td), m.ProtoReflect().Get(fields.ByName("next_page_token")).String()
}

// spansOfJSON reads a response of /api/v3/spans.
func spansOfJSON(t *testing.T, body []byte) (spans []labSpan, token string) {
	t.Helper()
	var page struct {
		Spans         json.RawMessage
		NextPageToken string
	}
	if err := json.Unmarshal(body, &page); err != nil {
		t.Fatal(err)
	}
	td, err := (&ptrace.JSONUnmarshaler{}).UnmarshalTraces(page.Spans)
	if err != nil {
		t.Fatalf("%.300s: %v", body, err)
	}
	return labSpans(td), page.NextPageToken
}

// orderBy returns the JSON for terms such as "duration:desc traceID:".
func orderBy(terms string) string {
	var list []string
	for term := range strings.FieldsSeq(terms) {
		name, direction, _ := strings.Cut(term, ":")
		list = append(list, fmt.Sprintf(`{"expression":{"field":{"level":"span","name":%q}},"direction":%q}`, name, direction))
	}
	return "[" + strings.Join(list, ",") + "]"
}

// sortedBy sorts by the terms, and then by Jaeger's default order.
func sortedBy(spans []labSpan, terms string) []labSpan {
	return slices.SortedFunc(slices.Values(spans), func(a, b labSpan) int {
		by := map[string]int{"startTime": cmp.Compare(a.start, b.start), "duration": cmp.Compare(a.duration, b.duration),
			"traceID": bytes.Compare(a.trace[:], b.trace[:]), "spanID": bytes.Compare(a.id[:], b.id[:])}
		for term := range strings.FieldsSeq(terms + " startTime:desc traceID: spanID:") {
			if name, direction, _ := strings.Cut(term, ":"); by[name] != 0 && direction == "desc" {
				return -by[name]
			} else if by[name] != 0 {
				return by[name]
			}
		}
		return 0
	})
}

// allPages follows the tokens. Only the last page may be short, and none may be empty.
func allPages[T any](t *testing.T, size int, page func(token string) ([]T, string)) (all []T) {
	t.Helper()
	for token := ""; len(all) < 10_000; {
		got, next := page(token)
		if len(got) == 0 || len(got) > size || next != "" && len(got) < size {
			t.Fatalf("after %d results, a page of %d with the token %q", len(all), len(got), next)
		}
		if all, token = append(all, got...), next; next == "" {
			break
		}
	}
	return all
}

func TestFindSpansEqualsBruteForce(t *testing.T) {
	l := newLab(t)
	conn := serveGRPC(t, l, frontend.Options{})
	h := New(frontend.DefaultConfig(), l, frontend.Options{})
	overGRPC := func(service string) func(string) ([]labSpan, string) {
		c := &caller{conn, schema(t, service)}
		return func(request string) ([]labSpan, string) {
			got, err := c.ask(t, "FindSpans", request)
			if err != nil || len(got) != 1 {
				t.Fatalf("%s: %d messages, %v", request, len(got), err)
			}
			return spansOf(t, got[0])
		}
	}
	clients := []func(string) ([]labSpan, string){overGRPC(ServiceV3), overGRPC(ServiceTraceReader), func(request string) ([]labSpan, string) {
		return spansOfJSON(t, post(h, "/api/v3/spans", request).Body.Bytes())
	}}
	selections := []struct {
		query string
		size  int
		match func(labSpan) bool
	}{
		{jsonRange, 23, func(labSpan) bool { return true }},
		// TraceQL cannot express the condition on the end time, so it selects more spans than match.
		{`"startTimeMin":"2023-11-14T22:13:25Z","startTimeMax":"2023-11-14T22:13:45.5Z","filter":{"op":"and","args":[
			{"call":{"op":"ne","args":[{"field":{"level":"span","name":"name"}},{"scalar":{"value":"op1"}}]}},
			{"call":{"op":"lt","args":[{"field":{"level":"span","name":"endTime"}},{"scalar":{"value":"2023-11-14T22:13:40Z"}}]}}]}`,
			7, func(s labSpan) bool { return s.name != "op1" && s.start >= ft.Epoch+5e9 && s.start < ft.Epoch+20e9 }},
	}
	for i, terms := range []string{"", "startTime:", "startTime:desc spanID:desc", "duration:desc", "duration:asc startTime:asc", "traceID:", "traceID:desc duration:desc", "spanID:", "spanID:desc"} {
		for j, s := range selections {
			got := allPages(t, s.size, func(token string) ([]labSpan, string) {
				return clients[(i+j)%len(clients)](fmt.Sprintf(`{"query":{%s,"orderBy":%s,"pagination":{"pageSize":%d,"pageToken":%q}}}`, s.query, orderBy(terms), s.size, token))
			})
			want := sortedBy(slices.DeleteFunc(slices.Clone(l.spans), func(x labSpan) bool { return !s.match(x) }), terms)
			if !slices.Equal(got, want) {
				t.Errorf("order %q, selection %d: %d spans, want %d\ngot  %v\nwant %v", terms, j, len(got), len(want), got[:min(len(got), 3)], want[:3])
			}
		}
	}
}

// Spans may agree in everything that Jaeger sorts by. A page may end between them.
func TestFindSpansWithEqualKeys(t *testing.T) {
	td := ptrace.NewTraces()
	spans := td.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans()
	for name, kind := range map[string]ptrace.SpanKind{"a": ptrace.SpanKindInternal, "b": ptrace.SpanKindProducer, "c": ptrace.SpanKindConsumer} {
		s := spans.AppendEmpty()
		s.SetKind(kind) // or they would be copies
		s.SetTraceID([16]byte{1})
		s.SetSpanID([8]byte{1})
		s.SetStartTimestamp(pcommon.Timestamp(ft.Epoch))
		s.SetName(name)
	}
	h := New(frontend.DefaultConfig(), labOf(t, td), frontend.Options{})
	var names []string
	for _, s := range allPages(t, 1, func(token string) ([]labSpan, string) {
		return spansOfJSON(t, ft.Get(h, "/api/v3/spans?"+v3Range+"&query.pagination.page_size=1&query.pagination.pageToken="+token).Body.Bytes())
	}) {
		names = append(names, s.name)
	}
	if slices.Sort(names); !slices.Equal(names, []string{"a", "b", "c"}) {
		t.Errorf("spans %v", names)
	}
}

func TestFindSpansReadsFewTraces(t *testing.T) {
	const n = 2000
	r := rand.New(rand.NewPCG(3, 4))
	td := ptrace.NewTraces()
	spans := td.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans()
	for i := range uint64(n) {
		s := spans.AppendEmpty()
		s.SetTraceID([16]byte{byte(r.Uint32()), byte(i >> 8), byte(i), 1})
		s.SetSpanID([8]byte{byte(r.Uint32()), byte(r.Uint32()), 1})
		s.SetStartTimestamp(pcommon.Timestamp(ft.Epoch + i*1e6))
		s.SetEndTimestamp(s.StartTimestamp() + pcommon.Timestamp(r.Uint32()))
	}
	l := labOf(t, td, trace.Decode(ft.Orphan()))
	h := New(frontend.DefaultConfig(), l, frontend.Options{})
	for _, terms := range []string{"", "startTime:asc", "duration:desc", "traceID:asc", "spanID:asc"} {
		for _, size := range []int{5, 100} {
			l.read.Store(0)
			v := url.Values{"query.pagination.pageSize": {fmt.Sprint(size)}, "query.orderBy": {orderBy(terms)}}
			got, _ := spansOfJSON(t, ft.Get(h, "/api/v3/spans?"+v3Range+"&"+v.Encode()).Body.Bytes())
			if read := l.read.Load(); !slices.Equal(got, sortedBy(l.spans, terms)[:size]) || read > int64(3*size) {
				t.Errorf("order %q: read %d traces for %d spans: %v", terms, read, size, got[:min(len(got), 5)])
			}
		}
	}
}

func TestFindSpansRefusals(t *testing.T) {
	l := newLab(t)
	h := New(frontend.DefaultConfig(), l, frontend.Options{})
	c := &caller{serveGRPC(t, l, frontend.Options{}), schema(t, ServiceV3)}
	first, token := spansOfJSON(t, ft.Get(h, "/api/v3/spans?"+v3Range).Body.Bytes())
	if len(first) != defaultLimit || token == "" {
		t.Fatalf("without pagination: %d spans, token %q", len(first), token)
	}
	next := `,"pagination":{"pageSize":5,"pageToken":"` + token + `"}`
	const nothing = `,"filter":{"op":"exists","args":[{"attr":{"key":"none"}}]}`
	for query, want := range map[string]string{
		`"startTimeMax":"2023-11-14T22:00:00Z"`:                               "is required",
		jsonRange + `,"orderBy":` + orderBy("name:"):                          "want a field",
		jsonRange + `,"orderBy":[{"expression":{"attr":{"key":"duration"}}}]`: "want a field",
		jsonRange + `,"orderBy":` + orderBy("duration: duration:desc"):        "twice",
		jsonRange + `,"orderBy":` + orderBy("duration:down"):                  "asc or desc",
		jsonRange + `,"pagination":{"pageSize":0}`:                            "page",
		jsonRange + `,"filter":{"op":"eq"}`:                                   "filter",
		jsonRange + next + `,"orderBy":` + orderBy("duration:"):               "not issued for this query",
		jsonRange + next + nothing:                                            "not issued for this query",
		jsonRange + strings.Replace(next, token, token[:20], 1):               "not issued for this query",
	} {
		request := `{"query":{` + query + `}}`
		if w := post(h, "/api/v3/spans", request); w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), want) {
			t.Errorf("%s: %d %.200s, want %s", query, w.Code, w.Body, want)
		}
		if _, err := c.ask(t, "FindSpans", request); status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", query, err, want)
		}
	}
	for _, unsupported := range []string{"query.serviceName=s1", "query.searchDepth=5"} {
		if w := ft.Get(h, "/api/v3/spans?"+v3Range+"&"+unsupported); w.Code != http.StatusBadRequest {
			t.Errorf("%s: status %d", unsupported, w.Code)
		}
	}
	request := `{"query":{` + jsonRange + nothing + `}}`
	if got, err := c.ask(t, "FindSpans", request); err != nil || len(got) != 0 {
		t.Errorf("no match: %d messages, %v", len(got), err)
	}
	if got := post(h, "/api/v3/spans", request).Body.String(); got != `{"spans":{"resourceSpans":[]}}` {
		t.Errorf("no match: %s", got)
	}
}

// The pages of a trace search add up to the result of one search without pagination.
func TestTraceSearchesHavePages(t *testing.T) {
	l := newLab(t)
	conn := serveGRPC(t, l, frontend.Options{})
	h := New(frontend.DefaultConfig(), l, frontend.Options{})
	overGRPC := func(service, method string) func(string) []byte {
		c := &caller{conn, schema(t, service)}
		return func(request string) []byte {
			got, err := c.ask(t, protoName(method), request)
			if err != nil || len(got) != 1 {
				t.Fatalf("%s: %d messages, %v", request, len(got), err)
			}
			return []byte(protojson.Format(got[0]))
		}
	}
	const typed, plain = `,"attributes":[{"key":"cached","value":{"boolValue":true}}]`, `,"attributes":{"cached":"true"}`
	for name, c := range map[string]struct {
		ask        func(string) []byte
		attributes string
	}{
		"IDs":          {overGRPC(ServiceTraceReader, "FindTraceIDs"), typed},
		"summaries":    {overGRPC(ServiceTraceReader, "FindTraceSummaries"), typed},
		"v3 summaries": {overGRPC(ServiceV3, "FindTraceSummaries"), plain},
		"HTTP":         {func(request string) []byte { return post(h, "/api/v3/trace-summaries", request).Body.Bytes() }, plain},
	} {
		for _, conditions := range []string{"", c.attributes, `,"serviceName":"s1","operationName":"op2","durationMin":"0.001s","durationMax":"0.004s"`,
			`,"filter":{"op":"gt","args":[{"field":{"level":"span","name":"endTime"}},{"scalar":{"value":"2023-11-14T22:13:45Z"}}]}`} {
			type found struct{ TraceID string }
			page := func(pagination string) ([]found, string) {
				var got struct {
					TraceIDs, Summaries []found
					NextPageToken       string
				}
				if err := json.Unmarshal(c.ask(`{"query":{`+jsonRange+conditions+pagination+`}}`), &got); err != nil {
					t.Fatal(err)
				}
				return append(got.TraceIDs, got.Summaries...), got.NextPageToken
			}
			want, token := page("")
			got := allPages(t, 5, func(token string) ([]found, string) {
				return page(`,"pagination":{"pageSize":5,"pageToken":"` + token + `"}`)
			})
			if len(want) <= 5 || token != "" || !slices.Equal(got, want) {
				t.Errorf("%s%s:\ngot  %v\nwant %v", name, conditions, got, want)
			}
		}
	}
}
