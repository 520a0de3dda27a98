package ingester_test

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clewtrace/clew/cluster/portion"
	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/ingester/ingestertest"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestRecoveryIncludesRecords loses a tenant's blocks of log records. No setting can name the companion.
func TestRecoveryIncludesRecords(t *testing.T) {
	companion := tenant.ID("a").Logs()
	for recovered, want := range map[string]bool{"a": true, "b": false} {
		mem, store := vfs.NewMemory(), &backendtest.Memory{}
		in := openOn(t, mem, store)
		must(t, newClient(in, companion).push(t, in, payload(1, 0, 5), 5))
		must(t, in.Flush(t.Context()))
		mem = mem.Crash(nil)
		in.Kill()
		restore(t, store, string(companion)+"/", nil)

		cfg := smallConfig()
		cfg.RecoverFromWAL = []string{recovered}
		in, err := ingestertest.OpenOn(t, mem, "data", cfg, store)
		must(t, err)
		if got := has(t, in, companion, 1); got != want {
			t.Errorf("tenant %s is recovered, and the records of a are back: %t", recovered, got)
		}
		in.Stop()
	}
}

// TestFloodOfRecords has many companions push while no block can be written. They must be refused at their share of
// a budget, spans must still fit, and the flood must not cut the head of the spans.
func TestFloodOfRecords(t *testing.T) {
	for key, limit := range map[string]func(*ingester.Config){
		"ingester.max_live_bytes": func(c *ingester.Config) { c.MaxLiveBytes, c.Block.MaxBytes = 4<<20, 4<<20 },
		"ingester.log.max_bytes":  func(c *ingester.Config) { c.Log.SegmentBytes, c.Log.MaxBytes = 64<<10, 1<<20 },
	} {
		t.Run(key, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				var broken atomic.Bool
				cfg := ingester.DefaultConfig()
				cfg.Log.MinFreeBytes = 0
				limit(&cfg)
				in := ingestertest.Open(t, &vfs.Faulty{FS: vfs.NewMemory(), Hook: func(_, name string) (int, error) {
					if broken.Load() && strings.Contains(name, "store") {
						return 0, errPower
					}
					return 0, nil
				}}, "data", cfg)
				defer in.Stop()
				spans := newClient(in, "a")
				must(t, spans.push(t, in, payload(0, 0, 100), 100))

				broken.Store(true)
				var flood []*client
				accepted := uint64(0)
				for n := range 4 {
					c := newClient(in, tenant.ID(fmt.Sprint("t", n)).Logs())
					flood = append(flood, c)
					var err error
					for ; err == nil; accepted++ {
						err = c.push(t, in, payload(accepted, 0, 100), 100)
					}
					if r, ok := errors.AsType[*portion.Refusal](err); !ok || !strings.Contains(r.Detail, "their share of "+key) {
						t.Fatalf("after %d pushes: %v", accepted, err)
					}
				}
				for k := range 2 * accepted {
					must(t, spans.push(t, in, payload(k+1, 0, 100), 100))
				}

				broken.Store(false)
				testwait.Until(t, "room for records", func() bool { return flood[3].push(t, in, payload(0, 0, 100), 100) == nil })
				must(t, in.Flush(t.Context()))
				if blocks := len(in.List("a").Blocks); blocks != 1 {
					t.Errorf("the spans are in %d blocks", blocks)
				}
			})
		})
	}
}
