package ruler

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/ruler/objective"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// TestLedgerOracle compares every window with brute force, while spans come late and expire. Many start
// exactly on a minute, and take exactly as long as the threshold or a bound of its bucket.
func TestLedgerOracle(t *testing.T) {
	g := rand.New(rand.NewPCG(testseed.New(t), 0))
	const odd = "a \"b\" \\ } | ü\n"
	for _, i := range []objective.Indicator{
		{Service: "shop", Kinds: objective.Incoming},
		{Service: "shop", Kinds: objective.Incoming, FasterThan: 300 * time.Millisecond},
		{Service: odd, SpanName: odd, FasterThan: 300 * time.Millisecond, IgnoreErrors: true},
		{Service: "shop", FasterThan: 1 << 28},
		{Service: "shop", FasterThan: 1<<28 + 1},
		{Service: "shop", FasterThan: 333 * time.Millisecond},
		{Service: "shop", FasterThan: 333 * time.Millisecond, Environment: odd},
		{Service: "shop", FasterThan: 333 * time.Millisecond, Environment: derived.NoEnvironment},
		{Service: "shop", Operation: userOperation, FasterThan: 333 * time.Millisecond},
	} {
		const window = 30 * time.Hour
		now := time.Date(2026, 3, 1, 0, g.IntN(60), 0, 0, time.UTC)
		src, l := &spans{of: map[tenant.ID][]span{}}, &objective.Ledger{}
		src.folds = true
		var all []span
		add := func(n int, back time.Duration) {
			for range n {
				s := span{service: []string{"shop", odd}[g.IntN(2)], name: []string{"GET /", odd, fmt.Sprint("load user ", 1000+g.IntN(9))}[g.IntN(3)], kind: ptrace.SpanKind(g.IntN(6)), status: ptrace.StatusCode(g.IntN(3)),
					start:     now.Add(-time.Duration(g.Int64N(int64(back)))).Truncate([]time.Duration{1, 1, time.Minute, 5 * time.Minute}[g.IntN(4)]),
					took:      []time.Duration{0, 1 << 28, 300 * time.Millisecond, 333 * time.Millisecond, 1 << 29, time.Duration(g.Int64N(1e9))}[g.IntN(6)] + time.Duration(g.IntN(3)-1),
					threshold: []string{"", "c", "e666"}[g.IntN(3)]}
				s.environment = []string{"", odd, "prod"}[g.IntN(3)]
				all, src.of["t"] = append(all, s), append(src.of["t"], s)
			}
		}
		add(400, 40*time.Hour)
		for round := range 12 {
			passed := time.Duration(10+g.IntN(100)) * time.Minute
			now = now.Add(passed)
			add(30, passed)
			add(5, 8*time.Hour)
			weighted := round < 8 // the stored calls are counted all along
			l.Update(t.Context(), spansOf{src, "t"}, &i, window, rollups.Of(now), weighted, time.Hour)
			must(t, l.Decide(t.Context(), spansOf{src, "t"}, &i, func() bool { return true }))
			stored, err := encoding.Marshal(l)
			l = &objective.Ledger{}
			must(t, errors.Join(err, decoding.Unmarshal(stored, l)))
			for _, w := range []time.Duration{5 * time.Minute, time.Hour, 6 * time.Hour, 24 * time.Hour, window} {
				to := now.Add(-time.Duration(g.IntN(2)*g.IntN(61)) * time.Minute)
				want := objective.Count{From: to.Add(-w).Local()}
				if w > 6*time.Hour {
					want.From = want.From.Truncate(time.Hour)
				}
				for _, s := range all {
					incoming := s.kind == ptrace.SpanKindServer || s.kind == ptrace.SpanKindConsumer
					if s.service != i.Service || i.SpanName != "" && s.name != i.SpanName || i.Operation != "" && s.operation() != i.Operation || i.Kinds != 0 && !incoming || s.start.Before(want.From) || !s.start.Before(to) {
						continue
					}
					if i.Environment != "" && i.Environment != cmp.Or(s.environment, derived.NoEnvironment) {
						continue
					}
					weight := objective.Number(1)
					if want.Stored++; weighted {
						weight = objective.Number(s.weight())
					}
					if want.Calls += weight; s.status == ptrace.StatusCodeError && !i.IgnoreErrors {
						want.Errors += weight
					} else if i.FasterThan > 0 && s.took >= i.FasterThan {
						want.Slow += weight
					}
				}
				if got := l.Count(rollups.Of(to), w); got != want || l.Lacks(w) != "" {
					t.Fatalf("%+v, round %d, %s before %s: got %+v, want %+v; %s", i, round, w, to, got, want, l.Lacks(w))
				}
			}
			src.of["t"] = slices.DeleteFunc(src.of["t"], func(s span) bool { return now.Sub(s.start) > 12*time.Hour })
		}
		if round := i.FasterThan%(100*time.Millisecond) == 0; round && src.traceQLs > 0 {
			t.Errorf("%+v: spans are read for a round threshold", i)
		}
	}
}

