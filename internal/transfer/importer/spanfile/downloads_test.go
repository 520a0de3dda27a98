package spanfile

import (
	"strings"
	"testing"

	it "github.com/clewtrace/clew/internal/transfer/importer/importertest"
)

// TestDownloads checks that what Grafana and Jaeger write is read as its clean form is.
func TestDownloads(t *testing.T) {
	jaeger := func(fields string) string {
		return `{"data":[{"traceID":"a1","spans":[{"traceID":"a1","spanID":"b2","processID":"p1",` + fields + `}],"processes":{"p1":{"serviceName":"shop"}}}]}`
	}
	lasting := func(duration string) string { return jaeger(`"startTime":1900000000000000,"duration":` + duration) }
	zipkin := func(duration string) string { return strings.Replace(zipkinOf(1), ":1000,", ":"+duration+",", 1) }
	tempo := func(fields string) string {
		return `{"batches":[{"instrumentationLibrarySpans":[{"spans":[{"name":"work",` + fields + `}]}]}]}`
	}
	span := func(fields string) string {
		return tempo(`"traceId":"000000000000000000000000000000a1","spanId":"00000000000000b2",` + fields)
	}
	value := func(v string) string { return span(`"attributes":[{"key":"k","value":` + v + `}]`) }
	for _, forms := range [][]string{
		{lasting("1005"), lasting("1004.9999999999999"), lasting("1005.0000000000001"), lasting("1.005e3"), lasting(`"1005"`)},
		{lasting("-66"), lasting("18446744073709551550")},
		{lasting("0"), lasting("18446744073709552000"), lasting("1.8446744073709556e19"), lasting("null")},
		{jaeger(`"startTime":1900000000000001,"logs":[{"timestamp":1900000000000002}]`),
			jaeger(`"startTime":1900000000000000.8,"logs":[{"timestamp":1900000000000002.2}],"references":[{"refType":"CHILD_OF","spanID":""}]`)},
		{zipkin("1005"), zipkin("1004.9999999999999"), zipkin("1005.0000000000001")},
		{tempo(`"traceId":"00000000000000000a0b0c0d0e0f1011","spanId":"00000123456789ab","parentSpanId":"0a0b0c0d0e0f1011"`),
			tempo(`"traceId":"0a0b0c0d0e0f1011","spanId":"123456789ab","parentSpanId":"a0b0c0d0e0f1011"`),
			tempo(`"traceId":"AAAAAAAAAAAKCwwNDg8QEQ==","spanId":"AAABI0Vnias=","parentSpanId":"0xA0B0C0D0E0F1011"`)},
		{span(`"links":[{"traceId":"0123456789abcdef0123456789abcdef","spanId":"0000000000000001"}]`),
			span(`"links":[{"traceId":"123456789abcdef0123456789abcdef","spanId":"1"}]`)},
		{span(`"startTimeUnixNano":"1900000000000004096","endTimeUnixNano":"1900000000000000000","events":[{"timeUnixNano":"1500"}]`),
			span(`"startTimeUnixNano":1.900000000000004096e18,"endTimeUnixNano":20346744073709551616,"events":[{"timeUnixNano":1499.9999999999998}]`)},
		{value(`{"doubleValue":1e21}`), value(`{"intValue":1e+21}`)},
		{value(`{"doubleValue":2.5e19}`), strings.Replace(value(`{"intValue":25000000000000000000}`), "instrumentationLibrary", "scope", 1)},
		{value(`{"doubleValue":9223372036854775808}`), value(`{"intValue":9223372036854776000}`)},
		{value(`{"intValue":"-9223372036854775807"}`), value(`{"intValue":-9223372036854775807}`)},
		{value(`{"stringValue":"{\"a\":\"<b&c>\"}"}`), value(`{"stringValue":{"a":"<b&c>"}}`)},
	} {
		want := read(forms[0]).OTLP
		for _, form := range forms {
			out := read(form)
			if len(out.Problems) > 0 || len(it.Identities(out.OTLP)) != 1 {
				t.Errorf("%s: %q", form, out.Problems)
			}
			it.SameSpans(t, out.OTLP, want)
		}
	}
	for _, form := range []string{lasting("1e30"), lasting(`"long"`), span(`"endTimeUnixNano":1e30`), span(`"parentSpanId":"12345678901234567"`)} {
		if out := read(form); len(out.Problems) != 1 || len(out.OTLP) > 0 {
			t.Errorf("%s has no meaning, but gets %q", form, out.Problems)
		}
	}
}
