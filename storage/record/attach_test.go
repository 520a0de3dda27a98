package record

import (
	"slices"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

func TestRecordsTakeTheServiceOfTheirSpan(t *testing.T) {
	sent := ptrace.NewTraces()
	for _, s := range []struct {
		service, pod string
		id, parent   byte
		kind         ptrace.SpanKind
	}{
		{"shop", "", 1, 0, ptrace.SpanKindServer},
		{"pay", "", 2, 1, ptrace.SpanKindServer},
		{"pay", "", 3, 2, ptrace.SpanKindClient},
		{"bank", "bank-1", 3, 2, ptrace.SpanKindServer}, // as Zipkin's servers share an ID
	} {
		resource := sent.ResourceSpans().AppendEmpty()
		resource.Resource().Attributes().PutStr(semconv.ServiceName, s.service)
		resource.Resource().Attributes().PutStr(semconv.K8sPod, s.pod)
		span := resource.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
		span.SetTraceID(pcommon.TraceID{1})
		span.SetSpanID(pcommon.SpanID{s.id})
		span.SetParentSpanID(pcommon.SpanID{s.parent})
		span.SetKind(s.kind)
	}
	logs := plog.NewLogs()
	records := []struct {
		service, pod string
		span         byte
		want         string
	}{
		{"", "pay-1", 2, "pay"},
		{"unknown_service:node", "", 2, "pay"},
		{"", "", 3, "bank"},
		{"audit", "", 2, "audit"},
		{"", "pay-1", 9, "pay"},
		{"", "bank-1", 0, "bank"},
		{"", "other-1", 0, trace.UnknownService},
		{"", "", 9, trace.UnknownService},
		{"unknown_service:node", "", 9, "unknown_service:node"},
	}
	for i, r := range records {
		resource := logs.ResourceLogs().AppendEmpty()
		resource.Resource().Attributes().PutStr(semconv.ServiceName, r.service)
		resource.Resource().Attributes().PutStr(semconv.K8sPod, r.pod)
		record := resource.ScopeLogs().AppendEmpty().LogRecords().AppendEmpty()
		record.SetTraceID(pcommon.TraceID{1})
		record.SetSpanID(pcommon.SpanID{r.span})
		record.SetTimestamp(pcommon.Timestamp(i + 1))
	}
	list, _ := stored(t, must(t)(new(plog.ProtoMarshaler).MarshalLogs(logs)))
	spans, err := trace.Assemble(must(t)(new(ptrace.ProtoMarshaler).MarshalTraces(sent)))
	if err != nil {
		t.Fatal(err)
	}
	with, err := Attach(t.Context(), spans, list)
	if err != nil {
		t.Fatal(err)
	}
	got := make([]string, len(records))
	for i, s := range trace.DecodeSpans(with, []int32{0, 1, 2, 3}) {
		for _, e := range s.Events().All() {
			got[e.Timestamp()-1] = with.Service(&with.Spans[i])
			if other, ok := e.Attributes().Get(semconv.LogService); ok {
				got[e.Timestamp()-1] = other.Str()
			}
		}
	}
	var want []string
	for _, r := range records {
		want = append(want, r.want)
	}
	if !slices.Equal(got, want) {
		t.Errorf("the services are %q, want %q", got, want)
	}
}

func must(t testing.TB) func([]byte, error) []byte {
	return func(b []byte, err error) []byte {
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
}
