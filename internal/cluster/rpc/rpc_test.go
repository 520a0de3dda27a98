package rpc_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/clewtrace/clew/internal/cluster/rpc"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// TestCalls makes calls with several outcomes, and checks their metrics and errors.
func TestCalls(t *testing.T) {
	reg := prometheus.NewRegistry()
	n := rpc.New(rpc.Options{MaxMessage: 1 << 20, Registerer: reg})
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
	if _, err := c.Check(t.Context(), &healthpb.HealthCheckRequest{}); err != nil {
		t.Error(err)
	}
	if _, err := c.Check(t.Context(), &healthpb.HealthCheckRequest{Service: "absent"}); err == nil || rpc.Reason(err).Error() != "unknown service" {
		t.Errorf("unknown service: %v", rpc.Reason(err))
	}
	if _, err := c.Check(t.Context(), &healthpb.HealthCheckRequest{Service: strings.Repeat("x", 2<<20)}); err == nil {
		t.Error("a message that is too large was sent")
	}
	ctx, cancel := context.WithCancel(t.Context())
	watch, err := c.Watch(ctx, &healthpb.HealthCheckRequest{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := watch.Recv(); err != nil {
		t.Error(err)
	}
	cancel() // has seen enough
	if _, err := watch.Recv(); !errors.Is(rpc.Reason(err), context.Canceled) {
		t.Errorf("after the end: %v", err)
	}
	want := map[string]float64{"Check notfound": 1, "Check ok": 1, "Check resourceexhausted": 1, "Watch ok": 1}
	testwait.NoError(t, "all calls are counted", func() error { // their end is a moment later
		if got := calls(t, reg); !maps.Equal(got, want) {
			return fmt.Errorf("counted %v, want %v", got, want)
		}
		return nil
	})
}

// calls returns how many there were, by method and outcome.
func calls(t *testing.T, reg *prometheus.Registry) map[string]float64 {
	t.Helper()
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]float64{}
	for _, f := range families {
		if f.GetName() != "clew_storage_rpc_calls_total" {
			continue
		}
		for _, m := range f.GetMetric() {
			out[m.GetLabel()[0].GetValue()+" "+m.GetLabel()[1].GetValue()] = m.GetCounter().GetValue()
		}
	}
	return out
}
