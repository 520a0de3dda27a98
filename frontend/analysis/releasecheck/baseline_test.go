package releasecheck

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

func says(a *Answer, text string) bool {
	return slices.ContainsFunc(a.Reasons, func(r Reason) bool { return strings.Contains(r.Text, text) })
}

func TestIncidentsAreNoBaseline(t *testing.T) {
	usual := throwing(499, "Timeout")
	down := throwing(1, "Timeout")
	bad := throwing(11, "Timeout")
	// The old version has an incident for some minutes, and is replaced in the minute 50.
	after := func(from, to int, incident, next func(int) call) func(*site) {
		return func(s *site) {
			s.serve("1", 0, from, 60, usual)
			s.serve("1", from, to, 60, incident)
			s.serve("1", to, 50, 60, usual)
			s.serve("2", 50, 60, 60, next)
		}
	}
	// The old version has an outage beside the canary.
	beside := func(canary func(int) call) func(*site) {
		return func(s *site) {
			s.serve("1", 0, 44, 60, usual)
			s.serve("1", 44, 47, 60, down)
			s.serve("1", 47, 60, 60, usual)
			s.serve("2", 30, 60, 30, canary)
		}
	}
	// It is slow for most of the canary's time.
	besideSlow := func(canary func(int) call) func(*site) {
		return func(s *site) {
			s.serve("1", 0, 44, 60, usual)
			s.serve("1", 44, 60, 60, slow)
			s.serve("2", 34, 60, 30, canary)
		}
	}
	for name, c := range map[string]struct {
		fill       func(*site)
		want, says string
	}{
		"a bad version after an outage":    {fill: after(14, 20, down, bad), want: "fail of errors", says: "The baseline leaves out 8 minutes of incidents between 2024-05-06 10:13 UTC and"},
		"a good version after an outage":   {fill: after(14, 20, down, usual), want: "pass", says: "The baseline leaves out"},
		"a slow version after a slow time": {fill: after(18, 48, slow, slow), want: "fail of latency", says: "The baseline leaves out"},
		"a fix that only helps a little":   {fill: after(40, 50, down, bad), want: "fail of errors", says: "The baseline leaves out"},
		"a good version after a scanner": {want: "pass", says: "The baseline leaves out 6 minutes", fill: func(s *site) {
			after(0, 0, usual, usual)(s)
			s.serve("1", 30, 34, 900, func(int) call {
				return call{operation: "GET /cart", took: time.Millisecond, attributes: map[string]any{httpStatus: 404}}
			})
		}},
		"a version as bad as the last": {want: "unknown", says: "Set baseline to an earlier version", fill: func(s *site) {
			s.serve("0", 0, 40, 60, usual)
			s.serve("1", 40, 50, 60, bad)
			s.serve("2", 50, 60, 60, bad)
		}},
		"the version's own incident":       {fill: after(0, 0, usual, down), want: "fail of errors"},
		"a bad canary beside an outage":    {fill: beside(bad), want: "fail of errors", says: "The baseline leaves out 3 minutes"},
		"a good canary beside an outage":   {fill: beside(usual), want: "pass", says: "The baseline leaves out 3 minutes"},
		"a slow canary beside a slow time": {fill: besideSlow(slow), want: "fail of latency", says: "The baseline leaves out 16 minutes"},
		"a good canary beside a slow time": {fill: besideSlow(usual), want: "pass", says: "The baseline leaves out 16 minutes"},
		"a slow time for both": {want: "pass", fill: func(s *site) {
			s.serve("1", 0, 44, 60, usual)
			s.serve("2", 34, 44, 30, usual)
			s.serve("1", 44, 60, 60, slow)
			s.serve("2", 44, 60, 30, slow)
		}},
		"an outage that outlasts the rollout": {want: "pass", says: "The version leaves out", fill: func(s *site) {
			s.serve("1", 0, 35, 60, usual)
			s.serve("1", 35, 40, 60, down)
			s.serve("2", 40, 44, 60, down)
			s.serve("2", 44, 60, 60, usual)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			c.fill(s)
			a := s.ask(s.querier(), 60, nil)
			if !strings.HasPrefix(describe(a), c.want) || !says(a, c.says) || (a.Baseline.IncidentMinutes > 0) != strings.Contains(c.says, "leaves out") {
				t.Errorf("%s, want %s and %q: %+v, %+v", describe(a), c.want, c.says, a.Baseline, a.Reasons)
			}
		})
	}
}

