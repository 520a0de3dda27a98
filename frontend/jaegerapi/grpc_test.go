package jaegerapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jaegertracing/jaeger-idl/model/v1"
	"github.com/jaegertracing/jaeger-idl/proto-gen/api_v2"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/clewtrace/clew/frontend"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// both is everything that the API asks.
type both struct {
	frontend.Querier
	frontend.Counter
}

// serveGRPC returns a connection to the API over gRPC.
func serveGRPC(t *testing.T, q frontend.FullQuerier, o frontend.Options, dial ...grpc.DialOption) *grpc.ClientConn {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := New(frontend.DefaultConfig(), q, o).NewGRPCServer()
	go func() { _ = s.Serve(l) }()
	t.Cleanup(s.Stop)
	conn, err := grpc.NewClient(l.Addr().String(), append(dial, grpc.WithTransportCredentials(insecure.NewCredentials()))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// messages is the codec that Jaeger's messages need, as its clients have it.
type messages struct{}

func (messages) Name() string                       { return "proto" }
func (messages) Marshal(v any) ([]byte, error)      { return v.(message).Marshal() }
func (messages) Unmarshal(data []byte, v any) error { return v.(message).Unmarshal(data) }

var jaegerCodec = grpc.WithDefaultCallOptions(grpc.ForceCodec(messages{}))

// received reads a stream of spans to its end.
func received(s interface {
	Recv() (*api_v2.SpansResponseChunk, error)
}, err error) (all []model.Span, _ error) {
	if err != nil {
		return nil, err
	}
	for {
		chunk, err := s.Recv()
		if errors.Is(err, io.EOF) {
			return all, nil
		}
		if err != nil {
			return all, err
		}
		if len(chunk.Spans) == 0 || len(chunk.Spans) > spansInChunk {
			return all, fmt.Errorf("a chunk of %d spans", len(chunk.Spans))
		}
		all = append(all, chunk.Spans...)
	}
}

// asJSON is a span in Jaeger's model as the HTTP API writes it, with its process.
func asJSON(s *model.Span) map[string]any {
	tags := func(list []model.KeyValue) []any {
		out := []any{}
		for _, kv := range list {
			typ, v := strings.ToLower(kv.VType.String()), kv.Value()
			switch x := v.(type) {
			case int64:
				if x > maxSafeInt || x < -maxSafeInt {
					v = fmt.Sprint(x)
				}
			case float64:
				if math.IsNaN(x) {
					typ, v = "string", "NaN"
				}
			}
			out = append(out, map[string]any{"key": kv.Key, "type": typ, "value": v})
		}
		return out
	}
	references, logs := []any{}, []any{}
	for _, r := range s.References {
		references = append(references, map[string]any{"refType": r.RefType.String(), "traceID": wide(r.TraceID), "spanID": r.SpanID.String()})
	}
	for _, l := range s.Logs {
		logs = append(logs, map[string]any{"timestamp": l.Timestamp.UnixMicro(), "fields": tags(l.Fields)})
	}
	out := map[string]any{
		"traceID": wide(s.TraceID), "spanID": s.SpanID.String(), "operationName": s.OperationName, "references": references,
		"startTime": s.StartTime.UnixMicro(), "duration": s.Duration.Microseconds(), "tags": tags(s.Tags), "logs": logs, "warnings": s.Warnings,
		"process": map[string]any{"serviceName": s.Process.ServiceName, "tags": tags(s.Process.Tags)},
	}
	if s.Flags != 0 {
		out["flags"] = uint32(s.Flags)
	}
	return out
}

func wide(id model.TraceID) string { return fmt.Sprintf("%016x%016x", id.High, id.Low) }

// normal is v after a trip through JSON.
func normal(t *testing.T, v any) (out any) {
	t.Helper()
	b, err := json.Marshal(v)
	if err == nil {
		err = json.Unmarshal(b, &out)
	}
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// TestGRPCSaysWhatHTTPSays reads traces with the client that is generated from Jaeger's
// schema. Every span must say what it says over HTTP.
func TestGRPCSaysWhatHTTPSays(t *testing.T) {
	q := both{&ft.Querier{Stored: ft.Traces()}, newEvaluated(t)}
	client := api_v2.NewQueryServiceClient(serveGRPC(t, q, frontend.Options{}, jaegerCodec))
	for _, tr := range ft.Traces() {
		for _, raw := range []bool{false, true} {
			var want struct {
				Data []struct {
					Spans     []map[string]any
					Processes map[string]any
				}
			}
			w := ft.Get(New(frontend.DefaultConfig(), q, frontend.Options{}), fmt.Sprintf("/api/traces/%s?raw=%t", tr.ID, raw))
			if err := json.Unmarshal(w.Body.Bytes(), &want); err != nil {
				t.Fatal(err)
			}
			got, err := received(client.GetTrace(t.Context(), &api_v2.GetTraceRequest{TraceID: modelTraceID([16]byte(tr.ID)), RawTraces: raw}))
			if err != nil || len(got) != len(want.Data[0].Spans) {
				t.Fatalf("%d spans, %v", len(got), err)
			}
			for i, w := range want.Data[0].Spans {
				w["process"] = want.Data[0].Processes[w["processID"].(string)]
				delete(w, "processID")
				if g := normal(t, asJSON(&got[i])); !reflect.DeepEqual(g, normal(t, w)) {
					t.Errorf("trace %s, raw %t:\ngRPC %v\nHTTP %v", tr.ID, raw, g, w)
				}
			}
		}
	}
}

func TestGRPCV2(t *testing.T) {
	held := &ft.Querier{Stored: ft.Traces()}
	client := api_v2.NewQueryServiceClient(serveGRPC(t, both{held, newEvaluated(t)}, frontend.Options{}, jaegerCodec))
	if got, err := client.GetServices(t.Context(), &api_v2.GetServicesRequest{}); err != nil || !slices.Contains(got.Services, "cartservice") {
		t.Errorf("services: %v, %v", got, err)
	}
	got, err := client.GetOperations(t.Context(), &api_v2.GetOperationsRequest{Service: "backend"})
	if err != nil || !slices.Equal(got.OperationNames, []string{"get", "query"}) || len(got.Operations) != 2 || got.Operations[1].SpanKind != "" {
		t.Errorf("operations: %v, %v", got, err)
	}
	at := time.Unix(0, int64(ft.Epoch)).UTC()
	calls, err := client.GetDependencies(t.Context(), &api_v2.GetDependenciesRequest{StartTime: at.Add(-time.Hour), EndTime: at.Add(time.Hour)})
	if err != nil || len(calls.Dependencies) != 2 || calls.Dependencies[0].Parent != "frontend" || calls.Dependencies[0].CallCount != 1 {
		t.Errorf("dependencies: %v, %v", calls, err)
	}
	// As Kiali asks.
	spans, err := received(client.FindTraces(t.Context(), &api_v2.FindTracesRequest{Query: &api_v2.TraceQueryParameters{
		ServiceName: "cartservice", StartTimeMin: at.Add(-time.Hour), StartTimeMax: at.Add(time.Millisecond), DurationMin: 4 * time.Millisecond,
		Tags: map[string]string{"host.name": "db-1"}, SearchDepth: 7,
	}}))
	if err != nil || len(spans) != 3 {
		t.Errorf("%d spans, %v", len(spans), err)
	}
	want := storage.Query{Service: "cartservice", Start: ft.Epoch - 3600e9, End: ft.Epoch + 1e6 + 1, MinDuration: 4 * time.Millisecond, Tags: []storage.Tag{{Key: "host.name", Value: "db-1"}}}
	if !reflect.DeepEqual(held.LastQuery, want) || held.LastLimit != 7 {
		t.Errorf("asked for %+v, limit %d", held.LastQuery, held.LastLimit)
	}

	for name, c := range map[string]struct {
		ask  func() error
		want codes.Code
	}{
		"no ID": {func() error { _, err := received(client.GetTrace(t.Context(), &api_v2.GetTraceRequest{})); return err }, codes.InvalidArgument},
		"no trace": {func() error {
			_, err := received(client.GetTrace(t.Context(), &api_v2.GetTraceRequest{TraceID: model.TraceID{Low: 1}}))
			return err
		}, codes.NotFound},
		"no query": {func() error {
			_, err := received(client.FindTraces(t.Context(), &api_v2.FindTracesRequest{}))
			return err
		}, codes.InvalidArgument},
		"no times": {func() error {
			_, err := client.GetDependencies(t.Context(), &api_v2.GetDependenciesRequest{})
			return err
		}, codes.InvalidArgument},
		"no service": {func() error { _, err := client.GetOperations(t.Context(), &api_v2.GetOperationsRequest{}); return err }, codes.InvalidArgument},
		"no archive": {func() error { _, err := client.ArchiveTrace(t.Context(), &api_v2.ArchiveTraceRequest{}); return err }, codes.Unimplemented},
		"wrong order": {func() error {
			_, err := received(client.FindTraces(t.Context(), &api_v2.FindTracesRequest{Query: &api_v2.TraceQueryParameters{StartTimeMin: at, StartTimeMax: at.Add(-1)}}))
			return err
		}, codes.InvalidArgument},
	} {
		if err := c.ask(); status.Code(err) != c.want {
			t.Errorf("%s: %v, want %s", name, err, c.want)
		}
	}
}

// TestGRPCOfTenants reads a trace as its tenant, as another tenant and without a tenant. It also checks
// that the metadata reports an incomplete result.
func TestGRPCOfTenants(t *testing.T) {
	q := both{&ft.Querier{Tenant: "a", Stored: ft.Traces(), Completeness: ft.Partial().Completeness}, newEvaluated(t)}
	conn := serveGRPC(t, q, frontend.Options{Multitenancy: true}, jaegerCodec)
	client := api_v2.NewQueryServiceClient(conn)
	for id, want := range map[string]codes.Code{"a": codes.OK, "b": codes.Internal, "": codes.Unauthenticated, "a/../b": codes.InvalidArgument} {
		ctx := t.Context()
		if id != "" {
			ctx = metadata.AppendToOutgoingContext(ctx, tenant.MetadataKey, id)
		}
		var md metadata.MD
		_, err := received(client.GetTrace(ctx, &api_v2.GetTraceRequest{TraceID: modelTraceID([16]byte(ft.ShopID))}, grpc.Header(&md)))
		if status.Code(err) != want {
			t.Errorf("tenant %q: %v, want %s", id, err, want)
		}
		if said := md.Get(frontend.CompletenessHeader); want == codes.OK && (len(said) != 1 || !strings.Contains(said[0], "failed=1")) {
			t.Errorf("completeness: %q", said)
		}
	}
}

func TestGRPCHealth(t *testing.T) {
	conn := serveGRPC(t, both{&ft.Querier{}, &ft.TraceQL{}}, frontend.Options{})
	for _, service := range []string{"", ServiceV2, ServiceV3, ServiceTraceReader, ServiceStorageCapabilities} {
		got, err := healthpb.NewHealthClient(conn).Check(t.Context(), &healthpb.HealthCheckRequest{Service: service})
		if err != nil || got.Status != healthpb.HealthCheckResponse_SERVING {
			t.Errorf("%q: %v, %v", service, got, err)
		}
	}
}

// TestGRPCParts reads a trace that exceeds the message size.
func TestGRPCParts(t *testing.T) {
	td := ptrace.NewTraces()
	trace.Decode(ft.Shop()).CopyTo(td)
	long := strings.Repeat("x", frontend.MaxMessage/4)
	for i, rs := range td.ResourceSpans().All() {
		for range 5 {
			s := rs.ScopeSpans().At(0).Spans().AppendEmpty()
			rs.ScopeSpans().At(0).Spans().At(0).CopyTo(s)
			s.SetSpanID([8]byte{byte(i + 1), byte(rs.ScopeSpans().At(0).Spans().Len())})
			s.Attributes().PutStr("long", long)
		}
	}
	b, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	if err != nil {
		t.Fatal(err)
	}
	whole, err := trace.Assemble(b)
	if err != nil {
		t.Fatal(err)
	}
	q := both{&ft.Querier{Stored: []*trace.Trace{whole}}, &ft.TraceQL{}}
	client := api_v2.NewQueryServiceClient(serveGRPC(t, q, frontend.Options{}, jaegerCodec, grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(frontend.MaxMessage+1000))))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if got, err := received(client.GetTrace(ctx, &api_v2.GetTraceRequest{TraceID: modelTraceID([16]byte(ft.ShopID))})); err != nil || len(got) != 13 {
		t.Errorf("%d spans, %v", len(got), err)
	}
}
