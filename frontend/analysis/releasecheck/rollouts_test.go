package releasecheck

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/breakdown"
	"github.com/clewtrace/clew/frontend/analysis/errorgroups"
	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// endpoint is how an operation behaves.
type endpoint struct {
	name string
	// share is relative to the other endpoints. Durations are log-normal, and stalls of them have a Pareto tail too.
	share, errors, median, sigma, stalls float64
	queries                              int
}

// call is one call of an endpoint. thrown is its exception, if it has failed.
type call struct {
	operation, thrown string
	message           string // of the exception, if it is not the usual one
	took              time.Duration
	queries           int
	hasMapper         bool // each query has a second span, of another library
	attributes        map[string]any
}

// randomService has three to eight operations, and an error ratio over all of them.
func randomService(rng *rand.Rand, errors float64) []endpoint {
	service := make([]endpoint, 3+rng.IntN(6))
	var shares, failing float64
	for i := range service {
		service[i] = endpoint{name: fmt.Sprint("GET /", string(rune('a'+i))), share: 1 / float64(1+i), errors: rng.ExpFloat64(),
			median: 3e6 * math.Pow(100, rng.Float64()), sigma: .3 + rng.Float64(), stalls: .05 * rng.Float64(), queries: rng.IntN(6)}
		shares += service[i].share
		failing += service[i].share * service[i].errors
	}
	return changed(service, func(e *endpoint) { e.errors *= errors * shares / failing })
}

func changed(service []endpoint, change func(*endpoint)) []endpoint {
	service = slices.Clone(service)
	for i := range service {
		change(&service[i])
	}
	return service
}

func randomCall(rng *rand.Rand, service []endpoint) call {
	e, shares := &service[0], 0.0
	for i := range service {
		shares += service[i].share
		if rng.Float64()*shares < service[i].share {
			e = &service[i]
		}
	}
	c := call{operation: e.name, queries: rng.IntN(2*e.queries + 1)}
	took := e.median * math.Exp(e.sigma*rng.NormFloat64())
	if rng.Float64() < e.stalls {
		took *= min(5/math.Pow(rng.Float64(), 1/1.2), 1e4)
	}
	c.took = time.Duration(took)
	if rng.Float64() < e.errors { // a few common kinds, and many rare ones
		c.thrown = fmt.Sprint("Error", string(rune('A'+min(int(3*rng.ExpFloat64()), 25))))
	}
	return c
}

// rollout holds calls in the forms in which a check reads them. Side 0 is the version.
type rollout struct {
	series   [2][]rollups.Series
	groups   [2][]*errorgroups.Group
	requests *requests
	observed [2]int
	sameTime bool
	// ofCalls is the verdict on requests, until that changes.
	ofCalls []Reason
}

func newRollout(sameTime bool) *rollout { return &rollout{requests: newRequests(), sameTime: sameTime} }

// add adds a stored call, which stands for weight calls. Minutes must not decrease.
func (r *rollout) add(side int, minute rollups.Minute, c call, weight float64) {
	at := slices.IndexFunc(r.series[side], func(s rollups.Series) bool { return s.Operation == c.operation })
	if at < 0 {
		at = len(r.series[side])
		r.series[side] = append(r.series[side], rollups.Series{Operation: c.operation})
	}
	s := &r.series[side][at]
	if len(s.Points) == 0 || s.Points[len(s.Points)-1].Minute != minute {
		s.Points = append(s.Points, rollups.Point{Minute: minute})
	}
	one := rollups.Point{Calls: weight, Extrapolated: weight - 1, Sampled: min(weight-1, 1)}
	one.Durations.Counts = []rollups.BucketCount{{Bucket: rollups.BucketOf(int64(c.took)), Count: weight}}
	if c.thrown != "" {
		one.Errors, one.ExtrapolatedErrors = weight, weight-1
		at := slices.IndexFunc(r.groups[side], func(g *errorgroups.Group) bool { return g.Type == c.thrown })
		if at < 0 {
			at = len(r.groups[side])
			r.groups[side] = append(r.groups[side], &errorgroups.Group{})
			r.groups[side][at].Type = c.thrown
		}
		r.groups[side][at].Count++
	}
	s.Points[len(s.Points)-1].Add(&one)
	if r.observed[side] < sampled.MaxTraces {
		r.observed[side]++
		r.ofCalls = nil
		r.requests.add(&breakdown.Observed{IsBaseline: side == 1, Operation: c.operation, Calls: selects[:c.queries]})
	}
}

