package frontend

import (
	"net/http"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// endStalled ends calls whose client does not take a message in time: they would hold their memory for
// ever. A server can end SendMsg only by returning from the call, so the handler has a goroutine of its own.
func endStalled(patience time.Duration) grpc.StreamServerInterceptor {
	return func(srv any, s grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
		watched := &watchedStream{ServerStream: s, patience: patience, stalled: time.NewTimer(patience)}
		watched.stalled.Stop()
		done := make(chan error, 1)
		go func() { done <- next(srv, watched) }()
		select {
		case err := <-done:
			return err
		case <-watched.stalled.C:
			return status.Errorf(codes.DeadlineExceeded, "the client has not read the answer for %s", patience)
		}
	}
}

// watchedStream has a timer run while it sends.
type watchedStream struct {
	grpc.ServerStream
	patience time.Duration
	stalled  *time.Timer
}

func (s *watchedStream) SendMsg(m any) error {
	s.stalled.Reset(s.patience)
	defer s.stalled.Stop()
	return s.ServerStream.SendMsg(m)
}

// OverHTTP has a server of NewGRPCServer answer on a port of HTTP. There a client that does not read stalls the
// goroutine of the request, which only a deadline ends.
func OverHTTP(c Config, s *grpc.Server) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.ServeHTTP(&watchedWriter{w, http.NewResponseController(w), c.sendTimeout()}, r)
	})
}

// watchedWriter has a deadline from a write until it is flushed: streams may be silent for any time. Errors are
// those of writers without deadlines, or come again with the next write.
type watchedWriter struct {
	http.ResponseWriter
	control  *http.ResponseController
	patience time.Duration
}

func (w *watchedWriter) Write(b []byte) (int, error) {
	_ = w.control.SetWriteDeadline(time.Now().Add(w.patience))
	return w.ResponseWriter.Write(b)
}

func (w *watchedWriter) Flush() {
	_ = w.control.Flush()
	_ = w.control.SetWriteDeadline(time.Time{})
}
