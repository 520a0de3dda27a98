package compactor

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/plan"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

// anHour adds n blocks, and lets their hour end.
func (l *lab) anHour(id tenant.ID, n int) (out []ulid.ULID) {
	for range n {
		out = append(out, l.add(id, 1))
	}
	l.now = l.now.Truncate(time.Hour).Add(time.Hour + plan.ArrivalGrace)
	return out
}

// TestDamagedInput flips a bit in a block. The block must be reported and kept, and its neighbours must be
// merged without it.
func TestDamagedInput(t *testing.T) {
	for object, at := range map[string]int{block.DataObject: 1000, block.IndexObject: 0} {
		l, store := newMemoryLab(t, 4)
		c := l.compactor(DefaultConfig())
		bad := l.anHour("a", 5)[2]
		key := backend.BlockPrefix("a", bad) + object
		raw, _, err := store.Read(t.Context(), key, "")
		if err != nil {
			t.Fatal(err)
		}
		raw[at] ^= 1
		if err := store.Put(t.Context(), key, raw); err != nil {
			t.Fatal(err)
		}
		for range 3 {
			l.pass(c)
		}
		left, damaged := l.blocks("a"), c.Status().Damaged
		if len(left) != 2 || left[0].ID != bad && left[1].ID != bad {
			t.Errorf("%s: %d blocks are left, want the damaged one and another", object, len(left))
		}
		if len(damaged) != 1 || damaged[0].Block != bad || !strings.Contains(damaged[0].Error, bad.String()) {
			t.Errorf("%s: damaged %+v, want %s", object, damaged, bad)
		}
		if objects := len(l.folders("a")); objects != 6 {
			t.Errorf("%s: %d blocks have objects, want 5 inputs and an output", object, objects)
		}
	}
}

// TestFailingMerge makes the store reject the last object of each output. Merges must be retried with
// backoff, leave nothing behind, and succeed when the store recovers.
func TestFailingMerge(t *testing.T) {
	l, store := newMemoryLab(t, 5)
	c := l.compactor(DefaultConfig())
	l.anHour("a", 5)
	full, tries := true, 0
	store.Around = func(op, key string, do func() error) error {
		if full && op == "Create" && strings.HasSuffix(key, block.MetaObject) {
			tries++
			return errors.New("no space left")
		}
		return do()
	}
	for range 4 * 60 {
		l.pass(c)
		l.now = l.now.Add(time.Minute)
	}
	if tries < 5 || tries > 12 {
		t.Errorf("%d tries in 4 hours", tries)
	}
	if got := len(l.folders("a")); got != 5 {
		t.Errorf("%d blocks have objects, want the 5 inputs", got)
	}
	if st := c.Status(); !strings.Contains(st.Last[0].Error, "no space left") || st.Running != nil {
		t.Errorf("status %+v", st)
	}
	full = false
	l.now = l.now.Add(time.Hour)
	l.pass(c)
	if got := l.blocks("a"); len(got) != 1 {
		t.Errorf("%d blocks, want one", len(got))
	}
	l.check(nil)
}

// TestDamagedOutput flips a bit in each output before it is verified. The inputs must stay until an output
// is intact.
func TestDamagedOutput(t *testing.T) {
	l, store := newMemoryLab(t, 6)
	c := l.compactor(DefaultConfig())
	inputs := map[string]bool{}
	for _, id := range l.anHour("a", 5) {
		inputs[backend.BlockPrefix("a", id)+block.DataObject] = true
	}
	bad, flips := true, 0
	other := store.Client(nil)
	store.Around = func(op, key string, do func() error) error {
		if bad && op == "ReadRange" && strings.HasSuffix(key, block.DataObject) && !inputs[key] {
			raw, _, err := other.Read(t.Context(), key, "")
			if err != nil {
				return err
			}
			raw = slices.Clone(raw)
			raw[1000] ^= 1
			flips++
			if err := other.Put(t.Context(), key, raw); err != nil {
				return err
			}
			bad = false // once for each output
		}
		return do()
	}
	l.pass(c)
	if flips != 1 || len(l.blocks("a")) != 5 {
		t.Errorf("%d outputs damaged, %d blocks in the list, want the 5 inputs", flips, len(l.blocks("a")))
	}
	l.now = l.now.Add(time.Hour)
	l.pass(c)
	if got := l.blocks("a"); len(got) != 1 {
		t.Errorf("%d blocks after the next merge, want one", len(got))
	}
	l.check(nil)
}

