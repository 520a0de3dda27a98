package paging

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

func TestDeadEntryPagesInTime(t *testing.T) {
	for name, c := range map[string]struct {
		usual, surge, left, within float64
		critical                   bool
	}{
		"a request a second": {usual: 60, surge: 60, within: 300, critical: true},
		"after a surge":      {usual: 60, surge: 480, within: 300, critical: true},
		"a tenth is left":    {usual: 200, surge: 200, left: 20, within: 300},
		"thin":               {usual: 10, surge: 10, within: 420, critical: true},
		"very thin":          {usual: 4, surge: 4, within: 1800, critical: true},
	} {
		t.Run(name, func(t *testing.T) {
			timely := eachSeed(t, seeds, func(rng *rand.Rand, start float64) bool {
				before := during(shape{perMinute: c.usual}, shape{perMinute: c.surge}, start-180, start)
				all := requestsOf(rng, start+c.within, c.surge, func(second float64) shape {
					if second < start {
						return before(second)
					}
					return shape{perMinute: c.left}
				})
				pages, _ := pagesOf(Service, all, start, start+c.within, Absent)
				// The first of three minutes may have a fifth of the requests, so two minutes and a round's delay are the least.
				return len(pages) == 1 && pages[0].Critical == c.critical && pages[0].at > start+150
			})
			if timely < seeds {
				t.Errorf("%d of %d", timely, seeds)
			}
		})
	}
}

func TestOrdinaryTrafficIsNotAbsent(t *testing.T) {
	for name, rate := range map[string]func(minute float64) float64{
		"thin":          func(float64) float64 { return 4 },
		"bursts":        func(m float64) float64 { return 0.5 + 99*float64(1-min(int(m)%45/12, 1)) },
		"a night":       func(m float64) float64 { return 50 + 49.9*math.Cos(m/40) },
		"a short surge": func(m float64) float64 { return 12 + 88*float64(1-min(int(m)%60/8, 1)) },
	} {
		t.Run(name, func(t *testing.T) {
			paged := eachSeed(t, 3, func(rng *rand.Rand, _ float64) bool {
				const end = begins + 5*3600
				all := requestsOf(rng, end, 100, func(second float64) shape { return shape{perMinute: rate(second / 60)} })
				pages, _ := pagesOf(Service, all, begins+3600, end, Absent)
				return len(pages) > 0
			})
			if paged > 1 {
				t.Errorf("%d of %d page", paged, 3)
			}
		})
	}
}

func TestAbsenceIsWithdrawnOnlyIfItsSpansArrive(t *testing.T) {
	const start = begins + 40*60
	rng := rand.New(rand.NewPCG(1, 1))
	all := requestsOf(rng, start+600, 60, during(shape{perMinute: 60}, shape{perMinute: 60}, 0, 0))
	without := func(from, to float64) (some []arrival) {
		for _, r := range all {
			if r.at < from || r.at >= to {
				some = append(some, r)
			}
		}
		return some
	}
	_, known := pagesOf(Service, without(start, math.Inf(1)), start, start+330, Absent)
	for name, c := range map[string]struct {
		arrived   []arrival
		withdrawn bool
	}{
		"all":             {all, true},
		"only new ones":   {without(start, start+330), false},
		"only the oldest": {without(start+200, math.Inf(1)), false},
	} {
		found := Step(entryAt(Service, c.arrived, 0, start+450), Absent, origin+start/60, known, Settings{})
		if len(found) != 1 || found[0].Withdrawn != c.withdrawn || found[0].IsOpen() == c.withdrawn {
			t.Errorf("%s: %+v", name, found)
		}
	}
}

func TestTimerThatStops(t *testing.T) {
	for period, due := range map[float64]float64{10: 6 * 60, 60: 7 * 60, 300: 17 * 60, 1200: 62 * 60} {
		const stops = begins + 3*3600
		var runs []arrival
		for at := begins + 3.0; at < stops; at += period {
			runs = append(runs, arrival{at, 1, derived.OutcomeOK})
		}
		last := runs[len(runs)-1].at
		pages, _ := pagesOf(Job, runs, begins, last+due, Absent)
		if len(pages) != 1 || pages[0].at < last+max(3*period, 300) || pages[0].Critical {
			t.Errorf("every %g s: %+v", period, pages)
		}
	}
}

