package relay

import (
	"context"
	"math"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/experimental"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/stats"
	"google.golang.org/grpc/status"
)

// The direction in which spans travel has large buffers, for fewer system calls.
const (
	largeBuffer = 128 << 10
	smallBuffer = 8 << 10
)

// upstream is the way of one client's connection to a server. Clients share no connection, so that they spread over
// the servers also if those have a single address.
type upstream struct {
	relay *relay

	mu         sync.Mutex
	byEncoding map[string]*grpc.ClientConn // nil once the client has left
}

// conn returns the connection for requests that are compressed with an encoding, or for "" with none. gRPC takes a
// compressor that is not registered only for a whole connection. ctx is that of the call.
func (u *upstream) conn(ctx context.Context, encoding string) (*grpc.ClientConn, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.byEncoding == nil {
		return nil, status.Error(codes.Canceled, "the client disconnected")
	}
	if c := u.byEncoding[encoding]; c != nil {
		return c, nil
	}
	md, _ := metadata.FromIncomingContext(ctx)
	o := []grpc.DialOption{
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return u.relay.Dial(ctx) }),
		grpc.WithTransportCredentials(insecure.NewCredentials()), // Dial adds TLS
		grpc.WithAuthority(first(md, ":authority")), grpc.WithUserAgent(first(md, "user-agent")),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: time.Second, Multiplier: 1, Jitter: 0.2, MaxDelay: time.Second},
			MinConnectTimeout: handshakeTimeout,
		}),
		grpc.WithWriteBufferSize(largeBuffer), grpc.WithReadBufferSize(smallBuffer), experimental.WithBufferPool(u.relay.buffers),
		grpc.WithStaticStreamWindowSize(streamWindow), grpc.WithMaxHeaderListSize(maxHeaderBytes),
		// A request of any size that a stopping server has not begun goes to another.
		grpc.WithDefaultCallOptions(grpc.ForceCodecV2(codec{}), grpc.MaxRetryRPCBufferSize(math.MaxInt)),
	}
	if encoding != "" {
		o = append(o, grpc.WithCompressor(precompressed(encoding))) //nolint:staticcheck // its successor would compress again
	}
	c, err := grpc.NewClient("passthrough:///distributor", o...)
	if err != nil {
		return nil, status.Errorf(codes.Internal, "connect to the distributor: %v", err)
	}
	u.byEncoding[encoding] = c
	return c, nil
}

func (u *upstream) close() {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, c := range u.byEncoding {
		c.Close()
	}
	u.byEncoding = nil
}

type upstreamKey struct{}

// upstreamOf returns the upstream of a call or a connection.
func upstreamOf(ctx context.Context) *upstream { return ctx.Value(upstreamKey{}).(*upstream) }

// connections is the stats.Handler that gives each client's connection an upstream, and closes both together.
type connections struct {
	relay *relay
}

func (c connections) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context {
	return context.WithValue(ctx, upstreamKey{}, &upstream{relay: c.relay, byEncoding: map[string]*grpc.ClientConn{}})
}

func (connections) HandleConn(ctx context.Context, s stats.ConnStats) {
	if _, ended := s.(*stats.ConnEnd); ended {
		upstreamOf(ctx).close()
	}
}

func (connections) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context { return ctx }

func (connections) HandleRPC(context.Context, stats.RPCStats) {}
