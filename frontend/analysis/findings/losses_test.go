package findings

import (
	"strings"
	"testing"
	"time"
)

// causeTitle returns a title without what users lose.
func causeTitle(f *Finding) string {
	if _, cause, hasLoss := strings.Cut(f.Title, "; "); hasLoss {
		return cause
	}
	cause, _, _ := strings.Cut(f.Title, ", above all ")
	return cause
}

func TestTitleBeginsWithWhatUsersLose(t *testing.T) {
	stored := func(route string, fails bool) *step {
		return routed(route, server("web", 5, query(3).failing(fails, "read only")).passing())
	}
	cleanUp := func() *step { return named("clean up", job("web")) }
	for name, c := range map[string]struct {
		root func(isBroken bool, i int) *step
		want string
	}{
		"the route that loses most": {func(isBroken bool, i int) *step {
			return pick(i < 20, stored("/list", isBroken && i < 12), stored("/buy", isBroken))
		}, "100 % of the requests to web (GET /buy) fail; 87 % of the calls to pg fail"},
		"the worst of the routes that the figures cover": {func(isBroken bool, i int) *step {
			return routed(pick(i < 20, "/list", "/buy"), server("web", 5).failing(isBroken, "bug"))
		}, "100 % of the calls to web fail, above all GET /buy"},
		"a route, and not the proxy before it": {func(isBroken bool, i int) *step {
			return envoy("edge", 1, pick(i < 20, stored("/list", isBroken), stored("/buy", isBroken))).passing()
		}, "100 % of the requests to web (GET /buy) fail; 100 % of the calls to pg fail"},
		"users, and not the more frequent messages": {func(isBroken bool, i int) *step {
			taken := consumer("worker", 0)
			taken.children = []*step{query(3).failing(isBroken, "read only")}
			return pick(i < 20, stored("/buy", isBroken), taken.passing())
		}, "100 % of the requests to web (GET /buy) fail; 100 % of the calls from web to pg fail (also for worker)"},
		"a route, and not the job that fails beside it": {func(isBroken bool, i int) *step {
			return pick(i < 54, routed("/buy", server("web", 5).failing(isBroken && i%6 == 0, "bug")), cleanUp().failing(isBroken, "bug"))
		}, "17 % of the calls to web fail"},
		"timeouts, and not the job that says why": {func(isBroken bool, i int) *step {
			request := routed("/buy", server("web", pick(isBroken, 3000.0, 5)).failing(isBroken, "timed out"))
			return pick(i < 58, request, cleanUp().failing(isBroken, "no connection"))
		}, "100 % of the requests to web (GET /buy) fail; web is "},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.isEven = true
			found := w.run(30, 60, func(m, i int) *step { return c.root(m >= -6, i) }).find(true)
			if len(found) != 1 || !strings.HasPrefix(found[0].Title, c.want) {
				t.Errorf("%s; the first has the title %q, want %q", outline(found), found[0].Title, c.want)
			}
		})
	}
}

// The last minute is the worst, and a coarse histogram has all slow requests in the bucket from 2.1 to 4.3 s.
func TestTitleHasThePercentileOfItsWholeTime(t *testing.T) {
	w := newWorld(t)
	w.isEven = true
	found := w.run(30, 20, func(m, i int) *step {
		call := query(pick(m >= -8, 1e5, 3))
		call.timeout = pick(m == -2 && i < 3, 4*time.Second, 2200*time.Millisecond)
		return routed("/buy", server("web", 1, call))
	}).find(true)
	if len(found) != 1 || !strings.Contains(found[0].Title, "(GET /buy) are slow (p95 2.2 s); ") {
		t.Errorf("%s; the first has the title %q", outline(found), found[0].Title)
	}
}