// A baseline that throws at once is quicker than any version that does the work.
func TestQuickFailuresFailNoFix(t *testing.T) {
	failing := func(ofTen int) func(int) call {
		return func(n int) call {
			c := healthy(n)
			if n%10 < ofTen {
				c.thrown = "KeyError"
				c.took = time.Millisecond
			}
			return c
		}
	}
	// beside serves three operations as the first function says, and a fourth as the second does.
	beside := func(three, fourth func(int) call) func(int) call {
		return func(n int) call {
			c := three(n / 4)
			if n%4 == 3 {
				c = fourth(n / 4)
			}
			c.operation = "GET /" + "abcd"[n%4:][:1]
			return c
		}
	}
	slowTail := func(n int) call {
		if n%5 == 0 {
			return slow(n)
		}
		return healthy(n)
	}
	const excuse = "Failed calls may end early"
	for name, c := range map[string]struct {
		baseline, version func(int) call
		want              string
	}{
		"most calls failed":                {failing(7), healthy, "unknown of latency"},
		"all calls failed":                 {failing(10), healthy, "unknown of latency"},
		"a slow fix of a few calls":        {failing(1), slow, "fail of latency"},
		"a fix of a few calls":             {failing(1), healthy, "pass"},
		"a slow fix of many calls":         {failing(4), slow, "fail of latency"},
		"a fix with a slow tail":           {failing(4), slowTail, "fail of latency"},
		"a fix beside a healthy operation": {beside(failing(10), healthy), beside(healthy, healthy), "unknown of latency"},
		"a fix beside a slow operation":    {beside(failing(10), healthy), beside(healthy, slow), "fail of latency"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.serve("1", 30, 50, 60, c.baseline)
			s.serve("2", 50, 60, 60, c.version)
			a := s.ask(s.querier(), 60, func(*Request) {})
			if !strings.HasPrefix(describe(a), c.want) || strings.Contains(a.Reasons[0].Text, excuse) != (a.Verdict == Unknown) {
				t.Errorf("%s, want %s: %+v", describe(a), c.want, a.Reasons)
			}
		})
	}
}

// The baseline's 24 successes happen to have none of the slow calls that are usual.
func TestFewSuccessesDoNotShowATail(t *testing.T) {
	usual := func(n int) call {
		c := healthy(2 * n)
		if n%10 == 3 {
			c.took *= 10
		}
		return c
	}
	s := newSite(t)
	s.serve("1", 30, 50, 60, func(n int) call {
		c := usual(n)
		if n%50 != 0 {
			c.thrown = "KeyError"
			c.took = time.Millisecond
		}
		return c
	})
	s.serve("2", 50, 60, 60, usual)
	if a := s.ask(s.querier(), 60, func(*Request) {}); a.Verdict != Unknown {
		t.Errorf("%s: %+v", describe(a), a.Reasons)
	}
}

