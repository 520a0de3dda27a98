package main

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"go.opentelemetry.io/otel/attribute"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
)

func TestOwnSpansAreMasked(t *testing.T) {
	recorded := tracetest.NewSpanRecorder()
	tp := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(recorded))
	t.Cleanup(func() { _ = tp.Shutdown(context.Background()) })

	request := httptest.NewRequest(http.MethodGet, "/api/services/ann@example.com/operations?token=hush", nil)
	traceQueries(tp, "jaeger", http.NotFoundHandler()).ServeHTTP(httptest.NewRecorder(), request)
	want := attribute.String("url.path", "/api/services/<hidden>/operations")
	if got := recorded.Ended()[0].Attributes(); !slices.Contains(got, want) {
		t.Errorf("the span of a query has %v, want %v", got, want)
	}

	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	streams := grpc.NewServer(traceStreams(tp, "tempo_grpc"), grpc.UnknownServiceHandler(func(any, grpc.ServerStream) error {
		return status.Error(codes.Internal, "read https://bucket.example/a?sig=hush")
	}))
	go func() { _ = streams.Serve(l) }()
	defer streams.Stop()
	conn, err := grpc.NewClient(l.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if err := conn.Invoke(t.Context(), "/tempo/Search", &emptypb.Empty{}, &emptypb.Empty{}); status.Code(err) != codes.Internal {
		t.Fatal(err)
	}
	if got := recorded.Ended()[1].Status().Description; got != "rpc error: code = Internal desc = read https://bucket.example/a?sig=<hidden>" {
		t.Errorf("the span of a failed stream says %q", got)
	}
}
