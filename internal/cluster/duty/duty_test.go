package duty

import (
	"context"
	"errors"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func load(t *testing.T, s *State) string {
	t.Helper()
	data, _, err := s.Load(t.Context(), 1)
	must(t, err)
	return string(data)
}

func TestOneOfTwoSaves(t *testing.T) {
	store := &backendtest.Memory{}
	a, b := NewState(store, "t", "x"), NewState(store, "t", "x")
	load(t, a)
	load(t, b)
	must(t, a.Save(t.Context(), 1, []byte("a")))
	if err := b.Save(t.Context(), 1, []byte("b")); !errors.Is(err, ErrTakenOver) {
		t.Fatalf("the second writer: %v", err)
	}
	if got := load(t, b); got != "a" {
		t.Fatalf("loaded %q", got)
	}
	if got := load(t, NewState(store, "other", "x")); got != "" {
		t.Fatalf("another tenant has %q", got)
	}
}

func TestLostAnswer(t *testing.T) {
	lose := true
	store := &backendtest.Memory{Around: func(op, _ string, do func() error) error {
		if err := do(); op != "Swap" || !lose {
			return err
		}
		lose = false
		return errors.New("timeout")
	}}
	s := NewState(store, "t", "x")
	if err := s.Save(t.Context(), 1, []byte("1")); err == nil || errors.Is(err, ErrTakenOver) {
		t.Fatalf("without an answer: %v", err)
	}
	must(t, s.Save(t.Context(), 1, []byte("2")))
	if got := load(t, s); got != "2" {
		t.Fatalf("loaded %q", got)
	}
}

func TestStoreWithoutConditions(t *testing.T) {
	store := &backendtest.Memory{Around: func(op, _ string, do func() error) error {
		if op == "Swap" {
			return backend.ErrNoConditions
		}
		return do()
	}}
	s := NewState(store, "t", "x")
	must(t, s.Save(t.Context(), 1, []byte("1")))
	must(t, s.Save(t.Context(), 1, []byte("2")))
	if got := load(t, s); got != "2" {
		t.Fatalf("loaded %q", got)
	}
}

func TestUnreadableStates(t *testing.T) {
	store := &backendtest.Memory{}
	s := NewState(store, "t", "x")
	must(t, s.Save(t.Context(), 2, []byte("of tomorrow")))
	older := NewState(store, "t", "x")
	if _, _, err := older.Load(t.Context(), 1); err == nil || !strings.Contains(err.Error(), "later release") {
		t.Fatalf("a later version: %v", err)
	}
	if err := older.Save(t.Context(), 1, nil); err == nil {
		t.Fatal("a later version was replaced")
	}
	raw, _, err := store.Read(t.Context(), "t/state/x", "")
	must(t, err)
	for i := range raw {
		bad := []byte(string(raw))
		bad[i] ^= 4
		must(t, store.Put(t.Context(), "t/state/x", bad))
		if _, _, err := s.Load(t.Context(), 2); !errors.Is(err, ErrDamaged) {
			t.Fatalf("byte %d changed: %v", i, err)
		}
	}
	must(t, s.Save(t.Context(), 1, []byte("anew")))
	if err := s.Save(t.Context(), 1, make([]byte, MaxBytes+1)); !errors.Is(err, ErrTooLarge) || load(t, s) != "anew" {
		t.Fatalf("too much: %v", err)
	}
}

// TestTakeOver has two processes count, while they agree on the owner or not: no number is told twice.
func TestTakeOver(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	synctest.Test(t, func(t *testing.T) {
		store := &backendtest.Memory{}
		var owns [2]atomic.Bool
		var last [2]atomic.Int64 // when each told a number
		var told sync.Map
		ctx, stop := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		for i := range owns {
			r := New(Options{Store: store, Owns: func(tenant.ID) bool { return owns[i].Load() }})
			wg.Go(func() {
				r.Run(ctx, Duty{Name: "count", Tenants: r.AllTenants, Work: func(ctx context.Context, _ tenant.ID, s *State) error {
					data, _, err := s.Load(ctx, 1)
					for n, _ := strconv.Atoi(string(data)); err == nil; time.Sleep(time.Second) {
						n++
						if err = s.Save(ctx, 1, []byte(strconv.Itoa(n))); err == nil {
							last[i].Store(time.Now().Unix())
							if _, twice := told.LoadOrStore(n, i); twice {
								t.Errorf("%d is told twice", n)
							}
						}
					}
					return err
				}})
			})
		}
		must(t, store.Put(ctx, "t/manifest/root", nil))
		time.Sleep(tenantsAge)
		for range 50 {
			a, b := rng.IntN(2) == 0, rng.IntN(2) == 0
			owns[0].Store(a)
			owns[1].Store(b)
			time.Sleep(15 * time.Second)
			for i := range owns {
				if works := time.Now().Unix()-last[i].Load() < 3; (!a || !b) && works != owns[i].Load() {
					t.Errorf("process %d works: %v, owns: %v", i, works, !works)
				}
			}
		}
		stop()
		wg.Wait()
	})
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte(magic + "\x01aaaaaaaabbbbbbbb\x01\x00\x00\x00\x00abcd"))
	f.Fuzz(func(_ *testing.T, raw []byte) { _, _, _ = decode(raw, 1) })
}
