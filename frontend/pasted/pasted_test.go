package pasted

import (
	"math/big"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/trace"
)

func TestValues(t *testing.T) {
	for text, want := range map[string]string{
		" \r\n":                          ``,
		"ord-4711":                       `has("ord-4711")`,
		"\ufeff\u00a0ord-4711\u200e\r\n": `has("ord-4711")`,
		"4711":                           `has("4711")`,
		"#4711.":                         `has("4711") has("#4711.")`,
		"“ ord-4711 ”,":                  `has("ord-4711") has("“ ord-4711 ”,")`,
		`["req-77"]`:                     `has("req-77") has("[\"req-77\"]")`,
		`""`:                             `has("\"\"")`,
		`"<none>"`:                       `has("none") has("<none>") has("\"<none>\"")`,
		`"m": "Lost.",`:                  `tag("m", "Lost") tag("m", "Lost.") has("m\": \"Lost") has("Lost") has("Lost.")`,
		"Order #556677":                  `has("Order #556677") has("556677")`,
		"why did order#A-1042 fail?":     `has("why did order#A-1042 fail?") has("A-1042")`,
		"Invoice no. 556677.":            `has("Invoice no. 556677") has("Invoice no. 556677.") has("556677")`,
		"Re: order #556677":              `tag("Re", "order #556677") has("Re: order #556677") has("order #556677") has("556677")`,
		"HTTP 500":                       `has("HTTP 500")`,
		"https://shop.example/#4711":     `has("https://shop.example/#4711")`,
		"YWJjZA==":                       `has("YWJjZA==")`,
		"cart:u7:items":                  `has("cart:u7:items")`,
		"https://shop.example/?a=b":      `has("https://shop.example/?a=b")`,
		"user.id=u7":                     `tag("user.id", "u7") has("user.id=u7") has("u7")`,
		`user.id = "a b"`:                `tag("user.id", "a b") has("user.id = \"a b\"") has("a b")`,
		"Order number: 4711":             `tag("Order number", "4711") has("Order number: 4711") has("4711")`,
		"`user.id=u7`":                   `tag("user.id", "u7") has("user.id=u7") has("u7")`,
		`"a=b":7,`:                       `tag("a=b", "7") has("\"a=b\":7") has("7")`,
	} {
		var got []string
		for _, h := range Read(text).Conditions {
			got = append(got, h.String())
		}
		if got := strings.Join(got, " "); got != want {
			t.Errorf("%q is read as %s, want %s", text, got, want)
		}
	}
}

func TestTraces(t *testing.T) {
	const id, span = "5b8efff798038103d269b633813fc60c", "eee19b7ec3c1b174"
	zeros := func(s string, n int) string { return strings.Repeat("0", n-len(s)) + s }
	panes := url.QueryEscape(`{"a":{"datasource":"P214B5B846CF3925F","queries":[{"refId":"A","queryType":"traceql","query":"` + id + `"}],"panelsState":{"trace":{"spanId":"` + span + `"}}}}`)
	for text, want := range map[string][2]string{
		id:                                 {id, ""},
		" '" + strings.ToUpper(id) + "'\n": {id, ""},
		"0x" + id:                          {id, ""},
		"c1e4":                             {"c1e4", ""},
		id + "0":                           {},
		"ord-4711":                         {},
		"00-" + id + "-" + span + "-01":    {id, span},
		"Traceparent: 00-" + id + "-" + span + "-01":                         {id, span},
		"b3: " + id[16:] + "-" + span + "-1":                                 {id[16:], span},
		"uber-trace-id: " + id + "%3A" + span + "%3A0%3A1":                   {id, span},
		"Root=1-" + id[:8] + "-" + id[8:] + ";Parent=" + span:                {id, span},
		"https://clew.example/team/trace/" + id + "?span=" + span:            {id, span},
		"jaeger:16686/trace/" + id[17:] + "?uiFind=" + span:                  {id[17:], span},
		"<http://zipkin:9411/zipkin/traces/" + id + ">":                      {id, ""},
		"https://grafana.example/explore?schemaVersion=1&panes=" + panes:     {id, span},
		"https://grafana.example/a/traces/explore?from=now-1h&traceId=" + id: {id, ""},
		`level=error msg="100% full" trace_id=` + id + " span_id=" + span:    {id, span},
		`{"traceID": "` + id + `"}`:                                          {id, ""},
	} {
		r := Read(text)
		first, span := append(r.Traces, trace.ID{})[0], append(r.Spans, trace.SpanID{})[0]
		if first.String() != zeros(want[0], 32) || span.String() != zeros(want[1], 16) || r.Unsure != (want[0] == "c1e4") {
			t.Errorf("%q names traces %s and spans %s, unsure: %t; want %q", text, r.Traces, r.Spans, r.Unsure, want)
		}
	}
}

