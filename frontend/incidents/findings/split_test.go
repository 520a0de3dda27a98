package findings

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/findings/phases"
)

func between(m, from, to int) bool { return m >= from && m < to }

func behindWeb(s *step) *step { return server("web", 2, client(1, s.passing())).passing() }

func TestFaultsInOneOperation(t *testing.T) {
	onPod := func(i int, slow bool) *step {
		s := server("api", pick(slow, 600.0, 10))
		s.resource = map[string]any{"k8s.pod.name": pick(i%2 == 0, "api-a", "api-b")}
		return s
	}
	for name, c := range map[string]struct {
		api  func(m, i int) *step
		want string
	}{
		"another error after a pause": {func(m, _ int) *step {
			return server("api", 10).failing(between(m, -8, -4), "no rate").failing(m >= -3, "nil map")
		}, "errors api own -3..; errors api own -8..-4"},
		"the same error after a pause": {func(m, _ int) *step {
			return server("api", 10).failing(between(m, -8, -4), "order 17 is gone").failing(m >= -3, "order 42 is gone")
		}, "errors api own -8.."},
		"errors that change as an outage goes on": {func(m, _ int) *step {
			return server("api", 10, query(3).failing(m >= -8, "shutting down").failing(m >= -4, "starting up"))
		}, "errors api pg dependency -8.."},
		"another place without a pause": {func(m, _ int) *step {
			return server("api", 10, query(3).failing(between(m, -8, -4), "deadlock")).failing(m >= -4, "nil map")
		}, "errors api own -4..; errors api pg dependency -8..-4"},
		"another pod after a pause": {func(m, i int) *step {
			return onPod(i, pick(i%2 == 0, between(m, -8, -4), m >= -3))
		}, "slow api own -3..; slow api own -8..-4"},
		"a far milder fault": {func(m, _ int) *step {
			return server("api", pick(m >= -3, 300.0, 10), query(pick(between(m, -8, -4), 5000.0, 3)))
		}, "slow api own -3..; slow api pg dependency -8..-4"},
		"a second fault that lasts": {func(m, _ int) *step {
			return server("api", 10, query(3).failing(between(m, -50, -46), "deadlock")).failing(m >= -45, "nil map")
		}, "errors api own -45..; errors api pg dependency -50..-46"},
		"a first fault that has lasted": {func(m, _ int) *step {
			return server("api", 10, query(3).failing(between(m, -7, -3), "deadlock")).failing(between(m, -55, -8), "nil map")
		}, "errors api own -55..-8; errors api pg dependency -7..-3"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t).run(65, 20, func(m, i int) *step { return behindWeb(c.api(m, i)) })
			for _, f := range w.expect(true, c.want) {
				if !slices.Equal(f.Suffering, []string{"web"}) {
					t.Errorf("%s: affects %v", f.Title, f.Suffering)
				}
			}
		})
	}
}

func TestFaultsThatOverlapInOneService(t *testing.T) {
	for second, want := range map[int]string{-8: "errors api own -8..", -4: "errors api own -8..; errors api own -4.."} {
		w := newWorld(t).run(25, 40, func(m, i int) *step {
			if i%2 == 0 {
				return behindWeb(named("list", server("api", 10)).failing(m >= -8, "no rate"))
			}
			return behindWeb(named("get", server("api", 10)).failing(m >= second, "nil map"))
		})
		var lost float64
		for _, f := range w.expect(true, want) {
			lost += f.Harm.Lost
			if !slices.Equal(f.Suffering, []string{"web"}) {
				t.Errorf("%s: affects %v", f.Title, f.Suffering)
			}
		}
		if failed := float64(20 * (8 - second)); math.Abs(lost-failed) > failed/20 {
			t.Errorf("%.0f requests are lost, and %.0f have failed", lost, failed)
		}
	}
}