var selects = slices.Repeat([]string{"SELECT"}, 100)

// run adds so many calls of both sides to a minute.
func (r *rollout) run(rng *rand.Rand, minute rollups.Minute, now, before []endpoint, calls, callsBefore int) {
	for range calls {
		r.add(0, minute, randomCall(rng, now), 1)
	}
	for range callsBefore {
		r.add(1, minute, randomCall(rng, before), 1)
	}
}

// judge makes all the decisions of a check.
func (r *rollout) judge() (Verdict, []Reason) {
	all := newComparison(r.series[0], r.series[1], r.sameTime)
	if r.ofCalls == nil {
		r.ofCalls = r.requests.judge()
	}
	reasons := slices.Concat(all.judgeFailures(), all.judgeStatuses(), all.judgeLatency(), all.judgeCoverage(), r.ofCalls)
	found, kinds := newErrors(r.groups[0], r.groups[1])
	for _, e := range found {
		reasons = append(reasons, Reason{Verdict: all.judgeNew(e, e.stored, kinds), Of: "exceptions", Text: e.name()})
	}
	return verdictOf(reasons), reasons
}

// sorts are the rollouts whose verdicts the manual promises.
var sorts = map[string]func(*endpoint){
	"identical":          func(*endpoint) {},
	"twice as slow":      func(e *endpoint) { e.median *= 2 },
	"5 points of errors": func(e *endpoint) { e.errors += .05 },
}

// tally counts the verdicts on some rollouts.
func tally(t *testing.T, rollouts int, verdict func(round int) Verdict) map[Verdict]int {
	t.Helper()
	got := map[Verdict]int{}
	for round := range rollouts {
		got[verdict(round)]++
	}
	t.Log(got)
	return got
}

// Half of the rollouts have 2 % of errors before, which is the hardest case.
func TestPromisedVerdicts(t *testing.T) {
	effort.Require(t, effort.Full)
	seed := testseed.New(t)
	for name, change := range sorts {
		t.Run(name, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, uint64(len(name))))
			got := tally(t, 1000, func(round int) Verdict {
				before := randomService(rng, min(.04*rng.Float64(), .02))
				r := newRollout(round%2 == 0)
				for minute := range rollups.Minute(10) {
					r.run(rng, minute, changed(before, change), before, 100, 100)
				}
				verdict, _ := r.judge()
				return verdict
			})
			switch {
			case name == "identical" && (got[Fail] > 10 || got[Pass] < 900):
				t.Errorf("%v: want at most 10 to fail, and at least 900 to pass", got)
			case name != "identical" && (got[Fail] < 950 || got[Pass] > 10):
				t.Errorf("%v: want at least 950 to fail, and at most 10 to pass", got)
			}
		})
	}
}

// One false alarm in any of 60 polls ends a rollout. The canary has from a twentieth to half of the calls.
func TestPollingForAnHour(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	rollouts := effort.Rounds(t, 200, 1000, 10_000)
	got := tally(t, rollouts, func(round int) Verdict {
		service, r := randomService(rng, .02), newRollout(true)
		calls := []int{3, 10, 30}[round%3]
		for minute := range rollups.Minute(60) {
			r.run(rng, minute/5, service, service, calls, 60-calls)
			if verdict, reasons := r.judge(); verdict == Fail {
				t.Log(minute, calls, reasons[0].Text)
				return Fail
			}
		}
		return Pass
	})
	// The few rollouts of the quick tier cannot show 1 %, but thresholds for a single look would fail far more.
	if got[Fail] >= max(rollouts/100, 5) {
		t.Errorf("%d of %d identical versions fail", got[Fail], rollouts)
	}
}

// clew check --wait stops at the first verdict, which must not be a pass for a version that is at the limit.
func TestWaitingDoesNotPassABadVersion(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	got := tally(t, 300, func(round int) Verdict {
		before, r := randomService(rng, .02*rng.Float64()), newRollout(true)
		now := changed(before, sorts[[]string{"twice as slow", "5 points of errors"}[round%2]])
		for minute := range rollups.Minute(60) {
			r.run(rng, minute/5, now, before, 50, 50)
			if verdict, _ := r.judge(); verdict != Unknown {
				return verdict
			}
		}
		return Unknown
	})
	if got[Fail] < 294 {
		t.Errorf("%v: want 98 %% to fail", got)
	}
}

