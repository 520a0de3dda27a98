package findings

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"testing"
	"time"
)

// causeTitle returns the clause about what a finding blames.
func causeTitle(f *Finding) string {
	return cmp.Or(strings.TrimSuffix(f.Fault(), "."), f.Title)
}

func TestTitleSaysWhatUsersLose(t *testing.T) {
	stored := func(route string, fails bool) *step {
		return routed(route, server("web", 5, query(3).failing(fails, "read only")).passing())
	}
	cleanUp := func() *step { return named("clean up", job("web")) }
	for name, c := range map[string]struct {
		root        func(isBroken bool, i int) *step
		want, fault string
	}{
		"the route that loses most": {func(isBroken bool, i int) *step {
			return pick(i < 20, stored("/list", isBroken && i < 5), stored("/buy", isBroken))
		}, "100 % of the requests to web (GET /buy) fail", "75 % of the calls to pg fail"},
		"routes that suffer alike": {func(isBroken bool, i int) *step {
			return routed(pick(i < 20, "/list", "/buy"), server("web", 5).failing(isBroken, "bug"))
		}, "100 % of the requests to web (GET /buy and 1 more) fail", "100 % of the calls to web fail"},
		"a route, and not the proxy before it": {func(isBroken bool, i int) *step {
			return envoy("edge", 1, pick(i < 20, stored("/list", isBroken), stored("/buy", isBroken))).passing()
		}, "100 % of the requests to web (GET /buy and 1 more) fail", "100 % of the calls to pg fail"},
		"users, and not the more frequent messages": {func(isBroken bool, i int) *step {
			taken := consumer("worker", 0)
			taken.children = []*step{query(3).failing(isBroken, "read only")}
			return pick(i < 20, stored("/buy", isBroken), taken.passing())
		}, "100 % of the requests to web (GET /buy) fail", "100 % of the calls from web to pg fail"},
		"a route, and not the job that fails beside it": {func(isBroken bool, i int) *step {
			return pick(i < 54, routed("/buy", server("web", 5).failing(isBroken && i%6 == 0, "bug")), cleanUp().failing(isBroken, "bug"))
		}, "17 % of the requests to web (GET /buy) fail", "17 % of the calls to web fail"},
		"timeouts, and not the job that says why": {func(isBroken bool, i int) *step {
			request := routed("/buy", server("web", pick(isBroken, 3000.0, 5)).failing(isBroken, "timed out"))
			return pick(i < 58, request, cleanUp().failing(isBroken, "no connection"))
		}, "100 % of the requests to web (GET /buy) fail", "web is "},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.isEven = true
			found := w.run(30, 60, func(m, i int) *step { return c.root(m >= -6, i) }).find(true)
			if len(found) != 1 || found[0].Title != c.want || !strings.HasPrefix(found[0].Fault(), c.fault) {
				t.Errorf("%s; the first says %q and %q", outline(found), found[0].Title, found[0].Fault())
			}
		})
	}
}

// A coarse histogram has all slow requests in the bucket from 2.1 to 4.3 s.
func TestTitleHasTheLatestPercentile(t *testing.T) {
	w := newWorld(t)
	w.isEven = true
	found := w.run(30, 20, func(m, _ int) *step {
		call := query(pick(m >= -8, 1e5, 3))
		call.timeout = pick(m < -3, 4*time.Second, 2200*time.Millisecond)
		return routed("/buy", server("web", 1, call))
	}).find(true)
	if len(found) != 1 || found[0].Title != "100 % of the requests to web (GET /buy) are slow (p95 2.2 s)" {
		t.Errorf("%s; the first has the title %q", outline(found), found[0].Title)
	}
}

