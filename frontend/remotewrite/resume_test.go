package remotewrite

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/promnames"
	"github.com/clewtrace/clew/storage/tenant"
)

const stateKey = string(tenant.Single) + "/state/remote_write.main"

// counted adds up the increases of some series as PromQL does: a decrease is a counter reset.
func (r *receiver) counted(texts ...string) (sum float64) {
	for _, s := range r.find(texts...) {
		for i, p := range s.points[1:] {
			if sum += p.value; p.value >= s.points[i].value {
				sum -= s.points[i].value
			}
		}
	}
	return sum
}

// backup returns the objects with a prefix.
func (w *world) backup(prefix string) map[string][]byte {
	objects := map[string][]byte{}
	must(w, w.store.List(w.Context(), prefix, func(o backend.Object) error { objects[o.Key] = nil; return nil }))
	for key := range objects {
		var err error
		objects[key], _, err = w.store.Read(w.Context(), key, "")
		must(w, err)
	}
	return objects
}

// restore replaces the objects with a prefix by those of a backup.
func (w *world) restore(prefix string, from map[string][]byte) {
	for key := range w.backup(prefix) {
		must(w, w.store.Delete(w.Context(), key))
	}
	for key, data := range from {
		if strings.HasPrefix(key, prefix) {
			must(w, w.store.Put(w.Context(), key, data))
		}
	}
}

// TestLostStateCountsNothingTwice has one operation with steady calls, and one that falls silent before the
// state is lost.
func TestLostStateCountsNothingTwice(t *testing.T) {
	type loss struct {
		happen func(w *world, backup map[string][]byte)
		// onlyReceiverKnows is set if nothing in the store shows the loss.
		onlyReceiverKnows bool
	}
	for name, c := range map[string]loss{
		"deleted":        {happen: func(w *world, _ map[string][]byte) { w.restore(stateKey, nil) }},
		"folder deleted": {happen: func(w *world, _ map[string][]byte) { w.restore(string(tenant.Single)+"/state/", nil) }},
		"damaged":        {happen: func(w *world, _ map[string][]byte) { must(w, w.store.Put(w.Context(), stateKey, []byte("?"))) }},
		"restored":       {happen: func(w *world, backup map[string][]byte) { w.restore(stateKey, backup) }},
		"target renamed": {happen: func(w *world, _ map[string][]byte) {
			w.configure("{name: other, endpoint: 'http://receiver.example/write'}")
		}},
		"all deleted": {func(w *world, _ map[string][]byte) { w.restore("", nil) }, true},
		"all restored": {func(w *world, backup map[string][]byte) {
			w.restore("", backup)
			w.change(func() {
				for _, c := range w.calls {
					c.gone = time.Since(c.start) < 15*time.Minute
				}
			})
		}, true},
	} {
		for _, mode := range []string{"running", "stopped", "running, any order", "stopped, any order"} {
			stopped, anyOrder := strings.HasPrefix(mode, "stopped"), strings.HasSuffix(mode, "any order")
			if c.onlyReceiverKnows && stopped && anyOrder {
				continue
			}
			t.Run(name+"/"+mode, func(t *testing.T) {
				inBothVersions(t, "", func(w *world, _ *rand.Rand) {
					w.to.anyOrder = anyOrder
					steady := 0.0
					traffic := func(minutes int, names ...string) {
						for range minutes {
							for _, name := range names {
								w.add(span(name, time.Now()))
							}
							steady++
							time.Sleep(time.Minute)
						}
					}
					p := w.start(nil)
					traffic(20, "steady", "silent")
					backup := w.backup("")
					p.kill() // a process overwrites a backup of its own writes, and needs no reset
					p = w.start(nil)
					traffic(15, "steady", "silent")
					traffic(3, "steady")
					if stopped {
						p.kill()
					}
					if c.happen(w, backup); stopped {
						p = w.start(nil)
					}
					traffic(10, "steady")
					time.Sleep(settling)
					if got := w.to.counted(calls, `"silent"`); got != 35 {
						w.Errorf("the silent operation has %v calls, want 35", got)
					}
					// A running process knows what it has sent. Otherwise the minutes that were not sent yet are lost.
					least := steady
					if stopped || name == "target renamed" || name == "all restored" {
						least -= 2
					}
					if got := w.to.counted(calls, `"steady"`); got > steady || got < least {
						w.Errorf("the steady operation has %v calls, want %v to %v", got, least, steady)
					}
					if w.wantLogged(1, "restart at 0"); p.metric("resets_total") != 1 {
						w.Errorf("%v resets", p.metric("resets_total"))
					}
				})
			})
		}
	}
}

// TestRestoreOfTheStore restores a backup that is so old that the receiver cannot tell. Its manifest is rebuilt when it
// is first read.
func TestRestoreOfTheStore(t *testing.T) {
	inBubble(t, "", func(w *world) {
		traffic := func(minutes int) {
			for range minutes {
				w.add(span("op", time.Now()))
				time.Sleep(time.Minute)
			}
			time.Sleep(2 * time.Minute)
		}
		p := w.start(nil)
		traffic(10)
		backup := w.backup("")
		traffic(10)
		p.kill()
		time.Sleep(4 * time.Hour)
		w.restore("", backup)
		w.change(func() { w.calls = w.calls[:10] })
		manifests, err := manifest.Open(&w.store, manifest.Options{})
		must(t, err)
		w.readManifest = func(ctx context.Context, id tenant.ID) error {
			_, err := manifests.Rebuild(ctx, id, false)
			return err
		}
		w.start(nil)
		traffic(5)
		if got := w.to.counted(calls); got != 25 {
			t.Errorf("%v calls, want 25", got)
		}
	})
}

