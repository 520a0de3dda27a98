package read

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/block/write"
	"github.com/clewtrace/clew/storage/testseed"
	"github.com/clewtrace/clew/storage/trace"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// TestExcerpts holds all that an excerpt tells against what its batch tells of the same rows.
func TestExcerpts(t *testing.T) {
	seed, made := testseed.New(t), 0
	for round := range uint64(blocktest.Cases(24, 12, 4)) {
		rng := rand.New(rand.NewPCG(seed, round))
		opts := formattest.TestOptions()
		opts.RowGroupRows, opts.PageRows, opts.Promotion = 200+rng.IntN(1000), 1+rng.IntN(100), write.DefaultPromotion()
		opts.Promotion.MaxColumns = rng.IntN(20)
		objects, meta := formattest.WriteSet(t, blocktest.RandomSet(t, seed+round, 60), opts)
		var cache *Cache
		if round%3 > 0 {
			cache = newTestCache(t, int64(64<<10)<<rng.IntN(12))
		}
		b := must(Open(t.Context(), objects, meta, cache))
		if round%2 == 0 {
			b.gap = localGap
		}
		for _, part := range must(b.Parts(t.Context())) {
			for _, whole := range must(part.(storage.Scanner).Batches(t.Context())) {
				for range 2 { // the second one finds columns in the cache
					if checkExcerpt(t, rng, whole) {
						made++
					}
				}
			}
		}
	}
	if made == 0 {
		t.Error("no excerpt was made")
	}
}

func checkExcerpt(t *testing.T, rng *rand.Rand, whole storage.Batch) (made bool) {
	ctx := t.Context()
	var fields, first []storage.Field
	for of := storage.OfStart; of <= storage.OfLinkSpan; of++ {
		if !slices.Contains([]storage.FieldOf{storage.OfSpan, storage.OfResource, storage.OfScope, storage.OfEvent, storage.OfLink}, of) {
			fields = append(fields, storage.Field{Of: of})
			continue
		}
		for _, key := range must(whole.Keys(ctx, of)) {
			fields = append(fields, storage.Field{Of: of, Key: key})
		}
	}
	for range rng.IntN(6) {
		first = append(first, fields[rng.IntN(len(fields))])
	}
	all := must(whole.Traces(ctx))
	var places, rows, own []uint32
	want := storage.TraceRows{First: []uint32{0}}
	for at := range uint32(len(all.IDs)) {
		if rng.IntN(4) > 0 {
			continue
		}
		for row := all.First[at]; row < all.First[at+1]; row++ {
			rows, own = append(rows, row), append(own, uint32(len(own)))
		}
		places, want.IDs, want.First = append(places, at), append(want.IDs, all.IDs[at]), append(want.First, uint32(len(rows)))
		want.Start, want.End, want.Ordinals = append(want.Start, all.Start[at]), append(want.End, all.End[at]), append(want.Ordinals, all.Ordinal+at)
	}
	few := must(whole.(storage.Excerpter).Excerpt(ctx, places, first))
	if few == nil {
		return false
	}
	same := func(what any, tell func(b storage.Batch, rows []uint32) any) {
		t.Helper()
		if got, want := fmt.Sprint(tell(few, own)), fmt.Sprint(tell(whole, rows)); got != want {
			t.Fatalf("%v of traces %v:\n%s\nwant\n%s", what, places, got, want)
		}
	}
	if got := must(few.Traces(ctx)); fmt.Sprint(*got) != fmt.Sprint(want) || few.Rows() != len(rows) {
		t.Fatalf("%d rows of traces %v, want %v", few.Rows(), *got, want)
	}
	for _, f := range fields {
		same(f, func(b storage.Batch, rows []uint32) any { return valuesOfRows(ctx, b, f, rows) })
	}
	same("tree", func(b storage.Batch, rows []uint32) any {
		tree, out := must(b.Tree(ctx)), []uint32(nil)
		for _, row := range rows {
			out = append(out, tree.Parent[row], tree.Subtree[row])
		}
		return out
	})
	same("identities", func(b storage.Batch, rows []uint32) any {
		return must(b.(storage.Identifier).Identities(ctx, trace.SameMeaning, rows[len(rows)/3:]))
	})
	same("keys", func(b storage.Batch, rows []uint32) any {
		last := storage.NewBitmap(b.Rows())
		last.Set(int(rows[len(rows)-1]))
		return must(b.KeysOf(ctx, storage.OfSpan, last))
	})
	return true
}

func valuesOfRows(ctx context.Context, b storage.Batch, f storage.Field, rows []uint32) []storage.Value {
	c, out := must(b.Column(ctx, f)), make([]storage.Value, len(rows))
	for i, row := range rows {
		if n := c.Number(int(row)); n >= 0 {
			out[i] = c.Value(n)
		}
	}
	return out
}

// TestExcerptReads: one trace takes a small part of the bytes of its columns. Asked for again, these are
// left to the cache.
func TestExcerptReads(t *testing.T) {
	opts := formattest.TestOptions()
	opts.RowGroupRows, opts.PageRows = 1<<20, 50
	objects, meta := formattest.WriteSet(t, blocktest.RandomSet(t, 1, 600), opts)
	b := must(Open(t.Context(), objects, meta, newTestCache(t, 64<<20)))
	b.gap = localGap
	part, _ := b.Part(false)
	whole, fields := must(part.Batches(t.Context()))[0], []storage.Field{{Of: storage.OfSpanID}}
	must(whole.Traces(t.Context()))
	var few, all Usage
	if must(whole.(storage.Excerpter).Excerpt(WithUsage(t.Context(), &few), []uint32{7}, fields)) == nil {
		t.Fatal("no excerpt is made")
	}
	if must(whole.(storage.Excerpter).Excerpt(t.Context(), []uint32{8}, fields)) != nil {
		t.Error("columns that are asked for again do not get into the cache")
	}
	must(whole.Column(WithUsage(t.Context(), &all), fields[0]))
	if few, all := few.Bytes.Load(), all.Bytes.Load(); few == 0 || few > all/10 {
		t.Errorf("one trace takes %d bytes, and all take %d", few, all)
	}
}
