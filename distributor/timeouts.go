package distributor

import (
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Timeouts for receiving a request. A typical request arrives in milliseconds.
const (
	// slowBodyGrace is how long a request keeps its reserved memory while it is being received, so that
	// stalled clients cannot block others. The request reserves memory again once it has arrived.
	slowBodyGrace = 200 * time.Millisecond
	// readTimeout is how long a gRPC request may take to arrive. For HTTP, the server enforces the
	// timeout.
	readTimeout = 2 * time.Minute
	// maxConnectionIdle is how long a gRPC connection may be idle. Clients reconnect for their next call.
	maxConnectionIdle = 5 * time.Minute
)

// readWithin calls read to receive the request that r was reserved for. It calls tooLate, which may be
// nil, if that takes longer than readTimeout.
func (r *reservation) readWithin(tooLate func(), read func() error) error {
	r.mu.Lock()
	r.timer = time.AfterFunc(r.d.slowBodyGrace, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.read {
			return
		}
		r.release()
		if tooLate != nil {
			r.timer = time.AfterFunc(r.d.readTimeout, tooLate)
		}
	})
	r.mu.Unlock()
	defer func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.read = true
		r.timer.Stop()
	}()
	return read()
}

// endCall returns a function that ends a call whose message does not arrive. The handler cannot do that
// itself while it is blocked reading.
func endCall(ctx context.Context) func() {
	stream, ok := grpc.ServerTransportStreamFromContext(ctx).(interface{ WriteStatus(*status.Status) error })
	if !ok {
		return nil
	}
	return func() {
		_ = stream.WriteStatus(status.New(codes.DeadlineExceeded, "the request was not received within 2 minutes")) // the client may be gone
	}
}