// TestFormsOfLogsAndHeaders pastes each form in several ways. The trace must be the first reading.
func TestFormsOfLogsAndHeaders(t *testing.T) {
	const id, span, other = "5b8efff798038103d269b633813fc60c", "eee19b7ec3c1b174", "0af7651916cd43dd8448eb211c80319c"
	decimal := func(digits string) string {
		n, _ := new(big.Int).SetString(digits, 16)
		return n.String()
	}
	fill := strings.NewReplacer("$T", id, "$S", span, "$O", other, "$L", id[16:], "$H", id[:16],
		"$X", "1-"+id[:8]+"-"+id[8:], "$Y", "1-"+other[:8]+"-"+other[8:], "$U", "5b8efff7-9803-8103-d269-b633813fc60c",
		"$D", decimal(id), "$d", decimal(id[16:]), "$s", decimal(span))
	for _, form := range []string{
		"X-Amzn-Trace-Id: Self=$Y;Root=$X;Sampled=1", "Sampled=1; Parent=$S; Self=$Y; Root=$X; Lineage=a87bd80c:1", "Self%3D$Y%3BRoot%3D$X", "$X", "XRAY TraceId: $X\tSegmentId: 1",
		"X-Cloud-Trace-Context: $T/$s;o=1", "$T/$s", "X-Cloud-Trace-Context: $T", "projects/shop-1/traces/$T",
		`{"insertId":"$O","logging.googleapis.com/trace":"projects/p/traces/$T","logging.googleapis.com/spanId":"$S"}`,
		"2026-01-02 INFO [cart,$T,$S,true] 7 --- [exec-1] req $O", "[cart,$L,$S]", "[$T,$S]", "INFO [cart] [exec-1] [$T-$S] c.s.Api",
		"$d", "$D", "-3284894120862038516", "dd.trace_id=$d dd.span_id=$s", `{"dd":{"trace_id":"$d","span_id":"$s"}}`, "trace_id=$D",
		"x-datadog-trace-id: $d\nx-datadog-parent-id: $s\nx-datadog-tags: _dd.p.dm=-0,_dd.p.tid=$H",
		"0x$T", `{"context": {"trace_id": "0x$T", "span_id": "0x$S"}}`, "$U", "{TraceId=$U}", "trace $U failed", "5b8efff7 98038103 d269b633 813fc60c", "5b8e:fff7:9803:8103:d269:b633:813f:c60c",
		"X-B3-ParentSpanId: 0123456789abcdef\nX-B3-TraceId: $T\nX-B3-SpanId: $S", "b3: $T-$S-1-0123456789abcdef", "uber-trace-id: $L:$S:0:1", "sentry-trace: $T-$S",
		`"traceId": "00-$T-$S-00"`, "Request-Id: |$T.$S.", `otelTraceID=$T otelSpanID=$S`, "TraceId:$T, SpanId:$S", "Trace ID: $T.", "'trace.id' => '$T'",
		"request_id=$O parent_trace_id=$O trace_id=$T", `{"log":"{\"id\":\"$O\",\"traceId\":\"$T\"}"}`, "\x1b[36mtrace_id\x1b[0m=$T",
		"please look at $T, thanks", id[:20] + "\r\n" + id[20:], "trace_id=" + id[:20] + "\n" + id[20:] + " ok",
	} {
		text := fill.Replace(form)
		want := id
		if (strings.Contains(form, "$L") || strings.Contains(form, "$d") || form[0] == '-') && !strings.Contains(form, "$H") {
			want = strings.Repeat("0", 16) + id[16:]
		}
		for _, pasted := range []string{text, "\u00a0“" + text + "”\r\n", strings.ReplaceAll(text, " ", "\u00a0"), strings.ReplaceAll(strings.ToUpper(text), "M", "m")} {
			r := Read(pasted)
			at := slices.IndexFunc(r.Traces, func(id trace.ID) bool { return id.String() == want })
			if at != 0 && (at < 0 || !strings.Contains(pasted, "\n") || strings.Contains(form, "$")) { // the part before a wrap is an ID too
				t.Errorf("%q names %s, want %s", pasted, r.Traces, want)
			}
			if strings.Contains(strings.ToUpper(form), "$S") && form != "Request-Id: |$T.$S." && !slices.ContainsFunc(r.Spans, func(id trace.SpanID) bool { return id.String() == span }) {
				t.Errorf("%q names the spans %s", pasted, r.Spans)
			}
		}
	}
	for _, text := range []string{"W47/95gDgQPSabYzgT/GDA==", `"traceId":"W47_95gDgQPSabYzgT_GDA=="`} {
		if r := Read(text); len(r.Traces) != 1 || r.Traces[0].String() != id {
			t.Errorf("%q names %s", text, r.Traces)
		}
	}
	if r := Read(fill.Replace("Self=$Y")); r.Traces != nil {
		t.Errorf("a load balancer's own ID is read as the trace %s", r.Traces)
	}
}
