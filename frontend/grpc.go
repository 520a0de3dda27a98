package frontend

import (
	"context"
	"net/http"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/proto" // the codec that ours stands in for
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/grpctenant"
)

const (
	// MaxMessage is the target size of a gRPC message. Clients accept 4 MiB by default, and some proxies
	// less. Requests may be larger only if Config.MaxURLBytes is.
	MaxMessage = 1 << 20
	// maxStreams limits the concurrent queries on one connection.
	maxStreams = 128
)

// NewGRPCServer returns a server for the services of an API. Their messages may be []byte, see Codec.
func NewGRPCServer(c Config, o ...grpc.ServerOption) *grpc.Server {
	return grpc.NewServer(append([]grpc.ServerOption{
		grpc.ForceServerCodecV2(Codec{encoding.GetCodecV2(proto.Name)}),
		grpc.MaxRecvMsgSize(c.maxGRPCRequest()), grpc.MaxHeaderListSize(64 << 10), grpc.MaxConcurrentStreams(maxStreams),
		grpc.ChainStreamInterceptor(endStalled(c.sendTimeout())),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: time.Minute, Timeout: 20 * time.Second}),
	}, o...)...)
}

// CallGRPC is like Call for a gRPC request. It takes the Caller from the metadata, and returns a gRPC
// status error.
func (f *Frontend) CallGRPC(ctx context.Context, api, route, parameters string, h func(context.Context) error) error {
	md, _ := metadata.FromIncomingContext(ctx)
	who := Caller{Namespaces: md.Get(tenant.NamespacesHeader)}
	if orgs := grpctenant.Names(md.Get); len(orgs) > 0 {
		who.Org = orgs[0]
	}
	code, msg := f.Call(ctx, api, route, who, parameters, h)
	if code == http.StatusOK {
		return nil
	}
	return status.Error(grpcCode(code), msg)
}

// grpcHeaderSetter returns a function that adds response metadata to the gRPC call of ctx.
func grpcHeaderSetter(ctx context.Context) func(name, value string) {
	return func(name, value string) {
		_ = grpc.SetHeader(ctx, metadata.Pairs(name, value)) // fails after the first message, when headers can no longer be sent
	}
}

// grpcCode maps an HTTP status to a gRPC code.
func grpcCode(code int) codes.Code {
	switch code {
	case 401:
		return codes.Unauthenticated
	case 403:
		return codes.PermissionDenied
	case 404:
		return codes.NotFound
	case 429:
		return codes.ResourceExhausted
	case 499:
		return codes.Canceled
	case 501:
		return codes.Unimplemented
	}
	if code >= 500 {
		return codes.Internal
	}
	return codes.InvalidArgument
}

// Codec passes []byte through as already encoded messages, and uses Fallback for other types.
type Codec struct{ Fallback encoding.CodecV2 }

// Name implements encoding.CodecV2.
func (Codec) Name() string { return proto.Name }

// Marshal implements encoding.CodecV2.
func (c Codec) Marshal(v any) (mem.BufferSlice, error) {
	if b, ok := v.([]byte); ok {
		return mem.BufferSlice{mem.SliceBuffer(b)}, nil
	}
	return c.Fallback.Marshal(v)
}

// Unmarshal implements encoding.CodecV2.
func (c Codec) Unmarshal(data mem.BufferSlice, v any) error {
	if b, ok := v.(*[]byte); ok {
		*b = data.Materialize()
		return nil
	}
	return c.Fallback.Unmarshal(data, v)
}
