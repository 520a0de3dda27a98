package distributor

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"strings"
	"testing"
	"uuid"

	"github.com/apache/thrift/lib/go/thrift"
	"github.com/jaegertracing/jaeger-idl/thrift-gen/jaeger"
	"github.com/jaegertracing/jaeger-idl/thrift-gen/zipkincore"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/clewtrace/clew/distributor/replicate"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/tenant"
)

func wireField(number protowire.Number, content ...[]byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), slices.Concat(content...))
}

func emptyFields(number protowire.Number, n int) []byte { return bytes.Repeat(wireField(number), n) }

func listOf(element string, n int) string {
	return "[" + strings.Repeat(element+",", n-1) + element + "]"
}

// smallDistributor has the defaults for a memory limit of 256 MiB.
func smallDistributor(t *testing.T, r *recorder) *Distributor {
	cfg := DefaultConfig()
	cfg.MaxRequestBytes = 16 << 20
	cfg.MaxInFlightBytes = 16 << 20
	d, err := New(cfg, replicate.Alone(portion.Identity{Name: "i", Incarnation: uuid.New()}, r), Options{})
	if err != nil {
		t.Fatal(err)
	}
	return d
}

var (
	someTraceID = bytes.Repeat([]byte{1}, 16)
	someSpanID  = bytes.Repeat([]byte{1}, 8)
	someIDs     = slices.Concat(wireField(1, someTraceID), wireField(2, someSpanID))
)

func hugeOTLP() []byte {
	return wireField(1, wireField(2, wireField(2, someIDs, emptyFields(9, 2_000_000)), wireField(2, someIDs, wireField(5, []byte("good")))))
}

func hugeThrift(t *testing.T) (ofJaeger, ofZipkin []byte) {
	ctx := t.Context()
	buf := thrift.NewTMemoryBuffer()
	batch := &jaeger.Batch{Process: &jaeger.Process{ServiceName: "shop"}, Spans: []*jaeger.Span{
		{TraceIdLow: 1, SpanId: 1, Tags: slices.Repeat([]*jaeger.Tag{{Key: "key"}}, 100_001)}, {TraceIdLow: 1, SpanId: 2, OperationName: "good"}}}
	if err := batch.Write(ctx, binaryProtocol(buf)); err != nil {
		t.Fatal(err)
	}
	list := thrift.NewTMemoryBuffer()
	p := binaryProtocol(list)
	p.WriteListBegin(ctx, thrift.STRUCT, 2)
	(&zipkincore.Span{TraceID: 1, ID: 1, Annotations: slices.Repeat([]*zipkincore.Annotation{{Value: "a"}}, 100_001)}).Write(ctx, p)
	(&zipkincore.Span{TraceID: 1, ID: 2, Name: "good", Timestamp: new(int64(5))}).Write(ctx, p)
	return buf.Bytes(), list.Bytes()
}

