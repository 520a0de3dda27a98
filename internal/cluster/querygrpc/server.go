package querygrpc

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
	"github.com/clewtrace/clew/storage/trace"
)

// tenantKey is the metadata key for the tenant of a request.
const tenantKey = "clew-tenant"

// readerKey is the metadata key for the namespaces that a namespace-restricted user sees unredacted.
const readerKey = "clew-namespaces-bin"

// manifestAgeKey is the metadata for blocklist.WithMaxAge.
const manifestAgeKey = "clew-manifest-age"

// Register serves all kinds of queries from q on a gRPC server. Any client that can reach the server can read
// the spans of all tenants. Responses are charged to budget, which may be nil, until they are sent.
func Register(s grpc.ServiceRegistrar, q Querier, budget *memory.Budget, log *slog.Logger) {
	for _, as := range []string{service, limitedService} {
		d := &grpc.ServiceDesc{ServiceName: as, HandlerType: (*any)(nil)}
		for name, kind := range servedKinds() {
			handler := func(_ any, stream grpc.ServerStream) error {
				ctx, err := readerOf(stream.Context(), as == limitedService)
				if err == nil {
					ctx, err = receiveTask(ctx, stream)
				}
				if err != nil {
					return err
				}
				ctx, leave := budget.Request(withManifestAge(ctx))
				defer leave()
				return handle(ctx, stream, kind, call.To(q), log)
			}
			for _, method := range []string{name, name + shardSuffix, name + ledSuffix} {
				d.Streams = append(d.Streams, grpc.StreamDesc{StreamName: method, ServerStreams: true, Handler: handler})
			}
		}
		s.RegisterService(d, nil)
	}
}

// readerOf adds the request's namespace restriction, if it has one, to ctx.
func readerOf(ctx context.Context, limited bool) (context.Context, error) {
	values := metadata.ValueFromIncomingContext(ctx, readerKey)
	switch {
	case limited && len(values) == 1:
		return redact.NewContext(ctx, redact.Parse(values[0])), nil
	case limited || len(values) > 0:
		return nil, status.Error(codes.InvalidArgument, "one list of namespaces is needed in "+readerKey+", and only for limited readers")
	}
	return ctx, nil
}

func withManifestAge(ctx context.Context) context.Context {
	for _, value := range metadata.ValueFromIncomingContext(ctx, manifestAgeKey) {
		if age, err := time.ParseDuration(value); err == nil {
			return blocklist.WithMaxAge(ctx, age)
		}
	}
	return ctx
}

var errField = errors.New("a frontend asks for a field that this querier does not know: upgrade the queriers")

// serve decodes a request and runs it. c has no request yet, and its Progress is used if the client wants that.
func serve(ctx context.Context, q call.Runner, c call.Call, encoded []byte) (any, error) {
	req, progress, err := decodeRequest(c.Kind, encoded)
	if err != nil {
		return nil, err
	}
	c.Request = req
	if !progress {
		c.Progress = nil
	}
	if r, ok := req.(*traceql.TagValuesRequest); ok && (r.Field == nil || !r.Field.Known()) {
		return nil, errField
	}
	return q.Run(ctx, c)
}

// handle serves one call. It reports query errors inside the stream, because a gRPC error means that the
// querier did not answer.
func handle(ctx context.Context, stream grpc.ServerStream, kind call.AnyKind, q call.Runner, log *slog.Logger) (err error) {
	values := metadata.ValueFromIncomingContext(ctx, tenantKey)
	if len(values) != 1 {
		return status.Error(codes.InvalidArgument, "one tenant is needed in "+tenantKey)
	}
	id, err := tenant.ParseManyStored(values[0])
	if err != nil {
		return status.Error(codes.InvalidArgument, err.Error())
	}
	var req message
	if err := stream.RecvMsg(&req); err != nil {
		return err
	}
	defer func() {
		if p := recover(); p != nil {
			log.Error("bug: query from a frontend", "method", kind.Method(), "tenant", id, "panic", p, "stack", string(debug.Stack()))
			err = sendAs(stream, kindFailed, failure{Text: fmt.Sprintf("bug: %v: see the log of the querier", p)})
		}
	}()
	interim := func(a any) { _ = sendAs(stream, kindInterim, a) } // if the client is gone, ctx ends
	out, err := serve(ctx, q, call.Call{Kind: kind, Tenant: id, Progress: interim}, req)
	if ctx.Err() != nil {
		return status.FromContextError(ctx.Err()).Err()
	}
	if err != nil {
		return sendAs(stream, kindFailed, failureOf(err))
	}
	if err := sendReport(ctx, stream); err != nil {
		return err
	}
	if traces, ok := out.(*call.List[*trace.Trace]); ok {
		return sendTraces(stream, traces)
	}
	b, err := wire.Encoding.Marshal(out)
	if err == nil {
		err = memory.Of(ctx).Keep(int64(cap(b)))
	}
	if err != nil {
		return sendAs(stream, kindFailed, failureOf(err))
	}
	return send(stream, kindLast, b)
}

func sendAs(s grpc.ServerStream, kind byte, v any) error {
	b, err := wire.Encoding.Marshal(v)
	if err != nil {
		return err
	}
	return send(s, kind, b)
}