func objectiveOf(l *lab, r *Ruler) objectiveJSON {
	l.Helper()
	var all struct{ Objectives []objectiveJSON }
	if _, body := ask(l.single(), l.T, r, "/api/v1/objectives?service=shop", &all); len(all.Objectives) != 1 || all.Objectives[0].Total == nil {
		l.Fatal(body)
	}
	return all.Objectives[0]
}

func TestObjectiveBurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.write("a.yaml", "objectives:\n- {service: shop, target: 99%, labels: {team: web}}\n- {service: bank, target: 99%}\n")
		l.calls(tenant.Single, -3000, 40, 2, good)
		client := failed
		client.kind = ptrace.SpanKindClient
		l.calls(tenant.Single, -10, 40, 2, client)
		l.calls(tenant.Single, 0, 10, 8, failed)
		r, _ := l.start(nil)
		l.wantFiring(2, "") // 16 of 136 in an hour
		a := l.wantFiring(3, "ErrorBudgetBurningFast")[0]
		if got, want := fmt.Sprint(a.Labels), "map[alertname:ErrorBudgetBurningFast objective:shop service:shop severity:critical team:web]"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		const want = "24 of 144 calls in the last 1h were bad (24 failed, 0 slow), and 24 of 34 in the last 5m. The SLO is 99% good calls in 30d; 60% of its error budget is left."
		if got := a.Annotations["description"]; got != want {
			t.Errorf("got %s", got)
		}
		if link, _ := url.QueryUnescape(a.GeneratorURL); link != `http://ui/single-tenant/search?end=946684980000000&service=shop&start=946681380000000&tags={"otel.status_code":"ERROR","span.kind":"server"}` {
			t.Errorf("link is %s", link)
		}
		l.wantFiring(7, "ErrorBudgetBurningFast")
		l.wantFiring(8, "ErrorBudgetBurningFast ErrorBudgetBurningSlowly") // 64 of 6,080
		l.wantFiring(35, "ErrorBudgetBurningFast ErrorBudgetBurningSlowly")
		l.wantFiring(40, "ErrorBudgetBurningSlowly") // no failure for 30 minutes
		o := objectiveOf(l, r)
		if want := 1 - 80/61.6; o.Total.Calls != 6160 || *o.BudgetLeft-want > 1e-12 || want-*o.BudgetLeft > 1e-12 || len(o.Windows) != 7 || o.Windows[2].BurnRate != 40 || len(o.Alerts) != 1 {
			t.Errorf("got %+v, budget %v", o, *o.BudgetLeft)
		}
		if l.spans.traceQLs > 0 {
			t.Error("spans are read without a threshold")
		}
		// The queries that the API shows say the same as the alerts.
		for _, b := range burnRules(r.rulesOf(tenant.Single).Objectives[0]) {
			v, err := r.own.instant(t.Context(), tenant.Single, b.query(), time.Now())
			if must(t, err); (len(v) == 0) != b.fast {
				t.Errorf("%s gives %v", b.query(), v)
			}
		}
		if want := `{__name__="traces_objective_burn_rate", objective="shop", service="shop", team="web", window="1h"} 40m0s 40`; !slices.Contains(l.recorded, want) {
			t.Errorf("not recorded: %s", want)
		}
	})
}

