package vector

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// randomNumbers returns a vector of numbers below distinct. If it has a dictionary, each number equals its
// code.
func randomNumbers(rng *rand.Rand, rows, distinct int, coded bool, present float64) *Vector {
	v := new(Vector)
	if v.Reset(page.Int64, nil); coded {
		v.Dict = &Values{Physical: page.Int64, N: distinct}
		for n := range distinct {
			v.Dict.I64 = append(v.Dict.I64, int64(n))
		}
	}
	v.AppendNulls(rows)
	for row := range rows {
		if n := rng.IntN(distinct); rng.Float64() < present {
			v.bits.Set(row)
			v.codes8, v.codes16, v.codes32 = append(v.codes8, uint8(n)), append(v.codes16, uint16(n)), append(v.codes32, uint32(n))
			v.Plain.I64, v.Plain.N, v.N = append(v.Plain.I64, int64(n)), v.N+1, v.N+1
		}
	}
	v.Seal()
	return v
}

// TestCount compares every code path of Count with counting row by row.
func TestCount(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	pick := func(list ...float64) float64 { return list[rng.IntN(len(list))] }
	var c Counting
	for range 300 {
		rows, distinct, coded := 1+rng.IntN(3000), int(pick(1, 3, 256, 257, 2000, 70_000)), rng.IntN(4) > 0
		v, counted, others := randomNumbers(rng, rows, distinct, coded, pick(0.02, 0.5, 1)), pick(0.1, 0.95, 1), pick(0, 0.05, 0.9)
		if c.Width = int(pick(2, 2, 300)); distinct > 2000 {
			c.Width = 2
		}
		c.Rows, c.Others, c.Cells = storage.NewBitmap(rows), storage.NewBitmap(rows), make([]int32, rows)
		placeOf := func(number uint64) int { return distinct - 1 - int(number) }
		got, want := make([]uint64, distinct*c.Width), make([]uint64, distinct*c.Width)
		for row := range rows {
			if rng.Float64() >= counted {
				continue
			}
			if c.Rows.Set(row); rng.Float64() < others {
				c.Others.Set(row)
				c.Cells[row] = 1 + rng.Int32N(int32(c.Width-1))
			}
			if i, ok := v.Index(row); ok {
				want[placeOf(v.Number(i))*c.Width+int(c.Cells[row])]++
			}
		}
		asked := map[int32]bool{}
		c.Counts, c.Places = &got, func(values, places []int32) bool {
			for k, i := range values {
				if asked[i] {
					t.Fatalf("value %d is asked for twice", i)
				}
				asked[i], places[k] = true, int32(placeOf(v.Values().Bits(int(i))))
			}
			return true
		}
		if v.Count(&c); !slices.Equal(got, want) {
			t.Fatalf("%d rows of %d numbers in %d cells, coded: %t: the counts differ", rows, distinct, c.Width, coded)
		}
		refused := 0
		got, c.Places = nil, func(values, _ []int32) bool { refused++; return false }
		if v.Count(&c); refused > 1 {
			t.Fatalf("it asks %d times after a no", refused-1)
		}
	}
}
