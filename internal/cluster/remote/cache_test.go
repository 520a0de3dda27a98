package remote_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/clewtrace/clew/internal/cluster/remote/remotetest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/trace"
)

// TestTraceRowsAreCached checks that the trace rows of unchanged batches are fetched once for all queries
// that share a cache.
func TestTraceRowsAreCached(t *testing.T) {
	set, _ := anySet(t, rand.New(rand.NewPCG(1, 1)), 20)
	parts, ingester := set.Parts(), remotetest.New(t, nil)
	query := func(ctx context.Context) (ids []trace.ID, sent int64) {
		sources := ingester.Sources(parts[:1])
		defer release(sources)
		batches, err := sources[0].(storage.Scanner).Batches(ctx)
		if err != nil {
			t.Fatal(err)
		}
		before := ingester.Bytes()
		for _, b := range batches {
			rows, err := b.Traces(ctx)
			if err != nil {
				t.Fatal(err)
			}
			ids = append(ids, rows.IDs...)
		}
		return ids, ingester.Bytes() - before
	}

	shared := cache.New(1<<20, nil)
	ctx := cache.NewContext(t.Context(), shared)
	want, _ := query(ctx)
	size := int64(len(want) * len(trace.ID{}))
	if shared.Bytes("remote_traces") < size || size == 0 {
		t.Errorf("the cache accounts for %d bytes, and the IDs take %d", shared.Bytes("remote_traces"), size)
	}
	if got, sent := query(ctx); !slices.Equal(got, want) || sent >= size {
		t.Errorf("from the cache: %d IDs after %d bytes were sent, want %d IDs", len(got), sent, len(want))
	}
	if got, sent := query(t.Context()); !slices.Equal(got, want) || sent < size {
		t.Errorf("without a cache: %d IDs after %d bytes were sent, want %d IDs", len(got), sent, len(want))
	}
}
