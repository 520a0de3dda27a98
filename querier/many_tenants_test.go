package querier_test

import (
	"context"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace/tracetest"
)

// nth returns which of the tenants a, b and c is meant.
func nth(id tenant.ID, n int) bool { return id == tenant.ID('a'+rune(n%3)) }

// setsOfMany holds the live columns of several tenants.
type setsOfMany sets

func (s setsOfMany) Recent(ctx context.Context, id tenant.ID, version uint64) (r storage.Recent, newer uint64) {
	var own sets
	for n, set := range s {
		if nth(id, n) {
			own = append(own, set)
		}
	}
	return own.Recent(ctx, tenant.Single, version)
}

// blocksOfMany are memoryBlocks that belong to several tenants.
type blocksOfMany struct{ *memoryBlocks }

func (s blocksOfMany) View(ctx context.Context, id tenant.ID, atLeast uint64) (*manifest.State, error) {
	all, err := s.memoryBlocks.View(ctx, tenant.Single, atLeast)
	own := *all
	own.Blocks = slices.DeleteFunc(slices.Clone(all.Blocks), func(e *manifest.Entry) bool { return !nth(id, int(e.ID[15])) })
	return &own, err
}

func (s blocksOfMany) Open(id tenant.ID, e *manifest.Entry) (*block.Block, error) {
	if !nth(id, int(e.ID[15])) {
		panic("a block is opened as another tenant's")
	}
	return s.memoryBlocks.Open(tenant.Single, e)
}

// TestManyTenants compares queries over several tenants with queries over one tenant that has all their
// spans.
func TestManyTenants(t *testing.T) {
	seed := testseed.New(t)
	for round := range uint64(effort.Size(t, 5, 20)) {
		rng := rand.New(rand.NewPCG(seed, round))
		g := tracetest.New(rng, tracetest.Config{})
		var pushes [][]byte
		for range 1 + rng.IntN(20) {
			pushes = append(pushes, g.Request())
		}
		live, blocks := mix(t, rng, pushes, newCache(t, rng))
		one, many := newQuerier(live, blocks), newQuerier(setsOfMany(live), blocksOfMany{blocks})
		same := func(what string, ask func(*querier.Querier, tenant.ID) (any, storage.Completeness, error)) {
			t.Helper()
			want, _, err := ask(one, tenant.Single)
			got, c, merr := ask(many, "a|b|c")
			if err != nil || merr != nil || !c.Complete() || !reflect.DeepEqual(got, want) {
				t.Fatalf("round %d: %s: %v, %v, %+v\n%+v, want\n%+v", round, what, err, merr, c, got, want)
			}
		}
		same("traces", func(q *querier.Querier, id tenant.ID) (any, storage.Completeness, error) {
			found, c, err := q.Traces(t.Context(), id, g.TraceIDs(), storage.TimeRange{})
			var wire [][]byte
			for _, tr := range found {
				if tr != nil {
					wire = append(wire, tr.Wire())
				}
			}
			return wire, c, err
		})
		same("search", func(q *querier.Querier, id tenant.ID) (any, storage.Completeness, error) {
			found, c, err := q.Search(t.Context(), id, &storage.Query{}, 5)
			return found, c, err
		})
		same("services", func(q *querier.Querier, id tenant.ID) (any, storage.Completeness, error) {
			found, c, err := q.Services(t.Context(), id)
			return found, c, err
		})
		same("rows", func(q *querier.Querier, id tenant.ID) (any, storage.Completeness, error) {
			n, err := q.Rows(t.Context(), id, storage.TimeRange{})
			return n, storage.Completeness{}, err
		})
	}
}
