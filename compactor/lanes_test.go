package compactor

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestIndexesWaitForOneMerge keeps the compactor busy with long merges. The duplicate indexes of all tenants must be
// updated after the first of them.
func TestIndexesWaitForOneMerge(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		const tenants, blocks, mergeTime = 3, maxUnindexedBlocks + 1, 10 * time.Minute
		store := &backendtest.Memory{}
		l := newLab(t, store, 1)
		for n := range tenants * blocks {
			l.addRequests(tenant.ID(fmt.Sprint("t", n%tenants)), spanOf(n+1, 1, "get", unset))
		}
		c, err := New(l.manifests, store, DefaultConfig(), Options{})
		noError(t, err)
		running(t, func(ctx context.Context) {
			for ctx.Err() == nil {
				_ = c.env.Working.Do(ctx, func() error { wait.Sleep(ctx, mergeTime); return nil })
			}
		})
		running(t, c.lanes.compare.run)
		time.Sleep(mergeTime + time.Second)
		if n := testutil.ToFloat64(c.env.Metrics.Compared); n != tenants*blocks {
			t.Errorf("%v of %d blocks are compared", n, tenants*blocks)
		}
	})
}

// TestIndexesOutwaitShortMerges gives a tenant one merge in every pass, so that each pass of an index finds it merging.
func TestIndexesOutwaitShortMerges(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		store := &backendtest.Memory{}
		l := newLab(t, store, 1)
		slow := store.Client(func(op, _ string, do func() error) error {
			if op == "Create" {
				time.Sleep(2 * time.Second)
			}
			return do()
		})
		cfg := DefaultConfig()
		cfg.Interval = mergesFirst * 2 / 3
		c, err := New(l.manifests, slow, cfg, Options{})
		noError(t, err)
		var updates atomic.Int64
		index := newLane(c.env, c.inSpareTime(duty{every: fixed(cfg.Interval), tenants: c.inTurns()},
			func(context.Context, *tenantJobs) error { updates.Add(1); return nil }))
		running(t, c.lanes.merge.run)
		time.Sleep(time.Second) // the passes of the index begin during the merges
		running(t, index.run)
		time.Sleep(time.Minute)
		for pass, want := range []int64{0, 0, 1} {
			l.addLevel0("a")
			time.Sleep(cfg.Interval)
			if n := l.unmerged("a"); n > 0 || updates.Load() != want {
				t.Errorf("pass %d: %d blocks wait for their merge; %d updates, want %d", pass, n, updates.Load(), want)
			}
		}
	})
}
