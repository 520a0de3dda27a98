package querier_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

// setOf returns live columns that hold the spans of one push.
func setOf(t testing.TB, push []byte) *columns.Set {
	t.Helper()
	s := columns.New("set", columns.DefaultOptions())
	if _, err := s.Append(push, base); err != nil {
		t.Fatal(err)
	}
	return s
}

// mix spreads pushes over a few sets of live columns and flushes some of the sets as blocks.
func mix(t testing.TB, rng *rand.Rand, pushes [][]byte, cache *block.Cache) (sets, *memoryBlocks) {
	t.Helper()
	return mixInto(t, rng, pushes, newMemoryBlocks(cache))
}

func mixInto(t testing.TB, rng *rand.Rand, pushes [][]byte, blocks *memoryBlocks) (sets, *memoryBlocks) {
	t.Helper()
	all := make([]*columns.Set, 1+rng.IntN(5))
	for i := range all {
		all[i] = columns.New(fmt.Sprint("set ", i), columns.DefaultOptions())
	}
	for _, b := range pushes {
		for range 1 + rng.IntN(5)/4 { // some to two sets
			if _, err := all[rng.IntN(len(all))].Append(b, base); err != nil {
				t.Fatal(err)
			}
		}
	}
	var live sets
	for _, s := range all {
		if s.Len() == 0 || rng.IntN(3) == 0 {
			live = append(live, s)
			continue
		}
		blocks.write(t, rng, s)
	}
	return live, blocks
}

// mixWithEarlier is mix with most pushes in one or two blocks of 0.6.0, which come before or after the others.
func mixWithEarlier(t testing.TB, rng *rand.Rand, pushes [][]byte, cache *block.Cache) (live sets, blocks *memoryBlocks) {
	t.Helper()
	var groups [3][][]byte
	for _, b := range pushes {
		for range 1 + rng.IntN(5)/4 {
			n := pick(rng, 0, 0, 0, 0, 1, 2)
			groups[n] = append(groups[n], b)
		}
	}
	blocks = newMemoryBlocks(cache)
	for _, n := range rng.Perm(len(groups)) {
		if n == 2 {
			live, _ = mixInto(t, rng, groups[n], blocks)
		} else if len(slices.Concat(groups[n]...)) > 0 {
			blocks.writeEarlier(t, rng, groups[n]...)
		}
	}
	return live, blocks
}

func newCache(t testing.TB, rng *rand.Rand) *block.Cache {
	t.Helper()
	if rng.IntN(4) == 0 {
		return nil
	}
	c, err := block.NewCache(int64(4<<10)<<rng.IntN(10), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// TestFailingBlocks makes the reads of some blocks fail. The answer must report what is missing, and every
// trace in it must be correct and appear once.
func TestFailingBlocks(t *testing.T) {
	seed := testseed.New(t)
	for round := range effort.Size(t, 15, 60) {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		spans := randomSpans(rng)
		live, blocks := mix(t, rng, pushesOf(t, rng, spans), newCache(t, rng))
		list := blocks.list()
		if len(list) == 0 {
			continue
		}
		q := newQuerier(live, blocks.inRound(round))
		for range 12 {
			bad := blocks.objects(list[rng.IntN(len(list))].ID)
			bad.fail.Store(true)
			query, limit := randomQuery(rng)
			got, c, err := q.Search(t.Context(), tenant.Single, query, limit)
			bad.fail.Store(false)
			if err != nil {
				t.Fatal(err)
			}
			want := oracleSearch(spans, query, limit)
			if c.Complete() && fmt.Sprint(got) != fmt.Sprint(want) {
				t.Fatalf("round %d: %+v limit %d: said to be complete\ngot  %+v\nwant %+v", round, *query, limit, got, want)
			}
			all := map[string]bool{}
			for _, s := range oracleSearch(spans, query, 1e6) {
				all[s.ID.String()] = true
			}
			for _, s := range got {
				if !all[s.ID.String()] {
					t.Fatalf("round %d: trace %s comes twice or does not match", round, s.ID)
				}
				delete(all, s.ID.String())
			}
		}
	}
}

// growing returns live columns that grow between the calls of one query.
type growing struct {
	sets
	grow func()
}

type growingSource struct {
	storage.Scanner
	grow func()
}

func (g *growing) Recent(ctx context.Context, id tenant.ID, version uint64) (r storage.Recent, newer uint64) {
	r, _ = g.sets.Recent(ctx, id, version)
	for i, s := range r.Sources {
		r.Sources[i] = growingSource{s.(storage.Scanner), g.grow}
	}
	return r, 0
}

func (s growingSource) Search(ctx context.Context, q *storage.Query) ([]storage.Match, error) {
	s.grow()
	out, err := s.Scanner.Search(ctx, q)
	s.grow()
	return out, err
}

// TestGrowingSet searches while new spans arrive for traces that are already in blocks. No trace may
// appear twice.
func TestGrowingSet(t *testing.T) {
	seed := testseed.New(t)
	for round := range effort.Size(t, 15, 60) {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		spans := randomSpans(rng)
		pushes := pushesOf(t, rng, spans)
		live, blocks := mix(t, rng, pushes, nil)
		set := columns.New("growing", columns.DefaultOptions())
		var mu sync.Mutex
		g := &growing{append(live, set), func() {
			mu.Lock()
			defer mu.Unlock()
			if len(pushes) > 0 {
				if _, err := set.Append(pushes[0], base); err != nil {
					t.Error(err)
				}
				pushes = pushes[1:]
			}
		}}
		g.grow()
		q := newQuerier(g, blocks)
		for len(pushes) > 0 {
			query, limit := randomQuery(rng)
			got, c, err := q.Search(t.Context(), tenant.Single, query, limit)
			if err != nil || !c.Complete() {
				t.Fatal(err, c)
			}
			seen := map[string]bool{}
			for _, s := range got {
				if seen[s.ID.String()] {
					t.Fatalf("round %d: trace %s comes twice", round, s.ID)
				}
				seen[s.ID.String()] = true
			}
			g.grow()
		}
	}
}
