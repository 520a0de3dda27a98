package findings

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/incidents/conditions/paging"
	"github.com/clewtrace/clew/frontend/incidents/findings/words"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// pagingCase has 45 minutes of traces, and i up to 60.
type pagingCase struct {
	root func(m, i int) *step
	// pages is the outline of the findings that wake somebody. whyMinor is a kind that one of the others must have.
	pages, whyMinor string
	// says is a part of the first summary.
	says      string
	customers []string
}

func checkPaging(t *testing.T, cases map[string]pagingCase) {
	t.Helper()
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.isEven = true
			w.paging.Customers = c.customers
			found := w.run(45, 60, c.root).find(true)
			expectPages(t, found, c.pages)
			var reasons []string
			for _, f := range found {
				reasons = append(reasons, cmp.Or(f.WhyMinor, &WhyMinor{}).Kind)
			}
			if c.whyMinor != "" && !slices.Contains(reasons, c.whyMinor) {
				t.Errorf("the reasons are %q, want %q", reasons, c.whyMinor)
			}
			if c.says != "" && (len(found) == 0 || !strings.Contains(found[0].Summary, c.says)) {
				t.Errorf("no finding says %q", c.says)
			}
		})
	}
}

func findIn(t *testing.T, source spans.Counter, back time.Duration) *Answer {
	t.Helper()
	a, err := Find(t.Context(), source, tenant.Single, Request{Start: now.Add(-back), End: now, Causes: true})
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range a.Findings {
		t.Log(f.Severity, f.Summary)
		checkSeverity(t, f)
	}
	return a
}

func TestOnlyLastingHarmAtEntriesPages(t *testing.T) {
	checkPaging(t, map[string]pagingCase{
		"an outage": {pages: "errors web own -4..", root: func(m, _ int) *step { return server("web", 5).failing(m >= -4, "bug") }},
		"an outage of half a minute": {whyMinor: "brief", root: func(m, i int) *step {
			return server("web", 5).failing(m == -4 && i >= 45 || m == -3 && i < 15, "bug")
		}},
		"a fallback hides a failing cache": {whyMinor: "no_harm", root: func(m, _ int) *step {
			return server("web", 5, cached("get", 1).failing(m >= -10, "refused"))
		}},
		"a crawler": {whyMinor: "on_top", root: func(m, i int) *step {
			return pick(i < 20, answer("/books/1", 200), pick(m >= -10, answer("/old", 404), nil))
		}},
		"a sampler begins to keep only a fifth of the successes": {whyMinor: "sampling", says: words.Wordings["looksSampled"], root: func(m, i int) *step {
			return pick(m < -10 || i < 15, server("web", 5).failing(i < 4, "bug"), nil)
		}},
	})
}

func TestFailuresFromTheFirstSpanAreBlamed(t *testing.T) {
	young := func(root func(hit bool) *step) func(m, i int) *step {
		return func(m, i int) *step { return pick(m >= -5, root(i%5 == 0), nil) }
	}
	checkPaging(t, map[string]pagingCase{
		"its own code": {pages: "errors web own -5..", says: `"no key"`, root: young(func(hit bool) *step {
			return server("web", 5, query(3)).failing(hit, "no key")
		})},
		"a callee": {pages: "errors pay own -5..", says: "The errors originate in pay.", root: young(func(hit bool) *step {
			return behindWeb(server("pay", 5, query(3)).failing(hit, "no key"))
		})},
		"a database": {pages: "errors pay pg dependency -5..", says: "The errors originate in pg.", root: young(func(hit bool) *step {
			return behindWeb(server("pay", 5, query(3).failing(hit, "read only")).passing())
		})},
		"a database of twelve routes": {pages: "errors web pg dependency -5..", root: func(m, i int) *step {
			return pick(m >= -5, named(fmt.Sprint("route ", string(rune('a'+i%12))), server("web", 5, query(3).failing(true, "read only")).passing()), nil)
		}},
		"five callees that fail alike": {pages: "errors web -5..", root: func(m, i int) *step {
			return pick(m >= -5, behindWeb(server(fmt.Sprint("shard-", i%5), 5).failing(i < 15, "no key")), nil)
		}},
		"a new service beside an old one": {pages: "errors pay own -3..", root: func(m, i int) *step {
			return pick(i < 40, server("web", 5), pick(m >= -3, server("pay", 5).failing(true, "no key"), nil))
		}},
		"a tenth may be its habit": {root: func(m, i int) *step { return server("web", 5).failing(i%10 == 0, "no key") }},
	})
}

