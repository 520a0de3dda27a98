package gateway

import (
	"context"
	"errors"
	"net/http"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/clewtrace/clew/gateway/access"
	"github.com/clewtrace/clew/gateway/authz"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// AuthorizeExport authorizes a gRPC push to a distributor in the same process. The distributor reads the
// tenant from the metadata of the returned context. Errors carry a gRPC status.
func (g *Gateway) AuthorizeExport(ctx context.Context) (context.Context, error) {
	md, _ := metadata.FromIncomingContext(ctx)
	method := exportMethod
	if called, _ := grpc.Method(ctx); called == exportLogsMethod {
		method = called
	}
	p, err := g.authorizePush(ctx, method, md)
	if err != nil {
		return nil, err
	}
	return metadata.NewIncomingContext(ctx, metadata.Pairs(tenant.MetadataKey, string(p.Tenant.ID))), nil
}

// AuthorizeRelayedExport authorizes a gRPC push to a distributor in another process. It implements
// relay.Options.Authorize. None of the client's metadata is forwarded: distributors need none, and gRPC refuses to
// send some values that it accepts, such as those outside ASCII.
func (g *Gateway) AuthorizeRelayedExport(ctx context.Context, method string, md metadata.MD) (metadata.MD, error) {
	if method != exportMethod && method != exportLogsMethod {
		return nil, status.Errorf(codes.Unimplemented, "this port only accepts spans and their log records: %s, %s", exportMethod, exportLogsMethod)
	}
	p, err := g.authorizePush(ctx, method, md)
	if err != nil {
		return nil, err
	}
	h := http.Header{}
	setIdentityHeaders(h, p)
	identity := metadata.MD{}
	for name, v := range h {
		identity.Set(name, v...)
	}
	return identity, nil
}

// authorizePush decides on a push by its metadata and the client's certificates. Errors have a status.
func (g *Gateway) authorizePush(ctx context.Context, method string, md metadata.MD) (*access.Grant, error) {
	names := g.grpcTenants(md.Get, authz.Write)
	if len(names) != 1 {
		return nil, status.Error(codes.InvalidArgument, tenant.MetadataKey+": must name exactly one tenant")
	}
	a := access.Request{Tenant: names[0], Route: "otlp_grpc", Permission: authz.Write, Path: method}
	a.Credentials.Header = http.Header{}
	for _, name := range []string{"authorization", "x-forwarded-access-token"} {
		if v := md.Get(name); len(v) > 0 {
			a.Credentials.Header.Set(name, v[0])
		}
	}
	if client, ok := peer.FromContext(ctx); ok {
		if t, ok := client.AuthInfo.(credentials.TLSInfo); ok {
			a.Credentials.Certificates = t.State.PeerCertificates
		}
	}
	p, err := g.access.Authorize(ctx, &a)
	if err != nil {
		return nil, statusOf(err)
	}
	return p, nil
}

const (
	exportMethod     = "/opentelemetry.proto.collector.trace.v1.TraceService/Export"
	exportLogsMethod = "/opentelemetry.proto.collector.logs.v1.LogsService/Export"
)

// statusOf returns the gRPC status of a refusal. Exporters retry if it has a RetryInfo.
func statusOf(err error) error {
	var refusal *access.Refusal
	if !errors.As(err, &refusal) {
		return status.Error(codes.Internal, "internal error: see the log of the server")
	}
	code := grpcCode(refusal.Code)
	switch {
	case refusal.Reason == reasons.GatewayTenant:
		code = codes.InvalidArgument
	case refusal.Code == http.StatusTooManyRequests:
		code = codes.Unavailable // as OTLP demands; some exporters drop spans on RESOURCE_EXHAUSTED
	}
	st := status.New(code, refusal.Msg)
	if refusal.RetryAfter > 0 {
		if with, err := st.WithDetails(&errdetails.RetryInfo{RetryDelay: durationpb.New(time.Duration(refusal.RetryAfter) * time.Second)}); err == nil {
			st = with
		}
	}
	return st.Err()
}
