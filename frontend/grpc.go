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
)

const (
	// MaxMessage is how long a message over gRPC should be: clients take 4 MiB by default,
	// and some proxies less. Queries may be longer only where Config.MaxURLBytes is.
	MaxMessage = 1 << 20
	// maxStreams bounds the queries of one connection.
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

// CallGRPC is Call for a query over gRPC, with the Caller of its metadata. The error has a status.
func (f *Frontend) CallGRPC(ctx context.Context, api, route, parameters string, h func(context.Context) error) error {
	md, _ := metadata.FromIncomingContext(ctx)
	who := Caller{Namespaces: md.Get(tenant.NamespacesHeader)}
	if orgs := md.Get(tenant.MetadataKey); len(orgs) > 0 {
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
		_ = grpc.SetHeader(ctx, metadata.Pairs(name, value)) // fails once a stream has begun, after which the response has no place for it
	}
}

// grpcCode is the gRPC status for one of HTTP.
func grpcCode(code int) codes.Code {
	switch code {
	case 401:
		return codes.Unauthenticated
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

// Codec sends and receives []byte as encoded messages, and leaves others to Fallback.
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
