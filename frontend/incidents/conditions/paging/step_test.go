package paging

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// These tests let time pass. Each round replays other minutes, and must agree with the rounds before it.

// countsOf returns the counts of some minutes. Each stored request stands for weight of them, and takes 50 ms.
func countsOf(rng *rand.Rand, key Key, minutes int, weight float64, at func(minute int) shape) *Entry {
	e := &Entry{Key: key, First: origin, Minutes: make([]Minute, minutes)}
	for i := range e.Minutes {
		s := at(i)
		add := func(outcome derived.Outcome, share float64) {
			stored := poisson(rng, s.perMinute*share/weight)
			p := rollups.Point{Minute: e.minute(i), Calls: stored * weight, Extrapolated: stored * (weight - 1)}
			if weight > 1 {
				p.Sampled = stored
			}
			if outcome == derived.OutcomeFailed {
				p.Errors = p.Calls
				p.ExtrapolatedErrors = p.Extrapolated
			}
			for range int(p.Calls) {
				p.Durations.Observe(int64((0.05 + s.delay) * 1e9))
			}
			p.Durations.Coarsen()
			e.add(&rollups.Series{Facts: derived.Facts(0).WithOutcome(outcome), Points: []rollups.Point{p}}, true)
		}
		add(derived.OutcomeFailed, s.failing)
		add(derived.OutcomeRefused, s.refused)
		add(derived.OutcomeOK, 1-s.failing-s.refused)
	}
	return e
}

// roundOf returns the minutes of an entry that the round in one of them replays, and where that round's request begins.
func roundOf(all *Entry, now int) (e *Entry, from rollups.Minute) {
	const asked = 12
	first := max(now-asked-History, 0)
	e = &Entry{Key: all.Key, First: all.minute(first), Minutes: slices.Clone(all.Minutes[first : now+1]), isPart: all.isPart}
	e.Watched = e.firstRequest()
	e.prepare()
	return e, all.minute(now - asked)
}

// remember updates the known conditions with those of a round, through the JSON that is stored. A new one is a page.
func remember(t *testing.T, known []Condition, found []*Condition) []Condition {
	t.Helper()
	for _, c := range found {
		var stored Condition
		data, err := json.Marshal(c)
		if err != nil || json.Unmarshal(data, &stored) != nil {
			t.Fatalf("%+v: %v", c, err)
		}
		if at := slices.IndexFunc(known, func(k Condition) bool { return k.IsSame(c) }); at >= 0 {
			known[at] = stored
		} else if c.Excuse == "" && c.IsOpen() {
			known = append(known, stored)
		}
	}
	return known
}

// rounds runs one in each minute from another on, and returns the conditions that have paged.
func rounds(t *testing.T, all *Entry, signal Signal, first int) (known []Condition) {
	t.Helper()
	for now := first; now <= all.running(); now++ {
		e, from := roundOf(all, now)
		known = remember(t, known, Step(e, signal, from, known, Settings{}))
	}
	return known
}

// between returns the traffic with a usual shape, and another in the minutes [from, to).
func between(usual, other shape, from, to int) func(int) shape {
	return func(minute int) shape { return during(usual, other, float64(from), float64(to))(float64(minute)) }
}

func TestRoundsAgreeWithOneLongRun(t *testing.T) {
	faults := map[Signal]shape{Failed: {perMinute: 400, failing: 0.7}, Refused: {perMinute: 400, refused: 0.9}, Slow: {perMinute: 400, delay: 2}, Absent: {}}
	for signal, fault := range faults {
		eachSeed(t, 2, func(rng *rand.Rand, _ float64) bool {
			// Faults return during a hold and after it, and one outlasts the history.
			isFaulty := make([]bool, History)
			for _, minutes := range []int{6, 10, History + hour, 8, 15} {
				isFaulty = append(isFaulty, slices.Repeat([]bool{true}, minutes+rng.IntN(5))...)
				isFaulty = append(isFaulty, make([]bool, []int{1, 12, 40, 90}[rng.IntN(4)])...)
			}
			isFaulty = append(isFaulty, make([]bool, hour)...)
			key := Key{Type: Operation}
			if signal == Absent {
				key.Type = Service
			}
			all := countsOf(rng, key, len(isFaulty), float64(1+3*rng.IntN(2)), func(minute int) shape {
				if isFaulty[minute] {
					return fault
				}
				return shape{perMinute: 400}
			})
			var got, want []string
			for _, c := range rounds(t, all, signal, History) {
				got = append(got, fmt.Sprint(c.Since-origin, c.Fired-origin, c.Until-origin, c.Critical))
			}
			all.prepare()
			for _, c := range Step(all, signal, origin+1, nil, Settings{}) {
				want = append(want, fmt.Sprint(c.Since-origin, c.Fired-origin, c.Until-origin, c.Critical))
			}
			if len(want) == 0 || !slices.Equal(got, want) {
				t.Errorf("%s: the rounds have %q, and one run has %q", signal, got, want)
			}
			return true
		})
	}
}

