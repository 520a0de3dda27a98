package read

import (
	"math/rand/v2"
	"testing"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/block/load"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/write"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/rowstest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// TestExcerpts compares every result of an excerpt with the result of its batch for the same rows.
func TestExcerpts(t *testing.T) {
	seed, made := testseed.New(t), 0
	for round := range uint64(effort.Rounds(t, 4, 12, 24)) {
		rng := rand.New(rand.NewPCG(seed, round))
		opts := formattest.TestOptions()
		opts.RowGroupRows, opts.PageRows, opts.Promotion = 200+rng.IntN(1000), 1+rng.IntN(100), write.DefaultPromotion()
		opts.Promotion.MaxColumns = rng.IntN(20)
		objects, meta := formattest.WriteSet(t, blocktest.RandomSet(t, seed+round, 60), opts)
		var kept *cache.Cache
		if round%3 > 0 {
			kept = newTestCache(t, int64(64<<10)<<rng.IntN(12))
		}
		var from object.Objects = objects
		if round%2 == 0 {
			from = blocktest.LocalMemory{Memory: objects}
		}
		b := must(Open(t.Context(), from, meta, kept))
		for _, part := range must(b.Parts(t.Context())) {
			for _, whole := range must(part.(storage.Scanner).Batches(t.Context())) {
				for range 2 { // the second one finds columns in the cache
					if rowstest.CheckExcerpt(t, rng, whole) {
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

// TestExcerptReads checks that one trace reads only a small part of its columns. Columns that are
// requested again go through the cache instead: by page for a few traces, and whole for many.
func TestExcerptReads(t *testing.T) {
	opts := formattest.TestOptions()
	opts.RowGroupRows, opts.PageRows = 1<<20, 50
	objects, meta := formattest.WriteSet(t, blocktest.RandomSet(t, 1, 600), opts)
	b := must(Open(t.Context(), blocktest.LocalMemory{Memory: objects}, meta, newTestCache(t, 64<<20)))
	part, _ := b.Part(false)
	whole, fields := must(part.Batches(t.Context()))[0], []storage.Field{{Of: storage.OfSpanID}}
	must(whole.Traces(t.Context()))
	var few, all load.Usage
	if must(whole.(storage.Excerpter).Excerpt(load.WithUsage(t.Context(), &few), []uint32{7}, fields)) == nil {
		t.Fatal("no excerpt is made")
	}
	var again [2]load.Usage
	for i := range again {
		must(whole.(storage.Excerpter).Excerpt(load.WithUsage(t.Context(), &again[i]), []uint32{7}, fields))
		b.Cache.Wait()
	}
	if again[0].Bytes.Load() != few.Bytes.Load() || again[1].Bytes.Load() > 0 {
		t.Errorf("the repeats read %d and %d bytes, want %d and none", again[0].Bytes.Load(), again[1].Bytes.Load(), few.Bytes.Load())
	}
	many := make([]uint32, len(must(b.Index(t.Context())).RowGroups[0].Pages)/2+1)
	for i := range many {
		many[i] = uint32(i)
	}
	if must(whole.(storage.Excerpter).Excerpt(t.Context(), many, []storage.Field{{Of: storage.OfStart}})) == nil {
		t.Fatal("no excerpt is made of many traces")
	}
	if must(whole.(storage.Excerpter).Excerpt(t.Context(), many, fields)) != nil {
		t.Error("columns that are asked for again do not get into the cache")
	}
	must(whole.Column(load.WithUsage(t.Context(), &all), fields[0]))
	if few, all := few.Bytes.Load(), all.Bytes.Load(); few == 0 || few > all/10 {
		t.Errorf("one trace takes %d bytes, and all take %d", few, all)
	}
}
