package distributor

import (
	"runtime"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/experimental"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/mem"
)

// rawRequest is an undecoded OTLP request. data is valid until free is called.
type rawRequest struct {
	data []byte
	buf  mem.Buffer
}

func (r *rawRequest) free() {
	if r.buf != nil {
		r.buf.Free()
	}
	r.data, r.buf = nil, nil
}

// codec passes OTLP requests through as bytes in one pooled buffer. It uses protobuf for all other
// messages.
type codec struct {
	fallback encoding.CodecV2
	pool     mem.BufferPool
}

func (codec) Name() string { return proto.Name }

func (c codec) Marshal(v any) (mem.BufferSlice, error) { return c.fallback.Marshal(v) }

func (c codec) Unmarshal(data mem.BufferSlice, v any) error {
	if r, ok := v.(*rawRequest); ok {
		r.buf = data.MaterializeToBuffer(c.pool)
		r.data = r.buf.ReadOnlyData()
		return nil
	}
	return c.fallback.Unmarshal(data, v)
}

// The number of streams and their windows limit how much a connection can send before its requests are
// admitted. A window is large enough for a typical request to arrive without waiting.
const (
	maxStreams       = 128
	streamWindow     = 256 << 10
	connectionWindow = 4 << 20 // limits bytes in transit, not buffered bytes
)

// GRPCOptions are the options that a gRPC server needs for RegisterOTLP.
func (d *Distributor) GRPCOptions() []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.ForceServerCodecV2(codec{encoding.GetCodecV2(proto.Name), d.buffers}),
		experimental.BufferPool(d.buffers),
		grpc.MaxRecvMsgSize(int(d.cfg.MaxRequestBytes)),
		grpc.ReadBufferSize(64 << 10), grpc.WriteBufferSize(8 << 10),
		grpc.MaxHeaderListSize(64 << 10),
		grpc.MaxConcurrentStreams(maxStreams),
		// Workers reuse goroutines whose stacks have already grown. If all workers are busy, a handler
		// gets a new goroutine.
		grpc.NumStreamWorkers(uint32(2 * runtime.GOMAXPROCS(0))),
		grpc.InitialWindowSize(streamWindow), grpc.InitialConnWindowSize(connectionWindow),
		// A client that has disappeared must not keep its reserved memory.
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: time.Minute, Timeout: 20 * time.Second, MaxConnectionIdle: d.maxConnectionIdle}),
	}
}
