package spanfile

import (
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"google.golang.org/protobuf/encoding/protowire"

	it "github.com/clewtrace/clew/internal/transfer/importer/importertest"
)

func someMetrics() pmetric.Metrics {
	data := pmetric.NewMetrics()
	list := data.ResourceMetrics().AppendEmpty().ScopeMetrics().AppendEmpty().Metrics()
	gauge := list.AppendEmpty()
	gauge.SetName("process.cpu.time") // these two are as long as a span's IDs
	gauge.SetDescription("CPU time")
	gauge.SetEmptyGauge().DataPoints().AppendEmpty().SetDoubleValue(1)
	sum := list.AppendEmpty()
	sum.SetName("requests")
	sum.SetEmptySum().DataPoints().AppendEmpty().SetIntValue(1)
	histogram := list.AppendEmpty()
	histogram.SetName("latency")
	histogram.SetEmptyHistogram().DataPoints().AppendEmpty().SetCount(1)
	return data
}

func someLogs() plog.Logs {
	data := plog.NewLogs()
	list := data.ResourceLogs().AppendEmpty().ScopeLogs().AppendEmpty().LogRecords()
	full := list.AppendEmpty()
	full.SetTimestamp(1_900_000_000e9)
	full.SetSeverityNumber(plog.SeverityNumberWarn)
	full.SetTraceID([16]byte{1})
	full.SetSpanID([8]byte{1})
	full.SetFlags(1)
	list.AppendEmpty().Body().SetStr("only a body")
	return data
}

// someProfiles returns the two fields of a request of profiles.
func someProfiles() (resource, dictionary string) {
	field := func(number protowire.Number, data string) string {
		return string(protowire.AppendString(protowire.AppendTag(nil, number, protowire.BytesType), data))
	}
	time := protowire.AppendFixed64(protowire.AppendTag(nil, 3, protowire.Fixed64Type), 1_900_000_000e9)
	profile := field(7, "0123456789abcdef") + string(time) + field(2, "\x08\x01") + field(1, "\x10\x02\x08\x01")
	return field(1, field(2, field(2, profile))), field(2, field(5, "")+field(5, "samples")+field(5, "count"))
}

func TestOtherSignalsAreSkipped(t *testing.T) {
	inJSON := []string{string(it.Must(new(pmetric.JSONMarshaler).MarshalMetrics(someMetrics()))), jsonOf(1),
		string(it.Must(new(plog.JSONMarshaler).MarshalLogs(someLogs()))), `{"resourceProfiles":[{}],"dictionary":{}}`, jsonOf(2)}
	profiles, dictionary := someProfiles()
	inProtobuf := []string{dictionary + profiles, string(it.Must(new(pmetric.ProtoMarshaler).MarshalMetrics(someMetrics()))), protoOf(1),
		string(it.Must(new(plog.ProtoMarshaler).MarshalLogs(someLogs()))), profiles + dictionary, dictionary + profiles, protoOf(2)}
	file := func(messages []string, write func(string) string) (text string) {
		for _, m := range messages {
			text += write(m)
		}
		return text
	}
	compressed := func(m string) string { return framed(zstded(m)) }
	for name, text := range map[string]string{
		"lines":               strings.Join(inJSON, "\n"),
		"compressed JSON":     file(inJSON, compressed),
		"compressed lines":    file(inJSON, func(m string) string { return zstded(m + "\n") }),
		"protobuf":            file(inProtobuf, framed),
		"compressed protobuf": file(inProtobuf, compressed),
		"compressed frames":   file(inProtobuf, func(m string) string { return zstded(framed(m)) }),
		"delimited":           file(inProtobuf, delimited),
		"appended":            file(inProtobuf, strings.Clone),
	} {
		t.Run(name, func(t *testing.T) {
			out := read(text)
			if len(out.Problems) > 0 || len(out.Warnings) != 1 || !strings.Contains(out.Warnings[0], "metrics, logs") {
				t.Error(out.Problems, out.Warnings)
			}
			it.SameSpans(t, out.OTLP, []byte(protoOf(1)+protoOf(2)))
		})
	}
}

// TestInvalidSpanIsNoOtherSignal checks that the importer gets such a span, and can report it.
func TestInvalidSpanIsNoOtherSignal(t *testing.T) {
	span := it.Decode([]byte(protoOf(1))).ResourceSpans[0].ScopeSpans[0].Spans[0]
	span.TraceId, span.SpanId = nil, nil
	request := string(it.Request("shop", span))
	if out := read(framed(request)); string(out.OTLP) != request || len(out.Warnings) > 0 {
		t.Errorf("%q, %q", out.OTLP, out.Warnings)
	}
}
