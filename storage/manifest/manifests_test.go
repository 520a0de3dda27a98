package manifest_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

func open(t testing.TB, s backend.Store) *manifest.Manifests {
	t.Helper()
	m, err := manifest.Open(s, manifest.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func TestReadAndCommit(t *testing.T) {
	store := &backendtest.Memory{}
	requests := 0
	store.Around = func(_, _ string, do func() error) error { requests++; return do() }
	a, b := open(t, store), open(t, store)
	if s, err := a.Read(t.Context(), "x", 0); err != nil || s.Version != 0 {
		t.Fatalf("a tenant without a manifest: %+v, %v", s, err)
	}
	if s, err := a.Commit(t.Context(), "x"); err != nil || s.Version != 1 {
		t.Fatalf("made: %+v, %v", s, err)
	}
	requests = 0
	block := &manifest.Entry{ID: ulid.Make()}
	if s, err := a.Commit(t.Context(), "x", manifest.Add{Block: block, BegunAt: 1}); err != nil || s.Version != 2 || s.Block(block.ID) == nil || requests != 1 {
		t.Fatalf("added with %d requests: %+v, %v", requests, s, err)
	}
	s, err := b.Read(t.Context(), "x", 0)
	if err != nil || s.Version != 2 || s.Block(block.ID) == nil {
		t.Fatalf("read by another: %+v, %v", s, err)
	}
	requests = 0
	if again, err := b.Read(t.Context(), "x", time.Minute); again != s || err != nil || requests != 0 {
		t.Errorf("young enough, and yet %d requests, %v", requests, err)
	}
	if again, err := b.Read(t.Context(), "x", 0); again != s || err != nil || requests != 1 {
		t.Errorf("unchanged: %d requests, %v", requests, err)
	}
	if err := store.Delete(t.Context(), "x/manifest/root"); err != nil {
		t.Fatal(err)
	}
	if last, err := b.Read(t.Context(), "x", 0); err == nil || !strings.Contains(err.Error(), "--rebuild") || last != s {
		t.Errorf("lost, and read as %+v, %v", last, err)
	}
	if _, err := b.Commit(t.Context(), "x", manifest.AddPin{Name: "p"}); err == nil || !strings.Contains(err.Error(), "--rebuild") {
		t.Errorf("lost, and written: %v", err)
	}
}

func TestManyWriters(t *testing.T) {
	store := &backendtest.Memory{}
	var wg sync.WaitGroup
	for range 4 {
		m := open(t, store)
		for range 25 {
			wg.Go(func() {
				id := ulid.Make()
				if s, err := m.Commit(t.Context(), "x", manifest.Add{Block: &manifest.Entry{ID: id}}); err != nil || s.Block(id) == nil {
					t.Errorf("add %s: %v", id, err)
				}
			})
		}
	}
	wg.Wait()
	if s, err := open(t, store).Read(t.Context(), "x", 0); err != nil || len(s.Blocks) != 100 {
		t.Errorf("%d blocks, %v", len(s.Blocks), err)
	} else {
		t.Logf("100 changes in %d versions", s.Version)
	}
}

// TestFirstBlock reads a manifest while the tenant's first block is being added. The reader must not
// conclude that the manifest was lost.
func TestFirstBlock(t *testing.T) {
	store, begun := &backendtest.Memory{}, false
	store.Around = func(op, key string, do func() error) error {
		if op == "List" && key == "x/" && !begun {
			begun = true
			if _, err := open(t, store).Commit(t.Context(), "x"); err != nil {
				t.Error(err)
			}
			if err := store.Put(t.Context(), "x/blocks/"+ulid.Make().String()+"/index", nil); err != nil {
				t.Error(err)
			}
		}
		return do()
	}
	if s, err := open(t, store).Read(t.Context(), "x", 0); err != nil || s.Version != 1 {
		t.Errorf("version %d, %v", s.Version, err)
	}
}

// TestStoreHangs checks that readers of a hanging store share one request, which times out.
func TestStoreHangs(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		var hangs atomic.Bool
		var requests atomic.Int64
		store := &backendtest.Memory{}
		m := open(t, hanging{store, &hangs, &requests})
		known, err := m.Commit(t.Context(), "x")
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		hangs.Store(true)
		requests.Store(0)
		var wg sync.WaitGroup
		for n := range 50 {
			wg.Go(func() {
				time.Sleep(time.Duration(n) * 100 * time.Millisecond)
				began := time.Now()
				if s, err := m.Read(t.Context(), "x", 5*time.Second); err == nil || s != known || time.Since(began) > 6*time.Second {
					t.Errorf("after %v: version %d, %v", time.Since(began), s.Version, err)
				}
			})
		}
		wg.Wait()
		if n := requests.Load(); n != 1 {
			t.Errorf("%d requests", n)
		}
		hangs.Store(false)
		time.Sleep(5 * time.Second)
		if _, err := m.Read(t.Context(), "x", time.Hour); err != nil {
			t.Errorf("5 s later: %v", err)
		}
	})
}

