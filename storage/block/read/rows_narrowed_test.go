package read

import (
	"context"
	"fmt"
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

type narrower interface {
	Narrow(rows storage.Bitmap) storage.Batch
	ColumnOnce(ctx context.Context, f storage.Field, rows storage.Bitmap) (storage.Column, error)
}

// TestNarrowed compares every field of some rows with its whole column.
func TestNarrowed(t *testing.T) {
	seed := testseed.New(t)
	var usage load.Usage
	ctx := load.WithUsage(t.Context(), &usage)
	for round := range uint64(effort.Rounds(t, 4, 12, 24)) {
		rng := rand.New(rand.NewPCG(seed, round))
		opts := formattest.TestOptions()
		opts.RowGroupRows = 200 + rng.IntN(1000)
		opts.PageRows = 1 + rng.IntN(100)
		opts.Promotion = write.DefaultPromotion()
		opts.Promotion.MaxColumns = rng.IntN(20)
		objects, meta := formattest.WriteSet(t, blocktest.RandomSet(t, seed+round, 60), opts)
		var from object.Objects = blocktest.LocalMemory{Memory: objects}
		if round%4 == 3 {
			from = objects
		}
		var kept *cache.Cache
		if round%3 > 0 {
			kept = newTestCache(t, int64(64<<10)<<rng.IntN(12))
		}
		part, _ := must(Open(ctx, from, meta, kept)).Part(false)
		uncached, _ := must(Open(ctx, objects, meta, nil)).Part(false)
		wholes := must(uncached.Batches(ctx))
		for i, b := range must(part.Batches(ctx)) {
			for _, n := range []int{0, 1, 3, 3, b.Rows() / 5} {
				rows := storage.NewBitmap(b.Rows())
				for range n {
					rows.Set(rng.IntN(b.Rows()))
				}
				checkNarrowed(ctx, t, b.(narrower), wholes[i], rows)
			}
		}
	}
	if usage.Pages.Load() == 0 {
		t.Error("only whole columns were read")
	}
}

func checkNarrowed(ctx context.Context, t *testing.T, b narrower, whole storage.Batch, rows storage.Bitmap) {
	narrowed := b.Narrow(rows)
	checkTimes(ctx, t, narrowed, whole, rows)
	for _, f := range rowstest.Fields(ctx, whole) {
		all := must(whole.Column(ctx, f))
		columns := []storage.Column{must(narrowed.Column(ctx, f))}
		if f.Key == "" { // the columns of attributes must stay out of the cache
			columns = append(columns, must(b.ColumnOnce(ctx, f, rows)))
		}
		for row := range rows.Each {
			want := fmt.Sprint(all.Number(row) < 0, storage.ValueAt(all, row))
			for i, c := range columns {
				if got := fmt.Sprint(c.Number(row) < 0, storage.ValueAt(c, row)); got != want {
					t.Fatalf("column %d of %v, row %d: %s, want %s", i, f, row, got, want)
				}
			}
		}
	}
}

func checkTimes(ctx context.Context, t *testing.T, narrowed, whole storage.Batch, rows storage.Bitmap) {
	few, ok := narrowed.(interface {
		Time(ctx context.Context, of storage.FieldOf) (func(row int) int64, error)
	})
	if !ok { // too many rows, or several row groups
		return
	}
	for _, of := range []storage.FieldOf{storage.OfStart, storage.OfDuration} {
		at, want := must(few.Time(ctx, of)), must(whole.Column(ctx, storage.Field{Of: of})).Ints()
		for row := range rows.Each {
			if at(row) != want[row] {
				t.Fatalf("field %d, row %d: %d, want %d", of, row, at(row), want[row])
			}
		}
	}
}
