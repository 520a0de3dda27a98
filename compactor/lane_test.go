package compactor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/compactor/plan"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// running runs a compactor or a lane until the test ends.
func running(t *testing.T, run func(context.Context)) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { run(ctx) })
	t.Cleanup(func() { cancel(); wg.Wait() })
}

// addLevel0 adds as many blocks as one merge takes.
func (l *lab) addLevel0(id tenant.ID) {
	for n := range youngInputs {
		l.addRequests(id, spanOf(n+1, 1, "get", unset))
	}
}

// unmerged returns the number of a tenant's blocks of level 0.
func (l *lab) unmerged(id tenant.ID) int { return len(plan.Below(l.blocks(id), 1)) }

// deleteSecret adds a block with two traces, and begins an urgent deletion of one. It returns the ID of the record.
func (l *lab) deleteSecret(id tenant.ID) ulid.ULID {
	ctx, now := l.t.Context(), time.Now()
	l.addRequests(id, spanOf(100, 1, "secret", unset), spanOf(101, 1, "kept", unset))
	record := &deletion.Record{ID: job.NewID(now), Tenant: id, Kind: deletion.ByIDs, Now: true, Created: now, Deadline: now.Add(day)}
	noError(l.t, deletion.Create(ctx, l.store, record))
	_, err := l.manifests.AddTombstone(ctx, id, manifest.AddTombstone{ID: record.ID, Traces: []trace.ID{numbered(100)}})
	noError(l.t, err)
	_, err = deletion.Update(ctx, l.store, id, record.ID, func(r *deletion.Record) error { r.Hide(now); return nil })
	noError(l.t, err)
	return record.ID
}

// wantPurged checks that a deletion is finished.
func (l *lab) wantPurged(id tenant.ID, record ulid.ULID) {
	l.t.Helper()
	receipt, err := deletion.Get(l.t.Context(), l.store, id, record)
	if err != nil || receipt.State != deletion.Finished {
		l.t.Fatalf("%+v: %v", receipt, err)
	}
}

// withPurge returns the options of a compactor that finishes deletions.
func withPurge(ask func(context.Context, deletion.Step, tenant.ID, []*deletion.Record) []string) Options {
	return Options{Purge: &PurgeOptions{Places: new(deletion.Places), Unreachable: func(tenant.ID) []string { return nil }, Ask: ask}}
}

// TestUnreadableManifestsDelayNoOtherTenant makes the manifests of many tenants fail at once, or only after an hour.
// The one other tenant must be merged, swept and expired as if it were alone.
func TestUnreadableManifestsDelayNoOtherTenant(t *testing.T) {
	for _, hangs := range []time.Duration{0, time.Hour} {
		testwait.Bubble(t, func(t *testing.T) {
			store, broken := &backendtest.Memory{}, 3*visitsAtOnce
			if hangs > 0 {
				broken = visitsAtOnce - 2
			}
			l := newLab(t, store, 1)
			for n := range broken {
				l.addRequests(tenant.ID(fmt.Sprint("broken", n)), spanOf(1, 1, "get", unset))
			}
			var failing atomic.Bool
			ended := t.Context()
			c := l.watched(store, new(atomic.Int64))
			c.env.Config.Interval, c.env.Config.Retention = 30*time.Second, 2*time.Hour
			c.env.Store.(*backendtest.Memory).Around = func(_, key string, do func() error) error {
				if !failing.Load() || !strings.HasPrefix(key, "broken") {
					return do()
				}
				if hangs > 0 { // timers that are due at once can crash the race detector (go.dev/issue/78156)
					wait.Sleep(ended, hangs)
				}
				return errors.New("access denied")
			}
			running(t, c.Run)
			time.Sleep(time.Minute + time.Second) // between two passes, so that no step has begun with a readable manifest
			failing.Store(true)
			for n := range broken {
				c.ManifestChanged(tenant.ID(fmt.Sprint("broken", n)))
			}
			time.Sleep(2 * time.Minute)

			for range 3 {
				l.addLevel0("good")
				c.ManifestChanged("good")
				time.Sleep(2*c.env.Config.Interval + time.Second) // a manifest is cached for one interval
				if n := l.unmerged("good"); n > 0 {
					t.Fatalf("reads hang for %v: %d blocks wait for their merge", hangs, n)
				}
			}
			time.Sleep(c.env.Config.Grace + 2*c.env.Config.Interval)
			if n := len(l.folders("good")); n != 3 {
				t.Errorf("reads hang for %v: %d blocks have objects, want 3", hangs, n)
			}
			time.Sleep(3 * time.Hour)
			if n := len(l.blocks("good")); n != 0 {
				t.Errorf("reads hang for %v: %d blocks have not expired", hangs, n)
			}
		})
	}
}

