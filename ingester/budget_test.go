package ingester_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/ingester/ingestertest"
	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestManySmallTenants fills the budget with heads that are each too small to be cut. They must be cut
// anyway, so that pushes are not blocked for minutes.
func TestManySmallTenants(t *testing.T) {
	for _, c := range []struct {
		name   string
		config func(*ingester.Config)
		reason string
	}{
		{"live bytes", func(c *ingester.Config) { c.MaxLiveBytes, c.Block.MaxBytes = 4<<20, 4<<20 }, "live_bytes"},
		{"log bytes", func(c *ingester.Config) { c.Log.SegmentBytes, c.Log.MaxBytes = 64<<10, 256<<10 }, "log_bytes"},
	} {
		t.Run(c.name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				cfg := ingester.DefaultConfig()
				cfg.Log.MinFreeBytes = 0
				c.config(&cfg)
				in := ingestertest.Open(t, vfs.NewMemory(), "data", cfg)
				defer in.Stop()
				var clients []*client
				for n := range 8 {
					clients = append(clients, newClient(in, tenant.ID(fmt.Sprint("tenant-", n))))
				}
				refused := 0
				for k := range uint64(400) {
					for _, cl := range clients {
						testwait.Until(t, "room for a small tenant", func() bool {
							err := cl.push(t, in, payload(k, 0, 20), 20)
							if r, ok := errors.AsType[*portion.Refusal](err); ok {
								if r.Reason != c.reason {
									t.Fatalf("refused for %s: %v", r.Reason, r)
								}
								refused++
							} else if err != nil {
								t.Fatal(err)
							}
							return err == nil
						})
					}
				}
				if refused == 0 {
					t.Error("the budget was never reached")
				}
				for _, cl := range clients {
					wantSpans(t, in, cl.stream.Tenant, 399, 20)
				}
			})
		})
	}
}

// TestProbeSeesFullMemory fills the live memory while no block can be written. A distributor's probe is
// refused like a push, and passes again when memory is free.
func TestProbeSeesFullMemory(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var broken atomic.Bool
		cfg := smallConfig()
		cfg.MaxLiveBytes = 1 << 20
		in := ingestertest.Open(t, &vfs.Faulty{FS: vfs.NewMemory(), Hook: func(_, name string) (int, error) {
			if broken.Load() && strings.Contains(name, "store") {
				return 0, errPower
			}
			return 0, nil
		}}, "data", cfg)
		defer in.Stop()
		broken.Store(true)
		c := newClient(in, "a")
		for k := uint64(0); c.push(t, in, payload(k, 0, 100), 100) == nil; k++ {
		}
		_, err := in.Promote(t.Context(), portion.ID{})
		if r, ok := errors.AsType[*portion.Refusal](err); !ok || r.Reason != "live_bytes" {
			t.Errorf("while the memory is full: %v", err)
		}
		broken.Store(false)
		must(t, in.Flush(t.Context()))
		if _, err := in.Promote(t.Context(), portion.ID{}); !errors.Is(err, peer.ErrUnknown) {
			t.Errorf("after the flush: %v", err)
		}
	})
}

// TestBudgetIsHeld pushes from many clients at once, and checks that pushes in flight count toward the
// budget.
func TestBudgetIsHeld(t *testing.T) {
	cfg := ingester.DefaultConfig()
	cfg.Log.MinFreeBytes, cfg.MaxLiveBytes, cfg.Block.MaxBytes = 0, 2<<20, 2<<20
	in := ingestertest.Open(t, vfs.NewMemory(), "data", cfg)
	defer in.Stop()
	raw := payload(1, 0, 4000) // about 250 kB
	var wg sync.WaitGroup
	var mu sync.Mutex
	most := int64(0)
	for range 16 {
		wg.Go(func() {
			cl := newClient(in, "a")
			for range 20 {
				_ = cl.push(t, in, raw, 4000) // refused or not
				mu.Lock()
				most = max(most, in.Stats().LiveBytes)
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	// Columns of such small spans are larger than their wire form, by a factor.
	if limit := int64(cfg.MaxLiveBytes) * 3; most > limit {
		t.Errorf("%d live bytes at a budget of %d", most, cfg.MaxLiveBytes)
	}
}

// TestDamageIsInAnswers damages the WAL below the synced position. The affected tenant is unknown, so
// every tenant's query results must report the damage.
func TestDamageIsInAnswers(t *testing.T) {
	fs := vfs.NewMemory()
	in := ingestertest.Open(t, fs, "data", smallConfig())
	cl := newClient(in, "a")
	for k := range uint64(20) {
		if err := cl.push(t, in, payload(k, 0, 20), 20); err != nil {
			t.Fatal(err)
		}
	}
	in.Stop()
	names, err := fs.ReadDir("data/ingester/log")
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range names {
		if strings.HasSuffix(n, ".log") {
			fs.Corrupt("data/ingester/log/"+n, func(b []byte) {
				if at := bytes.Index(b, []byte("CREC")); at >= 0 {
					b[at+60] ^= 1
				}
			})
			break
		}
	}
	in = ingestertest.Open(t, fs, "data", smallConfig())
	defer in.Stop()
	if len(in.Damage()) == 0 {
		t.Fatal("the damage was not found")
	}
	for _, id := range []tenant.ID{"a", "another"} {
		if r := in.Live(id, 0); len(r.Failed) == 0 || !strings.Contains(r.Failed[0].Name, "log segment") {
			t.Errorf("tenant %s: %+v; want the segment named", id, r.Failed)
		}
	}
}

// TestHeadOfSmallTenant checks that a head has no large minimum size, so that thousands fit into the default budget.
func TestHeadOfSmallTenant(t *testing.T) {
	cfg := ingester.DefaultConfig()
	cfg.Log.MinFreeBytes = 0
	in := ingestertest.Open(t, vfs.NewMemory(), "data", cfg)
	defer in.Stop()
	must(t, newClient(in, "a").push(t, in, payload(1, 0, 100), 100))
	if n := in.Stats().LiveBytes; n > 48<<10 {
		t.Errorf("100 spans take %d bytes", n)
	}
}