func TestUnexplainedHarmBehindAProxyPagesOnce(t *testing.T) {
	checkPaging(t, map[string]pagingCase{
		"clients leave": {pages: "status edge -5..", says: "are refused or cancelled", root: func(m, i int) *step {
			code := pick(m >= -5 && i%3 != 0, 499, 200)
			return envoy("edge", 1, routed("/books", server("web", 5)).answering(code)).answering(code)
		}},
	})
}

// withoutTraces can only count.
type withoutTraces struct{ *querier.Querier }

func (withoutTraces) SearchTraceQL(context.Context, tenant.ID, *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	return nil, errors.New("a block is damaged")
}

// withoutFleet fails to return the edges by the minute, which only explaining needs.
type withoutFleet struct{ *querier.Querier }

func (q withoutFleet) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	if r.Subject == rollups.Edges && r.Step == 1 {
		return nil, errors.New("a block is damaged")
	}
	return q.Querier.Rollups(ctx, id, r)
}

func TestPageWithoutACause(t *testing.T) {
	w := newWorld(t).run(5, 30, func(_, i int) *step { return behindWeb(server("pay", 5).failing(i%3 == 0, "no key")) })
	for name, source := range map[string]spans.Counter{"traces": withoutTraces{w.querier}, "the fleet": withoutFleet{w.querier}} {
		t.Run(name, func(t *testing.T) {
			a := findIn(t, source, time.Hour)
			expectPages(t, a.Findings, "errors web -5..")
			const title = "33 % of the requests to web (serve web) fail"
			if f := a.Findings[0]; !f.Unexplained || f.Title != title || len(a.Lacks) == 0 {
				t.Errorf("%s; lacks %q", f.Title, a.Lacks)
			}
		})
	}
}

func TestPageThoughNothingElseWasRead(t *testing.T) {
	w := newWorld(t).run(5, 30, func(_, _ int) *step { return server("web", 5).failing(true, "no key") })
	r := Request{Start: now.Add(-time.Hour), End: now}
	r.Judged = Judge(t.Context(), w.querier, tenant.Single, r)
	r.Judged.Unread = errors.New("a batch of other services is unread")
	a, err := Find(t.Context(), withoutFleet{w.querier}, tenant.Single, r)
	if err != nil {
		t.Fatal(err)
	}
	expectPages(t, a.Findings, "errors web -5..")
}

func TestMinorFindingSaysThatItWasNotJudged(t *testing.T) {
	w := newWorld(t).run(15, 30, func(m, _ int) *step { return server("web", 5).failing(m >= -4, "no key") })
	r := Request{Start: now.Add(-time.Hour), End: now, Judged: &Judgement{window: minutesOf(Period{now.Add(-time.Hour), now})}}
	r.Judged.Unread = context.DeadlineExceeded
	a, err := Find(t.Context(), w.querier, tenant.Single, r)
	if err != nil || len(a.Findings) != 1 {
		t.Fatal(err, a)
	}
	if why := a.Findings[0].WhyMinor; why == nil || why.Kind != "not_judged" || !a.Lacks.Has(LackCheckFailed) {
		t.Errorf("%+v; lacks %q", why, a.Lacks)
	}
}

// smallMemory refuses answers with more than 1,000 series by the minute, as a querier does whose memory they exceed.
type smallMemory struct{ *querier.Querier }

func (q smallMemory) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	a, err := q.Querier.Rollups(ctx, id, r)
	if err == nil && r.Step == 1 && len(a.Series) > 1000 {
		return nil, &storage.RequestError{Field: "query", Reason: "has too many points"}
	}
	return a, err
}

