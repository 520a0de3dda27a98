package exactsum

import (
	"math"
	"math/big"
	"math/rand/v2"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

func TestSum(t *testing.T) {
	seed := testseed.New(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	for range 3000 {
		exact := new(big.Float).SetPrec(4000)
		var parts [3]Sum
		for range rng.IntN(50) {
			v := math.Float64frombits(rng.Uint64())
			switch {
			case math.IsNaN(v) || math.IsInf(v, 0):
				continue
			case rng.IntN(2) == 0:
				v = float64(rng.Int64N(1<<53)) * float64(1-2*rng.IntN(2))
			}
			parts[rng.IntN(3)].Add(v)
			exact.Add(exact, new(big.Float).SetFloat64(v))
		}
		parts[2].Merge(&parts[1])
		parts[0].Merge(&parts[2])
		sum, _ := exact.Rat(nil)
		for _, d := range []uint64{1, 1, 3, 7e9, 1 << 60} { // reading changes nothing
			want, _ := new(big.Rat).Quo(sum, new(big.Rat).SetInt(new(big.Int).SetUint64(d))).Float64()
			if got := parts[0].DividedBy(d); got != want {
				t.Fatalf("over %d: %v, want %v", d, got, want)
			}
		}
	}
}

func TestSumIsWide(t *testing.T) {
	for _, c := range []struct {
		values []float64
		want   float64
	}{
		{nil, 0},
		{[]float64{math.MaxFloat64, math.MaxFloat64, -math.MaxFloat64}, math.MaxFloat64},
		{[]float64{math.MaxFloat64, math.MaxFloat64}, math.Inf(1)},
		{[]float64{math.SmallestNonzeroFloat64, 1, -1}, math.SmallestNonzeroFloat64},
		{[]float64{1e100, 1, -1e100}, 1},
	} {
		var s Sum
		for _, v := range c.values {
			s.Add(v)
		}
		if got := s.DividedBy(1); got != c.want {
			t.Errorf("%v: %v, want %v", c.values, got, c.want)
		}
	}
	var s Sum
	for range 5000 { // integers alone leave the range of an integer
		s.Add(1<<53 - 1)
	}
	if got, want := s.DividedBy(1), 5000*float64(1<<53-1); got != want {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestMultiply(t *testing.T) {
	for _, terms := range [][]float64{{}, {3}, {0.1, -7, 1e-300}, {1 << 52, 1 << 52}, {1e300, -1e300, 0.5}} {
		for _, n := range []uint32{1, 2, 20, 1001} {
			var got, want Sum
			for _, v := range terms {
				got.Add(v)
				for range n {
					want.Add(v)
				}
			}
			if got.Multiply(n); got.DividedBy(1) != want.DividedBy(1) || got.IsWide() != want.IsWide() {
				t.Errorf("%v times %d: %v, want %v", terms, n, got.DividedBy(1), want.DividedBy(1))
			}
		}
	}
}
