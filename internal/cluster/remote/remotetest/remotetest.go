// Package remotetest lets tests read sources over gRPC.
package remotetest

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/tap"

	"github.com/clewtrace/clew/internal/cluster/remote"
	"github.com/clewtrace/clew/internal/cluster/rpc"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
)

// Ingester is a server of sources with a connection to it. At the end of the test all that
// it opened must have been released.
type Ingester struct {
	// Refuse, unless it is nil, says of each request whether it fails.
	Refuse atomic.Pointer[func() bool]

	server *remote.Server
	conn   *grpc.ClientConn
	client *remote.Client
	open   atomic.Int64
	bytes  atomic.Int64
}

// Bytes is how many bytes went over the connection so far, both ways.
func (f *Ingester) Bytes() int64 { return f.bytes.Load() }

// counted is a listener whose connections count their bytes.
type counted struct {
	net.Listener
	bytes *atomic.Int64
}

func (l counted) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return countedConn{c, l.bytes}, err
}

type countedConn struct {
	net.Conn
	bytes *atomic.Int64
}

func (c countedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.bytes.Add(int64(n))
	return n, err
}

// Write counts first: the other side may have the bytes, and a test ask for their number, before it returns.
func (c countedConn) Write(b []byte) (int, error) {
	c.bytes.Add(int64(len(b)))
	return c.Conn.Write(b)
}

// New starts a server. evaluate is that of remote.NewServer.
func New(t testing.TB, evaluate remote.Evaluate) *Ingester {
	t.Helper()
	return NewWithin(t, evaluate, nil)
}

// NewWithin is New with a budget.
func NewWithin(t testing.TB, evaluate remote.Evaluate, budget *memory.Budget) *Ingester {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	n := rpc.New(rpc.Options{MaxMessage: 64 << 20})
	f := &Ingester{server: remote.NewServer(evaluate, budget)}
	s := grpc.NewServer(append(n.ServerOptions(), grpc.InTapHandle(f.admit))...)
	f.server.Register(s)
	ended := make(chan error, 1)
	go func() { ended <- s.Serve(counted{l, &f.bytes}) }()
	if f.conn, err = n.Dial(l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	f.client = remote.NewClient(f.conn, "far")
	t.Cleanup(func() {
		f.conn.Close()
		s.Stop()
		if err := <-ended; err != nil && !errors.Is(err, grpc.ErrServerStopped) { // a short test ends before Serve begins
			t.Error(err)
		}
		if n := f.open.Load(); n != 0 {
			t.Errorf("%d times sources were opened and not released", n)
		}
	})
	return f
}

func (f *Ingester) admit(ctx context.Context, _ *tap.Info) (context.Context, error) {
	if refuse := f.Refuse.Load(); refuse != nil && (*refuse)() {
		return nil, status.Error(codes.Unavailable, "refused by the test")
	}
	return ctx, nil
}

// Sources returns sources as another process sees them. Releasing them releases the
// local ones.
func (f *Ingester) Sources(local []storage.Source) []storage.Source {
	session, end := f.server.Open(local)
	f.open.Add(1)
	return f.client.Open(session, func() {
		end()
		f.open.Add(-1)
	})
}