func TestOneFaultOrTwo(t *testing.T) {
	get := func(ms float64) *step { return named("get", server("api", ms)) }
	list := func() *step { return named("list", server("api", 10)) }
	for name, c := range map[string]struct {
		first, second func(m int) *step
		released      bool
		want          int
	}{
		"an error that spreads": {want: 1,
			first:  func(m int) *step { return list().failing(m >= -8, "certificate expired") },
			second: func(m int) *step { return get(10).failing(m >= -4, "certificate expired") }},
		"two kinds at once": {want: 2,
			first:  func(m int) *step { return list().failing(m >= -4, "no rate") },
			second: func(m int) *step { return get(pick(m >= -4, 900.0, 10)) }},
		"two kinds in one release": {want: 1, released: true,
			first:  func(m int) *step { return list().failing(m >= -4, "no rate") },
			second: func(m int) *step { return get(pick(m >= -4, 900.0, 10)) }},
		"two errors of one database": {want: 2,
			first:  func(m int) *step { return server("api", 5, query(3).failing(m >= -8, "no such column")) },
			second: func(m int) *step { return server("cart", 5, query(3).failing(m >= -4, "permission denied")) }},
		"two drivers in one outage": {want: 1,
			first:  func(m int) *step { return server("api", 5, query(3).failing(m >= -4, "connection refused")) },
			second: func(m int) *step { return server("cart", 5, query(3).failing(m >= -4, "ECONNREFUSED")) }},
	} {
		t.Run(name, func(t *testing.T) {
			found := newWorld(t).run(25, 40, func(m, i int) *step {
				s := pick(i%2 == 0, c.first, c.second)(m)
				s.version = pick(c.released && m >= -4, "2", "1")
				return behindWeb(s)
			}).find(true)
			if len(found) != c.want {
				t.Errorf("got %s, want %d findings", outline(found), c.want)
			}
		})
	}
}

// Route a repeats a query in the last four minutes.
func TestRepeatedQueryBesideAnotherFault(t *testing.T) {
	for name, c := range map[string]struct {
		service, route string
		from, to       int
		want           string
	}{
		"later on another route":   {"api", "b", -2, 0, "calls api pg -4..; slow api own -2.."},
		"at once on another route": {"api", "b", -4, 0, "calls api pg -4.."},
		"before on its route":      {"api", "a", -6, -4, "calls api pg -4..; slow api own -6..-4"},
		"in another service":       {"pay", "b", -4, 0, "slow pay own -4..; calls api pg -4.."},
	} {
		t.Run(name, func(t *testing.T) {
			found := newWorld(t).run(16, 40, func(m, i int) *step {
				route := pick(i < 20, "a", "b")
				isSlow := route == c.route && m >= c.from && m < c.to
				queries := slices.Repeat([]*step{query(40)}, pick(route == "a" && m >= -4, 20, 1))
				callee := server(pick(route == "a", "api", c.service), pick(isSlow, 1000.0, 5), queries...)
				return named(route, server("web", 1, client(1, named(route, callee))))
			}).expect(true, c.want)
			for _, f := range found {
				if !slices.Contains(f.Suffering, "web") || f.Kind == Calls && f.Harm.Delayed < 70 {
					t.Error(f.Summary)
				}
			}
		})
	}
}

func TestOldPauseOfAKnownIncidentIsNotComparedAgain(t *testing.T) {
	ago := func(minutes time.Duration) time.Time { return now.Add(-minutes * time.Minute) }
	lasting := &Finding{Service: "pay", Since: ago(40).UnixMilli()}
	pause := func(from, to time.Duration) phases.Handover {
		return phases.Handover{From: ago(from).UnixNano(), To: ago(to).UnixNano()}
	}
	for name, c := range map[string]struct {
		request Request
		pause   phases.Handover
		want    bool
	}{
		"an old pause":               {Request{Followed: now, Ongoing: []*Finding{lasting}}, pause(20, 18), true},
		"a recent one":               {Request{Followed: now, Ongoing: []*Finding{lasting}}, pause(6, 4), false},
		"one before the incident":    {Request{Followed: now, Ongoing: []*Finding{lasting}}, pause(43, 40), false},
		"another incident has begun": {Request{Followed: now, Ongoing: []*Finding{lasting, {Service: "pay", Since: ago(18).UnixMilli()}}}, pause(20, 18), false},
		"no incident is known":       {Request{Followed: now}, pause(20, 18), false},
		"on demand":                  {Request{Ongoing: []*Finding{lasting}}, pause(20, 18), false},
	} {
		if got := c.request.hasSettled("pay", c.pause); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
