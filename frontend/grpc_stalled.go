package frontend

import (
	"net/http"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// endStalled ends calls whose client does not read a message in time, because they would hold their memory
// forever. A server can interrupt SendMsg only by returning from the call, so the handler runs in its own
// goroutine.
func endStalled(timeout time.Duration) grpc.StreamServerInterceptor {
	return func(srv any, s grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
		watched := &watchedStream{ServerStream: s, timeout: timeout, stalled: time.NewTimer(timeout)}
		watched.stalled.Stop()
		done := make(chan error, 1)
		go func() { done <- next(srv, watched) }()
		select {
		case err := <-done:
			return err
		case <-watched.stalled.C:
			return status.Errorf(codes.DeadlineExceeded, "the client has not read the answer for %s", timeout)
		}
	}
}

// watchedStream runs a timer during each send.
type watchedStream struct {
	grpc.ServerStream
	timeout time.Duration
	stalled *time.Timer
}

func (s *watchedStream) SendMsg(m any) error {
	s.stalled.Reset(s.timeout)
	defer s.stalled.Stop()
	return s.ServerStream.SendMsg(m)
}

// OverHTTP serves a server from NewGRPCServer on an HTTP port. There a client that stops reading blocks
// the request's goroutine, and only a write deadline can unblock it.
func OverHTTP(c Config, s *grpc.Server) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.ServeHTTP(&watchedWriter{w, http.NewResponseController(w), c.sendTimeout()}, r)
	})
}

// watchedWriter sets a deadline at each write and clears it after the flush, because a stream may be idle
// for any time. It ignores errors: either the writer does not support deadlines, or the next write fails
// too.
type watchedWriter struct {
	http.ResponseWriter
	control *http.ResponseController
	timeout time.Duration
}

func (w *watchedWriter) Write(b []byte) (int, error) {
	_ = w.control.SetWriteDeadline(time.Now().Add(w.timeout))
	return w.ResponseWriter.Write(b)
}

func (w *watchedWriter) Flush() {
	_ = w.control.Flush()
	_ = w.control.SetWriteDeadline(time.Time{})
}
