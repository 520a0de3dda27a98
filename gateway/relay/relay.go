// Package relay is a reverse proxy for gRPC that costs little more than reading and writing the
// bytes. A gateway in a process of its own uses it between exporters and distributors:
//
//	exporter ══ conn.client ── Options.Authorize ── conn.server ══ distributor
//
// Each client's connection has its own connection to the server. For a new call the relay decodes
// the header fields, has them authorized, opens a stream at the server with the fields that
// Authorize returns, and from then on copies DATA frames in both directions without looking at
// messages. Framing and HPACK are those of golang.org/x/net/http2.
//
// A proxy that uses grpc-go on both sides needs about half as much CPU again.
package relay

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"math"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// Call describes a call to Options.Authorize.
type Call struct {
	// Fields are the header fields, pseudo-headers such as :path included.
	Fields []hpack.HeaderField
	// TLS is the state of the client's connection, nil if it uses none.
	TLS *tls.ConnectionState
}

// Options configure a Server.
type Options struct {
	// Dial connects to the server behind the relay, ready for the preface of HTTP/2.
	Dial func(context.Context) (net.Conn, error)
	// Authorize returns the header fields to forward a call with. If it returns an error, the client
	// receives the error's gRPC status and the server never sees the call.
	Authorize func(context.Context, *Call) ([]hpack.HeaderField, error)
	// MaxHeld limits the total bytes buffered for calls that wait for Authorize. Calls beyond the limit
	// fail with UNAVAILABLE.
	MaxHeld    int64
	Logger     *slog.Logger
	Registerer prometheus.Registerer // nil: none
}

// Server accepts the connections of clients.
type Server struct {
	Options
	heldBytes    atomic.Int64 // of calls that wait for Authorize
	fallback     *unavailableServer
	unreachable  atomic.Bool // whether the last connection to the server failed
	dialFailures prometheus.Counter
	ctx          context.Context // ends when Stop waits no longer
	cancel       context.CancelFunc

	mu      sync.Mutex
	conns   map[*conn]struct{}
	closed  bool
	serving sync.WaitGroup
}

// New returns a Server, on which Stop must be called.
func New(o Options) *Server {
	f := promauto.With(o.Registerer)
	s := &Server{Options: o, fallback: newUnavailableServer(), conns: map[*conn]struct{}{}}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.dialFailures = f.NewCounter(prometheus.CounterOpts{Name: "clew_gateway_distributor_away_total", Help: "OTLP gRPC connections for which a standalone gateway could not reach a distributor."})
	f.NewGaugeFunc(prometheus.GaugeOpts{Name: "clew_gateway_held_bytes", Help: "Bytes of OTLP gRPC requests that a standalone gateway buffers while they wait for authorization."},
		func() float64 { return float64(s.heldBytes.Load()) })
	return s
}

// Serve accepts connections until the listener is closed.
func (s *Server) Serve(l net.Listener) error {
	for {
		c, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return nil
		}
		if err != nil {
			s.Logger.Warn("a connection could not be accepted", "err", err)
			time.Sleep(10 * time.Millisecond) // out of file descriptors, most likely
			continue
		}
		s.mu.Lock()
		if s.closed {
			s.mu.Unlock()
			c.Close()
			return nil
		}
		s.serving.Go(func() {
			defer c.Close()
			if err := s.serveConn(c); err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, net.ErrClosed) {
				s.Logger.Debug("a connection ended early", "client", c.RemoteAddr(), "err", err)
			}
		})
		s.mu.Unlock()
	}
}

// Stop sends GOAWAY to all clients, and waits for their calls until ctx ends. The listener must
// have been closed.
func (s *Server) Stop(ctx context.Context) {
	s.mu.Lock()
	s.closed = true
	for c := range s.conns {
		go c.goAway(math.MaxInt32, http2.ErrCodeNo) // not here: it may block on the client
	}
	s.mu.Unlock()
	done := make(chan struct{})
	go func() { s.serving.Wait(); close(done) }()
	select {
	case <-done:
	case <-ctx.Done():
	}
	s.cancel()
	<-done
	s.fallback.server.Stop()
}

// serveConn relays one client's connection until it ends.
func (s *Server) serveConn(client net.Conn) error {
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	defer context.AfterFunc(ctx, func() { client.Close() })()
	c := &conn{srv: s, ctx: ctx, cancelCtx: cancel, client: newH2Conn(client, largeBuffer, smallBuffer), window: newSendWindow(), clientDone: make(chan error, 1), nextServerID: 1}
	err := c.handshake()
	if c.server != nil { // also if the client has left meanwhile
		defer c.server.Close()
	}
	if err != nil {
		return err
	}
	if !s.trackConn(c) {
		return nil
	}
	defer s.untrackConn(c)
	return c.run()
}

// trackConn notes a connection for Stop. It returns false if that was called.
func (s *Server) trackConn(c *conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.conns[c] = struct{}{}
	}
	return !s.closed
}

func (s *Server) untrackConn(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c)
}