// queueOf returns a queue that gets ten messages a minute for two hours.
func queueOf(at func(minute int) (taken, wait float64)) *Entry {
	e := &Entry{Type: Queue, First: origin, Minutes: make([]Minute, 2*hour)}
	for i := range e.Minutes {
		taken, wait := at(i)
		e.Minutes[i].Sent = 10
		e.Minutes[i].Wait = wait
		e.Minutes[i].AddPoint(&rollups.Point{Calls: taken})
	}
	return e
}

// The shortest of a few scattered waits exceeds a minute now and then, even if it is mostly below half a minute.
func TestScatteredWaitsAreNoLag(t *testing.T) {
	for _, meanWait := range []float64{8, 12, 16, 25} {
		withLag := eachSeed(t, seeds, func(rng *rand.Rand, _ float64) bool {
			e := queueOf(func(int) (float64, float64) { return 10, meanWait * rng.ExpFloat64() })
			return len(Step(e, Lag, origin+1, nil, Settings{})) > 0
		})
		if withLag > 3 {
			t.Errorf("%g s on average: %d of %d queues have a condition in two hours", meanWait, withLag, seeds)
		}
	}
}

func TestQueues(t *testing.T) {
	const change = 100
	rng := rand.New(rand.NewPCG(1, 1))
	from := func(taken float64, wait func(minutes float64) float64) func(int) (float64, float64) {
		return func(m int) (float64, float64) {
			if m < change {
				return 10, 0.1
			}
			return taken, wait(float64(m - change))
		}
	}
	for name, c := range map[string]struct {
		at     func(int) (float64, float64)
		signal Signal
		fired  int
	}{
		"stuck":            {from(0, func(float64) float64 { return 0 }), Absent, change + 4},
		"falls behind":     {from(5, func(m float64) float64 { return 1 + 30*m }), Lag, change + 4},
		"never prompt":     {func(m int) (float64, float64) { return 5, float64(100 + 30*m) }, Lag, 8},
		"a wrong clock":    {at: from(10, func(float64) float64 { return 300 })},
		"catches up":       {at: from(20, func(m float64) float64 { return max(600-60*m, 1) })},
		"always scheduled": {at: func(int) (float64, float64) { return 10, 120 + 60*rng.Float64() }},
		"takes batches":    {at: func(m int) (float64, float64) { return float64(100 * (m % 10 / 9)), 0 }},
	} {
		e := queueOf(c.at)
		var signal Signal
		fired := 0
		for _, found := range append(Step(e, Absent, origin+1, nil, Settings{}), Step(e, Lag, origin+1, nil, Settings{})...) {
			if found.Excuse == "" {
				signal = found.Signal
				fired = e.index(found.Fired)
			}
		}
		if signal != c.signal || fired != c.fired {
			t.Errorf("%s: %q fires at minute %d", name, signal, fired)
		}
	}
}

// A client calls for 35 minutes and pauses. It then calls for 15, and stops again.
func TestOnlyADismissedAbsenceBecomesAHabit(t *testing.T) {
	all := requestsOf(rand.New(rand.NewPCG(1, 1)), begins+2*3600, 60, func(second float64) shape {
		return shape{perMinute: 60 * float64(1-int(second)%3600/2100)}
	})
	_, known := pagesOf(Service, all, begins, begins+3600+600, Absent)
	for _, known[0].Dismissed = range []bool{false, true} {
		known[0].Until = known[0].Last + 1
		e := entryAt(Service, requestsBefore(all, begins+3600+900), 0, begins+3600+1200)
		found := Step(e, Absent, e.minute(e.running()-1), known, Settings{})
		if (len(found) == 0) != known[0].Dismissed {
			t.Errorf("dismissed %t: %+v", known[0].Dismissed, found)
		}
	}
}

func requestsBefore(all []arrival, end float64) []arrival {
	return slices.DeleteFunc(slices.Clone(all), func(r arrival) bool { return r.at >= end })
}
