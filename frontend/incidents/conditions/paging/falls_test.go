package paging

import (
	"math/rand/v2"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// Each fall costs some queries, so calm traffic must have hardly any.
func TestChanceSeldomMakesAFall(t *testing.T) {
	const minutes = 2 * day
	rng := rand.New(rand.NewPCG(testseed.New(t), 1))
	for _, weight := range []float64{1, 10} {
		for _, perMinute := range []float64{10, 60, 300} {
			all := countsOf(rng, Key{Type: Operation}, minutes, weight, func(int) shape { return shape{perMinute: perMinute} })
			falls := 0
			for now := hour; now < minutes; now++ {
				e := &Entry{First: all.minute(now - hour), Minutes: all.Minutes[now-hour : now+1]}
				if len(e.newFalls(e.running()-1-comparedMinutes, e.running()-1, e.running())) > 0 {
					falls++
				}
			}
			t.Logf("%g a minute, weight %g: %d of %d rounds", perMinute, weight, falls, minutes)
			if falls > minutes/100 {
				t.Errorf("%g a minute, weight %g: %d of %d rounds have a fall", perMinute, weight, falls, minutes)
			}
		}
	}
}

// A third of 180 requests a minute hang.
func TestFallIsFoundAndDated(t *testing.T) {
	right := eachSeed(t, seeds, func(rng *rand.Rand, _ float64) bool {
		e := countsOf(rng, Key{Type: Operation}, hour+4, 1, between(shape{perMinute: 180}, shape{perMinute: 120}, hour, day))
		f := e.newFall(hour-thinMinutes, e.running())
		return f != nil && IsNear(f.From, e.minute(hour)) && f.To == e.minute(e.running())
	})
	if right < seeds*95/100 {
		t.Errorf("%d of %d", right, seeds)
	}
}

func TestWorkerThatStopsAfterAQuietTime(t *testing.T) {
	const stops = 100
	for _, quiet := range [][2]int{{90, 98}, {90, stops}, {40, stops}} {
		e := queueOf(func(m int) (float64, float64) { return float64(10 - 10*min(m/stops, 1)), 0 })
		clear(e.Minutes[quiet[0]:quiet[1]])
		found := Step(e, Absent, origin+1, nil, Settings{})
		if len(found) != 1 || e.index(found[0].Fired) != stops+stuckMinutes {
			t.Fatalf("quiet in %v: %+v", quiet, found)
		}
		// The few jobs that had hung in its slots end at last. They make no false alarm of it.
		e.Minutes[stops+1].Calls = 4
		if again := Step(e, Absent, e.minute(e.running()-1), []Condition{*found[0]}, Settings{}); len(again) != 1 || again[0].Withdrawn {
			t.Errorf("quiet in %v: then %+v", quiet, again)
		}
	}
}