func TestLatencyObjective(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.write("a.yaml", "objectives:\n- {service: shop, target: 99%, faster_than: 333ms, window: 1h}\n")
		near := good
		near.took = 333*time.Millisecond - 1
		l.calls(tenant.Single, -20, 10, 1, near)
		near.took = 333 * time.Millisecond // in the same fine bucket
		l.calls(tenant.Single, 10, 30, 3, near)
		l.spans.noSpans = true
		r, stop := l.start(nil)
		l.wantFiring(1, "")
		if o := objectiveOf(l, r); o.Total.Undecided != 21 || !strings.Contains(o.Total.Incomplete, "count as good") {
			t.Errorf("without spans: %+v", o.Total)
		}
		l.wantFiring(6, notEvaluated)
		l.spans.do(func() { l.spans.noSpans = false })
		l.wantFiring(11, "")
		if a := l.wantFiring(12, "ErrorBudgetBurningFast")[0]; !strings.Contains(a.GeneratorURL, "minDuration=333ms") {
			t.Errorf("link is %s", a.GeneratorURL)
		}
		stop()
		l.spans.traceQLs = 0
		r, _ = l.start(nil)
		l.until(15)
		if o := objectiveOf(l, r); o.Total.Slow != 15 || o.Total.Calls != 45 || o.Total.Incomplete != "" || l.spans.traceQLs != 3 {
			t.Errorf("after a restart: %+v, with %d queries of spans", o.Total, l.spans.traceQLs)
		}
	})
}

func TestCallsOfAnObjectiveSayWhichAreBad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.write("a.yaml", "objectives:\n- {name: fast, service: shop, target: 99%, faster_than: 150ms, ignore_errors: true}\n")
		r, _ := l.start(nil)
		l.until(1)
		o, err := r.WebAPI(l.spans).Calls(l.Context(), tenant.Single, "fast")
		if err != nil || o == nil || o.Bad("status = error") != "duration >= 150000000ns" {
			t.Errorf("got %+v, %v", o, err)
		}
	})
}

// TestObjectiveOfAnOperation: the key operation is the exact span name, as it has always been.
func TestObjectiveOfAnOperation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.write("a.yaml", fmt.Sprintf(`objectives:
- {service: shop, target: 99%%, window: 1h, normalized_operation: %[1]q}
- {service: shop, target: 99%%, window: 1h, operation: %[1]q, name: no such span}
- {service: shop, target: 99%%, window: 1h, span_name: load user 1001, min_calls: 100}`, userOperation))
		for _, name := range []string{"load user 1001", "load user 1002", "other"} {
			s := failed
			s.name, s.kind = name, ptrace.SpanKindInternal
			l.calls(tenant.Single, 0, 2, 1, s)
		}
		r, _ := l.start(nil)
		a := l.wantFiring(2, "ErrorBudgetBurningFast")[0]
		if a.Labels["operation"] != userOperation || a.Labels["span_name"] != "" || !strings.Contains(a.GeneratorURL, url.QueryEscape(userOperation)) {
			t.Errorf("got %+v", a)
		}
		var all struct{ Objectives []objectiveJSON }
		ask(l.single(), t, r, "/api/v1/objectives", &all)
		for i, want := range []objective.Number{4, 0, 2} {
			if o := all.Objectives[i]; o.Total.Calls != want {
				t.Errorf("%s has %v calls, want %v", o.Name, o.Total.Calls, want)
			}
		}
		for path := range r.Handlers() {
			if _, body := ask(redact.NewContext(l.single(), redact.Parse("bank")), t, r, path, nil); strings.Contains(body, "shop "+userOperation) {
				t.Errorf("%s for a namespace-restricted user: %s", path, body)
			}
		}
	})
}

func TestFewCallsWakeNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.write("a.yaml", "objectives:\n- {service: shop, target: 99%, window: 1h, min_calls: 3}\n- {name: quiet, service: shop, target: 99%, alerts: false}")
		l.calls(tenant.Single, 0, 5, 1, failed)
		l.start(nil)
		l.wantFiring(2, "")
		l.wantFiring(3, "ErrorBudgetBurningFast")
	})
}

// One round of the objectives takes at least a minute, so the rules cannot each wait for a whole round.
func TestBusyObjectivesDoNotHoldUpRules(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.spans.delay = 2 * time.Second
		text := "groups:\n- name: g\n  rules:\n"
		for name := range strings.FieldsSeq("A B C D") {
			text += "  - {alert: " + name + ", expr: 'absent(rate(traces_spanmetrics_calls_total[5m]))'}\n"
		}
		text += "objectives:\n"
		for n := range 120 {
			text += fmt.Sprintf("- {service: s%d, target: 99%%}\n", n)
		}
		l.write("rules.yaml", text)
		l.start(nil)
		l.wantFiring(0, "A B C D")
	})
}