func TestTitleTellsThePresent(t *testing.T) {
	// Five minutes at 40 % and seven at 80 % are 63 % on average.
	fails := func(m, i, until int) bool { return m >= until-12 && m < until && i%10 < pick(m < until-7, 4, 8) }
	for want, root := range map[string]func(m, i int) *step{
		"80 % of the requests to web (GET /buy) fail": func(m, i int) *step {
			return routed("/buy", server("web", 5, query(3).failing(fails(m, i, 0), "read only")).passing())
		},
		"63 % of the requests to web (GET /buy) failed": func(m, i int) *step {
			return routed("/buy", server("web", 5, query(3).failing(fails(m, i, -8), "read only")).passing())
		},
		"80 % of the calls to pg fail": func(m, i int) *step { // and no request does
			return routed("/buy", server("web", 5, query(3).failing(fails(m, i, 0), "read only")))
		},
		"20 % of the requests to web fail": func(m, i int) *step { // too briefly for a page
			return routed("/buy", server("web", 5, query(3).failing(m >= -2 && i%5 == 0, "read only")).passing())
		},
		"web gets 5 times as many calls": func(m, i int) *step {
			return pick(i < pick(m < -14, 12, pick(m < -7, 45, 60)), server("web", 5), nil)
		},
	} {
		t.Run(want, func(t *testing.T) {
			w := newWorld(t)
			w.isEven = true
			if found := w.run(45, 60, root).find(true); len(found) != 1 || found[0].Title != want {
				t.Errorf("%s; the first has the title %q", outline(found), found[0].Title)
			}
		})
	}
}

func TestStoredTitleOfTwoClausesIsToldInTwoLines(t *testing.T) {
	cause := Clause{fact("down", "pay"), fact("shareOfCalls", "100 %", "", "it"), fact("fail")}
	loss := Clause{fact("shareOfRequests", "40 %", "web"), fact("fail")}
	f := &Finding{Until: 1, Facts: &Facts{Title: slices.Concat(loss, clause("and"), cause), Fault: cause, Figures: fact("ofCalls", "9")}}
	f.Describe(now)
	if f.Title != "40 % of the requests to web failed" || f.Fault() != "pay was down." {
		t.Errorf("%q and %q", f.Title, f.Fault())
	}
}

// The proxy and the route both count each request, and the rare routes have no condition.
func TestImpactCountsEachRequestOnce(t *testing.T) {
	w := newWorld(t)
	w.isEven = true
	f := w.run(30, 60, func(m, i int) *step {
		route := pick(i < 54, "/buy", "/"+string(rune('a'+i-54+6*(m&3))))
		return envoy("edge", 1, routed(route, server("web", 5, query(3).failing(m >= -6, "read only")).passing())).passing()
	}).find(true)[0]
	if len(f.Conditions) < 2 || math.Abs(f.Harm.Lost-360) > 20 || f.Harm.Refused != 0 {
		t.Errorf("%d conditions, and %+v", len(f.Conditions), f.Harm)
	}
}

func TestRefusedRequestsAreNotCalledFailed(t *testing.T) {
	f := newWorld(t).run(30, 60, func(m, _ int) *step {
		return routed("/buy", server("web", 5)).with("http.response.status_code", pick(m >= -5, 429, 200))
	}).find(true)[0]
	if f.Title != "100 % of the requests to web (GET /buy) are refused" || f.Harm.Refused != 300 || f.Harm.Lost != 300 {
		t.Errorf("%q, %+v", f.Title, f.Harm)
	}
	if !strings.Contains(f.Summary, "About 300 requests were refused.") || strings.Contains(f.Summary, "fail") {
		t.Error(f.Summary)
	}
}

func TestMostUrgentFindingThatIsNotMutedComesFirst(t *testing.T) {
	finding := func(name string, s Severity, rank int, score float64) *Finding {
		return &Finding{Service: name, Severity: s, Standing: Standing{Rank: rank, Score: score}}
	}
	muted, ended := finding("muted", Critical, deadRank, 900), finding("ended", Critical, endedRank, 800)
	muted.Mutes, ended.Until = []string{"m"}, 1
	all := []*Finding{muted, ended, finding("major", Major, deadRank, 700), finding("new", Critical, ongoingRank, 5)}
	slices.SortFunc(all, ByUrgency)
	if got := all[0].Service + " " + all[1].Service + " " + all[2].Service; got != "new major ended" {
		t.Error(got)
	}
}