// TestOutageCostsFewRequests checks that a pass ends early if the store is unavailable for all tenants.
func TestOutageCostsFewRequests(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		store, requests := &backendtest.Memory{}, new(atomic.Int64)
		c := newLab(t, store, 1).watched(store, requests)
		for n := range 20 * visitsAtOnce {
			c.ManifestChanged(tenant.ID(fmt.Sprint("t", n)))
		}
		c.env.Store.(*backendtest.Memory).Around = func(string, string, func() error) error {
			requests.Add(1)
			return errors.New("the store is away")
		}
		if err := c.retireAll(t.Context()); err == nil || requests.Load() > 2*visitsAtOnce {
			t.Errorf("%d requests: %v", requests.Load(), err)
		}
	})
}

// TestLongWorkLeavesTurnsToOthers gives one tenant work that never ends. Tenants that appear later must get their steps,
// and so must the end of each pass.
func TestLongWorkLeavesTurnsToOthers(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		store := &backendtest.Memory{}
		c := newLab(t, store, 1).watched(store, new(atomic.Int64))
		var others, passes atomic.Int64
		c.lanes.all = []*lane{newLane(c.env, duty{every: fixed(time.Minute), tenants: c.inTurns(),
			step: func(ctx context.Context, of *tenantJobs) (bool, error) {
				if of.ID != "endless" {
					others.Add(1)
					return false, nil
				}
				return wait.Sleep(ctx, 7*time.Second), nil
			},
			after: func(context.Context) error { passes.Add(1); return nil },
		})}
		c.ManifestChanged("endless")
		running(t, c.Run)
		time.Sleep(10*time.Minute + 30*time.Second)
		for n := range 2 * visitsAtOnce {
			c.ManifestChanged(tenant.ID(fmt.Sprint("t", n)))
		}
		time.Sleep(time.Minute)
		if others.Load() != 2*visitsAtOnce || passes.Load() != 10 {
			t.Errorf("%d steps of other tenants, and %d passes", others.Load(), passes.Load())
		}
	})
}

// uploadsOf is a store that records below which prefixes recent uploads are aborted.
type uploadsOf struct {
	backend.Store
	prefixes sync.Map
}

func (s *uploadsOf) DropUploads(_ context.Context, prefix string, before time.Time) (int, error) {
	if time.Since(before) < orphanAge {
		s.prefixes.Store(prefix, true)
	}
	return 0, nil
}

// TestStuckPurgeDelaysNoOtherTenant deletes a trace of two tenants, while the processes never answer for one of them.
func TestStuckPurgeDelaysNoOtherTenant(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		store := &uploadsOf{Store: &backendtest.Memory{}}
		l := newLab(t, store, 1)
		ask := func(ctx context.Context, _ deletion.Step, id tenant.ID, _ []*deletion.Record) []string {
			if id == "stuck" {
				<-ctx.Done()
			}
			return nil
		}
		c, err := New(l.manifests, store, DefaultConfig(), withPurge(ask))
		noError(t, err)
		running(t, c.Run)
		l.deleteSecret("stuck")
		time.Sleep(time.Minute)
		record := l.deleteSecret("good")
		time.Sleep(time.Minute)
		l.wantPurged("good", record)
		var prefixes []any
		for prefix := range store.prefixes.Range {
			prefixes = append(prefixes, prefix)
		}
		if !slices.Equal(prefixes, []any{"good/"}) {
			t.Errorf("the purge has aborted the uploads below %q", prefixes)
		}
	})
}

