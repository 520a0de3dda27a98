package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	oteltrace "go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/noop"
	collectortrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/grpc"
	grpccodes "google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/internal/mask"
	"github.com/clewtrace/clew/storage/tenant"
)

// ownSpans is a context key that marks pushes of Clew's own spans. They are not traced, because each batch
// would then produce another.
type ownSpans struct{}

// selfUpload is an OTLP client that hands spans to the distributor of the same
// process.
type selfUpload struct {
	*process
	id tenant.ID
}

func (selfUpload) Start(context.Context) error { return nil }
func (selfUpload) Stop(context.Context) error  { return nil }

func (s selfUpload) UploadTraces(ctx context.Context, spans []*tracepb.ResourceSpans) error {
	b, err := proto.Marshal(&collectortrace.ExportTraceServiceRequest{ResourceSpans: spans})
	if err != nil {
		return fmt.Errorf("encode own spans: %w", err)
	}
	_, err = s.distributor.Push(context.WithValue(ctx, ownSpans{}, true), s.id, b)
	return err
}

// setUpSelfTracing sets up self-tracing.
func (p *process) setUpSelfTracing(ctx context.Context) error {
	c := &p.c.SelfTracing
	if !c.Enabled || !p.hasRole(ring.Distributor) && c.Endpoint == "" {
		p.tracing, p.stopTracing = noop.NewTracerProvider(), func(context.Context) {}
		return nil
	}
	id := tenant.Single
	if p.c.Multitenancy {
		id = tenant.ID(c.Tenant)
	}
	var to otlptrace.Client = selfUpload{p, id}
	if !p.hasRole(ring.Distributor) {
		secure := otlptracegrpc.WithInsecure()
		if t := p.clientTLS(); t != nil {
			secure = otlptracegrpc.WithTLSCredentials(credentials.NewTLS(t))
		}
		to = otlptracegrpc.NewClient(otlptracegrpc.WithEndpoint(c.Endpoint), secure, otlptracegrpc.WithHeaders(map[string]string{tenant.MetadataKey: string(id)}))
	}
	exp, err := otlptrace.New(ctx, to)
	if err != nil {
		return fmt.Errorf("self-tracing: %w", err)
	}
	tp := sdktrace.NewTracerProvider(
		sdktrace.WithBatcher(exp),
		sdktrace.WithResource(resource.NewSchemaless(
			attribute.String("service.name", "clew"), attribute.String("service.version", version))),
	)
	p.tracing, p.stopTracing = tp, func(ctx context.Context) {
		if !p.hasRole(ring.Distributor) { // the remote distributor may be gone, so wait only briefly
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, time.Second)
			defer cancel()
		}
		if err := tp.Shutdown(ctx); err != nil {
			p.component("selftracing").Warn("stop self-tracing", "err", err)
		}
	}
	return nil
}

// traceQueries gives every request of h a span.
func traceQueries(tp oteltrace.TracerProvider, api string, h http.Handler) http.Handler {
	tr := tp.Tracer("clew/" + api)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, span := tr.Start(r.Context(), r.Method+" "+api, oteltrace.WithSpanKind(oteltrace.SpanKindServer),
			oteltrace.WithAttributes(attribute.String("http.request.method", r.Method)))
		defer span.End()
		if span.IsRecording() {
			span.SetAttributes(attribute.String("url.path", mask.Text(r.URL.Path)))
		}
		rec := &statusRecorder{w, http.StatusOK}
		h.ServeHTTP(rec, r.WithContext(ctx))
		span.SetAttributes(attribute.Int("http.response.status_code", rec.code))
		if rec.code >= 500 {
			span.SetStatus(codes.Error, http.StatusText(rec.code))
		}
	})
}

// traceStreams gives every gRPC query a span.
func traceStreams(tp oteltrace.TracerProvider, api string) grpc.ServerOption {
	tr := tp.Tracer("clew/" + api)
	return grpc.ChainStreamInterceptor(func(srv any, s grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
		ctx, span := tr.Start(s.Context(), "POST "+api, oteltrace.WithSpanKind(oteltrace.SpanKindServer), oteltrace.WithAttributes(attribute.String("rpc.method", info.FullMethod)))
		defer span.End()
		err := next(srv, tracedStream{s, ctx})
		span.SetAttributes(attribute.String("rpc.response.status_code", status.Code(err).String()))
		if status.Code(err) == grpccodes.Internal {
			span.SetStatus(codes.Error, mask.Text(err.Error()))
		}
		return err
	})
}

// tracedStream is a stream whose context has a span.
type tracedStream struct {
	grpc.ServerStream
	ctx context.Context
}

func (s tracedStream) Context() context.Context { return s.ctx }

type statusRecorder struct {
	http.ResponseWriter
	code int
}

func (r *statusRecorder) WriteHeader(code int) {
	r.code = code
	r.ResponseWriter.WriteHeader(code)
}

// tracePushes returns a function that starts a span for a sample of the pushes, or nil if pushes are not
// traced.
func (p *process) tracePushes() func(context.Context) (context.Context, oteltrace.Span) {
	c := &p.c.SelfTracing
	if !c.Enabled || c.PushRatio == 0 {
		return nil
	}
	tracer := p.tracing.Tracer("clew/distributor")
	return func(ctx context.Context) (context.Context, oteltrace.Span) {
		if ctx.Value(ownSpans{}) != nil || rand.Float64() >= c.PushRatio {
			return ctx, noop.Span{}
		}
		return tracer.Start(ctx, "push")
	}
}
