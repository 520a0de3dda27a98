package quantiles

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// TestQuantilesOfMergedHistograms compares with sorted numbers, for histograms in each of their forms.
func TestQuantilesOfMergedHistograms(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	for range 200 {
		var total Histogram
		var quarters []float64 // each number once for each quarter of its weight
		grown := int64(0)
		spread := []float64{0.01, 1, 5}[rng.IntN(3)]
		for range 1 + rng.IntN(4) {
			var part Histogram
			weight := []float64{1, 1, 1, 2, 1.25, 100}[rng.IntN(6)]
			for range 1 + rng.IntN(1<<rng.IntN(8)) {
				v := math.Exp(spread*rng.NormFloat64()) * float64(min(rng.IntN(20), 1))
				part.Add(BinOf(v), weight)
				quarters = append(quarters, slices.Repeat([]float64{v}, int(4*weight))...)
			}
			sent, rest, ok := Decode(part.Append(nil))
			if !ok || len(rest) > 0 {
				t.Fatalf("%+v cannot be decoded", part)
			}
			grown += total.Merge(&sent)
		}
		if grown != total.Bytes() || 4*total.Count() != float64(len(quarters)) {
			t.Fatalf("%d of %d bytes are reported; the count is %v of %d/4", grown, total.Bytes(), total.Count(), len(quarters))
		}
		slices.Sort(quarters)
		for _, percent := range []int{0, 50, 99, 100} {
			want := quarters[max((percent*len(quarters)+99)/100, 1)-1]
			if got := total.Quantile(float64(percent)/100, total.Count()).Middle(); math.Abs(got-want) > 0.011*want {
				t.Fatalf("p%d is %v, want %v", percent, got, want)
			}
		}
	}
}

func FuzzDecode(f *testing.F) {
	var h Histogram
	for _, n := range []float64{1, 20, 0.5} {
		h.Add(BinOf(n), n)
		f.Add(h.Append(nil))
	}
	f.Fuzz(func(_ *testing.T, b []byte) {
		if h, _, ok := Decode(b); ok && !h.IsEmpty() {
			var sum Histogram
			sum.Add(BinOf(1), 300)
			sum.Merge(&h)
			new(Window).Add(&sum)
			h.Quantile(0.5, h.Count()).Middle()
		}
	})
}
