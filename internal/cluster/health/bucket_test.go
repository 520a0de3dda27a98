package health

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

func TestMemberThatCannotWriteWithdraws(t *testing.T) {
	for _, write := range []func(context.Context, *Bucket){
		func(ctx context.Context, b *Bucket) { _ = b.Put(ctx, "outbox", nil) },
		func(ctx context.Context, b *Bucket) { _, _ = b.Swap(ctx, "outbox", nil, "") },
		func(ctx context.Context, b *Bucket) {
			if w, err := b.Create(ctx, "outbox"); err == nil {
				_ = w.Commit()
			}
		},
	} {
		inLab(t, split, func(l *lab) {
			b := l.monitors["f1"].o.Bucket
			l.set(l.noWrites, true, "f1")
			write(l.Context(), b)
			l.wantOwners(20*time.Second, ring.Frontend, "f2")
			l.wantOwners(5*time.Minute, ring.Frontend, "f2") // it has no more work that could fail
			l.set(l.noWrites, false, "f1")
			l.wantOwners(70*time.Second, ring.Frontend, "f1 f2")
			if err := b.List(l.Context(), "", func(o backend.Object) error { return errors.New(o.Key) }); err != nil {
				l.Errorf("%v is left", err)
			}
		})
	}
}

func TestOutageOfWritesIsToldAndMovesNothing(t *testing.T) {
	inLab(t, split, func(l *lab) {
		l.set(l.noWrites, true, l.names()...)
		_ = l.monitors["f2"].o.Bucket.Put(l.Context(), "outbox", nil)
		time.Sleep(5 * time.Minute)
		l.wantMoves(0)
		if got := l.those(speaks); got != "f1" {
			l.Errorf("%q tell of the outage", got)
		}
	})
}

func TestQuerierNeedsNoWrites(t *testing.T) {
	inLab(t, map[string]ring.Roles{"a": all, "b": all, "c": all, "q": ring.Querier}, func(l *lab) {
		l.set(l.noWrites, true, "q")
		l.set(l.noBucket, true, "a")
		_ = l.monitors["q"].o.Bucket.Put(l.Context(), "any", nil)
		l.wantOwners(5*time.Minute, ring.Querier, "b c q")
	})
}

// farStore is a store whose reads take some time, and whose writes hang if they exceed mtu.
type farStore struct {
	backendtest.Memory
	latency time.Duration
	mtu     int
	puts    atomic.Int64
}

func (s *farStore) Read(ctx context.Context, key string, known backend.Tag) ([]byte, backend.Tag, error) {
	wait.Sleep(ctx, s.latency)
	return s.Memory.Read(ctx, key, known)
}

func (s *farStore) Put(ctx context.Context, key string, data []byte) error {
	if s.puts.Add(1); len(data) > s.mtu {
		wait.Sleep(ctx, time.Minute)
		return context.DeadlineExceeded
	}
	return s.Memory.Put(ctx, key, data)
}

func watching(t *testing.T, s backend.Store, test func(*testing.T, *Bucket)) {
	testwait.Bubble(t, func(t *testing.T) {
		b := Watch(s)
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { b.run(ctx, true, func() bool { return false }) })
		defer running.Wait()
		defer stop()
		test(t, b)
	})
}

func TestSmallWritesHideNoBlackHole(t *testing.T) {
	watching(t, &farStore{mtu: 9000}, func(t *testing.T, b *Bucket) {
		_ = b.Put(t.Context(), "outbox", make([]byte, 10_000))
		for second := range 300 {
			if err := b.Put(t.Context(), "lease", []byte("x")); err != nil || second > 12 && !b.isDown() {
				t.Fatalf("the bucket counts as up after %d s, or a small write fails: %v", second, err)
			}
			time.Sleep(time.Second)
		}
	})
}

func TestConflictCausesNoProbe(t *testing.T) {
	s := &farStore{}
	watching(t, s, func(t *testing.T, b *Bucket) {
		_, err := b.Swap(t.Context(), "outbox", nil, "stale")
		time.Sleep(10 * time.Minute)
		if !errors.Is(err, backend.ErrConflict) || s.puts.Load() != 0 {
			t.Errorf("%d probes follow %v", s.puts.Load(), err)
		}
	})
}

// The probes take until their first answer to learn the latency.
func TestSlowBucketIsNotDown(t *testing.T) {
	for _, latency := range []time.Duration{6 * time.Second, 25 * time.Second} {
		watching(t, &farStore{latency: latency}, func(t *testing.T, b *Bucket) {
			time.Sleep(quiet + 2*probeTimeout + latency + 2*time.Second)
			for range 3600 {
				if b.isDown() {
					t.Fatalf("a bucket that answers in %v counts as down", latency)
				}
				time.Sleep(time.Second)
			}
		})
	}
}
