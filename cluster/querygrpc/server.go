package querygrpc

import (
	"context"
	"fmt"
	"log/slog"
	"runtime/debug"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/clewtrace/clew/engine/wire"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// tenantKey is the metadata key for the tenant of a request.
const tenantKey = "clew-tenant"

// readerKey is the metadata key for the namespaces that a namespace-restricted user sees unredacted.
const readerKey = "clew-namespaces-bin"

// manifestAgeKey is the metadata for blocklist.WithMaxAge. Older queriers ignore it.
const manifestAgeKey = "clew-manifest-age"

// Register serves q on a gRPC server. Any client that can reach the server can read the spans of all
// tenants. Responses are charged to budget, which may be nil, until they are sent.
func Register(s grpc.ServiceRegistrar, q Querier, budget *memory.Budget, log *slog.Logger) {
	for _, as := range []string{service, limitedService} {
		d := &grpc.ServiceDesc{ServiceName: as, HandlerType: (*any)(nil)}
		for name, serve := range methods {
			handler := func(_ any, stream grpc.ServerStream) error {
				ctx, err := readerOf(stream.Context(), as == limitedService)
				if err == nil {
					ctx, err = receiveTask(ctx)
				}
				if err != nil {
					return err
				}
				ctx, leave := budget.Request(withManifestAge(ctx))
				defer leave()
				return handle(ctx, stream, name, q, serve, log)
			}
			for _, method := range []string{name, name + shardSuffix} {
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

// serve handles a request. It may call interim to send results before the final one.
type serve func(ctx context.Context, q Querier, id tenant.ID, req []byte, interim func(any)) (any, error)

// methods maps the name of each Querier method to its handler.
var methods = map[string]serve{
	"Traces": func(ctx context.Context, q Querier, id tenant.ID, b []byte, _ func(any)) (any, error) {
		var r lookup
		if err := wire.Decoding.Unmarshal(b, &r); err != nil {
			return nil, err
		}
		found, c, err := q.Traces(ctx, id, r.IDs, r.Within)
		return tracesAnswer{found, c}, err
	},
	"Search": func(ctx context.Context, q Querier, id tenant.ID, b []byte, _ func(any)) (any, error) {
		var r jaegerSearch
		if err := wire.Decoding.Unmarshal(b, &r); err != nil {
			return nil, err
		}
		found, c, err := q.Search(ctx, id, &r.Query, r.Limit)
		return answer[storage.Summary]{found, c}, err
	},
	"Services": func(ctx context.Context, q Querier, id tenant.ID, _ []byte, _ func(any)) (any, error) {
		found, c, err := q.Services(ctx, id)
		return answer[string]{found, c}, err
	},
	"Operations": func(ctx context.Context, q Querier, id tenant.ID, b []byte, _ func(any)) (any, error) {
		var service string
		if err := wire.Decoding.Unmarshal(b, &service); err != nil {
			return nil, err
		}
		found, c, err := q.Operations(ctx, id, service)
		return answer[storage.Operation]{found, c}, err
	},
	"Rows": func(ctx context.Context, q Querier, id tenant.ID, b []byte, _ func(any)) (any, error) {
		var r storage.TimeRange
		if err := wire.Decoding.Unmarshal(b, &r); err != nil {
			return nil, err
		}
		return q.Rows(ctx, id, r)
	},
	"CountErrors": serveErrors,
	"Minutes":     serveMinutes,
	"Rollups": func(ctx context.Context, q Querier, id tenant.ID, b []byte, _ func(any)) (any, error) {
		var r rollups.Request
		if err := wire.Decoding.Unmarshal(b, &r); err != nil {
			return nil, err
		}
		return q.Rollups(ctx, id, &r)
	},
	"SearchTraceQL": func(ctx context.Context, q Querier, id tenant.ID, b []byte, interim func(any)) (any, error) {
		r, err := read[traceql.SearchRequest](b)
		if err != nil {
			return nil, err
		}
		if r.Request.Query, err = parse(r.Text); err != nil {
			return nil, err
		}
		if r.Progress {
			r.Request.Progress = func(a *traceql.SearchAnswer) { interim(a) }
		}
		return q.SearchTraceQL(ctx, id, &r.Request)
	},
	"CountMetrics": countMetrics(false),
	// A query with the hint extrapolate=true has its own method, because earlier releases ignore the hint.
	"CountWeightedMetrics": countMetrics(true),
	"TagNames": func(ctx context.Context, q Querier, id tenant.ID, b []byte, interim func(any)) (any, error) {
		r, err := read[traceql.TagNamesRequest](b)
		if err != nil {
			return nil, err
		}
		if r.Request.Filter, err = parseFilter(r.Text); err != nil {
			return nil, err
		}
		if r.Progress {
			r.Request.Progress = func(a *traceql.TagNamesAnswer) { interim(a) }
		}
		return q.TagNames(ctx, id, &r.Request)
	},
	"TagValues": func(ctx context.Context, q Querier, id tenant.ID, b []byte, interim func(any)) (any, error) {
		r, err := read[traceql.TagValuesRequest](b)
		if err != nil {
			return nil, err
		}
		if r.Request.Field == nil || !r.Request.Field.Known() {
			return nil, errField
		}
		if r.Request.Filter, err = parseFilter(r.Text); err != nil {
			return nil, err
		}
		if r.Progress {
			r.Request.Progress = func(a *traceql.TagValuesAnswer) { interim(a) }
		}
		return q.TagValues(ctx, id, &r.Request)
	},
}

// errOldFrontend refuses the hint extrapolate=true from a frontend that cannot merge weighted counts.
var errOldFrontend = &traceql.RequestError{Field: "q", Reason: "with(extrapolate=true) is not supported by a frontend that runs an earlier release: upgrade the frontends"}

// countMetrics returns the handler of Querier.CountMetrics. weights says whether its callers can merge
// weighted counts.
func countMetrics(weights bool) serve {
	return func(ctx context.Context, q Querier, id tenant.ID, b []byte, interim func(any)) (any, error) {
		r, err := read[traceql.MetricsRequest](b)
		if err != nil {
			return nil, err
		}
		if r.Request.Query, err = parse(r.Text); err != nil {
			return nil, err
		}
		if !weights && r.Request.Query.Extrapolates() {
			return nil, errOldFrontend
		}
		var progress func(*wire.MetricsCount)
		if r.Progress {
			progress = func(a *wire.MetricsCount) { interim(a) }
		}
		return q.CountMetrics(ctx, id, &r.Request, progress)
	}
}

func read[R any](b []byte) (out traceqlRequest[R], err error) {
	err = wire.Decoding.Unmarshal(b, &out)
	return out, err
}

// handle serves one call. It reports query errors inside the stream, because a gRPC error means that the
// querier did not answer.
func handle(ctx context.Context, stream grpc.ServerStream, name string, q Querier, serve serve, log *slog.Logger) (err error) {
	values := metadata.ValueFromIncomingContext(ctx, tenantKey)
	if len(values) != 1 {
		return status.Error(codes.InvalidArgument, "one tenant is needed in "+tenantKey)
	}
	id, err := tenant.ParseMany(values[0])
	if err != nil {
		return status.Error(codes.InvalidArgument, err.Error())
	}
	var req message
	if err := stream.RecvMsg(&req); err != nil {
		return err
	}
	defer func() {
		if p := recover(); p != nil {
			log.Error("bug: query from a frontend", "method", name, "tenant", id, "panic", p, "stack", string(debug.Stack()))
			err = sendAs(stream, kindFailed, failure{Text: fmt.Sprintf("bug: %v: see the log of the querier", p)})
		}
	}()
	out, err := serve(ctx, q, id, req, func(a any) { _ = sendAs(stream, kindInterim, a) }) // if the client is gone, ctx ends
	if ctx.Err() != nil {
		return status.FromContextError(ctx.Err()).Err()
	}
	if err != nil {
		return sendAs(stream, kindFailed, failureOf(err))
	}
	if err := sendReport(ctx, stream); err != nil {
		return err
	}
	if traces, ok := out.(tracesAnswer); ok {
		return traces.send(stream)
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
