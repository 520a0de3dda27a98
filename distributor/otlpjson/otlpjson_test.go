package otlpjson

import (
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"

	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"

	"github.com/clewtrace/clew/storage/tenant/reasons"
	"github.com/clewtrace/clew/storage/trace/tracetest"
)

const ids = `"traceId":"0102030405060708090a0b0c0d0e0f10","spanId":"0102030405060708"`

func around(spans ...string) string {
	return `{"resourceSpans":[{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"a"}}]},"scopeSpans":[{"spans":[` + strings.Join(spans, ",") + `]}]}]}`
}

func tracesOf(t testing.TB, r Request) ptrace.Traces {
	t.Helper()
	req := ptraceotlp.NewExportRequest()
	if err := req.UnmarshalProto(r.OTLP); err != nil {
		t.Fatal(err)
	}
	return req.Traces()
}

// TestSpansAlone holds JSON to what protobuf does: a span that cannot be read is left out
// alone; what is around the spans is refused, in words.
func TestSpansAlone(t *testing.T) {
	good := `{` + ids + `,"name":"good","startTimeUnixNano":"1700000000000000001","attributes":[{"key":"n","value":{"intValue":"9007199254740993"}}]}`
	for _, c := range []struct {
		name, body    string
		spans, reject int
		err           string
	}{
		{"all good", around(good, good), 2, 0, ""},
		{"short trace ID", around(good, `{"traceId":"0102","spanId":"0102030405060708"}`, good), 2, 1, ""},
		{"no hexadecimal", around(`{"traceId":"zz02030405060708090a0b0c0d0e0f10","spanId":"0102030405060708"}`, good), 1, 1, ""},
		{"span ID of another length", around(good, `{"traceId":"0102030405060708090a0b0c0d0e0f10","spanId":"01"}`), 1, 1, ""},
		{"a span that is a number", around(`7`, good), 1, 1, ""},
		{"none good", around(`{"traceId":"01"}`), 0, 0, `"01" is not an ID of 16 bytes: want 32 hexadecimal digits`},
		{"old names of fields", strings.NewReplacer("resourceSpans", "resource_spans", "scopeSpans", "scope_spans").Replace(around(good)), 1, 0, ""},
		{"no JSON", `{"resourceSpans":[`, 0, 0, "at byte"},
		{"no JSON at all", "\x8a", 0, 0, "invalid character"},
		{"spans are no list", `{"resourceSpans":[{"scopeSpans":[{"spans":7}]}]}`, 0, 0, "spans: want a list"},
		{"a list", `[]`, 0, 0, "want an object, not array"},
	} {
		out, err := Read([]byte(c.body))
		if (err != nil) != (c.err != "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%s: error %v; want %q", c.name, err, c.err)
			continue
		}
		if err != nil {
			continue
		}
		td := tracesOf(t, out)
		if n := td.SpanCount(); n != c.spans || out.Dropped[reasons.MalformedSpan] != c.reject || out.Warning != "" {
			t.Errorf("%s: %d spans, refused %v, warning %q; want %d and %d", c.name, n, out.Dropped, out.Warning, c.spans, c.reject)
		}
		if c.spans > 0 && c.reject > 0 {
			sp := td.ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0)
			if v, _ := sp.Attributes().Get("n"); v.Int() != 9007199254740993 || sp.StartTimestamp() != 1700000000000000001 || sp.Name() != "good" {
				t.Errorf("%s: the good span changed: %v", c.name, sp.Attributes().AsRaw())
			}
		}
	}
}

