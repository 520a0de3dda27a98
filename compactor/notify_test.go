package compactor

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestQuietTenants gives a compactor many tenants, of which only one gets new blocks. With or without
// notifications, the compactor must read that tenant's manifest, and only rarely those of the others.
func TestQuietTenants(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		tenants := effort.Size(t, 30, 300)
		store := &backendtest.Memory{}
		l := newLab(t, store, 31)
		var requests atomic.Int64
		var silent atomic.Bool
		c := l.watched(store, &requests)
		c.env.AllPeersNotify = func() bool { return !silent.Load() }
		name := func(i int) tenant.ID { return tenant.ID(fmt.Sprintf("tenant-%d", i)) }
		for i := range tenants {
			l.add(name(i), 1)
		}
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		if err := c.env.Manifests.DiscoverTenants(ctx); err != nil { // as blocklist.Load does
			t.Fatal(err)
		}
		for i := range tenants {
			if _, err := c.env.Manifests.Read(ctx, name(i), 0); err != nil {
				t.Fatal(err)
			}
		}
		wg.Go(func() { c.Run(ctx) })
		defer wg.Wait()
		defer cancel()
		quiet := func(hours int, when string) {
			t.Helper()
			before := requests.Load()
			time.Sleep(time.Duration(hours) * time.Hour)
			if n := requests.Load() - before; n > int64(hours)*60*7 {
				t.Errorf("%s: %d requests in %d hours for %d tenants, want 7 a minute at most", when, n, hours, tenants)
			}
		}
		time.Sleep(2 * time.Hour) // their blocks are merged, or left alone
		quiet(2, "after the start")

		// An ingester adds blocks, and tells. In the worst case a sweep has just read the manifest, which the next pass
		// then still trusts. The test acts between two passes, because it would otherwise race with them.
		if _, err := c.env.Manifests.Read(ctx, name(1), 0); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		for range youngInputs {
			l.add("new", 1)
			l.add(name(1), 1)
		}
		c.ManifestChanged("new")
		c.ManifestChanged(name(1))
		time.Sleep(2 * c.env.Config.Interval)
		for _, id := range []tenant.ID{"new", name(1)} {
			if n := len(l.blocks(id)); n > 2 {
				t.Errorf("%d blocks of %s are left of %d", n, id, youngInputs)
			}
		}
		time.Sleep(2 * time.Hour)
		quiet(2, "after blocks came")

		// One dies before it can tell, and before its block is in the list.
		for range youngInputs {
			l.add(name(2), 1)
		}
		only, _ := l.build(name(3), 1)
		time.Sleep(time.Duration(tenants)*quietSweepInterval + orphanAge + 8*time.Hour)
		if n := len(l.blocks(name(2))); n > 2 {
			t.Errorf("%d blocks are left of %d of which nobody told", n, youngInputs)
		}
		if s, err := l.manifests.Read(t.Context(), name(3), 0); err != nil || !s.CoversAll(only.Coverage) {
			t.Errorf("the only block with its portions is in no list: %v", err)
		}
		quiet(2, "in the end")

		// An ingester comes that tells nobody.
		silent.Store(true)
		quiet(2, "beside an older process")
	})
}

// watched returns a compactor in a separate simulated process that is notified of changes. Its store
// requests are counted.
func (l *lab) watched(store *backendtest.Memory, requests *atomic.Int64) *Compactor {
	l.t.Helper()
	own := store.Client(func(_, _ string, do func() error) error { requests.Add(1); return do() })
	lists, err := manifest.Open(own, manifest.Options{Shared: true})
	if err != nil {
		l.t.Fatal(err)
	}
	cfg := DefaultConfig()
	cfg.Interval = 5 * time.Minute
	c, err := New(lists, own, cfg, Options{ClusterID: "lab", Scratch: l.t.TempDir(), Owns: func(string) bool { return true }, AllPeersNotify: func() bool { return true }})
	if err != nil {
		l.t.Fatal(err)
	}
	return c
}

// TestInformedLate checks that a compactor sees the changes that happened before it began to receive all
// notifications.
func TestInformedLate(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		store := &backendtest.Memory{}
		l := newLab(t, store, 32)
		var requests atomic.Int64
		c := l.watched(store, &requests)
		var informed atomic.Bool
		c.env.AllPeersNotify = informed.Load
		sees := func(when string, changes func()) {
			t.Helper()
			l.add("a", 1)
			time.Sleep(time.Second)
			changes()
			time.Sleep(2 * c.env.Config.Interval)
			s, err := c.tenant("a").Manifest(t.Context())
			if want := len(l.blocks("a")); err != nil || len(s.Blocks) != want {
				t.Errorf("%s: %v, want %d blocks", when, err, want)
			}
		}
		sees("an older process is there", func() {})
		sees("it is gone", func() { informed.Store(true) })
	})
}

// TestToldAtOnce changes a manifest and sends the notification at the same clock instant as the last read.
func TestToldAtOnce(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		store := &backendtest.Memory{}
		l := newLab(t, store, 33)
		c := l.watched(store, new(atomic.Int64))
		for want := range 2 {
			if s, err := c.tenant("a").Manifest(t.Context()); err != nil || len(s.Blocks) != want {
				t.Fatalf("%v, want %d blocks", err, want)
			}
			l.add("a", 1)
			c.ManifestChanged("a")
			time.Sleep(2 * c.env.Config.Interval)
		}
	})
}
