package ingester_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/ingester/ingestertest"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestTrickle sends occasional spans for hours, while the ingester is killed and restarted. There must be
// at most one block per 5 minutes, each span must be found exactly once as soon as it is acknowledged, and
// the unflushed data must stay small.
func TestTrickle(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		mem := vfs.NewMemory()
		in := ingestertest.Open(t, mem, "data", ingester.DefaultConfig())
		cl := newClient(in, "a")
		began, k := time.Now(), uint64(0)
		for _, every := range []time.Duration{5 * time.Second, 40 * time.Second, 4 * time.Minute} {
			for from := time.Now(); time.Since(from) < time.Hour; time.Sleep(every) {
				if err := cl.push(t, in, payload(k, 0, 1), 1); err != nil {
					t.Fatal(err)
				}
				wantSpans(t, in, "a", k, 1)
				k++
			}
			if n := in.Stats().LiveSpans; n > int64(ingester.DefaultConfig().Block.MaxAge/every)+1 {
				t.Errorf("%d spans are in no block, one every %v", n, every)
			}
			in.Kill()
			in = ingestertest.Open(t, mem, "data", ingester.DefaultConfig())
		}
		defer in.Stop()
		time.Sleep(6 * time.Minute)
		if n, most := len(blocksOf(in, "a")), int(time.Since(began)/(5*time.Minute)); n > most || n < most/3 {
			t.Errorf("%d blocks in %v, want one in 5 minutes at most", n, time.Since(began))
		}
		rows := uint64(0)
		for _, m := range in.Metas("a") {
			rows += m.Rows
		}
		if rows != k || in.Stats().LiveSpans != 0 {
			t.Errorf("%d spans in blocks of %d, and %d in none", rows, k, in.Stats().LiveSpans)
		}
		for n := range k {
			wantSpans(t, in, "a", n, 1)
		}
	})
}

// TestTrickleInLog sends occasional spans for one tenant while another fills the WAL. Flushed records must
// still leave the WAL.
func TestTrickleInLog(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := ingester.DefaultConfig()
		cfg.Log.SegmentBytes = 64 << 10
		in := ingestertest.Open(t, vfs.NewMemory(), "data", cfg)
		defer in.Stop()
		little, much := newClient(in, "little"), newClient(in, "much")
		first := int64(0)
		for minute := range 120 {
			if err := much.push(t, in, payload(uint64(minute), 0, 500), 500); err != nil {
				t.Fatal(err)
			}
			if minute == 0 {
				first = in.Stats().Log.Bytes
			}
			if minute%4 == 0 {
				if err := little.push(t, in, payload(uint64(minute), 0, 1), 1); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(time.Minute)
			if have, most := in.Stats().Log.Bytes, 7*first+2*int64(cfg.Log.SegmentBytes); have > most {
				t.Fatalf("after %d minutes the log has %d bytes, want at most %d: what came in 7", minute, have, most)
			}
		}
		if total := 120 * first; total < 10*int64(cfg.Log.SegmentBytes) {
			t.Errorf("only %d bytes were logged", total)
		}
	})
}

// TestBurst checks that a tenant's memory is freed soon after a burst ends, and that all tenants' memory
// is freed when memory is scarce.
func TestBurst(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := ingester.DefaultConfig()
		cfg.Block.MaxBytes = 16 << 20
		in := ingestertest.Open(t, vfs.NewMemory(), "data", cfg)
		defer in.Stop()
		if err := newClient(in, "much").push(t, in, payload(1, 0, 20000), 20000); err != nil {
			t.Fatal(err)
		}
		if err := newClient(in, "little").push(t, in, payload(1, 0, 1), 1); err != nil {
			t.Fatal(err)
		}
		time.Sleep(35 * time.Second)
		if much, little := len(blocksOf(in, "much")), len(blocksOf(in, "little")); much != 1 || little != 0 {
			t.Errorf("after 35 s %d blocks of who sent much, and %d of who sent little; want 1 and 0", much, little)
		}
		cfg.Block.MaxBytes, cfg.MaxLiveBytes = 8<<20, 8<<20
		scarce := ingestertest.Open(t, vfs.NewMemory(), "data", cfg)
		defer scarce.Stop()
		for n := 0; scarce.Stats().LiveBytes < 4<<20; n++ {
			if err := newClient(scarce, tenant.ID(fmt.Sprint("tenant-", n))).push(t, scarce, payload(1, 0, 2000), 2000); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(35 * time.Second)
		if live := scarce.Stats().LiveBytes; live >= 4<<20 {
			t.Errorf("after 35 s live columns take %d bytes of 8 MiB", live)
		}
	})
}

// TestTrickleWithReplicas checks that a small tenant gets a block every 15 minutes, and that a builder can take the spans
// that wait for one with it.
func TestTrickleWithReplicas(t *testing.T) {
	withCluster(t, func(c *cluster) {
		for k := range uint64(4) {
			c.push(k, 0, 1, 2)
			time.Sleep(3*time.Minute + 30*time.Second)
		}
		c.wantComplete("after 14 minutes")
		if n := c.rows(); n != 0 {
			c.Errorf("%d spans are in blocks after 14 minutes, want none", n)
		}
		time.Sleep(90 * time.Second)
		if n := c.rows(); n != 40 {
			c.Errorf("%d spans are in blocks after 15 minutes, want 40", n)
		}
		c.push(4, 0, 1, 2)
		time.Sleep(6 * time.Minute)
		c.kill(0)
		time.Sleep(2 * time.Minute)
		c.wantComplete("without the builder")
		if n := c.rows(); n != 50 {
			c.Errorf("%d spans are in blocks two minutes after their builder has died, want 50", n)
		}
	})
}
