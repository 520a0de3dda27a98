package findings

import (
	"cmp"
	"math"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"
)

func cached(name string, ms float64) *step {
	return named(name, peer("redis", ms).with("db.system.name", "redis"))
}

func inner(name string, ms float64, children ...*step) *step {
	return &step{name: name, kind: ptrace.SpanKindInternal, ms: ms, children: children}
}

func detached(s *step) *step {
	s.detached = true
	return s
}

// Each fault lasts for the last four minutes, in which there are 120 requests.
func TestHarmIsThatOfRequests(t *testing.T) {
	read := func(broken bool) *step { return cached("get", pick(broken, 500.0, 1)).failing(broken, "timeout") }
	for name, c := range map[string]struct {
		root          func(broken bool, m, i int) *step
		want          string
		lost, delayed float64
		severity      Severity
		slow          float64 // the requests with a slow call, if those are not the delayed ones
	}{
		"a cache is out, and nobody waits for the writes": {want: "slow web redis dependency -4..", delayed: 120, severity: Major, root: func(broken bool, _, _ int) *step {
			return server("web", 5, read(broken), detached(named("set", read(broken))))
		}},
		"a cache is out, and requests fail as they always did": {want: "slow web redis dependency -4..", delayed: 120, severity: Major, root: func(broken bool, _, i int) *step {
			return server("web", 5, read(broken)).failing(i%10 == 0, "bug").with("http.response.status_code", pick(i%10 == 1, 404, 200))
		}},
		"a cache is out, and its requests fail": {want: "slow web redis dependency -4..", lost: 120, delayed: 120, severity: Critical, root: func(broken bool, _, _ int) *step {
			return server("web", 5, read(broken)).passing()
		}},
		"retries save most requests": {want: "errors web bank dependency -4..", lost: 24, severity: Major, root: func(broken bool, _, i int) *step {
			attempt := func(fails bool) *step { return peer("bank", 0.1).failing(fails, "busy") }
			if !broken {
				return server("web", 50, attempt(false))
			}
			return server("web", 50, attempt(true), attempt(true), attempt(i%5 == 0)).failing(i%5 == 0, "gave up")
		}},
		"a slow call runs beside a slower one": {want: "slow web pg dependency -4..", severity: Minor, root: func(broken bool, _, _ int) *step {
			return server("web", 5, detached(query(pick(broken, 200.0, 2))), peer("model", 2000))
		}},
		"a database fails for two entry points": {want: "errors shop pg dependency -4..", lost: 120, severity: Critical, root: func(broken bool, _, i int) *step {
			return server(pick(i < 18, "shop", "admin"), 5, query(3).failing(broken, "read only")).passing()
		}},
		"a database delays rare routes through another caller": {want: "slow shop pg dependency -4..", delayed: 120, severity: Major, root: func(broken bool, m, i int) *step {
			route := pick(i < 24, "home", string(rune('a'+2*(i-24)+m&1)))
			return named(route, server("web", 5, client(1, server(pick(i < 24, "shop", "admin"), 5, query(pick(broken, 400.0, 5))))))
		}},
		"a callee delays two entry points": {want: "slow pay own -4..", delayed: 120, severity: Major, root: func(broken bool, _, i int) *step {
			return server(pick(i < 18, "shop", "admin"), 5, client(1, server("pay", pick(broken, 400.0, 5))))
		}},
		"requests of any length wait": {want: "slow web own -4..", delayed: 120, severity: Major, root: func(broken bool, _, i int) *step {
			return server("web", pick(broken, 500.0, 1), peer("model", 20*math.Pow(1.15, float64(i))))
		}},
		"a third of them wait": {want: "slow web own -4..", delayed: 40, severity: Major, root: func(broken bool, _, i int) *step {
			return server("web", pick(broken && i%3 == 0, 3000.0, 1), peer("model", 20*math.Pow(1.15, float64(i))))
		}},
		"all take three times as long": {slow: 72, want: "slow web own -4..", delayed: 120, severity: Major, root: func(broken bool, _, i int) *step {
			return server("web", pick(broken, 300.0, 100)*math.Pow(1.05, float64(i)))
		}},
		"some were always slow": {slow: 120, want: "slow web own -4..", delayed: 80, severity: Minor, root: func(broken bool, _, i int) *step {
			return server("web", pick(broken && i%3 != 0, 600.0, 10), peer("model", pick(i%3 == 0, 3000.0, 1)))
		}},
		"a few wait while the others drift": {want: "slow web own -4..", delayed: 20, severity: Major, root: func(broken bool, _, i int) *step {
			return server("web", pick(broken, pick(i%6 == 0, 2500.0, 19), 15))
		}},
		"an earlier fault has delayed the same requests": {want: "slow web pay wait -4..; slow web pg dependency -8..-5", delayed: 120, severity: Major, root: func(broken bool, m, _ int) *step {
			return server("web", 5, client(pick(broken, 400.0, 1), server("pay", 5)), query(pick(m >= -8 && m < -5, 400.0, 2)))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t).run(20, 30, func(m, i int) *step { return c.root(m >= -4, m, i) })
			f := w.expect(true, c.want)[0]
			if math.Abs(f.Harm.Lost-c.lost) > c.lost/5 || math.Abs(f.Harm.Delayed-c.delayed) > c.delayed/10 || f.Severity != c.severity {
				t.Errorf("%s, %+v", f.Severity, *f.Harm)
			}
			n := w.counts(f)
			differs := func(counted *int, want, by float64) bool {
				return counted != nil && math.Abs(float64(*counted)-want) > by
			}
			// A call near the bound for a slow one may be on its other side.
			if n == nil || differs(n.Lost, c.lost, 0) || differs(n.Delayed, cmp.Or(c.slow, c.delayed), 1+c.slow/20) {
				t.Errorf("the counts are %s", asJSON(n))
			}
		})
	}
}