// TestMapping has spans as people and libraries write them, each beside a plain one. All are
// legal by the JSON mapping of protobuf, but for null in lists, which some write too.
func TestMapping(t *testing.T) {
	plain := `{` + ids + `,"name":"n","kind":2,"startTimeUnixNano":"1700000000000000000","endTimeUnixNano":"1700000000000000005"}`
	for name, span := range map[string]string{
		"null for each field": `{` + ids + `,"parentSpanId":null,"traceState":null,"flags":null,"name":"n","kind":2,"startTimeUnixNano":"1700000000000000000","endTimeUnixNano":"1700000000000000005","attributes":null,"droppedAttributesCount":null,"events":null,"droppedEventsCount":null,"links":null,"droppedLinksCount":null,"status":null}`,
		"null in lists":       `{` + ids + `,"name":"n","kind":2,"startTimeUnixNano":"1700000000000000000","endTimeUnixNano":"1700000000000000005","attributes":[null],"events":[null],"links":[null]}`,
		"null in a status":    `{` + ids + `,"name":"n","kind":2,"startTimeUnixNano":"1700000000000000000","endTimeUnixNano":"1700000000000000005","status":{"code":null,"message":null}}`,
		"exponents":           `{` + ids + `,"name":"n","kind":2.0,"startTimeUnixNano":1.7e18,"endTimeUnixNano":1700000000000000005.0}`,
		"exponents in text":   `{` + ids + `,"name":"n","kind":2,"startTimeUnixNano":"17e17","endTimeUnixNano":"1700000000000000005.0"}`,
		"enumeration by name": `{` + ids + `,"name":"n","kind":"SPAN_KIND_SERVER","startTimeUnixNano":1700000000000000000,"endTimeUnixNano":1700000000000000005,"status":{"code":"STATUS_CODE_UNSET"}}`,
		"snake case":          `{"trace_id":"0102030405060708090a0b0c0d0e0f10","span_id":"0102030405060708","parent_span_id":null,"name":"n","kind":2,"start_time_unix_nano":"1700000000000000000","end_time_unix_nano":"1700000000000000005"}`,
		"base64":              `{"traceId":"AQIDBAUGBwgJCgsMDQ4PEA==","spanId":"AQIDBAUGBwg=","name":"n","kind":2,"startTimeUnixNano":"1700000000000000000","endTimeUnixNano":"1700000000000000005"}`,
		"upper case":          `{"traceId":"0102030405060708090A0B0C0D0E0F10","spanId":"0102030405060708","parentSpanId":"","name":"n","kind":2,"startTimeUnixNano":"1700000000000000000","endTimeUnixNano":"1700000000000000005"}`,
		"unknown fields":      `{` + ids + `,"name":"n","kind":2,"startTimeUnixNano":"1700000000000000000","endTimeUnixNano":"1700000000000000005","parentSpanId":null,"_x":{"y":[1,null]}}`,
	} {
		out, err := Read([]byte(around(plain, span)))
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		td := tracesOf(t, out)
		if td.SpanCount() != 2 || len(out.Dropped) != 0 || out.Warning != "" {
			t.Errorf("%s: %d spans, refused %v, %q", name, td.SpanCount(), out.Dropped, out.Warning)
			continue
		}
		spans := td.ResourceSpans().At(0).ScopeSpans().At(0).Spans()
		want, got := spans.At(0), spans.At(1)
		if got.TraceID() != want.TraceID() || got.SpanID() != want.SpanID() || !got.ParentSpanID().IsEmpty() || got.Name() != "n" || got.Kind() != want.Kind() ||
			got.StartTimestamp() != want.StartTimestamp() || got.EndTimestamp() != want.EndTimestamp() || got.Status().Code() != ptrace.StatusCodeUnset {
			t.Errorf("%s: %s %s of %s, %q %s from %d to %d, %s", name, got.TraceID(), got.SpanID(), got.ParentSpanID(), got.Name(), got.Kind(), got.StartTimestamp(), got.EndTimestamp(), got.Status().Code())
		}
	}
}

