package ingester_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/ingester/ingestertest"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

func openLimited(t *testing.T, in limits.Ingest) (*ingestertest.Instance, *prometheus.Registry) {
	t.Helper()
	c := limits.DefaultConfig()
	in.RateStrategy = "local"
	c.Ingest = in
	of, err := limits.New(c, limits.Options{})
	if err != nil {
		t.Fatal(err)
	}
	reg := prometheus.NewRegistry()
	i, err := ingestertest.OpenWith(t, vfs.NewMemory(), "data", smallConfig(), ingestertest.Options{Name: "i", Limits: of, Registerer: reg})
	if err != nil {
		t.Fatal(err)
	}
	return i, reg
}

// TestLiveBytesOfOneTenant sends for one tenant until it is refused. Other tenants are not refused, and
// the tenant can continue once its spans are in a block.
func TestLiveBytesOfOneTenant(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		in, _ := openLimited(t, limits.Ingest{MaxLiveBytes: 600 << 10})
		defer in.Stop()
		a, b := newClient(in, "a"), newClient(in, "b")
		var r *portion.Refusal
		k := uint64(0)
		for ; k < 10_000 && r == nil; k++ {
			if err := a.push(t, in, payload(k, 0, 100), 100); err != nil && !errors.As(err, &r) {
				t.Fatal(err)
			}
		}
		if r == nil || r.Reason != "tenant_live_bytes" || r.RetryAfter <= 0 || !strings.Contains(r.Detail, "limits.ingest.max_live_bytes") {
			t.Fatalf("after %d pushes: %v", k, r)
		}
		if err := b.push(t, in, payload(k, 0, 100), 100); err != nil {
			t.Errorf("another tenant: %v", err)
		}
		testwait.Until(t, "room for the tenant", func() bool { return a.push(t, in, payload(k, 0, 100), 100) == nil })
		wantSpans(t, in, "a", k, 100)
	})
}

// TestLargeTracesAreKeptAndCounted sends one trace in many pushes, and others beside it.
func TestLargeTracesAreKeptAndCounted(t *testing.T) {
	in, reg := openLimited(t, limits.Ingest{MaxTraceBytes: 10_000})
	defer in.Stop()
	cl := newClient(in, "a")
	for n := range 30 {
		for _, raw := range [][]byte{payload(7, 50*n, 50*n+50), payload(uint64(100+n), 0, 50)} {
			if err := cl.push(t, in, raw, 50); err != nil {
				t.Fatal(err)
			}
		}
	}
	wantSpans(t, in, "a", 7, 1500)
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == "clew_ingester_large_traces_total" {
			if n := f.Metric[0].GetCounter().GetValue(); n != 1 {
				t.Errorf("%v large traces counted, want 1", n)
			}
			return
		}
	}
	t.Error("no large trace was counted")
}
