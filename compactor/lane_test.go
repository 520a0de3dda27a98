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

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/compactor/plan"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// running runs a compactor until the test ends.
func running(t *testing.T, c *Compactor) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { c.Run(ctx) })
	t.Cleanup(func() { cancel(); wg.Wait() })
}

// addLevel0 adds as many blocks as one merge takes.
func (l *lab) addLevel0(id tenant.ID) {
	for n := range youngInputs {
		l.addRequests(id, spanOf(n+1, 1, "get", unset))
	}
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
				wait.Sleep(ended, hangs)
				return errors.New("access denied")
			}
			running(t, c)
			time.Sleep(time.Minute + time.Second) // between two passes
			failing.Store(true)
			for n := range broken {
				c.ManifestChanged(tenant.ID(fmt.Sprint("broken", n)))
			}
			time.Sleep(2 * time.Minute)

			for range 3 {
				l.addLevel0("good")
				c.ManifestChanged("good")
				time.Sleep(2*c.env.Config.Interval + time.Second) // a manifest is cached for one interval
				if young := plan.Below(l.blocks("good"), 1); len(young) > 0 {
					t.Fatalf("reads hang for %v: %d blocks wait for their merge", hangs, len(young))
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
		running(t, c)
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
		ctx, store := t.Context(), &uploadsOf{Store: &backendtest.Memory{}}
		l := newLab(t, store, 1)
		ask := func(ctx context.Context, _ deletion.Step, id tenant.ID, _ []*deletion.Record) []string {
			if id == "stuck" {
				<-ctx.Done()
			}
			return nil
		}
		c, err := New(l.manifests, store, DefaultConfig(), Options{
			Purge: &PurgeOptions{Places: new(deletion.Places), Unreachable: func(tenant.ID) []string { return nil }, Ask: ask}})
		noError(t, err)
		running(t, c)
		record := &deletion.Record{Kind: deletion.ByIDs, Now: true}
		for _, id := range []tenant.ID{"stuck", "good"} {
			l.addRequests(id, spanOf(1, 1, "secret", unset), spanOf(2, 1, "kept", unset))
			record.ID, record.Tenant, record.Created, record.Deadline = job.NewID(time.Now()), id, time.Now(), time.Now().Add(day)
			noError(t, deletion.Create(ctx, store, record))
			_, err := l.manifests.AddTombstone(ctx, id, manifest.AddTombstone{ID: record.ID, Traces: []trace.ID{numbered(1)}})
			noError(t, err)
			_, err = deletion.Update(ctx, store, id, record.ID, func(r *deletion.Record) error { r.Hide(time.Now()); return nil })
			noError(t, err)
			time.Sleep(time.Minute)
		}
		receipt, err := deletion.Get(ctx, store, "good", record.ID)
		if err != nil || receipt.State != deletion.Finished {
			t.Fatalf("%+v: %v", receipt, err)
		}
		var prefixes []any
		for prefix := range store.prefixes.Range {
			prefixes = append(prefixes, prefix)
		}
		if !slices.Equal(prefixes, []any{"good/"}) {
			t.Errorf("the purge has aborted the uploads below %q", prefixes)
		}
	})
}