// TestExpansionOverHTTP sends an ordinary span behind something that would expand, in each format.
func TestExpansionOverHTTP(t *testing.T) {
	const ids = `"traceId":"01010101010101010101010101010101","spanId":"0101010101010101"`
	const good = `{` + ids + `,"name":"good","startTimeUnixNano":5,"attributes":[{"key":"a]\"},","value":{"stringValue":"\\"}}]}`
	const goodResource = `{"scopeSpans":[{"spans":[` + good + `]}]}`
	const goodZipkin = `{"traceId":"1","id":"2","name":"good","timestamp":5}`
	const tooMany = "1 too_many_parts"
	const typeThrift = "application/x-thrift"
	many := listOf("{}", 2_000_000)
	elements := many[1 : len(many)-1]
	var tags []string
	for i := range 150_000 {
		tags = append(tags, fmt.Sprintf(`"%d":""`, i))
	}
	ofJaeger, ofZipkin := hugeThrift(t)
	zipkinTimestamp := []byte{6<<3 | 1, 5, 0, 0, 0, 0, 0, 0, 0}
	failure := slices.Concat(wireField(9, someTraceID), wireField(3, []byte("ERROR")))
	for name, c := range map[string]struct{ path, kind, body, told string }{
		"protobuf":        {"/v1/traces", typeProto, string(hugeOTLP()), tooMany},
		"JSON":            {"/v1/traces", typeJSON, `{"resourceSpans":[{"scopeSpans":[{"spans":[{` + ids + `,"events":` + many + `},` + good + `]}]}]}`, tooMany},
		"JSON, respelt":   {"/v1/traces", typeJSON, ` { "resource_spans" : [ { "ScopeSpans" : [ { "Spans" : [ {` + ids + `,"links":` + many + `} , null, ` + good + ` ] } ] } ] } `, tooMany},
		"JSON resource":   {"/v1/traces", typeJSON, `{"resourceSpans":[{"scopeSpans":[{"spans":[` + good + `]}],"resource":{"attributes":` + many + `}},` + goodResource + `]}`, tooMany},
		"JSON spans":      {"/v1/traces", typeJSON, `{"resourceSpans":[{"scopeSpans":[{"spans":` + many + `}]},` + goodResource + `]}`, "2000000 invalid_trace_id"},
		"JSON resources":  {"/v1/traces", typeJSON, `{"resourceSpans":[` + elements + `,` + goodResource + `]}`, "{}"},
		"logs":            {"/v1/logs", typeProto, string(wireField(1, wireField(2, wireField(2, failure, emptyFields(6, 2_000_000)), wireField(2, failure)))), tooMany},
		"logs in JSON":    {"/v1/logs", typeJSON, `{"resourceLogs":[{"scopeLogs":[{"logRecords":[{` + ids + `,"body":{"arrayValue":{"values":` + many + `}}},{` + ids + `,"severityNumber":17}]}]}]}`, tooMany},
		"Jaeger":          {"/api/traces", typeThrift, string(ofJaeger), tooMany},
		"Zipkin":          {"/api/v2/spans", typeJSON, `[{"traceId":"1","id":"1","tags":{` + strings.Join(tags, ",") + `}},` + goodZipkin + `]`, tooMany},
		"Zipkin tags":     {"/api/v2/spans", typeJSON, `[{"traceId":"1","id":"1","tags":{` + strings.Join(tags[:50_000], ",") + `}},` + goodZipkin + `]`, tooMany},
		"Zipkin protobuf": {"/api/v2/spans", typeProto, string(wireField(1, wireField(1, someTraceID), emptyFields(10, 2_000_000))) + string(wireField(1, wireField(1, someTraceID), wireField(3, someSpanID), wireField(5, []byte("good")), zipkinTimestamp)), tooMany},
		"Zipkin thrift":   {"/api/v1/spans", typeThrift, string(ofZipkin), tooMany},
	} {
		t.Run(name, func(t *testing.T) {
			r := new(recorder)
			d := smallDistributor(t, r)
			mux := http.NewServeMux()
			mux.Handle("/v1/", d.NewHTTPHandler())
			mux.Handle("/api/traces", d.NewJaegerHandler())
			mux.Handle("/api/", d.NewZipkinHandler())
			req := httptest.NewRequest("POST", c.path, strings.NewReader(c.body))
			req.Header.Set("Content-Type", c.kind)
			w := httptest.NewRecorder()
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			mux.ServeHTTP(w, req)
			runtime.ReadMemStats(&after)
			if w.Code/100 != 2 || !strings.Contains(w.Body.String(), c.told) || len(r.names) != 1 || r.names[0] != "good" && c.path != "/v1/logs" {
				t.Errorf("%d %.300q; stored %.5q", w.Code, w.Body, r.names)
			}
			if took := after.TotalAlloc - before.TotalAlloc; took > 64<<20 {
				t.Errorf("%d bytes took %d", len(c.body), took)
			}
			counted := d.m.dropped
			if c.path == "/v1/logs" {
				counted = d.m.recordsDropped
			}
			if n := testutil.ToFloat64(counted.WithLabelValues(string(tenant.Single), "too_many_parts")); c.told == tooMany && n != 1 {
				t.Errorf("%v spans are counted", n)
			}
		})
	}
}

func TestExpansionOverGRPC(t *testing.T) {
	r := new(recorder)
	conn := dialWire(t, smallDistributor(t, r))
	answer := new(emptypb.Empty) // keeps what it does not know
	err := conn.Invoke(t.Context(), "/"+serviceName+"/Export", hugeOTLP(), answer)
	if err != nil || !bytes.Contains(answer.ProtoReflect().GetUnknown(), []byte("1 too_many_parts")) {
		t.Errorf("OTLP: %v, %v", answer, err)
	}
	process := wireField(2, wireField(1, []byte("shop")))
	post := wireField(1, wireField(1, someIDs, emptyFields(8, 2_000_000)), wireField(1, someIDs, wireField(3, []byte("good"))), process)
	var trailer metadata.MD
	err = conn.Invoke(t.Context(), "/jaeger.api_v2.CollectorService/PostSpans", post, answer, grpc.Trailer(&trailer))
	if err != nil || !strings.Contains(fmt.Sprint(trailer.Get("warning")), "1 too_many_parts") {
		t.Errorf("Jaeger: %v, %v", trailer, err)
	}
	if !slices.Equal(r.names, []string{"good", "good"}) {
		t.Errorf("stored %.5q", r.names)
	}
}

func TestTranslationBeyondTheBudgetIsNotRetried(t *testing.T) {
	d := newDistributor(t, new(recorder), false)
	d.cfg.MaxInFlightBytes = 1 << 20
	w := httptest.NewRecorder()
	d.NewZipkinHandler().ServeHTTP(w, httptest.NewRequest("POST", "/api/v2/spans", strings.NewReader(listOf(`{"traceId":"1","id":"1","timestamp":5}`, 25_000))))
	if w.Code != http.StatusRequestEntityTooLarge {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}
