package rollups

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// TestBuckets checks every bound. The sum pins them, because they are part of the block format.
func TestBuckets(t *testing.T) {
	sum := uint64(0)
	for b := range Bucket(Buckets()) {
		shortest, longest := b.Range()
		sum = sum*31 + longest
		for _, d := range []uint64{shortest, shortest + (longest-shortest)/2, min(longest, math.MaxInt64)} {
			if got := BucketOf(int64(d)); got != b {
				t.Fatalf("%d ns are in bucket %d, want %d", d, got, b)
			}
			if math.Abs(b.Middle()-float64(d)) > 0.011*float64(d) {
				t.Fatalf("%v stands for %d", b.Middle(), d)
			}
			e := b.Exponent()
			if d > 1<<e || e > 0 && d <= 1<<(e-1) || OfExponent(e).Exponent() != e {
				t.Fatalf("%d ns have the exponent %d", d, e)
			}
			if native := 32 * math.Log2(float64(d)/1e9); d > 0 && (native > float64(b.Native())+1e-9 || native < float64(b.Native())-1-1e-9) {
				t.Fatalf("%d ns are in native bucket %d, want %v rounded up", d, b.Native(), native)
			}
		}
	}
	if Buckets() != 2237 || sum != 0xd2469c5d6cdeac9 {
		t.Errorf("%d buckets with the sum %#x: the bounds have changed", Buckets(), sum)
	}
}

func TestRoundThresholdsAreExact(t *testing.T) {
	for _, text := range []string{"100us", "2ms", "25ms", "64ms", "250ms", "300ms", "500ms", "512ms", "750ms", "1s", "1.5s", "2s", "6.4s", "16.384s", "30s", "1m", "5m"} {
		d, _ := time.ParseDuration(text)
		var h Histogram
		for _, near := range []time.Duration{-2, -1, 0, 1} {
			h.Observe(int64(d + near))
		}
		upTo, unsure := h.AtMost(int64(d))
		below, unsureBelow := h.AtMost(int64(d - 1))
		if upTo != 3 || below != 2 || unsure+unsureBelow != 0 {
			t.Errorf("%s: %v at most and %v below, %v and %v unsure", text, upTo, below, unsure, unsureBelow)
		}
	}
}

// TestQuantiles compares merged histograms with the sorted durations.
func TestQuantiles(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	for name, draw := range map[string]func(scale float64) float64{
		"constant": func(s float64) float64 { return s },
		"narrow":   func(s float64) float64 { return s * math.Exp(0.02*rng.NormFloat64()) },
		"bimodal": func(s float64) float64 {
			return s * []float64{1, 40}[rng.IntN(20)/19] * math.Exp(0.1*rng.NormFloat64())
		},
		"heavy-tailed": func(s float64) float64 { return s / math.Sqrt(1-rng.Float64()) / (1 - rng.Float64()) },
	} {
		for range 50 {
			var parts [5]Histogram
			var all Histogram
			durations, scale := make([]int64, 1+rng.IntN(500)), math.Pow(10, 10*rng.Float64())
			for i := range durations {
				durations[i] = int64(draw(scale))
				parts[rng.IntN(len(parts))].Observe(durations[i])
				all.Observe(durations[i])
			}
			var merged Histogram
			for i := range parts {
				merged.Add(&parts[i])
			}
			if !merged.equal(&all) {
				t.Fatalf("%s: the parts add up to %v, want %v", name, merged, all)
			}
			slices.Sort(durations)
			for _, percent := range []int{0, 7, 50, 95, 99, 100} {
				want := float64(durations[max((percent*len(durations)+99)/100, 1)-1]) / 1e9
				if got := all.Quantile(float64(percent) / 100); math.Abs(got-want) > 0.011*want {
					t.Fatalf("%s: p%d is %v, want %v", name, percent, got, want)
				}
			}
		}
	}
}

func TestHistogramSumEqualsAdd(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	var sum HistogramSum
	var got Histogram
	for n := range 20 {
		var want Histogram
		octaves := []int{64, 8, 2}[n%3] // Add has another method for narrow histograms
		for range n {
			var h Histogram
			for range rng.IntN(100) {
				h.Observe(rng.Int64() >> (32 - octaves/2 + rng.IntN(octaves)))
			}
			h.scale(1 + rng.Float64())
			want.Add(&h)
			sum.Add(&h)
		}
		sum.MoveTo(&got)
		if !got.equal(&want) {
			t.Fatalf("got %v, want %v", got, want)
		}
	}
}
