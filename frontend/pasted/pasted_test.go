package pasted

import (
	"net/url"
	"strings"
	"testing"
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
		id:                                     {id, ""},
		" '" + strings.ToUpper(id) + "'\n":     {id, ""},
		"0x" + id:                              {id, ""},
		"c1e4":                                 {"c1e4", ""},
		id + "0":                               {},
		"ord-4711":                             {},
		"123e4567-e89b-12d3-a456-426614174000": {},
		"00-" + id + "-" + span + "-01":        {id, span},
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
		if r.Trace.String() != zeros(want[0], 32) || r.Span.String() != zeros(want[1], 16) || r.Short != (want[0] == "c1e4") {
			t.Errorf("%q names trace %s and span %s, short: %t; want %q", text, r.Trace, r.Span, r.Short, want)
		}
	}
}
