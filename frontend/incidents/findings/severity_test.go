package findings

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// expectPages compares the outline of the findings that are not Minor.
func expectPages(t *testing.T, found []*Finding, want string) {
	t.Helper()
	loud := slices.DeleteFunc(slices.Clone(found), func(f *Finding) bool { return f.Severity == Minor })
	if got := outline(loud); got != want {
		t.Errorf("got %q, want %q; all are %q", got, want, outline(found))
	}
}

// expectLosses compares the outline of the findings that have lost requests.
func expectLosses(t *testing.T, found []*Finding, want string) {
	t.Helper()
	harmful := slices.DeleteFunc(slices.Clone(found), func(f *Finding) bool { return f.Harm == nil || f.Harm.Lost == 0 })
	if got := outline(harmful); got != want {
		t.Errorf("got %q, want %q; all are %q", got, want, outline(found))
	}
}

// Users make the first 40 calls of a minute. The others are only made in the last three minutes.
func TestStraysAndBrokenRoutes(t *testing.T) {
	get := func(path string, i, code int) *step {
		return server("web", 5).with("url.path", fmt.Sprint(path, i)).with("http.response.status_code", code)
	}
	user := func(i int) *step { return get("/books/", i, 200) }
	gone := func(i int) *step { return get("/books/", i, 404) }
	crawl := func(_ bool, i int) *step { return pick(i < 40, user(i), get("/old/", i, 404)) }
	const broken = "status web 404 own -3.."
	// Too few requests are refused, or as many succeed as before.
	minor := []string{"a rare broken route", "a broken route in a surge", "a surge hits a rate limit"}
	for name, c := range map[string]struct {
		calls int
		root  func(late bool, i int) *step
		want  string
	}{
		"a crawler":                 {140, crawl, ""},
		"a slow crawler":            {48, crawl, ""},
		"a crawler that tries IDs":  {100, func(_ bool, i int) *step { return pick(i < 40, user(i), gone(i)) }, ""},
		"a crawler in a surge":      {140, func(late bool, i int) *step { return crawl(late, i%70) }, ""},
		"a crawler without a route": {100, func(late bool, i int) *step { return named(pick(i < 40, "GET /books", "GET"), crawl(late, i)) }, ""},
		"a crawler behind a proxy": {100, func(late bool, i int) *step {
			return server("edge", 1, client(1, crawl(late, i)).failing(i >= 40, "404")).with("http.status_code", pick(i < 40, 200, 404))
		}, ""},
		"a crawler of a bucket": {100, func(_ bool, i int) *step {
			return server("web", 1, peer("files", 5).failing(i >= 40, "404")).with("http.status_code", pick(i < 40, 200, 404))
		}, ""},
		"a scanner gets two codes": {160, func(late bool, i int) *step {
			return pick(i < 80, get("/books/", i, pick(i < 40, 200, 401)), crawl(late, i))
		}, ""},
		"guessed tokens in gRPC":    {100, func(_ bool, i int) *step { return server("web", 5).with("rpc.grpc.status_code", pick(i < 40, 0, 16)) }, ""},
		"a crawler beside a fault":  {140, func(late bool, i int) *step { return crawl(late, i).failing(late && i < 10, "bug") }, "errors web own -3.."},
		"a broken route":            {40, func(late bool, i int) *step { return pick(late && i >= 15, gone(i), user(i)) }, broken},
		"a rare broken route":       {40, func(late bool, i int) *step { return pick(late && i >= 35, gone(i), user(i)) }, broken},
		"broken links":              {40, func(late bool, i int) *step { return crawl(late, pick(late, i+20, i)) }, broken},
		"a broken route, retried":   {120, func(late bool, i int) *step { return pick(late && i >= 20, gone(i), user(i)) }, broken},
		"a broken route in a surge": {120, func(late bool, i int) *step { return pick(late && i >= 80, gone(i), user(i)) }, broken},
		"a replica lacks a route":   {40, func(late bool, i int) *step { return pick(late && i >= 20, named("GET", gone(i)), user(i)) }, broken},
		"a surge hits a rate limit": {90, func(_ bool, i int) *step { return get("/books/", i, pick(i < 40, 200, 429)) }, "status web 429 own -3.."},
	} {
		t.Run(name, func(t *testing.T) {
			found := newWorld(t).run(14, c.calls, func(m, i int) *step { return pick(i < 40 || m >= -3, c.root(m >= -3, i), nil) }).find(true)
			expectLosses(t, found, c.want)
			expectPages(t, found, pick(slices.Contains(minor, name), "", c.want))
			if c.want == "" && !slices.ContainsFunc(found, func(f *Finding) bool {
				return f.Harm == nil && len(f.Suffering) == 0 && strings.Contains(f.Summary, "on top of")
			}) {
				t.Errorf("no finding tells of the strays: %s", outline(found))
			}
		})
	}
}