// TestPurgeHoldsUpOnlyItsOwnMerges has the listing hang with which a purge looks for unfinished blocks. A merge of the
// same tenant must wait, because the purge could abort its outputs.
func TestPurgeHoldsUpOnlyItsOwnMerges(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		store := &backendtest.Memory{}
		l := newLab(t, store, 1)
		var erasing atomic.Bool
		ask := func(_ context.Context, step deletion.Step, _ tenant.ID, _ []*deletion.Record) []string {
			erasing.Store(step == deletion.Erasing)
			return nil
		}
		hanging, answer := context.WithCancel(t.Context())
		defer answer()
		own := store.Client(func(op, key string, do func() error) error {
			if erasing.Load() && op == "List" && key == "purged/blocks/" {
				<-hanging.Done()
			}
			return do()
		})
		c, err := New(l.manifests, own, DefaultConfig(), withPurge(ask))
		noError(t, err)
		unfinished, _ := l.build("purged", 1)
		noError(t, store.Delete(t.Context(), backend.BlockPrefix("purged", unfinished.Block.ID)+block.MetaObject))
		record := l.deleteSecret("purged")
		running(t, c.Run)
		time.Sleep(time.Minute + time.Second)

		l.addLevel0("purged")
		l.addLevel0("good")
		time.Sleep(2 * c.env.Config.Interval)
		if purged, good := l.unmerged("purged"), l.unmerged("good"); purged < youngInputs || good > 0 {
			t.Fatalf("%d blocks of the purged tenant wait for their merge, and %d of the other", purged, good)
		}
		answer()
		time.Sleep(2 * c.env.Config.Interval)
		l.wantPurged("purged", record)
		if n := l.unmerged("purged"); n > 0 {
			t.Errorf("after the purge, %d blocks wait for their merge", n)
		}
	})
}

// TestDiscoveryDelaysNoKnownTenant creates tenants without a notification. The manifest of the second one hangs.
func TestDiscoveryDelaysNoKnownTenant(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		store := &backendtest.Memory{}
		l := newLab(t, store, 1)
		var err error
		l.manifests, err = manifest.Open(store, manifest.Options{Shared: true})
		noError(t, err)
		var hangs atomic.Bool
		ended := t.Context()
		c := l.watched(store, new(atomic.Int64))
		c.env.Config.Interval = 30 * time.Second
		c.env.Store.(*backendtest.Memory).Around = func(_, key string, do func() error) error {
			if strings.HasPrefix(key, "broken/") {
				hangs.Store(true)
				<-ended.Done()
			}
			return do()
		}
		running(t, c.Run)
		time.Sleep(time.Second) // the first sweep has listed the tenants

		l.addLevel0("good")
		time.Sleep(discoverInterval + c.env.Config.Interval)
		if n := l.unmerged("good"); n > 0 {
			t.Fatalf("%d blocks of a new tenant wait for their merge", n)
		}
		l.add("broken", 1)
		time.Sleep(discoverInterval)
		l.addLevel0("good")
		c.ManifestChanged("good")
		time.Sleep(2 * c.env.Config.Interval)
		if n := l.unmerged("good"); n > 0 || !hangs.Load() {
			t.Errorf("%d blocks of a known tenant wait for their merge; the discovery hangs: %t", n, hangs.Load())
		}
	})
}

// TestHungMergeCostsOneTimeout has the store time out on the blocks of one tenant. The merges of another tenant must
// run as soon as the first requests have failed.
func TestHungMergeCostsOneTimeout(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		const timeout = 150 * time.Second
		store := &backendtest.Memory{}
		l := newLab(t, store, 1)
		ended := t.Context()
		own := store.Client(func(op, key string, do func() error) error {
			if op != "ReadRange" || !strings.HasPrefix(key, "hung/blocks/") {
				return do()
			}
			wait.Sleep(ended, timeout)
			return context.DeadlineExceeded
		})
		c, err := New(l.manifests, own, DefaultConfig(), Options{})
		noError(t, err)
		l.addLevel0("hung")
		running(t, c.lanes.merge.run)
		time.Sleep(c.env.Config.Interval + time.Second)
		l.addLevel0("good")
		time.Sleep(timeout)
		if hung, good := l.unmerged("hung"), l.unmerged("good"); hung != youngInputs || good > 0 {
			t.Errorf("%d blocks of the hung tenant wait for their merge, and %d of the other", hung, good)
		}
	})
}
