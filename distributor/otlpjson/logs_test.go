package otlpjson

import (
	"strings"
	"testing"

	logspb "go.opentelemetry.io/proto/otlp/logs/v1"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/storage/tenant/reasons"
)

const cleanRecord = `{"traceId":"5b8efff798038103d269b633813fc60c","spanId":"eee19b7ec3c1b174","timeUnixNano":"1700000000000000001","severityNumber":17,"body":{"stringValue":"declined"},"attributes":[{"key":"try","value":{"intValue":"3"}}]}`

func logsWith(records string) string {
	return `{"resourceLogs":[{"scopeLogs":[{"logRecords":[` + records + `]}]}]}`
}

func recordsIn(t *testing.T, body string) (out []*logspb.LogRecord, req Request) {
	t.Helper()
	req, err := ReadLogs([]byte(body))
	var data logspb.LogsData
	if err == nil {
		err = proto.Unmarshal(req.OTLP, &data)
	}
	if err != nil {
		t.Fatalf("%s: %v", body, err)
	}
	for _, resource := range data.ResourceLogs {
		for _, scope := range resource.ScopeLogs {
			out = append(out, scope.LogRecords...)
		}
	}
	return out, req
}

// TestLogsAsPeopleWriteThem changes the spelling of a request. The record must stay the same.
func TestLogsAsPeopleWriteThem(t *testing.T) {
	clean := logsWith(cleanRecord)
	want, _ := recordsIn(t, clean)
	for _, change := range [][2]string{
		{`{"resourceLogs"`, "\ufeff {\r\n\"resource_logs\""},
		{`"scopeLogs"`, `"ScopeLogs"`},
		{`"logRecords"`, `"log_records"`},
		{`"traceId"`, `"traceID"`},
		{`5b8efff798038103d269b633813fc60c`, `5B8EFFF798038103D269B633813FC60C`},
		{`5b8efff798038103d269b633813fc60c`, `W47/95gDgQPSabYzgT/GDA==`},
		{`"1700000000000000001"`, `1700000000000000001`},
		{`:17,`, `:"17",`},
		{`:17,`, `:"SEVERITY_NUMBER_ERROR",`},
		{`:17,`, `:"Error",`},
		{`:17,`, `:17,"eventName":null,"flags":null,`},
		{`:17,`, `:17,"comment":"x",`},
		{`{"stringValue":"declined"}`, `"declined"`},
		{`{"intValue":"3"}`, `3`},
	} {
		got, req := recordsIn(t, strings.Replace(clean, change[0], change[1], 1))
		if len(got) != 1 || !proto.Equal(got[0], want[0]) || req.Dropped != nil {
			t.Errorf("with %s: %v, dropped %v", change[1], got, req.Dropped)
		}
	}
}

// TestLevelsAndBodiesOfLoggers has what people take from their logger: its name of a level, and a plain object.
func TestLevelsAndBodiesOfLoggers(t *testing.T) {
	got, _ := recordsIn(t, logsWith(`{"severityNumber":"warning"},{"severityNumber":"CRITICAL"}`))
	if len(got) != 2 || got[0].SeverityNumber != logspb.SeverityNumber_SEVERITY_NUMBER_WARN || got[1].SeverityNumber != logspb.SeverityNumber_SEVERITY_NUMBER_FATAL {
		t.Errorf("levels: %v", got)
	}
	_, req := recordsIn(t, logsWith(`{"body":{"message":"declined"}}`))
	if !strings.Contains(req.Unread.Message(), "message") {
		t.Errorf("a body that is no AnyValue is lost, and the answer says %q", req.Unread.Message())
	}
}

func TestLogsThatCannotAllBeRead(t *testing.T) {
	if got, _ := recordsIn(t, logsWith(cleanRecord)+"\n"+logsWith(cleanRecord)); len(got) != 2 {
		t.Errorf("two requests have %d records", len(got))
	}
	got, req := recordsIn(t, logsWith(cleanRecord+`,{"traceId":"xyz"}`))
	if len(got) != 1 || req.Dropped[reasons.MalformedRecord] != 1 {
		t.Errorf("beside an unreadable record: %d kept, dropped %v", len(got), req.Dropped)
	}
	if _, req := recordsIn(t, `{"resourceSpans":[]}`); !strings.Contains(req.Warning, "/v1/traces") {
		t.Errorf("spans: the warning is %q", req.Warning)
	}
	if _, err := ReadLogs([]byte(logsWith(cleanRecord)[:60])); err == nil {
		t.Error("half a request is accepted")
	}
}

func FuzzReadLogs(f *testing.F) {
	f.Add([]byte(logsWith(cleanRecord)))
	f.Add([]byte(logsWith(`{"SeverityNumber":"warn","body":"text"}`)))
	f.Fuzz(func(t *testing.T, body []byte) {
		req, err := ReadLogs(body)
		if err == nil && len(req.OTLP) > 100+8*len(body) {
			t.Errorf("%d bytes have become %d", len(body), len(req.OTLP))
		}
	})
}