func TestTraps(t *testing.T) {
	quick := endpoint{name: "quick", share: 1, median: 10e6, sigma: .5, queries: 1}
	heavy := endpoint{name: "heavy", share: 1, errors: .1, median: 900e6, sigma: .5, queries: 20}
	with := func(e endpoint, change func(*endpoint)) endpoint { return changed([]endpoint{e}, change)[0] }
	share := func(e endpoint, share float64) endpoint { return with(e, func(e *endpoint) { e.share = share }) }
	rare := with(quick, func(e *endpoint) { e.name, e.share = "rare", .04 })
	var many []endpoint
	for i := range 100 {
		many = append(many, with(quick, func(e *endpoint) { e.name, e.errors, e.sigma = fmt.Sprint(i), .02, 1.2 }))
	}
	steady := func(now, before []endpoint, calls int) func(*rand.Rand, *rollout) {
		return func(rng *rand.Rand, r *rollout) { r.run(rng, 0, now, before, calls, calls) }
	}
	one := func(change func(*endpoint), calls int) func(*rand.Rand, *rollout) {
		return steady([]endpoint{with(quick, change)}, []endpoint{quick}, calls)
	}
	// sampledAt stores 60 calls of each side. Those of the version have two errors, and stand for many.
	sampledAt := func(weight, weightBefore float64) func(*rand.Rand, *rollout) {
		return func(rng *rand.Rand, r *rollout) {
			for i := range 60 {
				c := randomCall(rng, []endpoint{quick})
				r.add(1, 0, c, weightBefore)
				if i < 2 {
					c.thrown = "Error"
				}
				r.add(0, 0, c, weight)
			}
		}
	}
	for name, c := range map[string]struct {
		fill func(*rand.Rand, *rollout)
		want Verdict
		of   string
	}{
		"100 calls without an error": {fill: one(func(*endpoint) {}, 100), want: Unknown, of: "errors"},
		"200 calls without an error": {fill: one(func(e *endpoint) { e.sigma = .2 }, 200), want: Pass},
		"a better version":           {fill: steady([]endpoint{with(quick, func(e *endpoint) { e.name = "heavy" })}, []endpoint{heavy}, 500), want: Pass},
		"a drift in very many calls": {fill: one(func(e *endpoint) { e.median *= 1.25 }, 5000), want: Pass},
		"a fraction of a millisecond": {want: Pass, fill: steady([]endpoint{with(quick, func(e *endpoint) { e.median = .4e6 })},
			[]endpoint{with(quick, func(e *endpoint) { e.median = .1e6 })}, 500)},
		"another mix":               {fill: steady([]endpoint{quick, share(heavy, 3)}, []endpoint{share(quick, 3), heavy}, 3000), want: Pass},
		"a mix that hides slowness": {fill: steady([]endpoint{with(quick, func(e *endpoint) { e.share, e.median = 9, 30e6 }), heavy}, []endpoint{quick, heavy}, 500), want: Fail, of: "latency"},
		"only health checks":        {fill: steady([]endpoint{quick}, []endpoint{quick, heavy}, 1000), want: Unknown, of: "data"},
		"hardly any real calls":     {fill: steady([]endpoint{quick, share(heavy, .01)}, []endpoint{quick, heavy}, 1000), want: Unknown},
		"renamed operations":        {fill: one(func(e *endpoint) { e.name = "other" }, 1000), want: Unknown},
		"a rare operation is slow":  {fill: steady([]endpoint{quick, with(rare, func(e *endpoint) { e.median *= 5 })}, []endpoint{quick, rare}, 1000), want: Fail, of: "latency"},
		"a new operation fails":     {fill: steady([]endpoint{quick, with(rare, func(e *endpoint) { e.errors = 1 })}, []endpoint{quick}, 500), want: Fail, of: "errors"},
		"many new operations fail": {want: Unknown, of: "data", fill: func(rng *rand.Rand, r *rollout) {
			one(func(*endpoint) {}, 1000)(rng, r)
			for _, e := range many {
				r.add(0, 0, call{operation: e.name, thrown: "Error"}, 1)
			}
			r.groups[0] = nil // they have only a status
		}},
		"some calls stall":        {fill: one(func(e *endpoint) { e.stalls = .08 }, 1000), want: Fail, of: "latency"},
		"a loop in a short run":   {fill: one(func(e *endpoint) { e.queries = 40 }, 30), want: Fail, of: "calls"},
		"100 operations":          {fill: steady(many, many, 3000), want: Pass},
		"weights are no evidence": {fill: sampledAt(1000, 1000), want: Unknown, of: "errors"},
		"another sampling rate":   {fill: sampledAt(1000, 1), want: Unknown, of: "errors"},
		"an outage as the canary grows": {want: Pass, fill: func(rng *rand.Rand, r *rollout) {
			down := []endpoint{with(quick, func(e *endpoint) { e.errors, e.median = .2, 50e6 })}
			r.run(rng, 0, []endpoint{quick}, []endpoint{quick}, 300, 6000)
			r.run(rng, 1, down, down, 3000, 3000)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(testseed.New(t), 0))
			var other []Reason
			got := tally(t, 20, func(int) Verdict {
				r := newRollout(true)
				c.fill(rng, r)
				verdict, reasons := r.judge()
				if verdict != c.want || reasons[0].Of != cmp.Or(c.of, reasons[0].Of) {
					other = reasons
					return "other"
				}
				return verdict
			})
			if got[c.want] < 17 {
				t.Errorf("%v, want %s of %q; for example %+v", got, c.want, c.of, other)
			}
		})
	}
}

