package paging

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

var allHarm = []Signal{Failed, Refused, Slow}

// Each trial of these bounds is independent, so ten times as many make the share that holds precise enough for any seed.
func TestBoundsForFaults(t *testing.T) {
	trials := 10 * seeds
	for name, c := range map[string]struct {
		usual, fault  shape
		within, share float64
	}{
		"all fail":          {shape{perMinute: 10}, shape{perMinute: 10, failing: 1}, 200, 0.98},
		"all fail, busy":    {shape{perMinute: 60, failing: 0.01}, shape{perMinute: 60, failing: 1}, 130, 0.98},
		"all fail, new":     {shape{}, shape{perMinute: 10, failing: 1}, 200, 0.98},
		"half fail":         {shape{perMinute: 10}, shape{perMinute: 10, failing: 0.5}, 240, 0.95},
		"half fail, flaky":  {shape{perMinute: 10, failing: 0.04}, shape{perMinute: 10, failing: 0.5}, 420, 0.95},
		"all take 1 s more": {shape{perMinute: 10}, shape{perMinute: 10, delay: 1}, 240, 0.95},
		"a tenth fail":      {shape{perMinute: 100, failing: 0.01}, shape{perMinute: 100, failing: 0.1}, 360, 0.95},
		"all are refused":   {shape{perMinute: 12, refused: 0.02}, shape{perMinute: 12, refused: 1}, 240, 0.95},
	} {
		t.Run(name, func(t *testing.T) {
			var never int
			timely := eachSeed(t, trials, func(rng *rand.Rand, start float64) bool {
				all := requestsOf(rng, start+600, c.fault.perMinute, during(c.usual, c.fault, start, math.Inf(1)))
				if pages, _ := pagesOf(Operation, all, start+c.within-60, start+c.within, allHarm...); len(pages) > 0 {
					return true
				}
				if pages, _ := pagesOf(Operation, all, start, start+600, allHarm...); len(pages) == 0 {
					never++
				}
				return false
			})
			t.Logf("%d of %d in time", timely, trials)
			if float64(timely) < c.share*float64(trials) || never > 0 {
				t.Errorf("%d never page", never)
			}
		})
	}
}

func TestFifthOutagePagesLikeTheFirst(t *testing.T) {
	const outage = 4 * 60
	const period = 31 * 60 // the longer hold has passed by then
	late := 0
	missed := seeds - eachSeed(t, seeds, func(rng *rand.Rand, start float64) bool {
		all := requestsOf(rng, start+5*period, 10, func(second float64) shape {
			if second >= start && math.Mod(second-start, period) < outage {
				return shape{perMinute: 10, failing: 1}
			}
			return shape{perMinute: 10}
		})
		fifth := start + 4*period
		pages, _ := pagesOf(Operation, all, fifth, fifth+outage+90, Failed)
		pages = slices.DeleteFunc(pages, func(p page) bool { return p.Since.Time().Before((origin + rollups.Minute(fifth/60)).Time()) })
		if len(pages) > 0 && pages[0].at > fifth+200 {
			late++
		}
		return len(pages) > 0
	})
	if missed > 0 || late > 2 {
		t.Errorf("%d are missed, and %d late", missed, late)
	}
}

func TestBoundsForHarmlessEvents(t *testing.T) {
	for name, c := range map[string]struct {
		usual, event   shape
		seconds, share float64
	}{
		"an outage of 30 s":     {shape{perMinute: 100, failing: 0.01}, shape{perMinute: 100, failing: 1}, 30, 0.02},
		"the same, thin":        {shape{perMinute: 20, failing: 0.01}, shape{perMinute: 20, failing: 1}, 30, 0.05},
		"a freeze":              {shape{perMinute: 100}, shape{perMinute: 100, delay: 5}, 10, 0.02},
		"a crawler":             {shape{perMinute: 30, refused: 0.02}, shape{perMinute: 120, refused: 0.755}, 600, 0.05},
		"a slow crawler":        {shape{perMinute: 30}, shape{perMinute: 45, refused: 1.0 / 3}, 600, 0.05},
		"a sampler that begins": {shape{perMinute: 180, failing: 0.01}, shape{perMinute: 19.6, failing: 0.092}, 600, 0.05},
	} {
		t.Run(name, func(t *testing.T) {
			trials := 10 * seeds
			paged := eachSeed(t, trials, func(rng *rand.Rand, start float64) bool {
				most := max(c.usual.perMinute, c.event.perMinute)
				all := requestsOf(rng, start+660, most, during(c.usual, c.event, start, start+c.seconds))
				pages, _ := pagesOf(Operation, all, start+600, start+660, allHarm...) // a round replays the earlier ones
				return len(pages) > 0
			})
			t.Logf("%d of %d page", paged, trials)
			if float64(paged) > c.share*float64(trials) {
				t.Fail()
			}
		})
	}
}

