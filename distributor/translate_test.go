package distributor

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/jaegertracing/jaeger-idl/model/v1"
	"github.com/jaegertracing/jaeger-idl/proto-gen/api_v2"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// TestUnreadFieldsAreReported checks that each protocol's answer names a field that was not
// understood, that a metric counts it, and that the span is stored.
func TestUnreadFieldsAreReported(t *testing.T) {
	const says = "1 unknown_kind (kind "
	r := &recorder{}
	d := newDistributor(t, r, false)
	post := func(h http.Handler, path, body string, code int, want ...string) {
		t.Helper()
		req, w := httptest.NewRequest(http.MethodPost, path, strings.NewReader(body)), httptest.NewRecorder()
		req.Header.Set("Content-Type", typeJSON)
		h.ServeHTTP(w, req)
		for _, text := range want {
			if w.Code != code || !strings.Contains(w.Body.String(), text) {
				t.Errorf("%s: %d %s, want %s", path, w.Code, w.Body, text)
			}
		}
	}
	post(d.NewHTTPHandler(), "/v1/traces", `{"resourceSpans":[{"scopeSpans":[{"spans":[{"traceId":"ab"},
		{"traceId":"0102030405060708090a0b0c0d0e0f10","spanId":"0102030405060708","startTimeUnixNano":5,"kind":"rpc"}]}]}]}`,
		http.StatusOK, "partialSuccess", "1 malformed_span", "is not an ID of 16 bytes", says)
	post(d.NewZipkinHandler(), "/api/v2/spans", `[{"traceId":"1","id":"1","timestamp":5,"kind":"rpc"}]`, http.StatusAccepted, says)

	req, err := (&api_v2.PostSpansRequest{Batch: model.Batch{Spans: []*model.Span{{TraceID: model.TraceID{Low: 1}, SpanID: 1, Tags: []model.KeyValue{model.String("span.kind", "rpc")}}}}}).Marshal()
	if err != nil {
		t.Fatal(err)
	}
	var trailer metadata.MD
	err = dialWire(t, d).Invoke(t.Context(), "/jaeger.api_v2.CollectorService/PostSpans", req, new(emptypb.Empty), grpc.Trailer(&trailer))
	if err != nil || !strings.Contains(strings.Join(trailer.Get("warning"), ""), says) {
		t.Errorf("Jaeger's gRPC: %v, trailer %v", err, trailer)
	}
	if n := testutil.ToFloat64(d.m.unread.WithLabelValues(string(tenant.Single), reasons.UnknownKind)); n != 3 || len(r.names) != 3 {
		t.Errorf("%v fields counted and %d spans stored, want 3 of each", n, len(r.names))
	}
}
