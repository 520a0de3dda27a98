package scan

import (
	"math/rand/v2"
	"testing"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

func TestRenumber(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	for range 50 {
		values := make([]int64, minRenumbered+rng.IntN(50)) // by number
		for i := range values {
			values[i] = rng.Int64N(10)
		}
		old := make([]int32, 8*len(values)+rng.IntN(500))
		rows := storage.NewBitmap(len(old))
		for row := range old {
			if old[row] = rng.Int32N(int32(len(values))+1) - 1; rng.IntN(5) > 0 {
				rows.Set(row)
			} else {
				old[row] = rng.Int32() - 1<<30
			}
		}
		valueOf := func(row int) int64 {
			if old[row] < 0 {
				return -1
			}
			return values[old[row]]
		}
		numbers := append([]int32(nil), old...)
		n := Renumber(numbers, len(values), rows, func(row int) *traceql.Value {
			return &traceql.Value{Type: traceql.Int, N: valueOf(row)}
		})
		if n > 11 {
			t.Fatalf("%d numbers of 11 values", n)
		}
		numberOf, seen := map[int64]int32{}, map[int32]bool{}
		for row := range rows.Each {
			number, v := numbers[row], valueOf(row)
			if known, ok := numberOf[v]; number < 0 || int(number) >= n || ok && known != number || !ok && seen[number] {
				t.Fatalf("value %d has number %d of %d, others: %v", v, number, n, numberOf)
			}
			numberOf[v], seen[number] = number, true
		}
	}
}
