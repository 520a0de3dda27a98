package ruler

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	stack "github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/storage/rollups"
	kit "github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

func TestRareOperationAmongThousands(t *testing.T) {
	for _, flush := range []bool{false, true} {
		testwait.Bubble(t, func(t *testing.T) {
			l, store := newLab(t), stack.New(t)
			l.querier = store.Querier
			const failures = `(increase(traces_spanmetrics_calls_total{%s status_code="STATUS_CODE_ERROR"}[5m])) > 0`
			l.write("a.yaml", fmt.Sprintf(`groups: [{name: g, rules: [{alert: Named, expr: 'sum `+failures+`'}, {alert: Each, expr: 'sum by (service, operation) `+failures+`'},
				{alert: Spans, expr: '{ span:operation = "zero out" && status = error } | count_over_time() > 0'}]}]`, `operation="zero out",`, ""))
			for n := range 2*rollups.MaxOperations + 201 {
				s := kit.Span{Trace: kit.TraceID(uint64(n + 1)), ID: kit.ID(1), Service: "shop", Name: "zero out", Start: l.began.Add(-time.Second), Status: ptrace.StatusCodeError}
				if word := n / 2; n <= 2*rollups.MaxOperations+199 {
					s.Name, s.Status = fmt.Sprintf("show %c%c%c", 'k'+word/121, 'k'+word/11%11, 'k'+word%11), ptrace.StatusCodeUnset
				}
				store.Next.Add(s)
			}
			store.Push(tenant.Single, flush)
			r, _ := l.start(nil)
			if a := l.wantFiring(0, "Each Named Spans")[0]; a.Labels["operation"] != "zero out" || l.health(r) != "ok" {
				t.Errorf("the health is %q, and the alert %+v", l.health(r), a)
			}
		})
	}
}

func TestRuleOnFoldedPeersIsNotHealthy(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.writeAlert(`sum by (server) (increase(traces_service_graph_request_failed_total{client="shop"}[5m])) > 0`, "")
		call := failed
		call.peer, call.peerKind = "db", rollups.Database
		l.calls(tenant.Single, 0, 5, 1, call)
		r, _ := l.start(nil)
		l.wantFiring(1, "A")
		if got := l.health(r); got != "ok" {
			t.Errorf("the health is %q", got)
		}
		call.peer, call.status = rollups.OtherPeers, ptrace.StatusCodeUnset
		l.calls(tenant.Single, 1, 2, 1, call)
		l.wantFiring(2, "A")
		if got := l.health(r); !strings.HasPrefix(got, "err the answer leaves something out") {
			t.Errorf("the health is %q", got)
		}
	})
}

// wantOmissions has one alert for each query. Its health and its chart must name an omission, or none for "".
func (l *lab) wantOmissions(want map[string]string) {
	var rules []string
	for query := range want {
		rules = append(rules, fmt.Sprintf("{alert: A%d, expr: '%s'}", len(rules), query))
	}
	l.write("a.yaml", "groups: [{name: g, rules: ["+strings.Join(rules, ", ")+"]}]")
	r, _ := l.start(nil)
	l.until(0)
	var shown struct {
		Groups []struct {
			Rules []struct{ Query, Health, LastError string }
		}
	}
	ask(l.single(), l.T, r, "/api/v1/rules", &shown)
	for _, rule := range shown.Groups[0].Rules {
		omission, known := want[rule.Query]
		if !known || rule.Health != map[bool]string{true: "ok", false: "err"}[omission == ""] || !strings.Contains(rule.LastError, omission) {
			l.Errorf("%+v, want the omission %q", rule, omission)
		}
	}
	for rule := range r.rulesOf(tenant.Single).Rules {
		chart, err := r.newEvaluator(r.o.Querier).alertChart(l.single(), tenant.Single, rule, l.began.Add(-time.Hour))
		must(l, err)
		if omission := want[rule.Expr]; (len(chart.Warnings) == 0) != (omission == "") || !strings.Contains(fmt.Sprint(chart.Warnings), omission) {
			l.Errorf("the chart of %s has the warnings %q, want %q", rule.Expr, chart.Warnings, omission)
		}
	}
}