// A service that is down has no spans. Only its callers show the outage.
func TestOutagesAreNoBaselineForLostCalls(t *testing.T) {
	// An address does not say which service a failed call was meant for.
	const stable = "10.0.0.7"
	const canary = "10.0.0.8"
	get := answered("/cart", 200)
	page := answered("/", 200).in("web")
	broken := answered("/", 500).in("web").failing()
	serve := func(from, to int, version, host string, arrive, lost int) []timed {
		call := calling(spans.Attributes{"server.address": host, "server.port": 8080})
		return []timed{{from, to, of(version, arrive, page, call, get)}, {from, to, of("", lost, broken, call.failing())}}
	}
	outage := func(from, to, end int) []timed {
		return slices.Concat(serve(0, from, "1", stable, 60, 0), serve(from, to, "", stable, 0, 60), serve(to, end, "1", stable, 60, 0))
	}
	for name, c := range map[string]struct {
		old, next  []timed
		want, says string
	}{
		"a bad version": {outage(21, 26, 33), serve(33, 45, "2", stable, 54, 6), "fail", "The baseline leaves out"},
		"a bad version after a partial outage": {slices.Concat(serve(0, 18, "1", stable, 60, 0), serve(18, 26, "1", stable, 40, 20), serve(26, 33, "1", stable, 60, 0)),
			serve(33, 45, "2", stable, 54, 6), "fail", "The baseline leaves out"},
		"a good version":                   {outage(21, 26, 33), serve(33, 45, "2", stable, 60, 0), "pass", "The baseline leaves out"},
		"a bad canary":                     {outage(36, 38, 45), serve(20, 45, "2", canary, 56, 4), "fail", "The baseline leaves out 2 minutes"},
		"a good canary":                    {outage(36, 38, 45), serve(20, 45, "2", canary, 60, 0), "pass", "The baseline leaves out 2 minutes"},
		"a bad canary at the same address": {outage(21, 26, 45), serve(33, 45, "2", stable, 50, 10), "unknown", "among others"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			for _, f := range slices.Concat(c.old, c.next) {
				s.add(f.from, f.to, f.flow)
			}
			if a := s.ask(s.querier(), 45, nil); string(a.Verdict) != c.want || !says(a, c.says) {
				t.Errorf("%s, want %s and %q: %+v", a.Verdict, c.want, c.says, a.Reasons)
			}
		})
	}
}

// However late it is asked for, a replaced version has the verdict and the minutes of the check at its end.
func TestPastVersion(t *testing.T) {
	for want, calls := range map[Verdict]func(int) call{Pass: healthy, Fail: slow} {
		s := newSite(t)
		s.serve("1", 0, 20, 30, healthy)
		s.serve("2", 8, 20, 30, calls)
		s.serve("3", 20, 200, 5, healthy)
		q := s.querier()
		then := s.ask(q, 20, nil)
		for _, end := range []int{20, 40, 135, 200} {
			a := s.ask(q, end, func(r *Request) { r.Past = true })
			if a.Verdict != want || a.Past != (end > 20) || a.Reasons[0].Text != then.Reasons[0].Text {
				t.Fatalf("in the minute %d: %+v, want %+v", end, a, then)
			}
			if a.Version.measured != then.Version.measured || a.Baseline.measured != then.Baseline.measured {
				t.Errorf("in the minute %d: %+v against %+v", end, a.Version, a.Baseline)
			}
		}
	}
}

// Half of the baselines have had an outage. Leaving those out must not make the others look better than they are.
func TestRolloutsAfterIncidents(t *testing.T) {
	seed, rollouts := testseed.New(t), effort.Rounds(t, 4, 40, 1000)
	for name, change := range sorts {
		t.Run(name, func(t *testing.T) {
			want := Fail
			if name == "identical" {
				want = Pass
			}
			got := tally(t, rollouts, func(round int) Verdict {
				rng := randomOf(seed, name, round)
				before := randomService(rng, .02*rng.Float64())
				during := changed(before, func(e *endpoint) { e.errors += .5 * float64(round%2) })
				now := changed(before, change)
				s := newSite(t)
				s.serve("1", 0, 20, 60, func(int) call { return randomCall(rng, before) })
				s.serve("1", 20, 25, 60, func(int) call { return randomCall(rng, during) })
				s.serve("1", 25, 30, 60, func(int) call { return randomCall(rng, before) })
				s.serve("2", 30, 42, 100, func(int) call { return randomCall(rng, now) })
				a := s.ask(s.querier(), 42, nil)
				if a.Verdict != want {
					t.Logf("round %d: %s", round, textsOf(a))
				}
				return a.Verdict
			})
			if got[want] < rollouts-1-rollouts/20 {
				t.Errorf("only %d of %d get the verdict %s", got[want], rollouts, want)
			}
		})
	}
}
