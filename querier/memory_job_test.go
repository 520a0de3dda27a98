package querier_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/engine/metrics"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/exec"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/tenant"
)

const jobConcurrency = 16

// withSet runs a query that looks into its own state.
func withSet(t *testing.T, blocks querier.Blocks, budget *memory.Budget, query func(context.Context, *view.Set) error) {
	t.Helper()
	env := &snapshot.Env{Recent: sets{}, Blocks: blocks, Memory: budget, Rules: plan.DefaultRules(), Cache: cache.New(64<<20, nil), Report: snapshot.NewReporter(nil, nil),
		Interactive: true, Concurrency: jobConcurrency, MaxReadBytes: 1 << 40, MaxMemoryBytes: 512 << 20, MaxPartialBytes: 16 << 20}
	if c, err := view.Run(derived.NewContext(t.Context(), nil), env, snapshot.Request{Tenant: tenant.Single, Kind: "metrics"}, query); err != nil || !c.Complete() {
		t.Fatalf("%v, %+v", err, c)
	}
}

// forkCounter is an exec.Aggregator that counts its forks.
type forkCounter struct{ forks *atomic.Int64 }

func (c forkCounter) Fork() forkCounter                                  { c.forks.Add(1); return c }
func (forkCounter) Merge(context.Context, forkCounter) error             { return nil }
func (forkCounter) Reads(context.Context, storage.Batch) []storage.Field { return nil }
func (forkCounter) Bytes(storage.Batch) int64                            { return 0 }

func TestSmallBlocksShareForks(t *testing.T) {
	withSet(t, inBucket{newLongStore(t).blocks}, nil, func(ctx context.Context, s *view.Set) error {
		j := &exec.Job[forkCounter]{Set: s, Unit: view.Spans, Sources: s.InRange(storage.TimeRange{}), Empty: forkCounter{new(atomic.Int64)},
			Observe: func(context.Context, forkCounter, *view.Batch) error {
				time.Sleep(10 * time.Millisecond) // the store
				return nil
			}}
		err := j.Run(ctx)
		if n := j.Empty.forks.Load() - 1; n > jobConcurrency || len(j.Sources) <= jobConcurrency {
			t.Errorf("%d forks besides the total, for %d blocks", n, len(j.Sources))
		}
		return err
	})
}

// allSplit has a partial aggregate with many split traces for every view.
type allSplit struct{ exec.Partials[forkCounter] }

const splitPerBlock = 1000

func (allSplit) Lookup(view.View) *exec.Partial[forkCounter] {
	return &exec.Partial[forkCounter]{Seen: exec.Seen{Split: make([]split.Trace, splitPerBlock)}, AddTo: func(context.Context, forkCounter) error { return nil }}
}

func TestSplitTracesAreCharged(t *testing.T) {
	withSet(t, newLongStore(t).blocks, scarceBudget(), func(ctx context.Context, s *view.Set) error {
		j := &exec.Job[forkCounter]{Set: s, Unit: view.Spans, Sources: s.InRange(storage.TimeRange{}), Empty: forkCounter{new(atomic.Int64)}, Partials: allSplit{},
			AddSplit: func(context.Context, []split.Trace) ([]split.Trace, error) { return nil, nil }}
		err := j.Run(ctx)
		if held, want := memory.Of(ctx).Query().Held(), int64(len(j.Sources))*splitPerBlock*split.TraceBytes; held < want {
			t.Errorf("%d bytes are charged, want at least %d", held, want)
		}
		return err
	})
}

func TestExemplarsKeepNoBlocksOpen(t *testing.T) {
	f, cfg := newLongStore(t), querier.DefaultConfig()
	req := f.request(t, allDays)
	req.Instant, req.Step, req.Exemplars = false, uint64(time.Hour), 100
	m, err := metrics.New(req, cfg.MetricsOptions())
	if err != nil {
		t.Fatal(err)
	}
	withSet(t, f.blocks, scarceBudget(), func(ctx context.Context, s *view.Set) error {
		return exec.Metrics(ctx, s, m, false, func(context.Context, exec.Counted) error {
			if open := slices.DeleteFunc(slices.Clone(s.InPass()), func(i int32) bool { return s.Opened(i) == nil }); len(open) > jobConcurrency {
				t.Errorf("%d of %d blocks are open", len(open), len(s.InPass()))
			}
			return nil
		})
	})
}
