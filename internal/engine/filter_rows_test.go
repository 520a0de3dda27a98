package engine

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// TestRowsAgree compares the optimized row selections with plain loops, for dense and sparse inputs.
func TestRowsAgree(t *testing.T) {
	seed := testseed.New(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	for range 300 {
		rows := 1 + rng.IntN(1000)
		r := &scan.Scan{Rows: rows, Traces: &storage.TraceRows{}}
		for row := 0; row < rows; row += 1 + rng.IntN(20) {
			r.Traces.First = append(r.Traces.First, uint32(row))
		}
		r.Traces.First = append(r.Traces.First, uint32(rows))
		ints, in := make([]int64, rows), storage.NewBitmap(rows)
		share := 1 + rng.IntN(40)
		for row := range ints {
			ints[row] = []int64{math.MinInt64, -1, 0, 1, 2, math.MaxInt64}[rng.IntN(6)]
			if rng.IntN(share) == 0 {
				in.Set(row)
			}
		}
		lo, hi := ints[rng.IntN(rows)], ints[rng.IntN(rows)]
		lo, hi = min(lo, hi), max(lo, hi)
		got, want := storage.NewBitmap(rows), storage.NewBitmap(rows)
		scan.SelectRange(ints, lo, hi, in, got)
		last := 0
		for row := range in.Each {
			if ints[row] >= lo && ints[row] <= hi {
				want.Set(row)
			}
			at := r.TraceFrom(last, row)
			if at != r.TraceOf(row) {
				t.Fatalf("row %d is of trace %d from %d on, want %d of %v", row, at, last, r.TraceOf(row), r.Traces.First)
			}
			last = at
		}
		if !slices.Equal(got, want) {
			t.Fatalf("%d rows of %d in [%d, %d], want %d", got.Count(), in.Count(), lo, hi, want.Count())
		}
	}
}
