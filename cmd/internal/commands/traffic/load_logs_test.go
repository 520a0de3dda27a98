package traffic

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"go.opentelemetry.io/collector/pdata/plog"
)

// receiver takes OTLP over HTTP.
type receiver struct {
	mu      sync.Mutex
	spans   []string // the requests
	records int
	logs    string // as JSON
}

func (r *receiver) ServeHTTP(_ http.ResponseWriter, req *http.Request) {
	body, _ := io.ReadAll(req.Body)
	r.mu.Lock()
	defer r.mu.Unlock()
	if req.URL.Path != "/v1/logs" {
		r.spans = append(r.spans, string(body))
		return
	}
	logs, _ := new(plog.ProtoUnmarshaler).UnmarshalLogs(body)
	text, _ := new(plog.JSONMarshaler).MarshalLogs(logs)
	r.records, r.logs = r.records+logs.LogRecordCount(), r.logs+string(text)
}

func loadWith(t *testing.T, args ...string) (report loadReport) {
	t.Helper()
	out, _, err := load(t, t.Context(), append(args, "--seed", "1", "--output", "json", "--quiet", "--compression", "none")...)
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal([]byte(out), &report); err != nil {
		t.Fatal(err)
	}
	return report
}

func receive(t *testing.T, path string, args ...string) (*receiver, loadReport) {
	r := new(receiver)
	server := httptest.NewServer(r)
	defer server.Close()
	return r, loadWith(t, append(args, "--protocol", "http/protobuf", "--url", server.URL+path, "--connections", "1")...)
}

func TestLogsLeaveTheSpansAlone(t *testing.T) {
	args := []string{"--replay", "--assistant", "--spans", "40000", "--at", "2026-01-02T03:04:05Z"}
	without, plain := receive(t, "", args...)
	with, report := receive(t, "", append(args, "--logs")...)
	if without.records > 0 || plain.Logs != nil || !slices.Equal(with.spans, without.spans) {
		t.Errorf("%d records without --logs; %d and %d requests of spans", without.records, len(with.spans), len(without.spans))
	}
	if report.Logs.Acked != int64(with.records) || report.Spans != plain.Spans {
		t.Errorf("%+v and %+v for %d records", report.Logs, report.Spans, with.records)
	}
	for _, text := range []string{"Unhandled exception", "TimeoutError", "RateLimitError", "Call failed", "Slow answer", "operation.details", "Where is my order"} {
		if !strings.Contains(with.logs, text) {
			t.Errorf("no record with %q", text)
		}
	}
}

func TestLogsAreOnForNewcomers(t *testing.T) {
	if r, _ := receive(t, "", "--rate", "20000", "--duration", "1500ms"); r.records == 0 {
		t.Error("no records by default")
	}
	if r, _ := receive(t, "/spans", "--duration", "10ms"); r.records > 0 {
		t.Error("records although their URL is not known")
	}
	for _, args := range [][]string{{"--out", t.TempDir() + "/spans"}, {"--protocol", "http/protobuf", "--url", "http://127.0.0.1:1/spans"}} {
		if _, _, err := load(t, t.Context(), append(args, "--logs", "--spans", "1")...); err == nil || !strings.Contains(err.Error(), "--logs") {
			t.Errorf("%v: %v", args, err)
		}
	}
}

func TestServerWithoutLogs(t *testing.T) {
	var c spanCounter
	report := loadWith(t, "--url", c.listen(t), "--replay", "--spans", "5000", "--logs")
	if c.spans.Load() != report.Spans.Sent || report.Refused > 0 || report.LastError != "" {
		t.Errorf("%d spans arrived: %+v", c.spans.Load(), report.Report)
	}
	if l := report.Logs; l.Acked > 0 || l.Dropped == 0 || !strings.Contains(l.LastError, "Unimplemented") {
		t.Errorf("%+v", l)
	}
}