func answer(path string, code int) *step {
	return server("web", 5).with("url.path", path).with("http.response.status_code", code)
}

// Users make 100 calls a minute. In the last five, fewer of them are missing than demand may drift.
func TestFewRefusedUsersAreNoStrays(t *testing.T) {
	for name, c := range map[string]struct {
		served, known, unknown, code int
		want                         string
	}{
		"users try three times":        {85, 45, 0, 404, "status web 404 own -5.."},
		"users log in three times":     {85, 45, 0, 401, "status web 401 own -5.."},
		"a broken route and a crawler": {85, 15, 100, 404, "status web 404 own -5.."},
		"broken links":                 {92, 0, 8, 404, "status web 404 own -5.."},
		"less demand and a crawler":    {85, 1, 100, 404, ""},
	} {
		t.Run(name, func(t *testing.T) {
			found := newWorld(t).run(16, c.served+c.known+c.unknown, func(m, i int) *step {
				if m < -5 || i < c.served {
					return pick(i < 100, answer("/books/1", 200), nil)
				}
				return answer(pick(i < c.served+c.known, "/books/1", "/undefined/1"), c.code)
			}).find(true)
			expectLosses(t, found, c.want)
		})
	}
}

func TestRefusedCallThatFailsRequestsIsNoStray(t *testing.T) {
	pay := func(code int) *step {
		return client(1, server("pay", 5).with("http.response.status_code", code)).failing(code != 200, "refused")
	}
	found := newWorld(t).run(14, 40, func(m, i int) *step {
		return pick(m >= -4 && i < 30, server("web", 2, pay(200), pay(403)), server("web", 2, pay(200))).passing()
	}).expect(true, "status pay 403 own -4..")
	expectPages(t, found, outline(found))
}

// The rollups of the last minute also have the calls after the end of a request.
func TestBrokenRouteInAnUnfinishedMinute(t *testing.T) {
	w := newWorld(t).run(12, 90, func(m, i int) *step {
		return pick(m >= -2 && i < 27, named("GET", answer("/books/1", 404)), answer("/books/1", 200))
	})
	a, err := Find(t.Context(), w.querier, tenant.Single, Request{Start: now.Add(-time.Hour), End: now.Add(-25 * time.Second), Causes: true})
	if err != nil {
		t.Fatal(err)
	}
	expectLosses(t, a.Findings, "status web 404 own -2..")
	if causes := a.Findings[0].Causes; len(causes) > 0 {
		t.Errorf("the name of unmatched calls is no cause: %v", causes)
	}
}

// Other users make up for the requests that edge loses, so that only its callee shows the loss.
func TestRefusalsThatOnlyACalleeShowsAreLosses(t *testing.T) {
	found := newWorld(t).run(12, 60, func(m, i int) *step {
		if i >= 20 {
			return pick(i < 40 || m >= -3, server("edge", 1).answering(200), nil)
		}
		code := pick(m >= -3, 404, 200)
		return server("edge", 1, client(1, answer("/books/1", code))).answering(code)
	}).expect(true, "status web 404 own -3..")
	if lost := found[0].Harm.Lost; lost < 50 {
		t.Errorf("%g requests are lost, want about 60", lost)
	}
}

// Other users make up for the calls that web loses, so that only its caller shows the loss.
func TestForwardedRefusalsPageOnce(t *testing.T) {
	found := newWorld(t).run(12, 60, func(m, i int) *step {
		if i >= 20 {
			return pick(i < 40 || m >= -3, answer("/books/1", 200), nil)
		}
		code := pick(m >= -3, 404, 200)
		return server("edge", 1, client(1, answer("/books/1", code))).with("http.response.status_code", code)
	}).find(true)
	expectPages(t, found, "status web 404 own -3..")
}

func TestNobodyMissesACrawler(t *testing.T) {
	newWorld(t).run(20, 40, func(m, i int) *step {
		stray := named("GET", server("web", 5)).with("http.response.status_code", 404)
		return pick(i < 25, server("web", 5), pick(m < -6, stray, nil))
	}).expect(true, "")
}