func TestFleetBeyondTheMemoryPages(t *testing.T) {
	w := newWorld(t).run(20, 20, func(m, _ int) *step { return behindWeb(server("pay", 5).failing(m >= -5, "no key")) })
	w.run(2, 100*50, func(_, i int) *step {
		name := fmt.Sprintf("GET /%c%c", 'g'+i%50/10, 'g'+i%10)
		return named(name, server(fmt.Sprint("service-", i/50), 5))
	})
	a := findIn(t, smallMemory{w.querier}, time.Hour)
	expectPages(t, a.Findings, "errors pay own -5..")
	if a.Unjudged != nil || !a.Lacks.Has(LackNotExamined) {
		t.Errorf("unjudged: %v; lacks %q", a.Unjudged, a.Lacks)
	}
}

func TestSlowFaultOfYesterdayIsNoExcuse(t *testing.T) {
	for ms, want := range map[float64]string{60: "", 2000: "slow web pg dependency -10.."} {
		found := newWorld(t).run(minutesPerDay+90, 10, func(m, _ int) *step {
			ofDay := (m - 1) % minutesPerDay
			return pick(ofDay >= -90, server("web", 5, query(pick(m >= -10 || between(m+minutesPerDay, -10, 0), ms, 5))), nil)
		}).expect(true, want)
		expectPages(t, found, want)
	}
}

func TestEndedIncidentKeepsItsSeverityInALongRange(t *testing.T) {
	const end = -9 * 60
	for want, at := range map[Severity]func(int) (int, float64, float64){
		Critical: change(end-10, end, 1, 10), Major: change(end-10, end, 0.15, 10), Minor: change(end-1, end, 0.3, 10),
	} {
		source := flows{minutes: 16 * 60, list: []flow{{Key: operation("pay", "charge"), at: at}}}
		then := now.Add((end + 20) * time.Minute)
		for _, r := range []Request{{Start: then.Add(-time.Hour), End: then, Now: now}, {Start: now.Add(-12 * time.Hour), End: now}} {
			a, err := Find(t.Context(), source, tenant.Single, r)
			if err != nil || len(a.Findings) != 1 {
				t.Fatal(err, a)
			}
			if got := a.Findings[0].Severity; got != want {
				t.Errorf("in %s: %s, want %s", r.End.Sub(r.Start), got, want)
			}
		}
	}
}

func TestHarmlessFindingsDisplaceNoOldOutage(t *testing.T) {
	source := flows{minutes: 5 * 60, list: []flow{{Key: operation("pay", "charge"), at: change(-200, -190, 1, 10)}}}
	for i := range MaxFindings + 2 {
		source.list = append(source.list, flow{Key: operation(fmt.Sprint("drift", i), "GET"), at: func(m int) (int, float64, float64) {
			return 20, 0, pick(m >= -5, -42.0, -10)
		}})
	}
	a, err := Find(t.Context(), source, tenant.Single, Request{Start: now.Add(-4 * time.Hour), End: now})
	if err != nil || len(a.Findings) != MaxFindings {
		t.Fatal(err, a)
	}
	expectPages(t, a.Findings, "errors pay -200..-190")
}

// queued returns a request that sends a message.
func queued(taken ...*step) *step { return server("web", 5, publish("scans", taken...)) }

func TestLagGoesOnWhenItsWaitsPassAMinute(t *testing.T) {
	waits := map[int]time.Duration{-5: 25 * time.Second, -4: 50 * time.Second}
	w := newWorld(t)
	w.isEven = true
	w.run(30, 60, func(m, _ int) *step {
		return queued(consumer("worker", pick(m >= -3, 75*time.Second, max(waits[m], time.Millisecond))))
	})
	lags := slices.DeleteFunc(w.find(true), func(f *Finding) bool { return f.Kind != Lag })
	if len(lags) != 1 || lags[0].Until != 0 {
		t.Errorf("got %q, want one lag that goes on", outline(lags))
	}
}

