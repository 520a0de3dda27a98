package otlpclients

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/gogo/protobuf/proto"
	"github.com/jaegertracing/jaeger-idl/model/v1"
	"github.com/jaegertracing/jaeger-idl/proto-gen/api_v2"
	"github.com/openzipkin/zipkin-go"
	zipkinproto "github.com/openzipkin/zipkin-go/proto/zipkin_proto3"
	"github.com/openzipkin/zipkin-go/reporter"
	zipkinhttp "github.com/openzipkin/zipkin-go/reporter/http"
	"github.com/uber/jaeger-client-go"
	"github.com/uber/jaeger-client-go/transport"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/clewtrace/clew/distributor"
	"github.com/clewtrace/clew/distributor/replicate"
	"github.com/clewtrace/clew/distributor/sampling"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// taken is a distributor and what it has been sent.
func taken(t *testing.T) (*distributor.Distributor, *pusher) {
	t.Helper()
	p := &pusher{refused: true, tenants: map[string]bool{}}
	d, err := distributor.New(distributor.DefaultConfig(), replicate.Alone(portion.Identity{Name: "i", Incarnation: uuid.New()}, p), distributor.Options{Multitenancy: true})
	if err != nil {
		t.Fatal(err)
	}
	return d, p
}

// names are services and spans, such as "shop: GET /cart", of the tenant acme.
func (p *pusher) names() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	var out []string
	if len(p.tenants) != 1 || !p.tenants["acme"] {
		return out
	}
	for _, td := range p.got {
		for _, rs := range td.ResourceSpans().All() {
			service, _ := rs.Resource().Attributes().Get("service.name")
			for _, ss := range rs.ScopeSpans().All() {
				for _, s := range ss.Spans().All() {
					out = append(out, service.AsString()+": "+s.Name())
				}
			}
		}
	}
	slices.Sort(out)
	return out
}

func (p *pusher) wait(t *testing.T, want ...string) {
	t.Helper()
	testwait.NoError(t, "all spans have come", func() error {
		if got := p.names(); !slices.Equal(got, want) {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})
}

// TestZipkinReporter traces with Zipkin's own library for Go.
func TestZipkinReporter(t *testing.T) {
	for name, format := range map[string]reporter.SpanSerializer{"JSON": reporter.JSONSerializer{}, "protobuf": zipkinproto.SpanSerializer{}} {
		for _, short := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, short IDs %t", name, short), func(t *testing.T) {
				d, got := taken(t)
				s := httptest.NewServer(d.NewZipkinHandler())
				defer s.Close()
				r := zipkinhttp.NewReporter(s.URL+"/api/v2/spans", zipkinhttp.Serializer(format), zipkinhttp.RequestCallback(func(r *http.Request) { r.Header.Set("X-Scope-OrgID", "acme") }))
				at, err := zipkin.NewEndpoint("shop", "10.0.0.1:80")
				if err != nil {
					t.Fatal(err)
				}
				tracer, err := zipkin.NewTracer(r, zipkin.WithLocalEndpoint(at), zipkin.WithTraceID128Bit(!short))
				if err != nil {
					t.Fatal(err)
				}
				root := tracer.StartSpan("get /cart")
				zipkin.TagHTTPStatusCode.Set(root, "200")
				child := tracer.StartSpan("query", zipkin.Parent(root.Context()))
				child.Annotate(time.Now(), "a|b|c")
				child.Finish()
				root.Finish()
				if err := r.Close(); err != nil { // sends what is left
					t.Fatal(err)
				}
				got.wait(t, "shop: get /cart", "shop: query")
			})
		}
	}
}

// TestJaegerClient traces with Jaeger's own client for Go: over HTTP, in UDP packets, and
// with the samplers that Clew tells it.
func TestJaegerClient(t *testing.T) {
	d, got := taken(t)
	web := httptest.NewServer(d.NewJaegerHandler())
	defer web.Close()
	conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error)
	go func() { done <- d.NewJaegerCompactUDP(conn, "acme").Serve() }()
	defer func() {
		conn.Close()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}()
	file := filepath.Join(t.TempDir(), "strategies.json")
	if err := os.WriteFile(file, []byte(`{"default_strategy": {"type": "probabilistic", "param": 1, "operation_strategies": [{"operation": "health", "type": "probabilistic", "param": 0}]}}`), 0o600); err != nil {
		t.Fatal(err)
	}
	advice, err := sampling.New(file, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	told := httptest.NewServer(advice.Handler())
	defer told.Close()

	packets, err := jaeger.NewUDPTransport(conn.LocalAddr().String(), 0)
	if err != nil {
		t.Fatal(err)
	}
	for service, to := range map[string]jaeger.Transport{
		"over HTTP": transport.NewHTTPTransport(web.URL+"/api/traces?format=jaeger.thrift", transport.HTTPHeaders(map[string]string{"X-Scope-OrgID": "acme"})),
		"over UDP":  packets,
	} {
		sampler := jaeger.NewRemotelyControlledSampler(service, jaeger.SamplerOptions.SamplingServerURL(told.URL+"/sampling"), jaeger.SamplerOptions.SamplingRefreshInterval(time.Hour),
			jaeger.SamplerOptions.InitialSampler(jaeger.NewConstSampler(false)), jaeger.SamplerOptions.MaxOperations(10))
		sampler.UpdateSampler()
		tracer, closer := jaeger.NewTracer(service, sampler, jaeger.NewRemoteReporter(to))
		for _, name := range []string{"GET /cart", "health", "health", "health"} {
			tracer.StartSpan(name).SetTag("http.status_code", 200).Finish()
		}
		if err := closer.Close(); err != nil {
			t.Error(err)
		}
	}
	// Of each operation the client sends one trace at least, whatever it is told.
	got.wait(t, "over HTTP: GET /cart", "over HTTP: health", "over UDP: GET /cart", "over UDP: health")
}

// gogo is the codec that Jaeger's messages need, as its clients have it.
type gogo struct{}

func (gogo) Name() string                       { return "proto" }
func (gogo) Marshal(v any) ([]byte, error)      { return proto.Marshal(v.(proto.Message)) }
func (gogo) Unmarshal(data []byte, v any) error { return proto.Unmarshal(data, v.(proto.Message)) }

// TestJaegerGRPC calls the services of Jaeger's collector by the code that is generated for
// them.
func TestJaegerGRPC(t *testing.T) {
	d, got := taken(t)
	advice, err := sampling.New("", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := grpc.NewServer(d.GRPCOptions()...)
	d.RegisterJaeger(s)
	advice.Register(s)
	go s.Serve(l)
	defer s.Stop()
	conn, err := grpc.NewClient(l.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDefaultCallOptions(grpc.ForceCodec(gogo{})))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ctx := metadata.AppendToOutgoingContext(t.Context(), "x-scope-orgid", "acme")
	batch := model.Batch{Process: model.NewProcess("shop", nil), Spans: []*model.Span{{TraceID: model.TraceID{Low: 1}, SpanID: 2, OperationName: "GET /cart", StartTime: time.Now()}}}
	if _, err := api_v2.NewCollectorServiceClient(conn).PostSpans(ctx, &api_v2.PostSpansRequest{Batch: batch}); err != nil {
		t.Error(err)
	}
	got.wait(t, "shop: GET /cart")
	told, err := api_v2.NewSamplingManagerClient(conn).GetSamplingStrategy(context.Background(), &api_v2.SamplingStrategyParameters{ServiceName: "shop"})
	if err != nil || !strings.Contains(told.String(), "samplingRate:1") {
		t.Errorf("%v, %v", told, err)
	}
}
