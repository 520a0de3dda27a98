package main

import (
	"context"
	"fmt"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace/noop"
	collectortrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/internal/cluster/ring"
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
		// The timeout also limits how long data may stay unacknowledged. Servers allow no more frequent pings by default.
		giveUp := otlptracegrpc.WithDialOption(grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 5 * time.Minute, Timeout: 15 * time.Second}))
		to = otlptracegrpc.NewClient(otlptracegrpc.WithEndpoint(c.Endpoint), secure, giveUp, otlptracegrpc.WithHeaders(map[string]string{tenant.MetadataKey: string(id)}))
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
