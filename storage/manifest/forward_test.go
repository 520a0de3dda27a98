package manifest_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// pair is a sender and its committer. Each request to the store takes a millisecond more than latency.
type pair struct {
	sender, committer *manifest.Manifests
	latency           atomic.Int64
	senderWrites      atomic.Int32
	requests          [][]byte
	// network carries a request. It calls deliver to have it committed.
	network func(deliver func() error) error
}

func newPair(t *testing.T) *pair {
	t.Helper()
	p, store := &pair{network: func(deliver func() error) error { return deliver() }}, &backendtest.Memory{}
	slow := func(_, _ string, do func() error) error {
		time.Sleep(time.Millisecond + time.Duration(p.latency.Load()))
		return do()
	}
	p.committer = open(t, store.Client(slow))
	var err error
	p.sender, err = manifest.Open(store.Client(func(op, key string, do func() error) error {
		if op == "Swap" {
			p.senderWrites.Add(1)
		}
		return slow(op, key, do)
	}), manifest.Options{Forward: func(ctx context.Context, id tenant.ID, request []byte) error {
		p.requests = append(p.requests, request)
		return p.network(func() error { return p.committer.CommitForwarded(ctx, id, request) })
	}})
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// makeBusy has the sender see many versions in a short time.
func (p *pair) makeBusy(t *testing.T) (s *manifest.State) {
	t.Helper()
	for range 12 {
		_, err := p.committer.Commit(t.Context(), "x", manifest.AddPin{Name: ulid.Make().String()})
		if err == nil {
			s, err = p.sender.Read(t.Context(), "x", 0)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return s
}

func withoutVersions(s *manifest.State) *manifest.State {
	n := *s
	n.Removed, n.Coverage = slices.Clone(s.Removed), slices.Clone(s.Coverage)
	for i := range n.Removed {
		n.Removed[i].Version = 0
	}
	for i := range n.Coverage {
		n.Coverage[i].Version = 0
	}
	return &n
}

// A change has its usual effect whatever becomes of the request, and also if the request arrives again much later.
func TestForwardedChanges(t *testing.T) {
	errBroken := errors.New("broken")
	for name, network := range map[string]func(deliver func() error) error{
		"delivered":       func(deliver func() error) error { return deliver() },
		"twice":           func(deliver func() error) error { return errors.Join(deliver(), deliver()) },
		"response lost":   func(deliver func() error) error { return errors.Join(deliver(), errBroken) },
		"request lost":    func(func() error) error { return errBroken },
		"falsely claimed": func(func() error) error { return nil },
		"no committer":    func(func() error) error { return manifest.ErrNoCommitter },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, rng := newPair(t), rand.New(rand.NewPCG(3, 4))
				p.network = network
				s := p.makeBusy(t)
				for range 150 {
					op, writes := randomOp(rng, s), p.senderWrites.Load()
					want, err := op.Apply(s)
					if err == nil {
						s, err = p.sender.Commit(t.Context(), "x", op)
					}
					if err != nil || !sameItems(withoutVersions(s), withoutVersions(want)) {
						t.Fatalf("%T had another effect than usual: %v", op, err)
					}
					_, isPin := op.(manifest.AddPin)
					_, isJudge := op.(manifest.Judge)
					arrives := name == "delivered" || name == "twice" || name == "response lost"
					if wrote := p.senderWrites.Load() > writes; wrote != (isPin || isJudge || !arrives) {
						t.Fatalf("%T: the sender wrote: %t", op, wrote)
					}
				}
				for _, request := range p.requests {
					if err := p.committer.CommitForwarded(t.Context(), "x", request); err != nil {
						t.Fatal(err)
					}
				}
				if now, err := p.sender.Read(t.Context(), "x", 0); err != nil || now.Version != s.Version {
					t.Errorf("late requests changed the manifest from version %d to %d: %v", s.Version, now.Version, err)
				}
			})
		})
	}
}