// TestRuleOnOneFoldedPeerIsNotHealthy has a crawler that calls thousands of hosts twice, and one host once and in vain.
func TestRuleOnOneFoldedPeerIsNotHealthy(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l, store := newLab(t), stack.New(t)
		l.querier = store.Querier
		call := func(service string, failed bool, attributes kit.Attributes) {
			store.Next.Add(kit.Span{Trace: kit.TraceID(uint64(store.Next.SpanCount() + 1)), ID: kit.ID(1), Service: service, Name: "call", Kind: ptrace.SpanKindClient,
				Start: l.began.Add(-time.Second), Status: kit.ErrorIf(failed), Attributes: attributes})
		}
		for n := range 2 * 3 * rollups.MaxPeers { // so many that the block folds them
			call("crawler", false, kit.Attributes{"peer.service": fmt.Sprint("host", n/2)})
		}
		call("crawler", true, kit.Attributes{"peer.service": "rare"})
		call("crawler", false, kit.Attributes{"db.system.name": "postgresql", "server.address": "ledger"})
		call("shop", false, kit.Attributes{"peer.service": "bank"})
		store.Push(tenant.Single, true)
		failures := func(selector string) string {
			return "sum(increase(traces_service_graph_request_failed_total{" + selector + "}[5m])) > 0"
		}
		const folded = "the sum of the rare peers"
		l.wantOmissions(map[string]string{
			failures(`server="rare"`):                              folded,
			failures(`client="crawler",server="rare"`):             folded,
			failures(`server=~"ledger|rare"`):                      folded,
			failures(`server="bank"`):                              folded, // the crawler may have called it too
			failures(`client="shop",server="bank"`):                "",
			failures(`server="ledger"`):                            "",
			failures(`connection_type="database",server="unused"`): "",
			failures(`client="crawler"`):                           "",
		})
	})
}

// No rule names a folded environment, because its scan would let the cache answer the other rules in full.
func TestRulesOnOtherOmissionsAreNotHealthy(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l, store := newLab(t), stack.New(t)
		l.querier = store.Querier
		l.events = func(_ context.Context, _ tenant.ID, r promeval.EventRequest) (_ []promeval.Event, notes promeval.Notes, _ error) {
			if r.Metric == promeval.MetricIncident {
				notes.Warnings = []string{"some minutes were not examined"}
			}
			return nil, notes, nil
		}
		for n := range 100 {
			store.Next.Add(kit.Span{Trace: kit.TraceID(uint64(n + 1)), ID: kit.ID(1), Service: "agent", Name: "chat", Kind: ptrace.SpanKindClient, Start: l.began.Add(-time.Second),
				Resource:   kit.Attributes{"deployment.environment.name": fmt.Sprint("preview-", n)},
				Attributes: kit.Attributes{"gen_ai.operation.name": "chat", "gen_ai.request.model": "homemade", "gen_ai.usage.input_tokens": 7, "gen_ai.usage.output_tokens": 3}})
		}
		store.Push(tenant.Single, true)
		l.wantOmissions(map[string]string{
			`sum by (environment) (rate(traces_spanmetrics_calls_total[5m])) > 9`:           "the sum of the rare environments",
			`sum(rate(traces_spanmetrics_calls_total{environment=~"preview-9.+"}[5m])) > 9`: "the sum of the rare environments",
			`sum(rate(traces_spanmetrics_calls_total{environment="preview-0"}[5m])) > 9`:    "",
			`sum(increase(traces_llm_cost_total[5m])) > 9`:                                  `"homemade", which has no price`,
			`sum(increase(traces_llm_tokens_total[5m])) > 9`:                                "",
			`count(` + promeval.MetricIncident + `) > 0`:                                    "some minutes were not examined",
			`count(` + promeval.MetricDeployment + `) > 0`:                                  "",
		})
	})
}

func TestQuantilesAreEstimates(t *testing.T) {
	for query, want := range map[string]bool{
		`histogram_quantile(0.95, sum by (le) (rate(traces_spanmetrics_latency_bucket[5m]))) > 1`: true,
		`{ kind = server } | quantile_over_time(duration, .95) > 1s`:                              true,
		`{ kind = server } | max_over_time(duration) > 1s`:                                        false,
	} {
		testwait.Bubble(t, func(t *testing.T) {
			l := newLab(t)
			l.writeAlert(query, "")
			r, _ := l.start(nil)
			l.until(0)
			for rule := range r.rulesOf(tenant.Single).Rules {
				chart, err := r.newEvaluator(l.spans).alertChart(l.single(), tenant.Single, rule, l.began.Add(-time.Hour))
				if err != nil || chart.Estimate != want {
					t.Errorf("%s: %+v, %v", query, chart, err)
				}
			}
		})
	}
}