// hanging is a store whose reads may not end by themselves.
type hanging struct {
	backend.Store
	hangs    *atomic.Bool
	requests *atomic.Int64
}

func (h hanging) Read(ctx context.Context, key string, known backend.Tag) ([]byte, backend.Tag, error) {
	h.requests.Add(1)
	if h.hangs.Load() {
		<-ctx.Done()
		return nil, "", ctx.Err()
	}
	return h.Store.Read(ctx, key, known)
}

// A refusal or a no-op is decided against the newest version, not against a cached version.
func TestJudgedOnNewest(t *testing.T) {
	store := &backendtest.Memory{}
	a, b := open(t, store), open(t, store)
	old, added := &manifest.Entry{ID: ulid.Make()}, &manifest.Entry{ID: ulid.Make()}
	if _, err := a.Commit(t.Context(), "x", manifest.Add{Block: old}); err != nil {
		t.Fatal(err)
	}
	if _, err := b.Commit(t.Context(), "x", manifest.Add{Block: added}); err != nil {
		t.Fatal(err)
	}
	merge := manifest.Replace{Job: ulid.Make(), Inputs: []ulid.ULID{added.ID}, Outputs: []*manifest.Entry{{ID: ulid.Make()}}, Why: manifest.Merged, BegunAt: 2}
	if _, err := a.Commit(t.Context(), "x", merge); err != nil {
		t.Error(err)
	}
	if s, err := b.Commit(t.Context(), "x", manifest.Expire{Blocks: []ulid.ULID{merge.Outputs[0].ID}}); err != nil || len(s.Blocks) != 1 {
		t.Errorf("%+v, %v", s, err)
	}
}

// A damaged manifest affects only its own tenant.
func TestOneDamaged(t *testing.T) {
	store := &backendtest.Memory{}
	m := open(t, store)
	for _, id := range []tenant.ID{"a", "b"} {
		if _, err := m.Commit(t.Context(), id, manifest.Add{Block: &manifest.Entry{ID: ulid.Make()}}); err != nil {
			t.Fatal(err)
		}
	}
	if err := store.Put(t.Context(), "a/manifest/root", []byte("CLEWROOT and nothing else")); err != nil {
		t.Fatal(err)
	}
	m = open(t, store)
	if s, err := m.Read(t.Context(), "a", 0); !errors.Is(err, manifest.ErrCorrupt) || !strings.Contains(err.Error(), "tenant a") {
		t.Errorf("damaged, and read as %+v, %v", s, err)
	}
	if _, err := m.Commit(t.Context(), "a", manifest.AddPin{Name: "x"}); !errors.Is(err, manifest.ErrCorrupt) {
		t.Errorf("damaged, and written: %v", err)
	}
	if s, err := m.Read(t.Context(), "b", 0); err != nil || len(s.Blocks) != 1 {
		t.Errorf("the other tenant: %+v, %v", s, err)
	}
}