func poisson(rng *rand.Rand, mean float64) (n float64) {
	for left := mean - rng.ExpFloat64(); left > 0; left -= rng.ExpFloat64() {
		n++
	}
	return n
}

// steady returns days of independent requests, of which a share fails.
func steady(rng *rand.Rand, days int, perMinute, failing float64) *Entry {
	e := &Entry{Type: Operation, First: origin, Minutes: make([]Minute, days*day)}
	for i := range e.Minutes {
		failed := poisson(rng, perMinute*failing)
		e.Minutes[i].AddPoint(&rollups.Point{Calls: failed + poisson(rng, perMinute*(1-failing)), Errors: failed})
	}
	return e
}

// Thin routes with some percent of failures come nearest to the bound of one page a year for a whole environment. Such an
// entry by itself may use all of that risk, and one among a hundred only its part.
func TestSteadyFailuresSeldomPage(t *testing.T) {
	const days = 10
	trials := 20
	if effort.AtLeast(t, effort.Full) {
		trials = seeds
	}
	for _, among := range []int{1, 100} {
		pages, years := 0, 0.0
		for _, usual := range []shape{{perMinute: 1, failing: 0.04}, {perMinute: 5, failing: 0.04}, {perMinute: 5, failing: 0.09}, {perMinute: 20, failing: 0.01}} {
			eachSeed(t, trials, func(rng *rand.Rand, _ float64) bool {
				e := steady(rng, days, usual.perMinute, usual.failing)
				e.among = among
				pages += len(Step(e, Failed, origin+1, nil, Settings{}))
				years += days / 365.0
				return true
			})
		}
		expected := years / float64(among)
		if t.Logf("among %d: %d pages in %.1f years", among, pages, years); float64(pages) > expected+4*math.Sqrt(expected)+1 {
			t.Fail()
		}
	}
}

// A job that fails in 4 % of its runs fails three times in a row every 11 days.
func TestFlakyJobPagesOnlyWhenItBreaks(t *testing.T) {
	const trials, days, broken = 20, 10, 10
	byChance := 0
	timely := eachSeed(t, trials, func(rng *rand.Rand, _ float64) bool {
		e := &Entry{Type: Job, First: origin, Minutes: make([]Minute, days*day), among: 20}
		breaks := len(e.Minutes) - broken
		for i := range e.Minutes {
			run := rollups.Point{Calls: 1}
			if i >= breaks || rng.Float64() < 0.04 {
				run.Errors = 1
			}
			e.Minutes[i].AddPoint(&run)
		}
		found := Step(e, Failed, origin+1, nil, Settings{})
		byChance += len(found) - 1
		return len(found) > 0 && found[len(found)-1].Fired > e.minute(breaks)
	})
	if byChance > 1 || timely < trials {
		t.Errorf("%d pages by chance in %d days, and %d of %d breaks page", byChance, trials*days, timely, trials)
	}
}

func TestAFifthPagesForAsLongAsItLasts(t *testing.T) {
	for _, perMinute := range []float64{20, 100} {
		once := eachSeed(t, seeds/5, func(rng *rand.Rand, _ float64) bool {
			found := Step(steady(rng, 2, perMinute, 0.2), Failed, origin+1, nil, Settings{})
			return len(found) == 1 && found[0].IsOpen() && found[0].Fired < origin+hour
		})
		if once < seeds/5-2 {
			t.Errorf("%g a minute: %d of %d page once, and go on", perMinute, once, seeds/5)
		}
	}
}

func TestMilderHarmBecomesTheBaselineAfterADay(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	e := steady(rng, 2, 100, 0.07)
	copy(e.Minutes, steady(rng, 1, 100, 0).Minutes[:hour])
	found := Step(e, Failed, origin+1, nil, Settings{})
	if len(found) != 1 || !found[0].Expired || found[0].Until != found[0].Since+day {
		t.Errorf("%+v", found)
	}
}

