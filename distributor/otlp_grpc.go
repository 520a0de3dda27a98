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

// Authorize is asked before anything is read of a request. The tenant is looked for in the
// metadata of the context that it returns. Its errors have a status.
type Authorize func(context.Context) (context.Context, error)

// RegisterOTLP adds the OTLP trace service to s, which must have been made
// with GRPCOptions. authorize may be nil.
func (d *Distributor) RegisterOTLP(s *grpc.Server, authorize Authorize) {
	d.register(s, &method{
		receiver: "otlp_grpc", service: serviceName, name: "Export", file: "opentelemetry/proto/collector/trace/v1/trace_service.proto",
		authorize: authorize, answer: func(out *Outcome) any { return out.response() },
	})
}

// method is a method of gRPC that takes spans.
type method struct {
	receiver            string // in metrics
	service, name, file string
	authorize           Authorize   // may be nil
	translate           translation // nil: it takes OTLP
	noPartialSuccess    bool        // its answers cannot say that some spans were dropped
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

// handle takes a request: it is authorized, and memory is reserved for it, before it is read.
// push.go has the steps that follow.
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
	mem, err := d.reserveMemory(ctx, id, d.expectedSize())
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
	req.free() // not after a panic
	return resp, err
}
