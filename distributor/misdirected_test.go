package distributor

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

// TestWrongAddress sends OTLP where people send it by mistake. Exporters print the message of
// the status that they read in the encoding of their request.
func TestWrongAddress(t *testing.T) {
	d := newDistributor(t, &recorder{}, false)
	h := d.NewHTTPHandler()
	for path, want := range map[string]string{
		"/v1/traces/v1/traces":    "set OTEL_EXPORTER_OTLP_ENDPOINT to just http://HOST:PORT",
		"/v1/traces/":             "traces go to /v1/traces, not to",
		"/otlp/v1/traces":         "traces go to /v1/traces, not to",
		"/":                       "end it with that path",
		"/v1/metrics":             "OTEL_METRICS_EXPORTER=none",
		"/v1/logs/":               "log records go to /v1/logs, not to",
		"/v1development/profiles": "only traces, at /v1/traces, and their log records",
		"/api/v2/spans":           "ports.zipkin",
		"/api/traces":             "ports.jaeger_http",
	} {
		for _, kind := range []string{typeJSON, typeProto} {
			req := httptest.NewRequest(http.MethodPost, "http://clew"+path, strings.NewReader("{}"))
			req.Header.Set("Content-Type", kind)
			w := httptest.NewRecorder()
			h.ServeHTTP(w, req)
			st := new(status.Status)
			read := proto.Unmarshal
			if kind == typeJSON {
				read = protojson.Unmarshal
			}
			if err := read(w.Body.Bytes(), st); err != nil || w.Code != http.StatusNotFound || w.Header().Get("Content-Type") != kind || !strings.Contains(st.Message, want) {
				t.Errorf("%s in %s: %d, %q, %v; want %q", path, kind, w.Code, st.Message, err, want)
			}
		}
	}
	slash := httptest.NewRequest(http.MethodPost, "http://clew//v1/traces", strings.NewReader("{}"))
	slash.Header.Set("Content-Type", typeJSON)
	taken := httptest.NewRecorder()
	if h.ServeHTTP(taken, slash); taken.Code != http.StatusOK || taken.Body.String() != "{}" {
		t.Errorf("an endpoint that ends with a slash: %d %s", taken.Code, taken.Body)
	}
	req := httptest.NewRequest(http.MethodPost, exportMethod, nil)
	req.Header.Set("Content-Type", "application/grpc")
	w := httptest.NewRecorder()
	h.ServeHTTP(w, req)
	if g := w.Header(); w.Code != http.StatusOK || g.Get("Grpc-Status") != "12" || !strings.Contains(g.Get("Grpc-Message"), "ports.otlp_grpc") {
		t.Errorf("gRPC: %d, %v", w.Code, g)
	}
	for what, want := range map[string]float64{otherPath: 10, otherSignal: 4, otherProtocol: 5} {
		if got := testutil.ToFloat64(d.m.misdirected.WithLabelValues("otlp_http", what)); got != want {
			t.Errorf("%v requests are counted as %s, want %v", got, what, want)
		}
	}
}