func TestRetriesThatHideEveryError(t *testing.T) {
	for backoff, want := range map[float64]Severity{110: Minor, 1000: Major} {
		f := newWorld(t).run(12, 60, func(m, i int) *step {
			if m < -3 || i%3 == 0 {
				return server("web", 2, client(1, server("pay", 2, peer("bank", 5))))
			}
			return server("web", 2, client(1, server("pay", backoff, peer("bank", 5).failing(true, "busy"), peer("bank", 5))))
		}).expect(true, "errors pay bank dependency -3..")[0]
		if f.Severity != want {
			t.Errorf("%s: %s", f.Severity, f.Summary)
		}
	}
}

func TestSlowFallbackPages(t *testing.T) {
	found := newWorld(t).run(12, 40, func(m, i int) *step {
		fails := m >= -3 && i < 32
		return server("web", 5, peer("memo", pick(fails, 500.0, 1)).failing(fails, "reset"))
	}).find(true)
	expectPages(t, found, "errors web memo dependency -3..")
}

func TestWhichFallsPage(t *testing.T) {
	for name, c := range map[string]struct {
		calls  func(m int) int
		caller string
		want   string
	}{
		"a dip in thin traffic":            {calls: func(m int) int { return pick(m >= -3, 4, 30) }},
		"thin traffic stays away":          {calls: func(m int) int { return pick(m >= -6, 5, 36) }, want: "traffic web -6.."},
		"dense traffic collapses":          {calls: func(m int) int { return pick(m >= -3, 50, 360) }, want: "traffic web -3.."},
		"a silent minute in dense traffic": {calls: func(m int) int { return pick(m == -4, 0, 360) }},
		"demand halves":                    {calls: func(m int) int { return pick(m >= -9, 80, 200) }},
		"a caller has got a cache":         {calls: func(m int) int { return pick(m >= -9, 20, 200) }, caller: "edge"},
		"a slow surge ends":                {calls: func(m int) int { return pick(m >= -9, 40, min(max(40+2*(m+110), 40), 200)) }},
		"a collapse after the morning":     {calls: func(m int) int { return pick(m >= -15, 150, min(max(300+7*(m+120), 300), 1000)) }, want: "traffic web -15.."},
		"a second collapse":                {calls: func(m int) int { return pick(m >= -9 || m >= -80 && m < -70, 20, 200) }, want: "traffic web -9.."},
	} {
		t.Run(name, func(t *testing.T) {
			at := func(m int) (int, float64, float64) { return c.calls(m), 0, -10 }
			source := flows{list: []flow{{Key: operation("web", "GET"), at: at}}}
			if c.caller != "" {
				source.list = append(source.list, flow{Key: edge(c.caller, "web", rollups.Service), at: at},
					flow{Key: operation(c.caller, "GET"), at: change(0, 0, 0, 0)})
			}
			a, err := Find(t.Context(), source, tenant.Single, Request{Start: now.Add(-time.Hour), End: now})
			if err != nil || !slices.ContainsFunc(a.Findings, func(f *Finding) bool { return f.Now < f.Before }) {
				t.Fatal("no fall was found", err)
			}
			expectPages(t, a.Findings, c.want)
		})
	}
}

func TestDipThatHasEndedIsNoFinding(t *testing.T) {
	newWorld(t).run(30, 36, func(m, i int) *step { return pick(i < 6 || m < -8 || m >= -6, server("web", 5), nil) }).expect(true, "")
}

func TestMissedRunsOfAFrequentJobPage(t *testing.T) {
	found := newWorld(t).run(30, 12, func(m, i int) *step { return pick(i >= 2, server("web", 5), pick(m < -5, job("sync"), nil)) }).find(true)
	expectPages(t, found, "silent sync -5..")
}