// Both sides have rare failures with only a code, in bursts of up to ten, as when a pod of a dependency restarts.
// The version is asked every minute for an hour.
func TestCodesWithoutWordsRarelyStopARelease(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	const rollouts = 1000
	got := tally(t, rollouts, func(round int) Verdict {
		r := newRollout(false)
		addMinute := func(side int) {
			r.add(side, 0, call{operation: "GET /cart"}, 1)
			if rng.IntN(20) == 0 {
				code := []derived.Code{500, 502, 503}[rng.IntN(3)]
				kind := errorkind.OfFailure(&errorkind.Span{Answer: code})
				r.groups[side] = append(r.groups[side], &errorgroups.Group{Kind: kind, Count: 1 + rng.IntN(1+round%10)})
			}
		}
		for range 60 {
			addMinute(1)
		}
		for range 60 {
			addMinute(0)
			all := newComparison(r.series[0], r.series[1], false)
			found, kinds := newErrors(r.groups[0], r.groups[1])
			if slices.ContainsFunc(found, func(e *newError) bool { return all.judgeNew(e, e.stored, kinds) == Fail }) {
				return Fail
			}
		}
		return Pass
	})
	if got[Fail] >= rollouts/200 {
		t.Errorf("%v: want under 0.5 %% of identical versions to fail", got)
	}
}

func TestWhichErrorsAreNew(t *testing.T) {
	group := func(typ, message, function, peer string, mixed bool) []*errorgroups.Group {
		g := &errorgroups.Group{Count: 1}
		g.Type, g.Message, g.Place.Function, g.Peer, g.Mixed = typ, message, function, peer, mixed
		return []*errorgroups.Group{g}
	}
	coded := func(code, message string) []*errorgroups.Group {
		groups := group(code, message, "", "", false)
		groups[0].Code = code
		return groups
	}
	known := slices.Concat(coded("HTTP 502", "reset"), group("Timeout", "after <*> ms", "get", "a", false), group("NullPointer", "", "get", "", false), group("Invalid", "", "get", "", true))
	for name, c := range map[string]struct {
		now   []*errorgroups.Group
		isNew bool
	}{
		"moved code and another peer":      {group("Timeout", "after <*> ms", "fetch", "b", false), false},
		"another message":                  {group("Timeout", "no connection", "get", "a", false), true},
		"no message, and another place":    {group("NullPointer", "", "put", "", false), true},
		"one of too many earlier messages": {group("Invalid", "name", "get", "", false), false},
		"too many messages now":            {group("Timeout", "", "get", "", true), false},
		"only a code":                      {coded("HTTP 503", ""), false},
		"known words with another code":    {coded("HTTP 503", "reset"), false},
		"new words with a code":            {coded("HTTP 502", "no such table"), true},
		"only a status":                    {group("", "", "", "", false), false},
	} {
		if found, _ := newErrors(c.now, known); len(found) > 0 != c.isNew {
			t.Errorf("%s: new is %t", name, !c.isNew)
		}
	}
}
