package main

import (
	"net/http"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// openJaegerStorage opens the port on which a Jaeger both reads and writes. queries serves Jaeger's gRPC
// services. This is a port of its own because the query ports must stay read-only: operators expose them to
// users who may not write.
func (p *process) openJaegerStorage(queries http.Handler) error {
	port := p.c.Ports.JaegerStorage
	if port < 0 {
		return nil
	}
	return p.openHTTP("Jaeger remote storage, gRPC", "ports.jaeger_storage", port, withOTLP(queries, p.local.OTLPGRPC))
}

// withOTLP routes OTLP calls to writes, and other calls to queries. writes is nil in a process without a
// distributor.
func withOTLP(queries, writes http.Handler) http.Handler {
	if writes == nil {
		writes = grpc.NewServer(grpc.UnknownServiceHandler(func(any, grpc.ServerStream) error {
			return status.Error(codes.Unimplemented, "this process has no distributor: set Jaeger's writer.endpoint to the OTLP gRPC port of the distributors")
		}))
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/opentelemetry.proto.collector.trace.v1.TraceService/") {
			writes.ServeHTTP(w, r)
		} else {
			queries.ServeHTTP(w, r)
		}
	})
}
