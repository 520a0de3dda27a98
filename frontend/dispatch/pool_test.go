package dispatch_test

import (
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/clewtrace/clew/frontend/dispatch"
	"github.com/clewtrace/clew/internal/cluster/querygrpc"
	"github.com/clewtrace/clew/internal/cluster/rpc"
)

// TestPool keeps connections as long as a querier has its address.
func TestPool(t *testing.T) {
	now := map[string]string{"a": "127.0.0.1:1", "b": "127.0.0.1:2"}
	p := dispatch.NewPool(config(), rpc.New(rpc.Options{MaxMessage: 1 << 20}), func() map[string]string { return now }, func(name string) bool { return name != "b" })
	defer p.Close()
	byName := func() map[string]any {
		out := map[string]any{}
		for _, w := range p.Workers() {
			out[w.Name] = w.Querier
		}
		return out
	}
	first := byName()
	if len(first) != 2 || byName()["a"] != first["a"] {
		t.Fatalf("workers: %v, then %v", first, byName())
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := grpc.NewServer() // which knows no queries
	defer s.Stop()
	go func() { _ = s.Serve(l) }()
	now = map[string]string{"b": l.Addr().String(), "c": l.Addr().String()}
	second := byName()
	if len(second) != 2 || second["b"] == nil || second["b"] == first["b"] || second["c"] == nil {
		t.Errorf("workers: %v, before %v", second, first)
	}
	if now = nil; len(byName()) != 0 {
		t.Errorf("workers: %v, want none", byName())
	}
	ask := func(name string) error {
		_, _, err := second[name].(querygrpc.Querier).Services(t.Context(), "x")
		return err
	}
	if err := ask("c"); err == nil || !strings.Contains(err.Error(), "closing") {
		t.Errorf("what was asked of a dead querier goes on: %v", err)
	}
	if err := ask("b"); err == nil || strings.Contains(err.Error(), "closing") {
		t.Errorf("what was asked of a querier that stops ends at once: %v", err)
	}
}