// TestNewReceiverGetsBackfill: the watermark of one receiver does not hold back another.
func TestNewReceiverGetsBackfill(t *testing.T) {
	inBubble(t, "", func(w *world) {
		w.start(nil)
		w.add(span("op", time.Now()))
		time.Sleep(10 * time.Minute)
		w.configure("{name: main, endpoint: 'http://receiver.example/write'}, {name: second, endpoint: 'http://receiver.example/write', labels: {to: second}}")
		time.Sleep(3 * time.Minute)
		w.wantIncrease(1, calls, `to="second"`)
		w.wantLogged(0, "restart at 0")
	})
}

// TestIdleTenantsCostNoRequests counts requests in the hour in which series repeat their values, and afterwards.
func TestIdleTenantsCostNoRequests(t *testing.T) {
	const tenants = 5
	inBubble(t, `tenants: ["*"]`, func(w *world) {
		w.multitenancy = true
		call := func(id int, at time.Time) {
			c := span("op", at)
			c.tenant = tenant.ID(fmt.Sprint("t", id))
			w.add(c)
			must(t, w.store.Put(w.Context(), string(c.tenant)+"/manifest/root", nil))
		}
		for id := range tenants {
			call(id, time.Now())
		}
		var requests atomic.Int64
		w.start(func(_ *process, op string, do func() error) error {
			if op != "Folders" { // one a minute, for all tenants
				requests.Add(1)
			}
			return do()
		})
		cost := func(d time.Duration) (store, queries int) {
			requests.Store(0)
			w.change(func() { w.uncached = 0 })
			time.Sleep(d)
			w.change(func() { queries = w.uncached })
			return int(requests.Load()), queries
		}
		time.Sleep(3 * time.Minute)
		if store, queries := cost(50 * time.Minute); store+queries > 0 {
			t.Errorf("the first idle hour takes %d requests, and %d queries that read the manifest", store, queries)
		}
		time.Sleep(15 * time.Minute)
		if points := w.to.find(calls, `"t0"`)[0].points; len(points) != 62 {
			t.Errorf("an idle series has %d samples, want 62", len(points))
		}
		// The hourly recount has about ten queries, which share one read of the manifest.
		if store, queries := cost(3 * time.Hour); store > 0 || queries > 3*tenants*12 {
			t.Errorf("three idle hours take %d requests, and %d queries that read the manifest", store, queries)
		}
		call(0, time.Now())
		call(1, time.Now().Add(-2*time.Hour))
		time.Sleep(2 * time.Minute)
		w.wantIncrease(2, calls, `"t0"`)
		time.Sleep(settling)
		w.wantIncrease(2, calls, `"t1"`)
	})
}

// TestRestartWhileIdle: the state is older than the last samples, and that is no reason for a reset. A late span
// must not change a value that was sent, whether the old process is dead or still believes that it is the owner.
func TestRestartWhileIdle(t *testing.T) {
	for _, overlap := range []time.Duration{0, 20 * time.Minute} {
		inBothVersions(t, "", func(w *world, _ *rand.Rand) {
			w.to.anyOrder = overlap == 0
			old := w.start(nil)
			w.add(span("op", time.Now()))
			time.Sleep(21 * time.Minute)
			w.add(span("op", time.Now().Add(-15*time.Minute)))
			time.AfterFunc(overlap, old.kill)
			w.start(nil)
			time.Sleep(2 * time.Hour)
			w.exact(false)
			if w.wantLogged(0, "restart at 0"); w.to.refused > 0 {
				w.Errorf("%d samples were refused", w.to.refused)
			}
		})
	}
}

// TestRestoredIdleState restores a state that is only minutes old. A virtual node has kept a call since, which a
// recount would not find: the counter would fall.
func TestRestoredIdleState(t *testing.T) {
	inBubble(t, "", func(w *world) {
		virtual := func() *call {
			c := &call{subject: rollups.Edges, start: time.Now(), key: rollups.Key{Client: rollups.Node{Name: "web"}, Server: rollups.Node{Name: "shop"}, Connection: rollups.VirtualNode}}
			w.add(c, span("client", c.start))
			return c
		}
		p := w.start(nil)
		virtual()
		virtual()
		time.Sleep(3 * time.Minute)
		backup, c := w.backup(stateKey), virtual()
		time.Sleep(2 * time.Minute)
		p.kill()
		w.change(func() { c.gone = true })
		w.restore(stateKey, backup)
		w.start(nil)
		time.Sleep(5 * time.Minute)
		if got := w.to.counted(promnames.MetricRequests); got != 3 {
			t.Errorf("%v calls, want 3", got)
		}
	})
}
