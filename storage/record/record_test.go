package record

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	logspb "go.opentelemetry.io/proto/otlp/logs/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/storage/tenant/reasons"
	"github.com/clewtrace/clew/storage/trace"
)

// request returns a request with a record of one span for each function, which completes it.
func request(t testing.TB, fill ...func(plog.LogRecord)) []byte {
	logs := plog.NewLogs()
	records := logs.ResourceLogs().AppendEmpty().ScopeLogs().AppendEmpty().LogRecords()
	for _, f := range fill {
		r := records.AppendEmpty()
		r.SetTraceID(pcommon.TraceID{1})
		r.SetSpanID(pcommon.SpanID{2})
		r.SetTimestamp(1000)
		f(r)
	}
	wire, err := new(plog.ProtoMarshaler).MarshalLogs(logs)
	if err != nil {
		t.Fatal(err)
	}
	return wire
}

func warning(text string) func(plog.LogRecord) {
	return func(r plog.LogRecord) {
		r.SetSeverityNumber(plog.SeverityNumberWarn)
		r.Body().SetStr(text)
	}
}

// stored converts requests, and returns the records that a lookup would find.
func stored(t *testing.T, requests ...[]byte) (list []Record, dropped map[string]int) {
	var fragments [][]byte
	var c Converter
	for i, req := range requests {
		spans, d, err := c.Convert(req, Selection{MinSeverity: 13}, uint64(i))
		if err != nil {
			t.Fatal(err)
		}
		fragments, dropped = append(fragments, slices.Clone(spans)), d
	}
	whole, err := trace.Assemble(fragments...)
	if err != nil {
		t.Fatal(err)
	}
	return List(whole), dropped
}

func TestSelection(t *testing.T) {
	list, dropped := stored(t, request(t,
		warning("slow"),
		func(r plog.LogRecord) { r.SetSeverityText("Error") },
		func(r plog.LogRecord) { r.Attributes().PutStr("exception.type", "E") },
		func(r plog.LogRecord) { r.SetEventName("db.client.operation.exception") },
		func(r plog.LogRecord) { r.Attributes().PutStr("event.name", "gen_ai.choice") },
		func(r plog.LogRecord) { r.SetEventName("cart.emptied") },
		func(r plog.LogRecord) { r.SetSeverityNumber(plog.SeverityNumberInfo4) },
		func(r plog.LogRecord) { r.SetEventName("started"); r.SetTraceID(pcommon.TraceID{}) },
	))
	var kinds []Kind
	for _, r := range list {
		kinds = append(kinds, r.Kind)
	}
	if want := []Kind{Log, Log, Exception, Exception, Message, Event}; !slices.Equal(kinds, want) {
		t.Errorf("kept %v, want %v", kinds, want)
	}
	if want := map[string]int{reasons.LowSeverity: 1, reasons.NoTrace: 1}; !maps.Equal(dropped, want) {
		t.Errorf("dropped %v, want %v", dropped, want)
	}
	if got := Limit(list, 4); len(got) != 4 || got[0].Kind != Log || got[1].Kind != Exception || got[3].Kind != Message {
		t.Errorf("the four that matter most: %v", got)
	}
}

// TestRetriesAndOrder sends records of one instant twice. Half of them are equal to another.
func TestRetriesAndOrder(t *testing.T) {
	var fill []func(plog.LogRecord)
	for i := range 600 {
		fill = append(fill, warning(fmt.Sprintf("<%d>", i/2)))
	}
	req := request(t, fill...)
	list, _ := stored(t, req, req)
	if len(list) != len(fill) {
		t.Fatalf("%d records, want %d", len(list), len(fill))
	}
	for i, r := range list {
		if !bytes.Contains(r.Event, fmt.Appendf(nil, "<%d>", i/2)) {
			t.Fatalf("record %d is %q", i, r.Event)
		}
	}
}

// FuzzConvert checks that the result has the structure of a request with spans. Where OTLP's own decoder reads the
// request, the result must be readable too, and each record must be either in it or counted.
func FuzzConvert(f *testing.F) {
	f.Add(request(f, warning("a"), warning("b")))
	f.Add(request(f, func(r plog.LogRecord) {
		r.SetEventName("gen_ai.choice")
		r.Body().SetEmptyMap().PutEmptySlice("parts").AppendEmpty().SetInt(1)
		r.Attributes().PutStr("exception.type", "E")
	}, func(r plog.LogRecord) { r.SetTraceID(pcommon.TraceID{}) }))
	f.Fuzz(func(t *testing.T, req []byte) {
		spans, dropped, err := new(Converter).Convert(req, Selection{MinSeverity: 13}, 1)
		if err != nil {
			return
		}
		for i := 0; i < len(spans); {
			if _, i = trace.NextField(spans, i); i < 0 {
				t.Fatalf("malformed result %x", spans)
			}
		}
		var in logspb.LogsData
		if proto.Unmarshal(req, &in) != nil {
			return
		}
		var out tracepb.TracesData
		if err := proto.Unmarshal(spans, &out); err != nil {
			t.Fatalf("result %x: %v", spans, err)
		}
		missing := 0
		for _, resource := range in.ResourceLogs {
			for _, scope := range resource.ScopeLogs {
				missing += len(scope.LogRecords)
			}
		}
		for _, resource := range out.ResourceSpans {
			for _, scope := range resource.ScopeSpans {
				missing -= len(scope.Spans)
			}
		}
		for _, n := range dropped {
			missing -= n
		}
		if missing != 0 {
			t.Fatalf("%d records are neither kept nor counted", missing)
		}
	})
}
