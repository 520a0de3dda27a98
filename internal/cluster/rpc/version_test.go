package rpc_test

import (
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/clewtrace/clew/internal/cluster/rpc"
	"github.com/clewtrace/clew/storage/versions"
)

// TestNewerMessages asks a process that reads older messages than those of the calls.
func TestNewerMessages(t *testing.T) {
	newest := versions.Newest().RPC
	version := newest
	n := rpc.New(rpc.Options{MaxMessage: 1 << 20, Version: func() int { return version }})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := grpc.NewServer(n.ServerOptions()...)
	healthpb.RegisterHealthServer(s, health.NewServer())
	go func() { _ = s.Serve(l) }()
	defer s.Stop()
	conn, err := n.Dial(l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	c := healthpb.NewHealthClient(conn)
	for version = range newest + 2 {
		_, err := c.Check(t.Context(), &healthpb.HealthCheckRequest{})
		watch, err2 := c.Watch(t.Context(), &healthpb.HealthCheckRequest{})
		if err2 == nil {
			_, err2 = watch.Recv()
		}
		for _, err := range []error{err, err2} {
			if refused := err != nil && strings.Contains(rpc.Reason(err).Error(), "update it"); refused != (version > newest) || !refused && err != nil {
				t.Errorf("messages of version %d: %v", version, err)
			}
		}
	}
}
