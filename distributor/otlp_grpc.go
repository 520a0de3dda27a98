package distributor

import (
	"context"
	"strconv"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

const serviceName = "opentelemetry.proto.collector.trace.v1.TraceService"

// Authorize is called before any part of a request body is read. The tenant is taken from the metadata of
// the returned context. Its errors carry a gRPC status.
type Authorize func(context.Context) (context.Context, error)

// RegisterOTLP registers the OTLP services for traces and logs with s, which must have been created with GRPCOptions.
// authorize may be nil.
func (d *Distributor) RegisterOTLP(s *grpc.Server, authorize Authorize) {
	d.register(s, &method{
		receiver: "otlp_grpc", service: serviceName, name: "Export", file: "opentelemetry/proto/collector/trace/v1/trace_service.proto",
		signal: spansSignal, authorize: authorize, answer: func(out *Outcome) any { return out.response() },
	})
	d.register(s, &method{
		receiver: "otlp_grpc_logs", service: logsServiceName, name: "Export", file: "opentelemetry/proto/collector/logs/v1/logs_service.proto",
		signal: logsSignal, authorize: authorize, answer: func(out *Outcome) any { return logsResponse(out) },
	})
}

// method is a gRPC method that receives spans.
type method struct {
	receiver            string // label value in metrics
	service, name, file string
	signal              *signal
	authorize           Authorize   // may be nil
	translate           translation // nil if the method receives OTLP
	noPartialSuccess    bool        // its responses cannot report dropped spans
	answer              func(*Outcome) any
}

// register adds a service with one method to s.
func (d *Distributor) register(s *grpc.Server, m *method) {
	s.RegisterService(&grpc.ServiceDesc{
		ServiceName: m.service,
		HandlerType: (*any)(nil),
		Methods: []grpc.MethodDesc{{MethodName: m.name, Handler: func(_ any, ctx context.Context, decode func(any) error, i grpc.UnaryServerInterceptor) (any, error) {
			return d.handle(ctx, m, decode, i)
		}}},
		Metadata: m.file,
	}, d)
}

// handle serves one request. It authorizes the request and reserves memory before reading it. The
// remaining steps are in push.go.
func (d *Distributor) handle(ctx context.Context, m *method, decode func(any) error, interceptor grpc.UnaryServerInterceptor) (resp any, err error) {
	began := time.Now()
	defer func() {
		if p := recover(); p != nil {
			d.logPanic(m.receiver, p)
			err = status.Error(codes.Internal, "internal error: see the log of the server")
		}
		d.m.answered(m.receiver, status.Code(err).String(), time.Since(began))
	}()
	if m.authorize != nil {
		if ctx, err = m.authorize(ctx); err != nil {
			return nil, err
		}
	}
	id, err := d.tenantOfGRPC(ctx)
	if err != nil {
		return nil, err
	}
	id = m.signal.storedIn(id)
	mem, err := d.reserveMemory(ctx, id, d.expectedSize(id))
	if err != nil {
		return nil, toStatus(err).Err()
	}
	defer mem.release()
	req := new(rawRequest)
	if err := mem.readWithin(endCall(ctx), func() error { return decode(req) }); err != nil {
		return nil, err
	}
	handler := func(ctx context.Context, _ any) (any, error) {
		in, err := d.translate(ctx, id, req.data, m.translate, mem)
		if err != nil {
			return nil, toStatus(err).Err()
		}
		out, err := d.push(ctx, id, in, mem)
		if err == nil && m.noPartialSuccess {
			err = out.allDropped()
		}
		if err != nil {
			return nil, toStatus(err).Err()
		}
		d.reportTranslation(id, &in, &out)
		if text := out.Message(); text != "" && m.noPartialSuccess {
			_ = grpc.SetTrailer(ctx, metadata.Pairs("warning", strconv.QuoteToASCII(text))) // the client may be gone
		}
		return m.answer(&out), nil
	}
	if interceptor == nil {
		resp, err = handler(ctx, req)
	} else {
		resp, err = interceptor(ctx, req, &grpc.UnaryServerInfo{Server: d, FullMethod: "/" + m.service + "/" + m.name}, handler)
	}
	req.free() // deliberately skipped after a panic
	return resp, err
}
