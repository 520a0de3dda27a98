package record

import (
	"slices"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
)

// BenchmarkConvert converts requests of 100 records, from an SDK and from a file.
func BenchmarkConvert(b *testing.B) {
	ofSDK := func(id pcommon.TraceID) []byte {
		logs := plog.NewLogs()
		resource := logs.ResourceLogs().AppendEmpty()
		resource.Resource().Attributes().PutStr("telemetry.sdk.language", "java")
		r := resource.ScopeLogs().AppendEmpty().LogRecords().AppendEmpty()
		warning("the charge of order 7 is slow")(r)
		r.SetTraceID(id)
		r.SetSpanID(pcommon.SpanID{2})
		for _, key := range []string{"thread.name", "code.function.name", "order", "error"} {
			r.Attributes().PutStr(key, "some value")
		}
		wire, err := new(plog.ProtoMarshaler).MarshalLogs(logs)
		if err != nil {
			b.Fatal(err)
		}
		return wire
	}
	run := func(name string, one []byte) {
		req := slices.Repeat(one, 100)
		b.Run(name, func(b *testing.B) {
			var c Converter
			b.ReportAllocs()
			for b.Loop() {
				if _, _, err := c.Convert(req, Selection{}, 1); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
	run("SDK", ofSDK(pcommon.TraceID{1}))
	run("SDK without a trace", ofSDK(pcommon.TraceID{}))
	for _, name := range []string{"pino warn", "pino"} {
		run(name, shipped(b, recordedLines(b)[name], nil))
	}
}
