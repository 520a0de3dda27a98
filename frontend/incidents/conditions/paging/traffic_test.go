package paging

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

const (
	seeds = 100
	// fleetEntries is the size of the environment for which docs/paging.md gives its times.
	fleetEntries = 100
	// origin is the minute 0 of the tests. Their traffic begins an hour later, as after Clew's first start.
	origin rollups.Minute = 29_000_000
	begins                = 60 * hour
)

// arrival is a request that starts at a second.
type arrival struct {
	at, seconds float64
	outcome     derived.Outcome
}

// shape says what happens at a second. A zero field is as usual.
type shape struct {
	perMinute, failing, refused, delay float64
}

// requestsOf returns independent requests up to a second. They take about 50 ms.
func requestsOf(rng *rand.Rand, end, most float64, at func(second float64) shape) (all []arrival) {
	for t := float64(begins); t < end; t += rng.ExpFloat64() * 60 / most {
		s := at(t)
		if rng.Float64() >= s.perMinute/most {
			continue
		}
		r := arrival{t, 0.05*math.Exp(0.3*rng.NormFloat64()) + s.delay, derived.OutcomeOK}
		switch dice := rng.Float64(); {
		case dice < s.failing:
			r.outcome = derived.OutcomeFailed
		case dice < s.failing+s.refused:
			r.outcome = derived.OutcomeRefused
		}
		all = append(all, r)
	}
	return all
}

// entryAt returns the counts from a minute on, as they are at a second. Spans arrive five seconds after their end.
func entryAt(t Type, all []arrival, from int, now float64) *Entry {
	e := &Entry{Type: t, Service: "web", First: origin + rollups.Minute(from), Minutes: make([]Minute, int(now/60)-from+1), among: fleetEntries}
	for _, r := range all {
		if r.at < 60*float64(from) || r.at+r.seconds+5 > now {
			continue
		}
		p := rollups.Point{Minute: origin + rollups.Minute(r.at/60), Calls: 1}
		p.Durations.Observe(int64(r.seconds * 1e9))
		p.Durations.Coarsen()
		if r.outcome == derived.OutcomeFailed {
			p.Errors = 1
		}
		e.add(&rollups.Series{Facts: derived.Facts(0).WithOutcome(r.outcome), Points: []rollups.Point{p}}, true)
	}
	e.Watched = e.firstRequest()
	return e
}

// page is a condition that has fired, or has risen to critical, at a second.
type page struct {
	at float64
	*Condition
}

// pagesOf runs a round 30 seconds after each minute between two seconds, as the background does. It also returns the
// conditions in their last forms.
func pagesOf(t Type, all []arrival, from, to float64, signals ...Signal) (pages []page, known []Condition) {
	for now := 60*math.Floor(from/60) + 30; now <= to; now += 60 {
		first := max(int(now/60)-12-History, 0)
		e := entryAt(t, all, first, now)
		for _, signal := range signals {
			for _, c := range Step(e, signal, origin+rollups.Minute(now/60)-12, known, Settings{}) {
				at := slices.IndexFunc(known, func(k Condition) bool { return k.IsSame(c) })
				switch {
				case c.Excuse != "":
				case at < 0:
					pages = append(pages, page{now, c})
					known = append(known, *c)
				default:
					if c.Critical && !known[at].Critical {
						pages = append(pages, page{now, c})
					}
					known[at] = *c
				}
			}
		}
	}
	return pages, known
}

// eachSeed runs a trial with a fault that begins at a random second after 40 minutes of traffic. It returns how many held.
func eachSeed(t *testing.T, trials int, trial func(rng *rand.Rand, start float64) bool) (held int) {
	t.Helper()
	seed := testseed.New(t)
	for i := range uint64(trials) {
		rng := rand.New(rand.NewPCG(seed, i))
		if trial(rng, begins+40*60+60*rng.Float64()) {
			held++
		}
	}
	return held
}

// during returns the traffic with a usual shape, and another between two seconds.
func during(usual, fault shape, from, to float64) func(float64) shape {
	return func(second float64) shape {
		if second >= from && second < to {
			return fault
		}
		return usual
	}
}
