package otlpjson

import (
	"maps"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/tenant/reasons"
)

func mustRead(t *testing.T, body string) Request {
	t.Helper()
	out, err := Read([]byte(body))
	if err != nil {
		t.Fatalf("%s: %v", body, err)
	}
	return out
}

func withFields(fields string) string {
	return undated(`"startTimeUnixNano":"1700000000000000000",` + fields)
}

func undated(fields string) string { return around(`{` + ids + `,` + fields + `}`) }

// TestSpellings checks that each spelling is stored as its standard form is, without a warning.
func TestSpellings(t *testing.T) {
	attribute := func(value string) string { return `"attributes":[{"key":"k","value":` + value + `}]` }
	for standard, others := range map[string][]string{
		`"status":{"code":2}`: {
			`"status":{"code":"2"}`, `"status":{"code":" 2.0"}`, `"status":{"code":"ERROR"}`, `"status":{"code":"Error"}`, `"status":{"code":"status_code_error"}`,
			`"status":{"code":"StatusCode.ERROR"}`, `"Status":{"Code":2}`, `"status":"ERROR"`, `"status":2`, `"status":{"code":2,"deprecatedCode":2}`,
		},
		`"status":{"code":1,"message":"404"}`: {`"status":{"code":"ok","message":404}`, `"status":{"code":"1","message":"404"}`},
		`"kind":2`:                            {`"kind":"2"`, `"kind":"SERVER"`, `"kind":"server"`, `"kind":"SpanKind.SERVER"`, `"kind":"span_kind_server"`, `"Kind":2`, `"kind":2,"fromTheFuture":{"x":1}`},
		`"kind":5`:                            {`"kind":"Consumer"`, `"kind":"5"`},
		`"kind":0`:                            {`"kind":""`, `"kind":"UNSPECIFIED"`, `"kind":0,"parentId":""`},
		`"parentSpanId":"0a0b0c0d0e0f1011"`:   {`"parentSpanID":"0a0b0c0d0e0f1011"`, `"ParentSpanId":"0x0a0b0c0d0e0f1011"`},
		attribute(`{"stringValue":"7"}`):      {attribute(`"7"`), attribute(`{"stringValue":7}`), attribute(`{"StringValue":"7"}`)},
		attribute(`{"intValue":7}`):           {attribute(`7`), attribute(`{"intvalue":" 7"}`)},
		attribute(`{"doubleValue":1.5}`):      {attribute(`1.5`)},
		attribute(`{"boolValue":true}`):       {attribute(`true`), attribute(`{"boolValue":"True"}`)},
		`"events":[{"timeUnixNano":"1700000000000000000","name":"e"}]`: {`"Events":[{"TimeUnixNano":1700000000000000000,"Name":"e"}]`},
	} {
		want := marshal(t, tracesOf(t, mustRead(t, withFields(standard))))
		for _, other := range others {
			out := mustRead(t, withFields(other))
			if got := marshal(t, tracesOf(t, out)); got != want || out.Unread.Message() != "" {
				t.Errorf("%s: %s, %q; want %s", other, got, out.Unread.Message(), want)
			}
		}
	}
}

// TestUnread checks that a span with a value of unknown meaning is stored, and the value reported.
func TestUnread(t *testing.T) {
	plain := withFields(`"name":"n"`)
	for body, want := range map[string][2]string{
		withFields(`"status":{"code":"FAILED"}`):                          {reasons.UnknownStatus, `"FAILED"`},
		withFields(`"status":{"code":true}`):                              {reasons.UnknownStatus, `"true"`},
		withFields(`"status":{"code":500}`):                               {reasons.UnknownStatus, "500"},
		withFields(`"status":{"code":"500"}`):                             {reasons.UnknownStatus, "500"},
		withFields(`"kind":"rpc"`):                                        {reasons.UnknownKind, `"rpc"`},
		withFields(`"kind":9`):                                            {reasons.UnknownKind, "9"},
		withFields(`"status":{"statusCode":2}`):                           {reasons.UnknownField, "did you mean code?"},
		withFields(`"status":{"code":2,"description":"why"}`):             {reasons.UnknownField, `"description"`},
		withFields(`"parentId":"0a0b0c0d0e0f1011"`):                       {reasons.UnknownField, "did you mean parentSpanId?"},
		withFields(`"endTime":1700000000`):                                {reasons.UnknownField, "did you mean endTimeUnixNano?"},
		withFields(`"tags":{"a":"b"}`):                                    {reasons.UnknownField, `"tags"`},
		withFields(`"kind":2,"Kind":3`):                                   {reasons.UnknownField, "twice"},
		withFields(`"attributes":[{"key":"k","value":{"long":7}}]`):       {reasons.UnknownField, `"long"`},
		withFields(`"events":[{"name":"e","timestamp":5}]`):               {reasons.UnknownField, "did you mean timeUnixNano?"},
		undated(`"name":"n"`):                                             {reasons.InvalidTime, "no start"},
		undated(`"startTimeUnixNano":0,"endTimeUnixNano":17e17`):          {reasons.InvalidTime, "no start"},
		undated(`"startTimeUnixNano":1700000000000`):                      {reasons.InvalidTime, "want nanoseconds"},
		strings.Replace(plain, `"attributes"`, `"attrbutes"`, 1):          {reasons.UnknownField, "did you mean attributes?"},
		strings.Replace(plain, `{"resource":`, `{"resources":`, 1):        {reasons.UnknownField, "did you mean resource?"},
		strings.Replace(plain, `[{"res`, `[{"spans":[{"a":1}]},{"res`, 1): {reasons.UnknownField, "did you mean scopeSpans?"},
	} {
		out := mustRead(t, body)
		if tracesOf(t, out).SpanCount() != 1 || !maps.Equal(out.Unread.Counts, map[string]int{want[0]: 1}) || !strings.Contains(out.Unread.Message(), want[1]) {
			t.Errorf("%s: %q, want %q", body, out.Unread.Message(), want)
		}
	}
}

func TestWholeBodyIsRead(t *testing.T) {
	one := withFields(`"name":"n"`)
	for body, want := range map[string]int{
		"\ufeff" + one:            1,
		one + "\r\n" + one + "\n": 2,
		strings.NewReplacer("resourceS", "ResourceS", "scopeS", "ScopeS", `"spans`, `"Spans`).Replace(one): 1,
	} {
		if got := tracesOf(t, mustRead(t, body)).SpanCount(); got != want {
			t.Errorf("%q: %d spans, want %d", body, got, want)
		}
	}
	if _, err := Read([]byte(one + "," + one)); err == nil {
		t.Error("the second of two requests with a comma between them is ignored")
	}
}