// TestLostReply applies a manifest change but loses the response and the next reads. The committed merge
// must not be treated as a failure.
func TestLostReply(t *testing.T) {
	l, store := newMemoryLab(t, 6)
	c := l.compactor(DefaultConfig())
	l.anHour("a", 5)
	lose := 0
	store.Around = func(op, key string, do func() error) error {
		if strings.HasSuffix(key, "/root") && (lose > 0 || op == "Swap") && lose < 20 {
			lose++
			return errors.Join(do(), errors.New("connection reset"))
		}
		return do()
	}
	for range 10 {
		l.pass(c)
		l.now = l.now.Add(time.Hour)
	}
	if got := l.blocks("a"); len(got) != 1 || lose < 20 {
		t.Errorf("%d blocks after %d lost replies, want one", len(got), lose)
	}
	l.check(nil)
}

// TestManyCompactors runs several compactors on one store while blocks arrive.
func TestManyCompactors(t *testing.T) {
	l, store := newMemoryLab(t, 7)
	l.anHour("a", 40)
	var wg sync.WaitGroup
	for range 4 {
		lists, err := manifest.Open(store, manifest.Options{})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := lists.Read(t.Context(), "a", 0); err != nil {
			t.Fatal(err)
		}
		c, err := New(lists, store, DefaultConfig(), Options{})
		if err != nil {
			t.Fatal(err)
		}
		c.env.Now = func() time.Time { return l.now }
		wg.Go(func() {
			for range 3 {
				if err := errors.Join(c.mergeAll(t.Context()), c.retireAll(t.Context())); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	if got := l.blocks("a"); len(got) != 1 {
		t.Errorf("%d blocks, want one", len(got))
	}
	l.check(nil)
}

// TestRoom checks that large merges wait while the disk is nearly full, and small ones do not.
func TestRoom(t *testing.T) {
	l, _ := newMemoryLab(t, 11)
	c := l.compactor(DefaultConfig())
	room := int64(1000)
	c.env.Disk = func() (Disk, error) { return Disk{Free: room}, nil }
	l.anHour("large", 9)
	for range 3 {
		l.pass(c)
		l.now = l.now.Add(time.Minute)
	}
	if n := len(l.blocks("large")); n != 9 || !c.Status().WaitingForDisk {
		t.Errorf("%d blocks without room to merge 9, cramped: %v", n, c.Status().WaitingForDisk)
	}
	room = 1 << 30
	l.pass(c)
	if n := len(l.blocks("large")); n != 1 || c.Status().WaitingForDisk {
		t.Errorf("%d blocks with room, cramped: %v", n, c.Status().WaitingForDisk)
	}
}

// TestBrokenTenant corrupts one tenant's manifest. The other tenants must still be compacted.
func TestBrokenTenant(t *testing.T) {
	l, store := newMemoryLab(t, 12)
	for _, id := range []tenant.ID{"a", "b", "c"} {
		l.anHour(id, 2)
	}
	if err := store.Put(t.Context(), "b/manifest/root", []byte("spoilt")); err != nil {
		t.Fatal(err)
	}
	l.restart(store)
	c := l.compactor(DefaultConfig())
	if err := c.sweep(t.Context()); err == nil || !strings.Contains(err.Error(), "tenant b") {
		t.Errorf("sweep: %v", err)
	}
	if err := c.mergeAll(t.Context()); err != nil {
		t.Errorf("merge: %v", err)
	}
	if a, b := len(l.blocks("a")), len(l.blocks("c")); a != 1 || b != 1 {
		t.Errorf("%d and %d blocks, want one each", a, b)
	}
}

// TestRun starts and stops a compactor.
func TestRun(t *testing.T) {
	l, _ := newMemoryLab(t, 13)
	l.anHour("a", 3)
	c := l.compactor(DefaultConfig())
	c.env.Config.Interval = time.Millisecond
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { defer close(done); c.Run(ctx) }()
	testwait.Until(t, "the blocks are merged", func() bool { return len(l.blocks("a")) == 1 })
	stop()
	<-done
	l.check(nil)
}

// TestFullDisk fills the disk completely while merged blocks are waiting to be deleted. Deleting them must
// free space.
func TestFullDisk(t *testing.T) {
	l, store := newMemoryLab(t, 15)
	c := l.compactor(DefaultConfig())
	l.anHour("a", 5)
	l.pass(c)
	store.Around = func(op, key string, do func() error) error {
		if op == "Put" || op == "Swap" || op == "Create" {
			return errors.New("no space left on device")
		}
		return do()
	}
	l.now = l.now.Add(c.env.Config.Grace)
	l.pass(c)
	if n := len(l.folders("a")); n != 1 {
		t.Errorf("%d blocks have objects, want the merged one", n)
	}
}
