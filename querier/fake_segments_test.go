package querier_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/crossblock/segments"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// segmentEvery, if not 0, gives all memoryBlocks a segmented trace index. It gets a segment after the first
// version of the manifest, and then after so many versions.
var segmentEvery uint64

// useSegments lowers the thresholds of the segmented trace index until the end of a test, which must not be
// parallel. A scope is full at the given number of fragments.
func useSegments(t testing.TB, every uint64, fragments int) {
	traces, scope, age := segments.MinTraces, split.ScopeFragments, split.RootMaxAge
	segmentEvery, segments.MinTraces, split.ScopeFragments, split.RootMaxAge = every, 0, fragments, 0
	t.Cleanup(func() {
		segmentEvery, segments.MinTraces, split.ScopeFragments, split.RootMaxAge = 0, traces, scope, age
	})
}

// segmentedIndex is the store of the segmented trace indexes of a memoryBlocks.
type segmentedIndex struct {
	mu    sync.Mutex
	store backendtest.Memory
	steps time.Duration
}

// Store implements the method of blocklist.List.
func (s *memoryBlocks) Store() backend.Store { return &s.segments.store }

// Store gives the tenants a and b a segmented index of the blocks that they have at its first call.
func (s blocksOfMany) Store() backend.Store {
	for _, id := range []tenant.ID{"a", "b"} {
		if x, _ := segments.Read(context.Background(), &s.segments.store, id, nil); x == nil && segmentEvery > 0 {
			own, _ := s.View(context.Background(), id, 0)
			s.addSegment(id, own.Blocks[:(len(own.Blocks)*2+2)/3])
		}
	}
	return &s.segments.store
}

func (s *memoryBlocks) manifestChanged() {
	if v, _ := s.View(context.Background(), tenant.Single, 0); segmentEvery > 0 && (v.Version-1)%segmentEvery == 0 {
		s.addSegment(tenant.Single, v.Blocks)
	}
}

// addSegment runs the rounds of a tenant's index until it covers some blocks.
func (s *memoryBlocks) addSegment(id tenant.ID, blocks []*manifest.Entry) {
	ctx, state, in := context.Background(), &manifest.State{Blocks: blocks}, &s.segments
	in.mu.Lock()
	defer in.mu.Unlock()
	idsOf := func(ctx context.Context, b ulid.ULID) (ids [2][]trace.ID, err error) {
		opened, err := block.Open(ctx, &objects{data: s.objects(b).data}, state.Block(b).Meta(tenant.Single), nil)
		for kind := 0; kind < 2 && err == nil; kind++ {
			if p, some := opened.Part(kind == 1); some {
				ids[kind], _, err = p.TraceIDs(ctx)
			}
		}
		return ids, err
	}
	x, err := segments.Read(ctx, &in.store, id, nil)
	if x == nil {
		x = segments.New(&in.store, id)
	}
	for before := (*segments.Index)(nil); err == nil && x != before; {
		var tasks []segments.Task
		before, in.steps = x, in.steps+1
		if x, err = x.Advance(ctx, segments.Plan{Manifest: state, Now: time.Unix(0, 0).Add(in.steps * 6 * time.Hour)}); err == nil {
			tasks, err = x.Tasks(ctx)
		}
		for k := 0; k < len(tasks) && err == nil; k++ {
			err = x.Run(ctx, tasks[k], idsOf)
		}
	}
	if err != nil {
		panic(fmt.Errorf("index the traces: %w", err))
	}
}
