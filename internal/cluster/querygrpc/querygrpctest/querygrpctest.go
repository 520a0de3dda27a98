// Package querygrpctest runs queriers for tests that ask them over gRPC.
package querygrpctest

import (
	"log/slog"
	"net"
	"testing"

	"google.golang.org/grpc"

	"github.com/clewtrace/clew/internal/cluster/querygrpc"
	"github.com/clewtrace/clew/internal/cluster/rpc"
)

// Serve gives q to others until the test ends, and returns a connection to it.
func Serve(t testing.TB, q querygrpc.Querier) (*grpc.ClientConn, *grpc.Server) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	n := rpc.New(rpc.Options{MaxMessage: 4 << 20})
	s := grpc.NewServer(n.ServerOptions()...)
	querygrpc.Register(s, q, nil, slog.New(slog.DiscardHandler))
	go func() { _ = s.Serve(l) }()
	conn, err := n.Dial(l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close(); s.Stop() })
	return conn, s
}
