package main

import (
	"context"
	"math/rand/v2"
	"net/http"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	oteltrace "go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/noop"
	"google.golang.org/grpc"
	grpccodes "google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/clewtrace/clew/internal/mask"
)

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
