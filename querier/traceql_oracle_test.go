package querier_test

import (
	"math/rand/v2"
	"testing"

	"github.com/clewtrace/clew/internal/engine/pushdown"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// TestTraceQLOracle compares TraceQL answers with a brute-force evaluator for every placement of the
// spans: live, in one block, split over live columns and blocks, and after merges.
func TestTraceQLOracle(t *testing.T) {
	rounds := oracleRounds(t, 3, 12, 2000)
	traceqltest.Run(t, testseed.New(t), rounds, everywhere()...)
}

// TestRestrictedOracle is TestTraceQLOracle for namespace-restricted users. The answers must equal those
// for spans that were stored already redacted.
func TestRestrictedOracle(t *testing.T) {
	rounds := effort.Rounds(t, 2, 5, 2000)
	traceqltest.RunRestricted(t, testseed.New(t), rounds, everywhere()...)
}

// everywhere returns all placements of spans.
func everywhere() []traceqltest.Place {
	one := func(t testing.TB, pushes [][]byte) *columns.Set {
		set := columns.New("set", columns.DefaultOptions())
		for _, b := range pushes {
			if _, err := set.Append(b, traceqltest.Now); err != nil {
				t.Fatal(err)
			}
		}
		return set
	}
	return []traceqltest.Place{
		{Name: "live", Put: func(t testing.TB, rng *rand.Rand, pushes [][]byte) traceqltest.Engine {
			return traceqltest.EngineOf(newQuerier(sets{one(t, pushes)}, newMemoryBlocks(nil)))
		}},
		{Name: "one block", Put: func(t testing.TB, rng *rand.Rand, pushes [][]byte) traceqltest.Engine {
			blocks := newMemoryBlocks(newCache(t, rng))
			blocks.write(t, rng, one(t, pushes))
			return traceqltest.EngineOf(newQuerier(sets{}, blocks))
		}},
		{Name: "live and in blocks", Put: func(t testing.TB, rng *rand.Rand, pushes [][]byte) traceqltest.Engine {
			return traceqltest.EngineOf(newQuerier(mix(t, rng, pushes, newCache(t, rng))))
		}},
		{Name: "a block for each push", Put: func(t testing.TB, rng *rand.Rand, pushes [][]byte) traceqltest.Engine {
			blocks := newMemoryBlocks(newCache(t, rng))
			for _, b := range pushes {
				blocks.write(t, rng, one(t, [][]byte{b}))
			}
			return traceqltest.EngineOf(newQuerier(sets{}, blocks))
		}},
		{Name: "over gRPC and in blocks", Put: func(t testing.TB, rng *rand.Rand, pushes [][]byte) traceqltest.Engine {
			live, blocks := mix(t, rng, pushes, newCache(t, rng))
			return traceqltest.EngineOf(newQuerier(overGRPC(t, live, pushdown.Evaluate), blocks))
		}},
		{Name: "over gRPC by column", Put: func(t testing.TB, rng *rand.Rand, pushes [][]byte) traceqltest.Engine {
			live, blocks := mix(t, rng, pushes, newCache(t, rng))
			return traceqltest.EngineOf(newQuerier(overGRPC(t, live, nil), blocks))
		}},
		{Name: "of several tenants", Put: func(t testing.TB, rng *rand.Rand, pushes [][]byte) traceqltest.Engine {
			live, blocks := mix(t, rng, pushes, newCache(t, rng))
			return traceqltest.EngineFor(newQuerier(setsOfMany(live), blocksOfMany{blocks}), "a|b|c")
		}},
		{Name: "noted, and then changed", Put: func(t testing.TB, rng *rand.Rand, pushes [][]byte) traceqltest.Engine {
			blocks := newMemoryBlocks(newCache(t, rng))
			noted := rng.IntN(len(pushes) + 1)
			for _, b := range pushes[:noted] {
				blocks.write(t, rng, one(t, [][]byte{b}))
			}
			blocks.buildTraceTable(t)
			if rng.IntN(3) == 0 {
				blocks.merge(t, rng)
			}
			live := sets{}
			for _, b := range pushes[noted:] {
				if set := one(t, [][]byte{b}); rng.IntN(2) == 0 {
					blocks.write(t, rng, set)
				} else {
					live = append(live, set)
				}
			}
			return traceqltest.EngineOf(newWithin(anyBudget(rng), live, blocks, 64<<20))
		}},
		{Name: "in blocks of 0.6.0", Put: func(t testing.TB, rng *rand.Rand, pushes [][]byte) traceqltest.Engine {
			live, blocks := mixWithEarlier(t, rng, pushes, newCache(t, rng))
			if rng.IntN(2) == 0 {
				blocks.buildTraceTable(t)
			}
			return traceqltest.EngineOf(newWithin(anyBudget(rng), live, blocks, 64<<20))
		}},
		{Name: "merged", Put: func(t testing.TB, rng *rand.Rand, pushes [][]byte) traceqltest.Engine {
			live, blocks := mix(t, rng, pushes, newCache(t, rng))
			for range 1 + rng.IntN(2) {
				blocks.merge(t, rng)
			}
			return traceqltest.EngineOf(newWithin(anyBudget(rng), live, blocks, 64<<20))
		}},
	}
}
