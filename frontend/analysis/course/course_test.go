package course

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// A release has two calls in each tick of 20 minutes. Before it, 1 % of the calls were bad.
func TestWhenATroubleBegan(t *testing.T) {
	const runs = 400
	k, calm := NewClock(storage.TimeRange{End: uint64(20 * time.Minute)}, Tick), Count{Calls: 3000, Bad: 30}
	step := func(minute, share float64) func(float64) float64 {
		return func(at float64) float64 {
			if at < minute {
				return .01
			}
			return share
		}
	}
	for name, c := range map[string]struct {
		share   func(minute float64) float64
		isLater bool
	}{
		"from the start":         {step(0, .07), false},
		"a steady rise":          {func(minute float64) float64 { return .01 + minute/100 }, false},
		"a minute later":         {step(1, .3), true},
		"in the last few calls":  {step(19.5, .5), true},
		"a small one much later": {step(15, .15), true},
	} {
		rng, wrong := rand.New(rand.NewPCG(testseed.New(t), uint64(len(name)))), 0
		for range runs {
			counts := make(Course, k.ticks)
			for i := range 2 * len(counts) {
				counts[i/2].Calls++
				if rng.Float64() < c.share(time.Duration(k.Time(i/2)).Minutes()) {
					counts[i/2].Bad++
				}
			}
			if worst := counts.Worst(calm); k.BeganLater(counts, worst, calm) >= worst.Doubtful() != c.isLater {
				wrong++
			}
		}
		t.Logf("%s: %d of %d wrong", name, wrong, runs)
		if wrong > runs/15 {
			t.Errorf("%s: %d of %d are misjudged", name, wrong, runs)
		}
	}
}

func TestWhatGrows(t *testing.T) {
	const runs, ticks = 5000, growthParts * ticksOfPart
	for name, c := range map[string]struct {
		factor      func(tick int) float64
		scatter     float64
		least, most int
	}{
		"nothing, with few calls": {func(int) float64 { return 1 }, .5, 0, runs / 400},
		"a step":                  {func(tick int) float64 { return float64(1 + tick/8) }, .1, 0, runs / 100},
		"a leak that begins late": {func(tick int) float64 { return 1 + float64(max(tick-7, 0)) }, .05, 0, runs / 400},
		"a leak":                  {func(tick int) float64 { return 1 + float64(tick)/7 }, .05, runs * 4 / 5, runs},
		"a leak and an outage":    {func(tick int) float64 { return 1 + float64(tick)/7 + map[int]float64{4: 50, 5: 50}[tick] }, .05, runs * 4 / 5, runs},
	} {
		rng, grown := rand.New(rand.NewPCG(testseed.New(t), uint64(len(name)))), 0
		for range runs {
			var medians []float64
			for tick := range ticks {
				medians = append(medians, c.factor(tick)*math.Exp(c.scatter*rng.NormFloat64()))
			}
			if grow(medians) {
				grown++
			}
		}
		t.Logf("%s: %d of %d grow", name, grown, runs)
		if grown < c.least || grown > c.most {
			t.Errorf("%s: %d of %d grow, want %d to %d", name, grown, runs, c.least, c.most)
		}
	}
}