func TestLagIsReadFromWaits(t *testing.T) {
	// The consumer takes half of the messages in the last eight minutes.
	growing := func(m, i int) *step { return consumer("worker", time.Duration(max((m+8)*60+i, 0))*time.Second) }
	checkPaging(t, map[string]pagingCase{
		"growing waits": {pages: "lag worker scans -7..", says: `behind the queue "scans"`, root: func(m, i int) *step { return queued(growing(m, i)) }},
		"growing waits, through links": {pages: "lag worker scans -7..", root: func(m, i int) *step {
			taken := growing(m, i).with("messaging.destination.name", "scans")
			taken.linked = true
			return queued(taken)
		}},
		"a minute of the consumer's spans is lost": {root: func(m, _ int) *step {
			taken := consumer("worker", time.Second)
			taken.unsent = m == -10
			return queued(taken)
		}},
		"more and more jobs are scheduled for later": {root: func(m, i int) *step {
			return queued(pick(i%4 == 0, consumer("worker", time.Second), consumer("worker", time.Duration(max(m+15, 0))*time.Minute)))
		}},
		"waits of 20 seconds": {whyMinor: "brief", root: func(m, _ int) *step {
			return queued(consumer("worker", pick(m >= -4, 20*time.Second, time.Millisecond)))
		}},
		"the consumer's clock goes wrong": {whyMinor: "steady_wait", root: func(m, _ int) *step {
			return queued(consumer("worker", pick(m >= -10, 2*time.Minute, time.Second)))
		}},
		"a stop that is soon made good": {pages: "silent worker -19..-13", root: func(m, _ int) *step {
			return queued(consumer("worker", pick(between(m, -19, -13), time.Duration(-13-m)*time.Minute, 0)))
		}},
		"a stuck consumer": {pages: "silent worker -5..", says: "Either the consumer is stuck, or its spans are lost", root: func(m, _ int) *step {
			return pick(m >= -5, queued(), queued(consumer("worker", time.Millisecond)))
		}},
	})
}

// slowConsumer takes 7 of 30 messages a minute for four minutes, and otherwise as many as it can.
func slowConsumer(t *testing.T, from, capacity int) *world {
	t.Helper()
	w := newWorld(t)
	w.isEven = true
	free := -24 * time.Hour // when it can take the next message
	return w.run(18-from, 30, func(m, i int) *step {
		sent := time.Duration(m)*time.Minute + time.Duration(i)*2*time.Second
		taken := max(sent, free)
		isSlow := taken >= time.Duration(from)*time.Minute && taken < time.Duration(from+4)*time.Minute
		free = taken + time.Minute/time.Duration(pick(isSlow, 7, capacity))
		process := consumer("worker", taken-sent)
		process.children = []*step{peer("mail", pick(isSlow, 6000.0, 50))}
		return queued(process)
	})
}

func TestSilenceOfAllServicesIsNotThatOfAJob(t *testing.T) {
	w := newWorld(t)
	w.isEven = true
	found := w.run(45, 60, func(m, i int) *step { return pick(m >= -8, nil, job(pick(i%2 == 0, "sync", "billing"))) }).find(true)
	if len(found) != 1 || found[0].Severity == Minor || !strings.Contains(found[0].Summary, "No spans arrive") {
		t.Fatalf("%+v", found)
	}
	if strings.Contains(found[0].Summary, "the job") {
		t.Errorf("it says %q", found[0].Summary)
	}
}

func TestOldLagKeepsItsSeverity(t *testing.T) {
	a := findIn(t, slowConsumer(t, -302, 80).querier, 6*time.Hour)
	expectPages(t, a.Findings, "slow worker mail dependency -302..-298")
}

// The next round does not look at the ended incident again.
func TestCatchingUpIsNoNewIncident(t *testing.T) {
	w := slowConsumer(t, -12, 36)
	r := Request{Start: now.Add(-time.Hour), End: now.Add(-time.Minute), Causes: true, IsBackground: true}
	first, err := Find(t.Context(), w.querier, tenant.Single, r)
	if err != nil {
		t.Fatal(err)
	}
	expectPages(t, first.Findings, "slow worker mail dependency -12..-8")
	r.Ongoing = first.Findings
	r.Known = first.Conditions
	r.Followed = r.End
	r.End = now
	second, err := Find(t.Context(), w.querier, tenant.Single, r)
	if err != nil || slices.ContainsFunc(second.Findings, func(f *Finding) bool { return f.Kind == Lag }) {
		t.Error(outline(second.Findings), err)
	}
}