func TestAnyCountsAndKnownConditionsCanBeStored(t *testing.T) {
	types := []Type{Operation, Service, Consumer, Queue, Job, Environment}
	eachSeed(t, seeds, func(rng *rand.Rand, _ float64) bool {
		pick := func(values ...float64) float64 { return values[rng.IntN(len(values))] }
		var s shape
		e := countsOf(rng, Key{Type: types[rng.IntN(len(types))]}, 1+rng.IntN(300), pick(1, 1, 20), func(int) shape {
			if rng.IntN(20) == 0 {
				s = shape{pick(0, 0.2, 5, 100), pick(0, 0, 0.3, 1), 0, pick(-0.05, 0, 3, 1e5)}
				s.refused = pick(0, 0, 1-s.failing)
			}
			return s
		})
		for i := range e.Minutes {
			e.Minutes[i].Probes = pick(0, 6, 6)
			e.Minutes[i].Sent = pick(0, 10)
			e.Minutes[i].Wait = pick(0, 1, 1, float64(i*i))
		}
		e.prepare()
		var known []Condition
		for range 4 { // a range may lie before the known conditions, or after them
			for _, signal := range []Signal{Failed, Refused, Slow, Lag, Absent} {
				e.First = rollups.Minute(pick(0, 0, 7, 200, 2000))
				e.Partial = rng.IntN(5) == 0
				known = remember(t, known, Step(e, signal, e.minute(rng.IntN(len(e.Minutes)+1)), known, Settings{}))
			}
		}
		return true
	})
}

func TestOutageOfThirtyHoursPagesOnce(t *testing.T) {
	const end = hour + 30*hour
	at := between(shape{perMinute: 10, failing: 0.01}, shape{perMinute: 10, failing: 0.4}, hour, end)
	known := rounds(t, countsOf(rand.New(rand.NewPCG(1, 1)), Key{Type: Operation}, end+hour, 1, at), Failed, hour)
	if len(known) != 1 || known[0].Expired || known[0].Until < origin+end {
		t.Errorf("%+v", known)
	}
}

// The usual failures go on after a fault, and must not pass for its rest.
func TestMildFaultGetsItsAllClear(t *testing.T) {
	for _, fault := range []shape{{perMinute: 10, failing: 0.15}, {perMinute: 30, failing: 0.06}, {perMinute: 100, failing: 0.035}} {
		t.Run(fmt.Sprint(fault), func(t *testing.T) {
			const end = History + 30
			var lasting, repeated int
			eachSeed(t, 2*seeds, func(rng *rand.Rand, _ float64) bool {
				at := between(shape{perMinute: fault.perMinute, failing: 0.01}, fault, History, end)
				found := Step(countsOf(rng, Key{Type: Operation}, end+90, 1, at), Failed, origin+History, nil, Settings{})
				if slices.ContainsFunc(found, (*Condition).IsOpen) {
					lasting++
				}
				if len(found) > 1 {
					repeated++
				}
				return true
			})
			t.Logf("%d of %d go on for 90 minutes, and %d page twice", lasting, 2*seeds, repeated)
			if lasting > seeds/10 || repeated > seeds/10 {
				t.Fail()
			}
		})
	}
}

// Four hours later, these minutes are the first of a replay, and all that it has for a baseline.
func TestUnusualMinutesDoNotPageHoursLater(t *testing.T) {
	for name, c := range map[string]struct {
		usual, unusual shape
		entry          Type
		signal         Signal
	}{
		"quick answers": {shape{perMinute: 60, delay: 1}, shape{perMinute: 60}, Operation, Slow},
		"no failures":   {shape{perMinute: 200, failing: 0.06}, shape{perMinute: 200}, Operation, Failed},
		"a burst":       {shape{}, shape{perMinute: 60}, Service, Absent},
	} {
		all := countsOf(rand.New(rand.NewPCG(1, 1)), Key{Type: c.entry}, 2*History+hour, 1, between(c.usual, c.unusual, History, History+15))
		for now := History; now <= all.running(); now++ {
			e, from := roundOf(all, now)
			e.Watched = 0 // other services have spans
			if known := remember(t, nil, Step(e, c.signal, from, nil, Settings{})); len(known) > 0 {
				t.Errorf("%s: minute %d has %+v", name, now, known)
				break
			}
		}
	}
}

func TestUnreadMinutesReviveNoOldFault(t *testing.T) {
	at := between(shape{perMinute: 60}, shape{perMinute: 60, failing: 1}, 2*hour, 2*hour+5)
	e, from := roundOf(countsOf(rand.New(rand.NewPCG(1, 1)), Key{Type: Operation}, History, 1, at), History-1)
	e.Partial = true
	if found := Step(e, Failed, from, nil, Settings{}); len(found) > 0 {
		t.Errorf("%+v", found[0])
	}
}

func TestLongAbsenceReturnsWithinItsHold(t *testing.T) {
	const back = hour + History + hour
	all := countsOf(rand.New(rand.NewPCG(1, 1)), Key{Type: Service}, back+20, 1, func(minute int) shape {
		if minute < hour || minute == back {
			return shape{perMinute: 100}
		}
		return shape{}
	})
	if known := rounds(t, all, Absent, hour); len(known) != 1 || !known[0].IsFiring() {
		t.Errorf("%+v", known)
	}
}