func TestFlappingFaultPagesTwice(t *testing.T) {
	for _, c := range []struct{ down, period float64 }{{90, 480}, {150, 600}, {60, 900}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			held := eachSeed(t, seeds/10, func(rng *rand.Rand, start float64) bool {
				all := requestsOf(rng, start+5*c.period, 60, func(second float64) shape {
					if second >= start && math.Mod(second-start, c.period) < c.down {
						return shape{perMinute: 60, failing: 1}
					}
					return shape{perMinute: 60}
				})
				pages, _ := pagesOf(Operation, all, start, start+5*c.period, Failed)
				return len(pages) <= 2
			})
			if held < seeds/10 {
				t.Errorf("%d of %d", held, seeds/10)
			}
		})
	}
}

func TestRepairIsNoSlowdown(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	const repaired = begins + 30*60
	all := requestsOf(rng, repaired+900, 30, during(shape{perMinute: 30, delay: 0.4}, shape{perMinute: 30, failing: 0.7, delay: 0.4}, 0, repaired))
	for i := range all {
		if all[i].outcome == derived.OutcomeFailed {
			all[i].seconds = 0.003
		}
	}
	pages, known := pagesOf(Operation, all, begins, repaired+900, allHarm...)
	if len(known) != 1 || known[0].Signal != Failed || known[0].IsOpen() || pages[0].at > begins+200 {
		t.Errorf("%+v", known)
	}
}

func TestSeverityRisesAndNeverFalls(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	const start = begins + 30*60
	all := requestsOf(rng, start+1500, 60, func(second float64) shape {
		failing := map[int]float64{1: 0.2, 2: 0.9, 3: 0.2}[int((second-start+300)/300)]
		return shape{perMinute: 60, failing: failing}
	})
	pages, known := pagesOf(Operation, all, start, start+1500, Failed)
	if len(pages) != 2 || pages[0].Critical || len(known) != 1 || !known[0].Critical || known[0].IsOpen() {
		t.Errorf("%d pages, %+v", len(pages), known)
	}
}

func TestFrozenBaselineOutlastsTheHistory(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	const start = begins + 30*60
	const end = start + 5*3600
	all := requestsOf(rng, end+900, 10, during(shape{perMinute: 10}, shape{perMinute: 10, delay: 1}, start, end))
	pages, known := pagesOf(Operation, all, start, end+900, Slow)
	if len(pages) != 1 || known[0].IsOpen() || known[0].Until < origin+end/60 {
		t.Errorf("%d pages, %+v", len(pages), known)
	}
}

func TestUnreadMinutesEndNothing(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	const start = begins + 30*60
	all := requestsOf(rng, start+1200, 30, during(shape{perMinute: 30}, shape{perMinute: 30, failing: 1}, start, start+300))
	_, known := pagesOf(Operation, all, start, start+300, Failed)
	e := entryAt(Operation, all, 0, start+1200)
	for _, e.Partial = range []bool{true, false} {
		if found := Step(e, Failed, origin+start/60, known, Settings{}); len(found) != 1 || found[0].IsOpen() != e.Partial {
			t.Errorf("partial %t: %+v", e.Partial, found)
		}
	}
}

func TestJobFiresAfterThreeFailedRuns(t *testing.T) {
	var runs []arrival
	for run := range 12 {
		runs = append(runs, arrival{float64(begins + 900*run), 1, derived.OutcomeOK})
		if run >= 6 && run < 9 {
			runs[run].outcome = derived.OutcomeFailed
		}
	}
	pages, known := pagesOf(Job, runs, begins, begins+900*11+120, Failed)
	if len(pages) != 1 || pages[0].at != begins+900*8+90 || known[0].IsOpen() {
		t.Errorf("%+v, %+v", pages, known)
	}
}

func TestSlowBurnIsASetting(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	e := steady(rng, 1, 200, 0.003)
	copy(e.Minutes[day-hour:], steady(rng, 1, 200, 0.028).Minutes)
	for share, want := range map[float64]int{0: 1, 0.04: 0} {
		if found := Step(e, Failed, origin+1, nil, Settings{SlowBurn: share}); len(found) != want {
			t.Errorf("%g: %+v", share, found)
		}
	}
}
