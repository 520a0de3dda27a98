package limits

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

// idleTenants is how many each process has, and soon how long new limits may take.
const idleTenants, soon = 300, 10 * time.Second

// office is a store elsewhere, and processes that tell each other of new limits.
type office struct {
	t     *testing.T
	store *backendtest.Memory
	all   []*desk
	older atomic.Bool // there is a process that tells nobody
}

// desk is one process.
type desk struct {
	*Source
	requests atomic.Int64
	hangs    atomic.Bool // its store does not answer
}

// slow is a store that may not answer.
type slow struct {
	backend.Store
	hangs *atomic.Bool
}

func (s slow) Read(ctx context.Context, key string, known backend.Tag) ([]byte, backend.Tag, error) {
	if s.hangs.Load() {
		select {
		case <-ctx.Done():
			return nil, "", ctx.Err()
		case <-time.After(30 * time.Second):
			return nil, "", errors.New("no answer")
		}
	}
	return s.Store.Read(ctx, key, known)
}

func newOffice(t *testing.T, processes int) *office {
	o := &office{t: t, store: &backendtest.Memory{}}
	for range processes {
		o.join()
	}
	return o
}

func (o *office) join() *desk {
	d := &desk{}
	store := o.store.Client(func(_, _ string, do func() error) error {
		d.requests.Add(1)
		return do()
	})
	tell := func(id tenant.ID) {
		for _, other := range o.all {
			if other != d {
				other.Changed(id)
			}
		}
	}
	s, err := New(DefaultConfig(), Options{Store: slow{store, &d.hangs}, AllPeersNotify: func() bool { return !o.older.Load() }, Notify: tell})
	if err != nil {
		o.t.Fatal(err)
	}
	d.Source = s
	ctx, cancel := context.WithCancel(o.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { s.Run(ctx) })
	o.t.Cleanup(func() { cancel(); wg.Wait() })
	o.all = append(o.all, d)
	return d
}

func name(i int) tenant.ID { return tenant.ID(fmt.Sprintf("tenant-%d", i)) }

// pass lets time pass, in which every tenant is used each minute, or none is.
func (o *office) pass(minutes int, use bool) {
	for range minutes {
		for _, d := range o.all {
			for i := range idleTenants {
				if use {
					d.Of(name(i))
				}
			}
		}
		time.Sleep(time.Minute)
	}
}

// costs fails the test if a process sends more requests than that while time passes.
func (o *office) costs(most, minutes int, use bool, when string) {
	o.t.Helper()
	var before []int64
	for _, d := range o.all {
		before = append(before, d.requests.Load())
	}
	o.pass(minutes, use)
	for i, d := range o.all {
		if n := d.requests.Load() - before[i]; n > int64(most*minutes) {
			o.t.Errorf("%s: process %d sent %d requests in %d minutes for %d tenants, want at most %d a minute", when, i, n, minutes, idleTenants, most)
		}
	}
}

// holds fails the test unless a limit holds everywhere some time from now, for the first
// request that comes then.
func (o *office) holds(after time.Duration, id tenant.ID, want int, when string) {
	o.t.Helper()
	time.Sleep(after)
	for i, d := range o.all {
		if got := d.Of(id).Query.MaxResults; got != want {
			o.t.Errorf("%s: %v later process %d has %d, want %d", when, after, i, got, want)
		}
	}
}

func (d *desk) set(t *testing.T, id tenant.ID, n int) {
	t.Helper()
	if _, _, err := d.Patch(t.Context(), id, fmt.Appendf(nil, `{"query":{"max_results":%d}}`, n)); err != nil {
		t.Fatal(err)
	}
}

// released is what release f494173 writes for 4, 5 and 6 results. It tells nobody.
var released = map[int]string{
	4: "{\"query\":{\"max_results\":4}}  \n  \n     \n\n\n  \n  \n \n\n\n \n \n\n\n\n\n",
	5: "{\"query\":{\"max_results\":5}} \n \n\n \n  \n \n \n \n   \n \n \n\n\n\n\n\n \n ",
	6: "{\"query\":{\"max_results\":6}}\n  \n \n   \n \n \n\n  \n\n    \n\n \n \n\n \n",
}

func (o *office) setAsReleased(id tenant.ID, n int) {
	o.t.Helper()
	if err := o.store.Put(o.t.Context(), objectKey(id), []byte(released[n])); err != nil {
		o.t.Fatal(err)
	}
}

// TestIdleTenants counts the requests for tenants that do nothing, or little, and has new
// limits in force everywhere within 10 s, whoever sets them.
func TestIdleTenants(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		o := newOffice(t, 3)
		a, x, y := o.all[0], name(7), name(9)
		o.pass(2, true)
		o.costs(7, 60, true, "tenants that send little")
		a.set(t, x, 1)
		o.holds(time.Second, x, 1, "a tenant in use")
		o.pass(2, false)
		o.costs(0, 60, false, "tenants that do nothing")
		a.set(t, x, 2)
		o.holds(time.Second, x, 2, "a tenant that did nothing")
		late := o.join()
		if got := late.Of(x).Query.MaxResults; got != 2 {
			t.Errorf("the first request of a process that starts late has %d results, want 2", got)
		}
		o.pass(6, false)

		// Nobody tells, and there is no sign of an older process.
		o.setAsReleased(y, 4)
		o.holds(time.Second, y, 4, "written by hand, for a tenant that did nothing")
		o.setAsReleased(y, 5)
		for range 10 {
			time.Sleep(soon / 10)
			for _, d := range o.all {
				d.Of(y)
			}
		}
		o.holds(0, y, 5, "written by hand, for the only tenant in use")

		o.older.Store(true)
		o.pass(2, true)
		o.costs(0, 60, false, "tenants that do nothing, beside an older process")
		o.pass(1, true)
		o.setAsReleased(y, 6)
		o.holds(soon, y, 6, "set by an older process")
		o.pass(1, true)
		o.setAsReleased(y, 4)
		o.older.Store(false)
		o.holds(soon, y, 4, "set by an older process that is gone")
	})
}

// TestLimitsOfSilentStore has a store that does not answer: it holds up one request, for a
// second, and what is set meanwhile holds when it answers again.
func TestLimitsOfSilentStore(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		o := newOffice(t, 2)
		d := o.all[1]
		d.Of("a")
		d.hangs.Store(true)
		o.all[0].set(t, "a", 3)
		for i, most := range []time.Duration{storeTimeout, 0, 0} {
			began := time.Now()
			if got := d.Of("a").Query.MaxResults; got != 0 || time.Since(began) > most {
				t.Errorf("request %d waits for %v and has %d, want %v at most and 0", i, time.Since(began), got, most)
			}
			d.Of(name(i))
		}
		d.hangs.Store(false)
		for range 60 {
			time.Sleep(time.Second)
			d.Of("a")
		}
		o.holds(0, "a", 3, "the store answers again")
	})
}
