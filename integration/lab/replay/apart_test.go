package replay

import (
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// TestFaultsStayApart replays two or three faults that follow or overlap each other, and then each alone.
func TestFaultsStayApart(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	for range effort.Rounds(t, 1, 4, 100) {
		seed := rng.Uint64()
		checkApart(t, seed, randomMishaps(rng))
	}
}

// Neither may hide the other or take its incident, and the calls that a hang lacks are no further incident.
func TestHangAndStoppedWorkerStayApart(t *testing.T) {
	campaign := Campaign{Kinds: []string{"worker-beside-hang"}, Seed: testseed.New(t), Seeds: effort.Rounds(t, 1, 2, 20), Times: []int{1}}
	campaign.Run(t, func(trial Trial, report *Report) {
		hang, worker := report.Faults[0], report.Faults[1]
		if hang.Verdict != Right || worker.Verdict != Right || len(hang.Incidents) != 1 {
			t.Errorf("%+v:\n%v", trial, report)
		}
	})
}

// The faults differ only in their customer, whom the callers' spans do not name.
func TestCustomersStayApart(t *testing.T) {
	checkCustomers(t, rand.New(rand.NewPCG(testseed.New(t), 0)))
}

// With this seed, later rounds of the detection join the two faults.
func TestJoinedFaultsCountEachRequestOnce(t *testing.T) {
	checkCustomers(t, rand.New(rand.NewPCG(1769816808, 0)))
}

func checkCustomers(t *testing.T, rng *rand.Rand) {
	first := mishap{route: 2, depth: 1, share: 1, message: "quota exceeded", customer: "acme"}
	first.from = marketOpens.Add(8*time.Minute + time.Duration(rng.IntN(60))*time.Second)
	first.until = first.from.Add(3 * time.Minute)
	second := first
	second.customer = "globex"
	second.from = first.until.Add(time.Duration(60+rng.IntN(120)) * time.Second)
	second.until = second.from.Add(3 * time.Minute)
	checkApart(t, rng.Uint64(), []mishap{first, second})
}

// Random faults are seldom twins.
func TestTwinsLoseNothing(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	for range effort.Rounds(t, 1, 1, 40) {
		checkTwins(t, rng)
	}
}

// With this seed, the proxy gets more requests for the slowest healthy route during the faults.
func TestMixOfRoutesIsNoDelay(t *testing.T) {
	checkTwins(t, rand.New(rand.NewPCG(115, 0)))
}

// With this seed, the milder twin goes on for more than a minute after the other.
func TestTwinsEndWithTheLastOfThem(t *testing.T) {
	checkTwins(t, rand.New(rand.NewPCG(1783816850, 0)))
}

func checkTwins(t *testing.T, rng *rand.Rand) {
	var mishaps []mishap
	for len(mishaps) != 2 || !mishaps[0].isTwinOf(mishaps[1]) {
		mishaps = randomMishaps(rng)
	}
	checkApart(t, rng.Uint64(), mishaps)
}

func TestTwinsWithAMinuteBetweenThemStayApart(t *testing.T) {
	for _, second := range []time.Duration{10, 35, 55} {
		var mishaps []mishap
		for route := range 2 {
			from := marketOpens.Add(time.Duration(8+route)*time.Minute + second*time.Second)
			mishaps = append(mishaps, mishap{route: route, depth: 1, share: 0.8, delay: time.Second, from: from, until: from.Add(4 * time.Minute)})
		}
		r := Run(t, recordMarket(1, mishaps...), Options{})
		if r.Faults[0].Verdict != Right || r.Faults[1].Verdict != Right {
			t.Errorf("from second %d:\n%v", second, r)
		}
	}
}

// checkApart compares the incident of each fault with the one that it gets alone.
func checkApart(t *testing.T, seed uint64, mishaps []mishap) {
	together := Run(t, recordMarket(seed, mishaps...), Options{})
	var alone []*Result
	for _, m := range mishaps {
		r := Run(t, recordMarket(seed, m), Options{})
		if r.Faults[0].Verdict != Right || r.Totals.Needless > 0 {
			t.Fatalf("alone:\n%v", r)
		}
		alone = append(alone, r.Faults[0])
	}
	for i, m := range mishaps {
		got := together.Faults[i]
		twin := slices.IndexFunc(mishaps, m.isTwinOf)
		switch {
		case twin >= 0 && together.Faults[twin].Verdict == Untold:
			compareResults(t, got, alone[i], alone[twin])
		case twin < 0 || got.Verdict != Untold:
			compareResults(t, got, alone[i])
		}
	}
	if t.Failed() || together.Totals.Needless > 0 || together.Totals.LostPages > 0 {
		t.Fatalf("together:\n%v", together)
	}
}

func TestReturnKeepsTheFirstOutage(t *testing.T) {
	outage := func(after time.Duration) mishap {
		from := marketOpens.Add(after)
		return mishap{depth: 1, share: 1, message: "quota exceeded", from: from, until: from.Add(2 * time.Minute)}
	}
	first := outage(8 * time.Minute)
	alone := Run(t, recordMarket(1, first), Options{}).Faults[0].Incident()
	both := Run(t, recordMarket(1, first, outage(14*time.Minute)), Options{}).Faults[0].Incident()
	f := both.Finding
	if f.Since != alone.Since || math.Abs(harmed(both)/harmed(alone)-2) > 0.4 || strings.Count(f.Summary, " requests failed") != 1 {
		t.Errorf("twice: %s\nonce: %s", f.Summary, alone.Finding.Summary)
	}
}

// Some customers make no call for minutes after the fault, so their last calls have all failed.
func TestThinTrafficResolvesInTime(t *testing.T) {
	traffic := NewTraffic(3, 42*time.Minute)
	traffic.SpansPerSecond = 15
	fault, err := loadgen.ParseFault("errors service=cart share=0.9 from=30m5s until=33m", traffic.Origin)
	if err != nil {
		t.Fatal(err)
	}
	recording, err := traffic.Record(fault)
	if err != nil {
		t.Fatal(err)
	}
	r := Run(t, recording, Options{})
	isOpen := func(a *Alert) bool { return a.Messages[len(a.Messages)-1].fires() }
	if r.Faults[0].Verdict != Right || slices.ContainsFunc(r.Faults[0].Alerts, isOpen) {
		t.Errorf("nine minutes after the fault:\n%v", r)
	}
}

// compareResults checks that one incident has all that some faults get alone.
func compareResults(t *testing.T, together *Result, alone ...*Result) {
	t.Helper()
	if together.Verdict != Right {
		t.Errorf("%s: the verdict is %s", together.Name, together.Verdict)
		return
	}
	var callers []string
	var starts, ends []time.Time
	var harm float64
	for _, r := range alone {
		callers = append(callers, callersOf(r.Incident())...)
		starts = append(starts, r.Start)
		ends = append(ends, r.End)
		harm += harmed(r.Incident())
	}
	slices.Sort(callers)
	callers = slices.Compact(callers)

	got := together.Incident()
	if blame := alone[0].Incident().Blame(); got.Blame() != blame || !slices.Equal(callersOf(got), callers) {
		t.Errorf("%s: blames %s and affects %v, but alone %s and %v", together.Name, got.Blame(), callersOf(got), blame, callers)
	}
	if off := timeOf(got.Finding.Since).Sub(slices.MinFunc(starts, time.Time.Compare)); off.Abs() > 90*time.Second {
		t.Errorf("%s: the start is off by %v", together.Name, off)
	}
	if off := timeOf(got.Finding.Until).Sub(slices.MaxFunc(ends, time.Time.Compare)); off.Abs() > 2*time.Minute {
		t.Errorf("%s: the end is off by %v", together.Name, off)
	}
	if math.Abs(harmed(got)-harm) > harm/5 || harm == 0 {
		t.Errorf("%s: harms %.0f requests, but alone %.0f", together.Name, harmed(got), harm)
	}
	for i, form := range got.Forms[1:] {
		if since := got.Forms[i].Since; form.At.Sub(since) >= 5*time.Minute && !form.Since.Equal(since) {
			t.Errorf("%s: the start has moved at %v", together.Name, form.At)
		}
	}
}

// callersOf returns the affected callers. If a callee is blamed, any one of them is the service of the incident.
func callersOf(in *Incident) []string {
	callers := slices.Clone(in.Finding.Suffering)
	if in.Finding.Dependency != "" {
		callers = append(callers, in.Finding.Service)
	}
	slices.Sort(callers)
	return callers
}

// randomMishaps returns two or three independent faults. Each begins during the one before it, or up to five minutes
// after its end. Short pauses are the likeliest, and so are faults on one route or in one service.
func randomMishaps(rng *rand.Rand) []mishap {
	seconds := func(n float64) time.Duration { return time.Duration(n) * time.Second }
	all := []mishap{randomMishap(rng, 0, marketOpens.Add(8*time.Minute+seconds(60*rng.Float64())))}
	for n := 2 + rng.IntN(2); len(all) < n; {
		last := all[len(all)-1]
		from := last.until.Add(seconds(300 * rng.Float64() * rng.Float64()))
		overlaps := rng.IntN(3) == 0
		if overlaps {
			from = last.from.Add(seconds(last.until.Sub(last.from).Seconds() * rng.Float64()))
		}
		next := randomMishap(rng, len(all), from)
		isNear := next.route == last.route || next.hop().place == last.hop().place
		if (isNear || overlaps || rng.IntN(3) == 0) && !slices.ContainsFunc(all, next.mayBePartOf) {
			all = append(all, next)
		}
	}
	return all
}

func randomMishap(rng *rand.Rand, n int, from time.Time) mishap {
	m := mishap{route: rng.IntN(len(routes)), share: 0.5 + rng.Float64()/2, from: from}
	m.depth = rng.IntN(len(routes[m.route]))
	m.until = from.Add(time.Duration(150+rng.IntN(120)) * time.Second)
	switch kind := rng.IntN(7); {
	case kind < 3:
		m.delay = time.Duration(400*math.Pow(8, rng.Float64())) * time.Millisecond
	case kind == 3 && m.depth == 1:
		m.gone = true
		m.share = 1
		m.message = "connection refused"
	default:
		m.message = []string{"quota exceeded", "index out of range", "permission denied"}[n]
	}
	return m
}

// mayBePartOf reports whether nothing tells a fault from an earlier one.
func (m mishap) mayBePartOf(earlier mishap) bool {
	pause := m.from.Sub(earlier.until)
	samePlace := m.hop().place == earlier.hop().place
	if !m.sharesRequestsWith(earlier) {
		return false
	}
	// It is the same fault again, or one whose errors change as it goes on.
	return pause < 0 || samePlace && (m.message == earlier.message || pause < time.Minute)
}

// isTwinOf reports whether two faults look like one that breaks two operations of a service. They may share an incident.
func (m mishap) isTwinOf(o mishap) bool {
	sameKind := (m.delay == 0) == (o.delay == 0)
	return m.hop().place == o.hop().place && !m.sharesRequestsWith(o) && sameKind && m.from.Sub(o.from).Abs() < 90*time.Second
}