// TestValues has odd but legal values of attributes.
func TestValues(t *testing.T) {
	for value, want := range map[string]any{
		`{"intValue":1e3}`:               int64(1000),
		`{"intValue":"-5"}`:              int64(-5),
		`{"intValue":7.0}`:               int64(7),
		`{"doubleValue":"1.5"}`:          1.5,
		`{"doubleValue":3}`:              3.0,
		`{"boolValue":true}`:             true,
		`{"stringValue":null}`:           "",
		`null`:                           nil,
		`{}`:                             nil,
		`{"arrayValue":{"values":null}}`: []any{},
		`{"arrayValue":{"values":[{"stringValue":"a"},null,{"intValue":2}]}}`:            []any{"a", nil, int64(2)},
		`{"kvlistValue":{"values":[{"key":"k","value":{"intValue":9007199254740993}}]}}`: map[string]any{"k": int64(9007199254740993)},
		`{"bytesValue":"AQI="}`: []byte{1, 2},
	} {
		out, err := Read([]byte(around(`{` + ids + `,"attributes":[{"key":"a","value":` + value + `},{"key":"beside","value":{"stringValue":"kept"}}]}`)))
		if err != nil {
			t.Errorf("%s: %v", value, err)
			continue
		}
		td := tracesOf(t, out)
		if td.SpanCount() != 1 {
			t.Errorf("%s: %d spans, refused %v", value, td.SpanCount(), out.Dropped)
			continue
		}
		got := td.ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0).Attributes().AsRaw()
		if !reflect.DeepEqual(got["a"], want) || got["beside"] != "kept" {
			t.Errorf("%s: %#v", value, got)
		}
	}
}

// TestWarnings has requests of which nothing is kept, or that others would drop.
func TestWarnings(t *testing.T) {
	span := `{` + ids + `,"name":"x"}`
	for body, want := range map[string]string{
		`{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"body":{"stringValue":"x"}}]}]}]}`: "the request has logs",
		`{"resourceMetrics":[]}`:                                  "the request has metrics",
		`{"batches":[{"scopeSpans":[{"spans":[` + span + `]}]}]}`: `no "batches" here: name the list resourceSpans`,
		span: "the request is one span",
		`{"resourceSpans":[{"spans":[` + span + `]}]}`:                                                                           `no "spans" in resourceSpans`,
		`{"resourceSpans":[{"scopeSpans":[{"span":[` + span + `]}]}]}`:                                                           `no "span" in scopeSpans`,
		`{"resourceSpans":[{"instrumentationLibrarySpans":[{"instrumentationLibrary":{"name":"lib"},"spans":[` + span + `]}]}]}`: "its spans were taken",
		`{}`:                                    "",
		``:                                      "",
		`{"resourceSpans":null}`:                "",
		`{"resourceSpans":[{"scopeSpans":[]}]}`: "",
	} {
		out, err := Read([]byte(body))
		if body == "" {
			if err == nil {
				t.Error("an empty body was read")
			}
			continue
		}
		if err != nil || (out.Warning == "") != (want == "") || !strings.Contains(out.Warning, want) {
			t.Errorf("%s: %q, %v; want %q", body, out.Warning, err, want)
		}
		if strings.Contains(body, "Library") {
			if td := tracesOf(t, out); td.SpanCount() != 1 || td.ResourceSpans().At(0).ScopeSpans().At(0).Scope().Name() != "lib" {
				t.Errorf("%d spans of the old name", td.SpanCount())
			}
		}
	}
}

// TestBothWays reads random requests quickly and field by field: the same must come out.
func TestBothWays(t *testing.T) {
	g := tracetest.New(rand.New(rand.NewPCG(1, 2)), tracetest.Config{Traces: 20, Now: 1_700_000_000_000_000_000})
	compared := 0
	for range 2500 {
		req := ptraceotlp.NewExportRequest()
		if req.UnmarshalProto(g.Request()) != nil {
			continue // a client that writes JSON could not have made it
		}
		b, err := req.MarshalJSON()
		if err != nil {
			t.Fatal(err)
		}
		want, err := decodeWithCollector(b)
		if err != nil || !utf8.Valid(b) {
			continue // JSON is UTF-8, or the decoder does not read what its encoder writes, as of numbers that are none
		}
		got, err := read(b, false)
		if err != nil {
			t.Fatalf("%v\n%s", err, b)
		}
		if x, y := marshal(t, want), marshal(t, tracesOf(t, got)); x != y {
			t.Fatalf("differs:\n%s\n%s", x, y)
		}
		compared++
	}
	if compared < 100 {
		t.Errorf("only %d requests were compared", compared)
	}
}

func marshal(t *testing.T, td ptrace.Traces) string {
	t.Helper()
	b, err := new(ptrace.JSONMarshaler).MarshalTraces(td)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}
