package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/clewtrace/clew/frontend/jaegerapi"
)

// TestJaegerStorage writes and reads as a Jaeger does: on one connection, with the tenant in x-tenant.
func TestJaegerStorage(t *testing.T) {
	runFor(t, gatewayConfig(t), func(addr map[string]string) {
		conns := map[string]*grpc.ClientConn{}
		for _, port := range []string{"jaeger_storage", "jaeger_query_grpc", "jaeger", "otlp_grpc", "gateway", "gateway_grpc"} {
			conn, err := grpc.NewClient(addr["ports."+port], grpc.WithTransportCredentials(insecure.NewCredentials()))
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			conns[port] = conn
		}
		pairs := func(s string) metadata.MD { return metadata.Pairs(strings.Split(s, ",")...) }
		const writer, reader = "x-tenant,a,authorization,Bearer writer-a", "x-tenant,a,authorization,Bearer reader-a"

		for i, c := range []struct {
			port, metadata string
			want           codes.Code
		}{
			{"jaeger_storage", "x-tenant,id-of-a", codes.OK},
			{"otlp_grpc", "x-tenant,id-of-a", codes.OK},
			{"otlp_grpc", "x-tenant,id-of-b,x-scope-orgid,id-of-a", codes.OK},
			{"gateway", writer, codes.OK},
			{"gateway_grpc", writer, codes.OK},
			{"jaeger_storage", "no,tenant", codes.Unauthenticated},
			{"jaeger_storage", "x-tenant,id-of-a,x-tenant,id-of-b", codes.InvalidArgument},
			{"jaeger_query_grpc", "x-tenant,id-of-a", codes.Unimplemented}, // the query ports are read-only
			{"jaeger", "x-tenant,id-of-a", codes.Unimplemented},
			{"gateway", reader, codes.PermissionDenied},
		} {
			id := byte(i + 1)
			_, err := ptraceotlp.NewGRPCClient(conns[c.port]).Export(metadata.NewOutgoingContext(t.Context(), pairs(c.metadata)), oneSpan(id, "shop"))
			if status.Code(err) != c.want {
				t.Errorf("write to %s with %s: %v, want %s", c.port, c.metadata, err, c.want)
			}
			request := []byte(message(1, message(1, string([]byte{15: id}))))
			for _, r := range []struct {
				port, metadata string
				sees           bool
			}{
				{"jaeger_storage", "x-tenant,id-of-a", true}, {"jaeger_query_grpc", "x-tenant,id-of-a", true}, {"jaeger_storage", "x-tenant,id-of-b", false},
				{"gateway", reader, true}, {"gateway", "x-tenant,a,bearer.token,reader-a", true}, {"gateway", "x-tenant,b,bearer.token,reader-b", false},
			} {
				got := strings.Join(streamedParts(t, conns[r.port], "/"+jaegerapi.ServiceTraceReader+"/GetTraces", request, pairs(r.metadata)), "")
				if strings.Contains(got, "rpc error") || strings.Contains(got, "secret-of-shop") != (r.sees && c.want == codes.OK) {
					t.Errorf("written to %s with %s, read from %s with %s: %q", c.port, c.metadata, r.port, r.metadata, got)
				}
			}
		}

		times := message(1, message(1, int64(1_699_999_000)), 2, message(1, int64(1_700_001_000)))
		for method, request := range map[string]string{
			jaegerapi.ServiceTraceReader + "/GetServices": "", jaegerapi.ServiceDependencyReader + "/GetDependencies": times,
			jaegerapi.ServiceStorageCapabilities + "/GetCapabilities": "", jaegerapi.ServiceV3Capabilities + "/GetCapabilities": "",
		} {
			for md, want := range map[string]string{
				reader: "EOF", writer: "PermissionDenied", "x-tenant,a": "Unauthenticated", "x-tenant,a,bearer.token,writer-a": "PermissionDenied",
				writer + ",bearer.token,reader-a": "PermissionDenied", "x-tenant,b,authorization,Bearer reader-a": "code = ",
			} {
				if got := strings.Join(streamedParts(t, conns["gateway"], "/"+method, []byte(request), pairs(md)), ""); !strings.Contains(got, want) {
					t.Errorf("%s with %s: %q, want %s", method, md, got, want)
				}
			}
		}
		for token, want := range map[string]int{"reader-a": 200, "writer-a": 403} {
			code, got := send(t, "POST", "http://"+addr["ports.gateway"]+"/api/traces/v1/a/api/v3/spans", `{"query":{"startTimeMin":"2023-11-14T22:00:00Z"}}`, "Authorization", "Bearer "+token)
			if code != want || strings.Contains(got, "secret-of-shop") != (want == 200) {
				t.Errorf("span search as %s: %d %s", token, code, got)
			}
		}
	})
}

func TestJaegerStorageWithoutDistributor(t *testing.T) {
	r := httptest.NewRequest(http.MethodPost, "/opentelemetry.proto.collector.trace.v1.TraceService/Export", nil)
	r.ProtoMajor = 2
	r.Header.Set("Content-Type", "application/grpc")
	w := httptest.NewRecorder()
	withOTLP(http.NotFoundHandler(), (&process{}).local.OTLPGRPC).ServeHTTP(w, r)
	if got := w.Header().Get("Grpc-Message"); !strings.Contains(got, "writer.endpoint") {
		t.Errorf("status %d, message %q", w.Code, got)
	}
}