func TestSlowConsumerIsOneIncident(t *testing.T) {
	for name, c := range map[string]struct {
		from, capacity int
		want           string
	}{
		"while it is slow":       {-4, 30, "slow worker mail dependency -4.."},
		"after it has caught up": {-12, 80, "slow worker mail dependency -12..-8"},
		"while it catches up":    {-12, 36, "slow worker mail dependency -12..-8"},
		"it never catches up":    {-12, 30, "lag worker scans -12..; slow worker mail dependency -12..-8"},
	} {
		t.Run(name, func(t *testing.T) {
			found := slowConsumer(t, c.from, c.capacity).expect(true, c.want)
			if found[0].Severity != Major {
				t.Errorf("%s: %s", found[0].Severity, found[0].Summary)
			}
		})
	}
}

func TestAbsencePagesUnlessRefuted(t *testing.T) {
	unsent := func(is bool, s *step) *step {
		s.unsent = is
		return s
	}
	checkPaging(t, map[string]pagingCase{
		"a dead gateway": {pages: "silent edge -5..", says: "Either the requests do not reach it, or their spans are lost", root: func(m, _ int) *step {
			return pick(m >= -5, nil, server("edge", 1, client(1, server("web", 5))))
		}},
		"nobody asks for an operation": {whyMinor: "brief", root: func(m, i int) *step {
			return pick(i < 40, server("web", 5, query(2)), pick(m >= -6, nil, named("export", server("web", 5, query(2)))))
		}},
		"the spans of a gateway are lost": {whyMinor: "lost_spans", root: func(m, _ int) *step {
			return unsent(m >= -8, server("edge", 1, unsent(m >= -8, client(1, server("web", 5)))))
		}},
		"an entry service is renamed": {whyMinor: "renamed", root: func(m, _ int) *step {
			return server(pick(m >= -8, "storefront", "web"), 5, client(1, server("cart", 5)))
		}},
		"an inner service is retired": {whyMinor: "no_harm", root: func(m, _ int) *step {
			return server("web", 5, unless(m >= -8, client(1, server("cart", 5)))...)
		}},
		"a timer stops": {pages: "silent sync -8..", says: "Either the job does not run", root: func(m, i int) *step {
			return pick(i > 0, server("web", 5), pick(m < -8 && m%2 == 0, job("sync"), nil))
		}},
		"a timer misses two runs": {root: func(m, i int) *step {
			return pick(i > 0, server("web", 5), pick(m < -4 && m%2 == 0, job("sync"), nil))
		}},
		"all spans may be late": {whyMinor: "unconfirmed", root: func(m, i int) *step {
			return pick(m >= -4, nil, pick(i < 40, server("web", 5), probe("cart")))
		}},
	})
}

