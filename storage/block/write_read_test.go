package block

import (
	"context"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/read"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/trace"
)

// TestParquetGo reads every column of every row with an independent Parquet reader and compares the values
// with the input.
func TestParquetGo(t *testing.T) {
	formattest.WriteCases(t, func(t *testing.T, s *columns.Set, objects blocktest.Memory, _ *meta.Meta, x *index.Index) {
		formattest.CheckParquet(t, s, objects[object.Data], x)
	})
}

// TestReadBack reads every trace of written blocks, and compares searches and
// summaries with those of the Set.
func TestReadBack(t *testing.T) {
	ctx := context.Background()
	r := rand.New(rand.NewPCG(21, 22))
	formattest.WriteCases(t, func(t *testing.T, s *columns.Set, objects blocktest.Memory, m *meta.Meta, _ *index.Index) {
		b, err := read.Open(ctx, objects, m, testCache(t, 64<<20))
		if err != nil {
			t.Fatal(err)
		}
		parts, err := b.Parts(ctx)
		if err != nil {
			t.Fatal(err)
		}
		n := 0
		blocktest.EachPart(t, s, parts, func(live, block storage.Source) {
			var ids []trace.ID
			for i := range uint32(s.NumTraces()) {
				id := s.TraceAt(i).ID
				want, _, _ := live.Fragment(ctx, nil, id)
				got, found, err := block.Fragment(ctx, nil, id)
				if err != nil || found != (want != nil) {
					t.Fatalf("trace %s: found %t, %v", id, found, err)
				}
				if w, g := blocktest.SpanBodies(t, want), blocktest.SpanBodies(t, got); !slices.Equal(w, g) {
					t.Fatalf("trace %s: %d spans, want %d, or they differ", id, len(g), len(w))
				}
				if found {
					n++
					ids = append(ids, id)
				}
			}
			lo, _ := live.Locate(ctx, ids)
			bo, err := block.Locate(ctx, ids)
			if err != nil {
				t.Fatal(err)
			}
			ordinals := func(list []storage.Location) (out []uint32) {
				for _, l := range list {
					out = append(out, l.Ordinal)
				}
				return out
			}
			want, _ := live.Summaries(ctx, ordinals(lo))
			got, err := block.Summaries(ctx, ordinals(bo))
			if err != nil || !reflect.DeepEqual(got, want) {
				t.Fatalf("summaries differ: %v", err)
			}
			for range effort.Size(t, 40, 150) {
				q := blocktest.RandomQuery(r)
				want, _ := live.Search(ctx, &q)
				got, err := block.Search(ctx, &q)
				if err != nil || !slices.Equal(blocktest.MatchIDs(got), blocktest.MatchIDs(want)) {
					t.Fatalf("%+v: %d matches, want %d: %v", q, len(got), len(want), err)
				}
			}
		})
		if n != s.NumTraces() {
			t.Errorf("%d of %d traces found", n, s.NumTraces())
		}
	})
}

func testCache(t testing.TB, bytes int64) *cache.Cache {
	t.Helper()
	c, err := cache.New(bytes, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}