// A fifth of the requests always fail, which pages by itself, and one in fifty needs the bank.
func TestFewLossesAmongManyUsualFailures(t *testing.T) {
	for _, isFatal := range []bool{true, false} {
		w := newWorld(t).run(20, 200, func(m, i int) *step {
			failsAnyway := (m+20+i)%5 == 0
			if i >= 4 {
				return server("web", 5).failing(failsAnyway, "bug")
			}
			broken := m >= -4
			return server("web", 5, peer("bank", 1).failing(broken, "busy")).failing(failsAnyway || broken && isFatal, "bug")
		})
		f := w.expect(true, "errors web own -20..; errors web bank dependency -4..")[1]
		want := pick(isFatal, 13.0, 0)
		if math.Abs(f.Harm.Lost-want) > want/5 || f.Severity != Minor {
			t.Errorf("fatal %t: %s, %+v", isFatal, f.Severity, *f.Harm)
		}
	}
}

func TestDelayedRequestsAreThoseOfThePlainestLevel(t *testing.T) {
	entry, callee, drift := &Harm{Delayed: 50, Waited: 9}, &Harm{Delayed: 75, Waited: 8}, &Harm{Delayed: 400, Waited: 2}
	got := worstOf([]*Harm{entry, callee, drift}, func(*Harm) float64 { return 1 })
	if got != (Harm{Delayed: 75, Waited: 9}) {
		t.Errorf("%+v", got)
	}
}

// Each request needs one of two databases, and both fail.
func TestHarmOfTwoFaultsBehindOneRoute(t *testing.T) {
	for _, callers := range [][2]string{{"cart", "stock"}, {"cart", "cart"}} {
		found := newWorld(t).run(20, 30, func(m, i int) *step {
			call := query(3).with("server.address", pick(i < 18, "pg1", "pg2")).failing(m >= -4, "read only")
			return server("web", 5, client(1, server(callers[min(i/18, 1)], 5, call).passing())).passing()
		}).find(true)
		if len(found) != 2 {
			t.Fatal(outline(found))
		}
		for _, f := range found {
			want := pick(f.Dependency == "pg1", 72.0, 48)
			if math.Abs(f.Harm.Lost-want) > want/5 {
				t.Errorf("%v: %s has lost %v requests, want %v", callers, f.Dependency, f.Harm.Lost, want)
			}
		}
	}
}

// The fault is too brief to page, so its harm is estimated from traces.
func TestHarmOfEntriesBehindSidecarsAddsUp(t *testing.T) {
	f := newWorld(t).run(16, 60, func(m, i int) *step {
		service := pick(i < 30, "cart", "stock")
		call := query(3).failing(m == -4 && i%30 < 12, "read only")
		return envoy(service, 1, server(service, 5, call).passing())
	}).find(true)[0]
	if math.Abs(f.Harm.Lost-24) > 3 {
		t.Errorf("%g requests are lost, want 24", f.Harm.Lost)
	}
}

// The database fails for requests and for messages alike.
func TestMessagesAreNoRequests(t *testing.T) {
	f := newWorld(t).run(20, 30, func(m, i int) *step {
		root := pick(i < 10, server("web", 5), consumer("mailer", 0))
		root.children = []*step{query(3).failing(m >= -4, "read only")}
		return root.passing()
	}).find(true)[0]
	if f.Harm.Lost != 40 || f.Harm.Background == nil || f.Harm.Background.Lost != 80 || !strings.Contains(f.Summary, "About 80 messages") {
		t.Error(f.Summary)
	}
}

