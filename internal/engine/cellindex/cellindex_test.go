package cellindex

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// TestIndexIsAMap compares the index with a map, for rows that are lists, that are in the table, and that move there.
func TestIndexIsAMap(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	const rows = 40
	for _, width := range []int32{2, 9, 300} {
		x := New(int(width), 2000)
		for range rows {
			x.AddRow()
		}
		numbers := map[[2]int32]int32{}
		for range 1000 {
			row := rng.Int32N(1 + rng.Int32N(rows))
			column := rng.Int32N(width)
			want, isKnown := numbers[[2]int32{row, column}]
			if !isKnown {
				want = int32(len(numbers))
				numbers[[2]int32{row, column}] = want
			}
			var got [1]int32
			x.Numbers([]int32{row}, []int32{column}, got[:])
			if got[0] != want || x.Len() != len(numbers) {
				t.Fatalf("width %d: row %d, column %d has the number %d, want %d", width, row, column, got[0], want)
			}
		}
		for row := range int32(rows) {
			var want []Cell
			for column := range width {
				if n, ok := numbers[[2]int32{row, column}]; ok {
					want = append(want, Cell{column, n})
				}
			}
			if got := x.AppendRow(nil, row); !slices.Equal(got, want) {
				t.Errorf("width %d: row %d has %v, want %v", width, row, got, want)
			}
		}
	}
}

func TestSparseRowsAreSmall(t *testing.T) {
	x := New(10_000, 0)
	for row := range int32(1000) {
		x.AddRow()
		x.Number(row, row)
	}
	if x.Bytes() > 20*1000 {
		t.Errorf("1000 cells take %d bytes", x.Bytes())
	}
}
