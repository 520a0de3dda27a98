// Package rpc holds the gRPC settings that all calls between the processes of a cluster share: keepalives
// that detect dead peers, message size limits, and authentication.
package rpc

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/experimental"
	"google.golang.org/grpc/keepalive"

	"github.com/clewtrace/clew/storage/versions"
)

const (
	// Flow control windows of a stream and of a connection, in bytes. Clew's messages are larger than
	// those of most services.
	streamWindow     = 4 << 20
	connectionWindow = 16 << 20
	// socketBuffer is large enough to transfer a typical message in one system call.
	socketBuffer = 64 << 10
	// A connection is broken if the peer is silent for ping and then does not answer within
	// connectTimeout, or if the peer accepts no data for connectTimeout. gRPC lets clients ping at most
	// every 10 s.
	ping, connectTimeout = 10 * time.Second, 4 * time.Second
	// idle is how long a connection without calls stays open.
	idle = 5 * time.Minute
)

// Options configure the gRPC transport of a process.
type Options struct {
	// MaxMessage is the maximum message size in bytes.
	MaxMessage int
	// Credentials authenticate peers, for both the server and its clients. If it is nil, anyone who can
	// reach the port is accepted.
	Credentials credentials.TransportCredentials
	// Version returns the message version that this process sends. If it is nil, the newest version is
	// sent.
	Version    func() int
	Registerer prometheus.Registerer // may be nil
}

// Net creates servers and connections with matching settings. It is safe for concurrent use.
type Net struct {
	// Buffers is the pool for message buffers.
	Buffers *Buffers

	max     int
	creds   credentials.TransportCredentials
	codec   codec
	version func() int
	metrics *metrics
	served  *servedMetrics
}

// New returns the gRPC transport of a process.
func New(o Options) *Net {
	n := &Net{Buffers: NewBuffers(o.MaxMessage), max: o.MaxMessage, creds: o.Credentials, version: o.Version, metrics: newMetrics(o.Registerer), served: newServedMetrics(o.Registerer)}
	if n.version == nil {
		n.version = func() int { return versions.Newest().RPC }
	}
	if n.creds == nil {
		n.creds = insecure.NewCredentials()
	}
	n.codec = codec{encoding.GetCodecV2(proto.Name), n.Buffers}
	return n
}

// MaxMessage returns the maximum message size in bytes.
func (n *Net) MaxMessage() int { return n.max }

// ServerOptions returns the options for a server that other processes of the cluster call.
func (n *Net) ServerOptions() []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.Creds(n.creds), grpc.UnaryInterceptor(checkUnary), grpc.StreamInterceptor(checkStream), grpc.StatsHandler(n.served),
		grpc.ForceServerCodecV2(n.codec), experimental.BufferPool(n.Buffers),
		grpc.MaxRecvMsgSize(n.max), grpc.MaxSendMsgSize(n.max),
		grpc.MaxHeaderListSize(16 << 20), // the task of a query travels as metadata, and gRPC is about to lower its default
		grpc.ReadBufferSize(socketBuffer), grpc.WriteBufferSize(socketBuffer),
		grpc.StaticStreamWindowSize(streamWindow), grpc.StaticConnWindowSize(connectionWindow),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: ping, Timeout: connectTimeout}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: ping / 2, PermitWithoutStream: true}),
	}
}

// Dial returns a connection to host:port. It connects on the first call, and reconnects whenever the
// connection breaks. While it cannot connect, calls fail immediately. The caller must close it.
func (n *Net) Dial(address string) (*grpc.ClientConn, error) { return n.dial(address) }

// dial is Dial with options that override the usual ones.
func (n *Net) dial(address string, overrides ...grpc.DialOption) (*grpc.ClientConn, error) {
	return grpc.NewClient("passthrough:///"+address, append([]grpc.DialOption{
		grpc.WithTransportCredentials(n.creds), grpc.WithUnaryInterceptor(n.nameUnary), grpc.WithStreamInterceptor(n.nameStream), grpc.WithNoProxy(), grpc.WithDisableRetry(), grpc.WithDisableServiceConfig(),
		grpc.WithDefaultCallOptions(grpc.ForceCodecV2(n.codec), grpc.MaxCallRecvMsgSize(n.max), grpc.MaxCallSendMsgSize(n.max)),
		experimental.WithBufferPool(n.Buffers),
		grpc.WithReadBufferSize(socketBuffer), grpc.WithWriteBufferSize(socketBuffer),
		grpc.WithStaticStreamWindowSize(streamWindow), grpc.WithStaticConnWindowSize(connectionWindow),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: ping, Timeout: connectTimeout}),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 2, Jitter: 0.2, MaxDelay: 2 * time.Second}, MinConnectTimeout: connectTimeout}),
		grpc.WithIdleTimeout(idle), grpc.WithStatsHandler(n.metrics),
	}, overrides...)...)
}