// Customers make twenty requests a minute. One of them changes in the last six minutes.
func TestOneCustomersAddedRequests(t *testing.T) {
	type request func(customer string, isBad bool) *step
	failed := func(key string) request {
		return func(customer string, isBad bool) *step {
			return server("web", 5).with(key, customer).failing(isBad, "bad input")
		}
	}
	added := func(r request) func(m, i int) *step {
		return func(m, i int) *step {
			return pick(i < 20, r(fmt.Sprint("c", 20*(m&7)+i), false), pick(m >= -6, r("c19", true), nil))
		}
	}
	proxied := func(value func(string) any) request {
		return func(customer string, isBad bool) *step {
			return envoy("edge", 1, routed("/books", server("web", 5)).failing(isBad, "bad input")).passing().with("tenant.id", value(customer))
		}
	}
	regular := func(attempts int) func(m, i int) *step {
		return func(m, i int) *step {
			isBad := i >= 15 && m >= -6
			return pick(i < 20 || isBad && i < 15+5*attempts, failed("customer.id")(fmt.Sprint("c", min(i, 15)), isBad), nil)
		}
	}
	const outage = "errors web own -6.."
	checkPaging(t, map[string]pagingCase{
		"they fail": {whyMinor: "one_customer", root: added(failed("customer.id"))},
		"they are slow": {whyMinor: "one_customer", root: added(func(customer string, isBad bool) *step {
			return server("web", pick(isBad, 3000.0, 20)).with("enduser.id", customer)
		})},
		"only the proxy names the customer": {whyMinor: "one_customer", root: added(proxied(func(c string) any { return c }))},
		"in an array of one":                {whyMinor: "one_customer", root: added(proxied(func(c string) any { return []any{c} }))},
		"an attribute of the setting":       {whyMinor: "one_customer", customers: []string{"shop.account"}, root: added(failed("shop.account"))},
		"a large customer adds them": {whyMinor: "one_customer", root: func(m, i int) *step {
			return pick(i < 20 || m >= -6, failed("customer.id")(fmt.Sprint("c", min(i, 15)), i >= 20), nil)
		}},
		"any other attribute":      {pages: outage, root: added(failed("shop.account"))},
		"a regular customer fails": {pages: outage, root: regular(1)},
		"and tries five times":     {pages: outage, root: regular(5)},
		"all fail, while one of few customers is busy": {pages: "errors web own -4..", root: func(m, i int) *step {
			isBad := m >= -4
			customer := pick(isBad && i > 0, "busy", fmt.Sprint("c", 3*(m&7)+i))
			return pick(i < 3, failed("customer.id")(customer, isBad), nil)
		}},
	})
}

func TestFailuresThatAreMadeGood(t *testing.T) {
	message := func(id int, late time.Duration, fails bool) *step {
		return consumer("worker", late).with("messaging.message.id", fmt.Sprint(id)).failing(fails, "busy")
	}
	attempt := func(fails bool) *step { return client(1, routed("/books", server("web", 5)).failing(fails, "busy")) }
	checkPaging(t, map[string]pagingCase{
		"a message succeeds on its second attempt": {whyMinor: "made_good", root: func(m, i int) *step {
			return pick(m >= -6, queued(message(i, 0, true), message(i, 500*time.Millisecond, false)), queued(message(i, 0, false)))
		}},
		"each attempt fails": {pages: "errors worker own -6..", root: func(m, i int) *step {
			return pick(m >= -6, queued(message(i, 0, true), message(i, 500*time.Millisecond, true)), queued(message(i, 0, false)))
		}},
		"the first message of each batch fails": {pages: "errors worker own -6..", root: func(m, i int) *step {
			return queued(message(2*i, 0, m >= -6), message(2*i+1, 500*time.Millisecond, false))
		}},
		"so it does in a batch without IDs": {pages: "errors worker own -6..", root: func(m, _ int) *step {
			return of("worker", receive(consumer("worker", 0).failing(m >= -6, "busy"), consumer("worker", 500*time.Millisecond)))
		}},
		"a proxy tries again": {whyMinor: "made_good", root: func(m, i int) *step {
			attempts := append(unless(m < -6 || i%2 == 0, attempt(true)), attempt(false))
			return server("edge", 1, attempts...).with("component", "proxy").answering(200)
		}},
	})
}

// The stops of earlier days are too far from this time for the detector to ignore it.
func TestStopOfEarlierDaysIsMinor(t *testing.T) {
	for days, want := range []string{"", "", "recurring"} {
		at := func(m int) (int, float64, float64) {
			hasStopped := m >= -10
			for day := 1; day <= days; day++ {
				hasStopped = hasStopped || between(m+day*minutesPerDay, -35, -22)
			}
			return pick(hasStopped, 0, 40), 0, -10
		}
		source := flows{minutes: 2*minutesPerDay + 120, list: []flow{{Key: operation("pay", "charge"), at: at}, {Key: operation("web", "GET"), at: change(0, 0, 0, 0)}}}
		expectReason(t, findIn(t, withoutMatches{source}, time.Hour).Findings, want)
	}
}

// expectReason wants one finding, with a kind of WhyMinor, or "" for a page.
func expectReason(t *testing.T, found []*Finding, want string) {
	t.Helper()
	if len(found) != 1 {
		t.Fatalf("the findings are %q, want one", outline(found))
	}
	if got := cmp.Or(found[0].WhyMinor, &WhyMinor{}).Kind; got != want {
		t.Errorf("the reason is %q, want %q", got, want)
	}
}