func TestForwardedRefusals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		s, e := p.makeBusy(t), &manifest.Entry{ID: ulid.Make()}
		if _, err := p.committer.Commit(t.Context(), "x", manifest.Abort{Blocks: []manifest.Removed{{ID: e.ID}}}); err != nil {
			t.Fatal(err)
		}
		if _, err := p.sender.Commit(t.Context(), "x", manifest.Add{Block: e, BegunAt: s.Version}); !errors.Is(err, manifest.ErrAborted) || len(p.requests) != 1 {
			t.Fatalf("an aborted block gives %v after %d requests", err, len(p.requests))
		}
		damaged := slices.Clone(p.requests[0])
		damaged[len(damaged)-1]++
		for _, request := range [][]byte{nil, damaged, p.requests[0][:30]} {
			if err := p.committer.CommitForwarded(t.Context(), "x", request); !errors.Is(err, manifest.ErrCorrupt) || !strings.Contains(err.Error(), "tenant x") {
				t.Errorf("a damaged request gives %v", err)
			}
		}
	})
}

// A tenant with few changes needs no other process.
func TestOnlyBusyTenantsAreForwarded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		addEvery := func(d time.Duration, times int) (forwarded int) {
			before := len(p.requests)
			for range times {
				time.Sleep(d)
				for _, m := range []*manifest.Manifests{p.committer, p.sender} {
					if _, err := m.Commit(t.Context(), "x", manifest.Add{Block: &manifest.Entry{ID: ulid.Make()}}); err != nil {
						t.Fatal(err)
					}
				}
			}
			return len(p.requests) - before
		}
		if n := addEvery(30*time.Second, 20); n > 0 {
			t.Errorf("%d changes of a quiet tenant were forwarded", n)
		}
		if n := addEvery(time.Second, 100); n < 90 {
			t.Errorf("%d of 100 changes of a busy tenant were forwarded", n)
		}
		if addEvery(30*time.Second, 5); addEvery(30*time.Second, 20) > 0 {
			t.Error("changes are still forwarded when the tenant is quiet again")
		}
	})
}

// The additions of a batch share one copy of the list of blocks, which must not be that of an earlier version.
func TestBatchLeavesEarlierVersionsAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, rng := newPair(t).committer, rand.New(rand.NewPCG(5, 6))
		s := fill(t, m, 3000)
		for range 3 {
			before, want := s, slices.Clone(s.Blocks)
			var wg sync.WaitGroup
			for n := range 20 {
				var op manifest.Op = manifest.Add{Block: &manifest.Entry{ID: ulid.ULID{0, byte(rng.Uint32()), byte(n), byte(s.Version)}}, BegunAt: s.Version}
				if n%7 == 3 {
					op = manifest.Add{Block: want[n]} // changes nothing
				}
				wg.Go(func() {
					if _, err := m.Commit(t.Context(), "x", op); err != nil {
						t.Error(err)
					}
				})
			}
			wg.Wait()
			s, _ = m.Read(t.Context(), "x", 0)
			if !slices.Equal(before.Blocks, want) || len(s.Blocks) != len(want)+17 || s.Version > before.Version+2 {
				t.Fatalf("version %d has changed, or version %d has %d blocks instead of %d", before.Version, s.Version, len(s.Blocks), len(want)+17)
			}
		}
	})
}

// On a store without a rate limit, a committer that always has work still lets others write.
func TestCommitterLeavesGaps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.latency.Store(int64(100 * time.Millisecond))
		p.makeBusy(t)
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		var wg sync.WaitGroup
		defer wg.Wait()
		defer stop()
		wg.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(40 * time.Millisecond) {
				request := manifest.Request(manifest.Add{Block: &manifest.Entry{ID: ulid.Make()}})
				wg.Go(func() { _ = p.committer.CommitForwarded(ctx, "x", request) }) // fails when ctx ends
			}
		})
		for range 5 {
			time.Sleep(time.Second)
			if _, err := p.sender.Commit(ctx, "x", manifest.AddPin{Name: ulid.Make().String()}); err != nil {
				t.Fatal(err)
			}
		}
	})
}
