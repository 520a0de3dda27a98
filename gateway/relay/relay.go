// Package relay is a reverse proxy for unary gRPC calls. A gateway in a process of its own uses it between exporters
// and distributors. It authorizes a call before it reads the request, and forwards the request as it was sent: neither
// decoded nor decompressed.
//
// Responses are small. They pass through the compressors that are registered with gRPC, and a call with any other
// encoding is refused.
package relay

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/experimental"
	"google.golang.org/grpc/experimental/credentials"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/clewtrace/clew/internal/cluster/rpc"
	"github.com/clewtrace/clew/storage/tenant"
)

// Clients meet the same limits as at a distributor.
const (
	maxStreams       = 128
	maxHeaderBytes   = 64 << 10
	streamWindow     = 256 << 10 // what a client may send of a request that is not read yet
	connectionWindow = 4 << 20
	handshakeTimeout = 10 * time.Second
	readTimeout      = 2 * time.Minute
	maxIdle          = 5 * time.Minute
)

// decisionGrace is longer than a decision from a cache takes.
const decisionGrace = 5 * time.Millisecond

// Options configure a relay.
type Options struct {
	// Dial connects to a server behind the relay, with TLS if that needs it.
	Dial func(context.Context) (net.Conn, error)
	// Authorize returns the metadata to forward a call with, which names the tenant. If it returns an error, the client
	// receives the error's gRPC status and the server never sees the call. It must return when ctx ends.
	Authorize func(ctx context.Context, method string, md metadata.MD) (metadata.MD, error)
	// TLS is for clients; nil: without TLS.
	TLS *tls.Config
	// MaxRequestBytes limits a request before decompression. The relay buffers four times as much, or at least 64 MiB.
	MaxRequestBytes int
	Logger          *slog.Logger
	Registerer      prometheus.Registerer // nil: none
}

type relay struct {
	Options
	budget      *budget
	buffers     *rpc.Buffers // gRPC's own pool would clear a megabyte for most requests
	readTimeout time.Duration
	unreachable atomic.Bool // whether the last call got no answer
	unanswered  prometheus.Counter
}

// New returns a server that relays every call.
func New(o Options) *grpc.Server { return newRelay(o).server() }

func newRelay(o Options) *relay {
	r := &relay{
		Options: o, buffers: rpc.NewBuffers(o.MaxRequestBytes), readTimeout: readTimeout,
		budget: newBudget(max(4*o.MaxRequestBytes, 2*maxStreams*streamWindow)),
	}
	f := promauto.With(o.Registerer)
	r.unanswered = f.NewCounter(prometheus.CounterOpts{Name: "clew_gateway_distributor_away_total", Help: "OTLP gRPC requests for which a standalone gateway could not reach a distributor."})
	f.NewGaugeFunc(prometheus.GaugeOpts{Name: "clew_gateway_held_bytes", Help: "Bytes that a standalone gateway has reserved for OTLP gRPC requests that wait for authorization or for a distributor."},
		func() float64 { return float64(r.budget.held()) })
	return r
}

func (r *relay) server() *grpc.Server {
	o := []grpc.ServerOption{
		grpc.UnknownServiceHandler(r.handle), grpc.ForceServerCodecV2(codec{}), grpc.StatsHandler(connections{r}),
		grpc.MaxConcurrentStreams(maxStreams), grpc.MaxHeaderListSize(maxHeaderBytes),
		grpc.StaticStreamWindowSize(streamWindow), grpc.StaticConnWindowSize(connectionWindow),
		grpc.ReadBufferSize(largeBuffer), grpc.WriteBufferSize(smallBuffer), experimental.BufferPool(r.buffers),
		grpc.NumStreamWorkers(uint32(2 * runtime.GOMAXPROCS(0))), // their stacks have already grown
		grpc.ConnectionTimeout(handshakeTimeout),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: time.Minute, Timeout: 20 * time.Second, MaxConnectionIdle: maxIdle}),
	}
	if r.TLS != nil {
		o = append(o, grpc.Creds(credentials.NewTLSWithALPNDisabled(r.TLS))) // proxies in front of the gateway may not offer ALPN
	}
	return grpc.NewServer(o...)
}

// handle serves one call.
func (r *relay) handle(_ any, client grpc.ServerStream) error {
	ctx := client.Context()
	method, _ := grpc.Method(ctx)
	md, err := r.authorize(ctx, method)
	if err != nil {
		return err
	}
	memory := r.budget.reservation(first(md, tenant.MetadataKey))
	defer memory.release()
	req, err := r.readRequest(ctx, memory)
	if err != nil {
		return err
	}
	defer req.data.Free()
	return r.forward(client, method, md, req)
}

// authorize calls Authorize. A decision that takes longer than decisionGrace needs memory for what the client may send
// meanwhile, and is cancelled if there is none. Quick ones need none, so that one tenant's slow issuer or hook does not
// stop the other tenants.
func (r *relay) authorize(ctx context.Context, method string) (metadata.MD, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	memory := r.budget.reservation(noTenant)
	reserved := make(chan error, 1)
	slow := time.AfterFunc(decisionGrace, func() {
		err := memory.grow(streamWindow)
		if err != nil {
			cancel()
		}
		reserved <- err
	})
	md, _ := metadata.FromIncomingContext(ctx)
	md, err := r.Authorize(ctx, method, md)
	if slow.Stop() {
		return md, err
	}
	full := <-reserved
	memory.release()
	if err != nil && full != nil {
		return nil, full
	}
	return md, err
}

// forward sends a request to the server, and gives the client its headers, response, trailers and status.
func (r *relay) forward(client grpc.ServerStream, method string, md metadata.MD, req *request) error {
	ctx := client.Context()
	server, err := upstreamOf(ctx).conn(ctx, req.encoding)
	if err != nil {
		return err
	}
	var response message
	var header, trailer metadata.MD
	err = server.Invoke(metadata.NewOutgoingContext(ctx, md), method, &req.message, &response, grpc.Header(&header), grpc.Trailer(&trailer))
	answered := len(header)+len(trailer) > 0 // every answer has a content-type
	if !answered && status.Code(err) == codes.Unavailable {
		r.unanswered.Inc()
		if !r.unreachable.Swap(true) {
			r.Logger.Warn("the distributor does not answer: clients are told to send spans again", "err", err)
		}
		return unavailable("the distributor does not answer: try again")
	}
	if answered && r.unreachable.Swap(false) {
		r.Logger.Info("the distributor answers again")
	}
	_ = client.SetHeader(header) // the client may be gone
	client.SetTrailer(trailer)
	if err != nil {
		return err
	}
	return client.SendMsg(&response)
}

// unavailable returns a status that makes exporters retry after one second.
func unavailable(why string) error {
	st := status.New(codes.Unavailable, why)
	if with, err := st.WithDetails(&errdetails.RetryInfo{RetryDelay: durationpb.New(time.Second)}); err == nil {
		st = with
	}
	return st.Err()
}

// first returns the first value of a key, or "".
func first(md metadata.MD, key string) string {
	if values := md.Get(key); len(values) > 0 {
		return values[0]
	}
	return ""
}
