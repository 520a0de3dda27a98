package compactor

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// crew is several compactors of one store, each with its own view of it.
type crew struct {
	*lab
	store *backendtest.Memory
	mu    sync.Mutex
	alive []string // as they all see it
	all   map[string]*Compactor
	regs  map[string]*prometheus.Registry
}

func newCrew(t *testing.T, seed uint64, names ...string) *crew {
	l, store := newMemoryLab(t, seed)
	w := &crew{lab: l, store: store, alive: names, all: map[string]*Compactor{}, regs: map[string]*prometheus.Registry{}}
	w.manifests, _ = manifest.Open(store, manifest.Options{Shared: true}) // the ingesters'
	for _, name := range names {
		lists, err := manifest.Open(store, manifest.Options{Shared: true})
		if err != nil {
			t.Fatal(err)
		}
		w.regs[name] = prometheus.NewRegistry()
		c, err := New(lists, store, DefaultConfig(), Options{ClusterID: "lab", Scratch: t.TempDir(), Registerer: w.regs[name], Owns: func(work string) bool { return w.owns(name, work) }})
		if err != nil {
			t.Fatal(err)
		}
		c.env.Now = func() time.Time { return l.now }
		w.all[name] = c
	}
	return w
}

// owns assigns each piece of work to one of the live compactors.
func (w *crew) owns(name, work string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	// IDs of blocks that were made at the same time differ in few bits: a CRC of them is no
	// random number.
	return slices.MaxFunc(w.alive, func(a, b string) int {
		x, y := sha256.Sum256([]byte(a+work)), sha256.Sum256([]byte(b+work))
		return bytes.Compare(x[:], y[:])
	}) == name
}

// work runs one concurrent pass of all live compactors. It returns the total number of merges of each.
func (w *crew) work() map[string]int {
	w.t.Helper()
	return w.workOf(w.alive)
}

// workOf is like work, but for the named compactors.
func (w *crew) workOf(names []string) map[string]int {
	w.t.Helper()
	for _, name := range names { // before one of them has done it all
		c := w.all[name]
		for _, known := range slices.Concat(c.knownTenants()) { // as if enough real time had passed
			if _, err := c.env.Manifests.Read(w.t.Context(), known.ID, 0); err != nil {
				w.t.Error(err)
			}
		}
	}
	var wg sync.WaitGroup
	for _, name := range names {
		wg.Go(func() {
			c := w.all[name]
			if err := c.mergeAll(w.t.Context()); err != nil {
				w.t.Error(err)
			}
			if err := c.retireAll(w.t.Context()); err != nil {
				w.t.Error(err)
			}
		})
	}
	wg.Wait()
	done := map[string]int{}
	for name, c := range w.all {
		for _, m := range c.Status().Last {
			if m.Error == "" {
				done[name]++
			}
		}
	}
	return done
}

// TestShared runs three compactors on one store. Each merge must run once. When one compactor dies, the
// others must take over its tenants.
func TestShared(t *testing.T) {
	w := newCrew(t, 21, "a", "b", "c")
	// In the 24 hours to come no day ends that has two hours of a tenant: they would be
	// merged once more.
	w.now = w.now.Truncate(24 * time.Hour).Add(18 * time.Hour)
	var tenants []tenant.ID
	for i := range 12 {
		tenants = append(tenants, tenant.ID(fmt.Sprintf("tenant-%d", i)))
	}
	hour := func() {
		for _, id := range tenants {
			w.anHour(id, 2)
		}
	}
	sum := func(done map[string]int) (n int) {
		for _, d := range done {
			n += d
		}
		return n
	}
	hour()
	lists := 0
	w.store.Around = func(op, _ string, do func() error) error {
		if op == "List" || op == "Folders" {
			lists++
		}
		return do()
	}
	done := w.work()
	if sum(done) != len(tenants) || len(done) != 3 {
		t.Errorf("%d tenants, and merges %v", len(tenants), done)
	}
	w.alive = []string{"a", "b"}
	c := done["c"]
	hour()
	if done = w.work(); sum(done) != 2*len(tenants) || done["c"] != c {
		t.Errorf("after c has died: %v", done)
	}
	if lists > 0 {
		t.Errorf("%d LIST requests", lists)
	}
	w.check(nil)
}

// TestHelp gives a tenant more merges than its owner should run alone.
func TestHelp(t *testing.T) {
	w := newCrew(t, 22, "a", "b", "c")
	w.manifests.Commit(t.Context(), "large")
	w.work() // they know it
	for range 12 {
		w.anHour("large", 2)
	}
	// Without the owner, which would take all that is left if it was quick and their part is small.
	others := slices.DeleteFunc(slices.Clone(w.alive), func(name string) bool { return w.owns(name, "large") })
	if done := w.workOf(others); len(done) == 0 {
		t.Errorf("nobody helps of %v", others)
	}
	w.work()
	w.work() // what is left when there is little is for one of them
	if n := len(w.blocks("large")); n > 12 {
		t.Errorf("%d blocks are left of 12 hours", n)
	}
	w.check(nil)
}

// TestBothOwn makes each of three compactors believe that it owns everything. Merges run more than once
// and the manifest accepts one of them. No span may be lost or duplicated.
func TestBothOwn(t *testing.T) {
	w := newCrew(t, 23, "a", "b", "c")
	for _, c := range w.all {
		c.env.Owns = func(string) bool { return true }
	}
	for range 3 {
		w.anHour("x", 3)
		w.work()
	}
	w.now = w.now.Add(DefaultConfig().Grace + time.Hour)
	for range 3 {
		w.work()
		w.now = w.now.Add(DefaultConfig().Grace)
	}
	for span, n := range w.read("x", w.blocks("x")) {
		if n != 1 && len(w.blocks("x")) == 1 {
			t.Errorf("span %x is there %d times", span[:4], n)
		}
	}
	w.check(nil)
}

// TestNames has tenants named at the same time, and by whom the names were lost.
func TestNames(t *testing.T) {
	w := newCrew(t, 24, "a")
	var wg sync.WaitGroup
	for i := range 20 {
		wg.Go(func() {
			lists, _ := manifest.Open(w.store, manifest.Options{Shared: true})
			for _, err := lists.Commit(t.Context(), tenant.ID(fmt.Sprintf("t%02d", i))); err != nil; _, err = lists.Commit(t.Context(), tenant.ID(fmt.Sprintf("t%02d", i))) {
				if !strings.Contains(err.Error(), "all the time") {
					t.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
	known := func(m *manifest.Manifests) int {
		ids := map[tenant.ID]bool{}
		m.Each(func(id tenant.ID, _ *manifest.State) { ids[id] = true })
		return len(slices.Collect(maps.Keys(ids)))
	}
	lists := w.all["a"].env.Manifests
	if err := lists.DiscoverTenants(context.Background()); err != nil || known(lists) != 20 {
		t.Errorf("%d of 20 tenants are known: %v", known(lists), err)
	}
	if err := w.store.Put(t.Context(), manifest.TenantsKey, []byte("{")); err != nil {
		t.Fatal(err)
	}
	if err := lists.DiscoverTenants(t.Context()); err == nil || !strings.Contains(err.Error(), "delete it") {
		t.Errorf("damaged names: %v", err)
	}
	if err := w.store.Delete(t.Context(), manifest.TenantsKey); err != nil {
		t.Fatal(err)
	}
	if err := lists.DiscoverTenants(t.Context()); err != nil {
		t.Error(err)
	}
}