func TestSeverityFollowsHarm(t *testing.T) {
	slower := func(before, now float64, of int) func(m, i int) *step {
		return func(m, i int) *step { return server("web", pick(m >= -5 && i%of == 0, now, before)) }
	}
	thin := func(now float64) func(m, i int) *step {
		return func(m, i int) *step { return pick(i < 4, server("web", pick(m >= -10, now, 6)), nil) }
	}
	quiet := func(perMinute, from int) func(m, i int) *step {
		return func(m, i int) *step {
			return pick(i >= 50, server("web", 5), pick(i < perMinute && (m < from || m >= -3), server("desk", 5), nil))
		}
	}
	for name, c := range map[string]struct {
		root func(m, i int) *step
		want Severity
	}{
		"all requests drift by 30 ms":      {slower(10, 40, 1), Minor},
		"a few requests take 120 ms more":  {slower(10, 130, 10), Minor},
		"all requests take 120 ms more":    {slower(10, 130, 1), Minor},
		"all requests take 400 ms more":    {slower(10, 410, 1), Major},
		"a few requests take four seconds": {slower(10, 4000, 10), Major},
		"a few requests take a second":     {slower(10, 1000, 10), Minor},
		"thin traffic takes 50 ms more":    {thin(56), Minor},
		"thin traffic is 34 times slower":  {thin(204), Major},
		"a quiet minute, two calls missed": {quiet(2, -4), Minor},
		"eight quiet minutes":              {quiet(2, -11), Minor},
		"twelve quiet minutes":             {quiet(2, -15), Critical},
		"a quiet minute, 40 calls missed":  {quiet(40, -4), Minor},
		"two quiet minutes, 80 missed":     {quiet(40, -5), Minor},
		"four quiet minutes, 160 missed":   {quiet(40, -7), Critical},
		"a surge that harms nobody":        {func(m, i int) *step { return pick(m >= -6 || i < 12, server("web", 5), nil) }, Minor},
	} {
		t.Run(name, func(t *testing.T) {
			found := newWorld(t).run(40, 60, c.root).find(true)
			if len(found) != 1 || found[0].Severity != c.want {
				t.Errorf("%s, want %s: %+v", outline(found), c.want, found)
			}
		})
	}
}

// The drift has cost more seconds than the failed runs are worth.
func TestMajorComesBeforeMinor(t *testing.T) {
	newWorld(t).run(20, 60, func(m, i int) *step {
		return pick(i == 0, job("backup").failing(m >= -4, "disk full"), server("web", pick(m >= -8, 45.0, 10)))
	}).expect(true, "errors backup own -4..; slow web own -8..")
}

func TestConsumerThatSendsSpansIsNotDown(t *testing.T) {
	for queue, title := range map[string]string{"scans": `worker takes nothing from the queue "scans"`, "": "worker gets no calls"} {
		f := newWorld(t).run(30, 21, func(m, i int) *step {
			switch {
			case i == 0:
				return job("worker")
			case queue == "":
				return pick(m < -6, consumer("worker", 0), nil)
			}
			return server("web", 5, publish(queue, pick(m >= -6, nil, []*step{consumer("worker", time.Millisecond)})...))
		}).expect(true, "silent worker -6..")[0]
		if f.Down || f.Severity == Minor || causeTitle(f) != title {
			t.Errorf("%s, down %v: %s", f.Severity, f.Down, f.Title)
		}
	}
}

func TestEndedDelayThatNobodyWaitedFor(t *testing.T) {
	for until, want := range map[int]string{0: "slow api own -25..", -10: "slow api own -25..-10"} {
		f := newWorld(t).run(50, 30, func(m, _ int) *step {
			return server("web", 6, detached(client(1, server("api", pick(m >= -25 && m < until, 1000.0, 15)))))
		}).expect(true, want)[0]
		if f.Severity != Minor {
			t.Errorf("%s: %s", f.Severity, f.Summary)
		}
	}
}

func TestDeadServiceWithAFallbackComesAfterAnOutage(t *testing.T) {
	found := newWorld(t).run(50, 30, func(m, i int) *step {
		if i < 10 {
			return server("shop", 5).failing(m >= -25 && m < -20, "bug")
		}
		call := pick(m >= -6, peer("reco", 1).failing(true, "connection refused"), client(1, server("reco", 5)).with("server.address", "reco"))
		return server("web", 20, call)
	}).find(true)
	if len(found) != 2 || found[0].Severity != Critical || !found[1].Down || found[1].Severity != Minor {
		t.Error(outline(found))
	}
}

// The entry point had a fault of its own while the database was still well.
func TestEarlierFaultHidesNoHarm(t *testing.T) {
	found := newWorld(t).run(20, 30, func(m, _ int) *step {
		if m >= -12 && m < -10 {
			return server("web", 5, query(3)).failing(true, "bug")
		}
		return server("web", 5, query(3).failing(m >= -4, "read only")).passing()
	}).find(true)
	if f := found[0]; f.Dependency != "pg" || f.Harm.Lost != 120 {
		t.Error(f.Summary)
	}
}

func TestSlightDelaysDoNotDiluteLongOnes(t *testing.T) {
	found := seededWorld(t).run(25, 60, func(m, i int) *step {
		if i < 20 {
			return named("GET /bills", server("web", pick(m >= -6 && m < -1, 5000.0, 50)))
		}
		return named("GET /home", server("web", pick(m >= -6 && m < -1, 40.0, 5)))
	}).find(true)
	// 20 requests a minute lose 5 s each, for 5 minutes.
	if h := found[0].Harm; h.Delayed < 90 || h.Delayed > 110 || h.delay() < 4 {
		t.Errorf("%+v: %s", h, outline(found))
	}
}