// In its first minute, more calls for each request only show as slowness. The incident must be the same by then.
func TestRepeatedCallsAreOneIncident(t *testing.T) {
	stock := func(way, ms float64) *step { return client(way, server("stock", ms, query(ms))) }
	for name, c := range map[string]struct {
		usual, added *step
		oneIn        int
	}{
		"the same query":          {query(20), query(20), 1},
		"a new query":             {query(20), named("SELECT item", query(20)), 1},
		"a new and slower query":  {query(5), named("SELECT item", query(20)), 1},
		"in a rare route":         {query(20), named("SELECT item", query(20)), 4},
		"in a mapper":             {query(5), inner("load", 15, query(5)), 1},
		"a new peer":              {query(5), cached("get", 20), 1},
		"a service":               {stock(1, 10), stock(1, 10), 1},
		"a service under load":    {stock(1, 5), stock(1, 12), 1},
		"a longer way under load": {stock(6, 1), stock(18, 1), 1},
		"a new operation":         {stock(1, 5), client(1, named("item", server("stock", 20))), 1},
	} {
		for _, minutes := range []int{1, 4} {
			t.Run(fmt.Sprint(name, " ", minutes), func(t *testing.T) {
				found := newWorld(t).run(11+minutes, 24, func(m, i int) *step {
					more := slices.Repeat([]*step{c.added}, pick(m >= -minutes && i%c.oneIn == 0, 15, 0))
					cart := named(pick(i%c.oneIn == 0, "list", "show"), server("cart", 5, append(more, c.usual)...))
					return server("edge", 1, client(1, server("web", 5, client(1, cart))))
				}).find(true)
				if len(found) != 1 || found[0].Incident != hashOf("cart") || !slices.Contains(found[0].Suffering, "web") {
					t.Error(outline(found))
				}
			})
		}
	}
}

func TestOneMinuteOfCheapRepeatsIsNoIncident(t *testing.T) {
	newWorld(t).run(12, 24, func(m, _ int) *step {
		return server("cart", 100, slices.Repeat([]*step{query(0.1)}, pick(m >= -1, 16, 1))...)
	}).expect(true, "")
}

func TestSlowCalleeThatIsAskedTwiceKeepsTheBlame(t *testing.T) {
	found := newWorld(t).run(15, 40, func(m, _ int) *step {
		call := client(1, server("stock", pick(m >= -4, 500.0, 10)))
		return server("web", 5, slices.Repeat([]*step{call}, pick(m >= -4, 2, 1))...)
	}).find(true)
	expectPages(t, found, "slow stock own -4..")
}

func TestHarmlessFindingsDisplaceNoOutage(t *testing.T) {
	source := flows{minutes: 50, list: []flow{{Key: operation("pay", "charge"), at: change(-30, -28, 1, 10)}, {Key: operation("cart", "add"), at: change(-35, -15, 0.3, 10)}}}
	for i := range MaxFindings + 2 {
		source.list = append(source.list, flow{Key: operation(fmt.Sprint("drift", i), "GET"), at: change(-5, 0, 0, 42)})
	}
	a, err := Find(t.Context(), source, tenant.Single, Request{Start: now.Add(-time.Hour), End: now})
	if err != nil || len(a.Findings) != MaxFindings {
		t.Fatal(err, a)
	}
	expectPages(t, a.Findings[:2], "errors pay -30..-28; errors cart -35..-15")

	vanished := &Finding{Severity: Minor, Standing: Standing{Rank: noticedRank, Score: 1e6}.Ended()}
	if ByHarm(vanished, a.Findings[1]) < 0 {
		t.Error("a minor finding has passed a major one by ending")
	}
}

// unread is a source that says that it lacks an ingester.
type unread struct{ flows }

func (s unread) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	a, err := s.flows.Rollups(ctx, id, r)
	if err == nil {
		a.Completeness.Failed = []storage.FailedSource{{Name: "ingester-1"}}
	}
	return a, err
}

func TestUnreadCallsAreNotMissing(t *testing.T) {
	for _, left := range []int{0, 10} {
		at := func(m int) (int, float64, float64) { return pick(m < -8, 100, left), 0, -10 }
		source := flows{minutes: 40, list: []flow{{Key: operation("web", "GET"), at: at}, {Key: operation("pay", "charge"), at: at}}}
		r := Request{Start: now.Add(-time.Hour), End: now}
		complete, err := Find(t.Context(), source, tenant.Single, r)
		if err != nil || len(complete.Findings) != 1 {
			t.Fatal(err, complete)
		}
		for _, r.Ongoing = range [][]*Finding{nil, complete.Findings} {
			r.Known = pick(r.Ongoing == nil, nil, complete.Conditions)
			a, err := Find(t.Context(), unread{source}, tenant.Single, r)
			if err != nil {
				t.Fatal(err)
			}
			expectPages(t, a.Findings, outline(r.Ongoing))
		}
	}
}