// otherEnvironments has all environments, for a request in old.
type otherEnvironments struct{ paging.Everywhere }

func (otherEnvironments) Includes(environment, _ string) bool       { return environment == "old" }
func (otherEnvironments) MayTakeCalls(string) bool                  { return true }
func (otherEnvironments) BeginsAsPreview(string, time.Time) bool    { return false }
func (otherEnvironments) IsTemporary(context.Context) (bool, error) { return false, nil }

// A move is no finding at all, unless only the conditions could read the other environments.
func TestMoveIsMinorIfOnlyItsConditionShowsIt(t *testing.T) {
	in := func(environment string, from, to int) flow {
		key := operation("pay", "charge")
		key.Environment = environment
		return flow{Key: key, at: func(m int) (int, float64, float64) { return pick(between(m, from, to), 60, 0), 0, -10 }}
	}
	own := flows{list: []flow{in("old", -180, -10), {Key: operation("web", "GET"), at: change(0, 0, 0, 0)}}}
	all := flows{list: append(slices.Clone(own.list), in("new", -10, 0))}
	r := Request{Start: now.Add(-time.Hour), End: now, Environment: Environment{Name: "old", Others: otherEnvironments{all}}}
	r.Judged = Judge(t.Context(), own, tenant.Single, r)
	a, err := Find(t.Context(), withoutMatches{own}, tenant.Single, r)
	if err != nil || len(a.Findings) > 0 {
		t.Fatal(err, a)
	}
	r.Environment.Others = nil
	if a, err = Find(t.Context(), withoutMatches{own}, tenant.Single, r); err != nil {
		t.Fatal(err)
	}
	expectReason(t, a.Findings, "moved")
}

func TestBacklogTellsAStoppedConsumerFromLostSpans(t *testing.T) {
	isGap := func(m int) bool { return m >= -12 && m < -5 }
	const pages = "silent worker -12..-5"
	checkPaging(t, map[string]pagingCase{
		"it had stopped": {pages: pages, says: `Its messages waited in "scans"`, root: func(m, i int) *step {
			untilRestart := time.Duration(-5-m)*time.Minute - time.Duration(i)*time.Second
			return queued(consumer("worker", pick(isGap(m), untilRestart, time.Millisecond)))
		}},
		"no backlog shows": {pages: pages, says: "Either the consumer is stuck", root: func(m, _ int) *step {
			return pick(isGap(m), queued(), queued(consumer("worker", time.Millisecond)))
		}},
	})
}

func TestLaterMoveHidesNoEarlierFall(t *testing.T) {
	in := func(environment string, callsAt func(m int) int) flow {
		key := operation("pay", "charge")
		key.Environment = environment
		return flow{Key: key, at: func(m int) (int, float64, float64) { return callsAt(m), 0, -10 }}
	}
	old := in("old", func(m int) int { return pick(m < -20, 200, pick(m < -14, 140, 20)) })
	heir := in("new", func(m int) int { return pick(m < -14, 0, 120) })
	own := flows{list: []flow{old}}
	others := otherEnvironments{flows{list: []flow{old, heir}}}
	r := Request{Start: now.Add(-time.Hour), End: now, Environment: Environment{Name: "old", Others: others}}
	a, err := Find(t.Context(), withoutMatches{own}, tenant.Single, r)
	if err != nil || outline(a.Findings) != "traffic pay -20.." {
		t.Fatal(err, outline(a.Findings))
	}
}

// No route has enough failures for a condition of its own.
func TestFailuresOfRareRoutesAreExplained(t *testing.T) {
	found := newWorld(t).run(40, 60, func(m, i int) *step {
		return named(fmt.Sprint("r", i%30), server("web", 5)).failing(m >= -3 && i < 4, "bug")
	}).expect(true, "errors web own -3..")
	if found[0].Provisional {
		t.Errorf("the finding is provisional: %s", found[0].Summary)
	}
}
