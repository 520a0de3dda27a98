package ruler

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/frontend/ruler/stored"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// withFaultInStaging saves three rules for each of two environments, of which only staging has failures.
func withFaultInStaging(l *lab) *Ruler {
	l.write("a.yaml", `groups: [{name: g, rules: [{record: "shop:failures", expr: 'sum(rate(traces_spanmetrics_calls_total{status_code="STATUS_CODE_ERROR"}[2m]))'}]}]`)
	inProd, inStaging := good, failed
	inProd.environment, inStaging.environment = "prod", "staging"
	l.calls(tenant.Single, -5, 30, 3, inProd)
	l.calls(tenant.Single, -5, 30, 1, inStaging)
	r, _ := l.start(nil)
	for _, environment := range []string{"prod", "staging"} {
		for _, body := range rulesIn(environment) {
			l.save(r, tenant.Single, "", body)
		}
	}
	return r
}

func rulesIn(environment string) []string {
	return strings.Split(strings.ReplaceAll(`{"name": "P ENV", "environment": "ENV", "alert": {"query": "shop:failures", "op": ">", "threshold": 0}}
{"name": "T ENV", "environment": "ENV", "alert": {"query": "{ status = error } | rate()", "op": ">", "threshold": 0}}
{"name": "O ENV", "environment": "ENV", "objective": {"service": "shop", "target": 0.99, "window": "1h"}}`, "ENV", environment), "\n")
}

func TestRulesOfOneEnvironment(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		r := withFaultInStaging(l)
		api := r.WebAPI(l.spans)
		for _, a := range l.wantFiring(3, "ErrorBudgetBurningFast P staging T staging") {
			if a.Labels["environment"] != "staging" || !strings.Contains(a.GeneratorURL, "environment=staging") {
				t.Errorf("got %+v", a)
			}
		}
		for environment, want := range map[string]int{"prod": 0, "staging": 1} {
			if got := asJSON(api.Firing(t.Context(), tenant.Single, "", environment)); strings.Count(got, `"rule"`) != 3*want {
				t.Errorf("firing in %s: %s", environment, got)
			}
			for _, body := range rulesIn(environment) {
				p, err := api.Preview(t.Context(), tenant.Single, []byte(body))
				if must(t, err); p.(*previewJSON).Count != want {
					t.Errorf("the preview of %s: %s", body, asJSON(p, nil))
				}
			}
		}
		restricted := redact.NewContext(l.single(), redact.Parse("bank"))
		if got := asJSON(api.Rules(restricted, tenant.Single, "")); strings.Contains(got, "staging") {
			t.Errorf("a namespace-restricted user sees %s", got)
		}
	})
}

// Links to Jaeger's UI do not name the environment.
func TestEnvironmentsWithJaegerUI(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.jaegerUI = true
		r := withFaultInStaging(l)
		api := r.WebAPI(l.spans)
		l.wantFiring(3, "ErrorBudgetBurningFast P staging T staging")
		if got := asJSON(api.Firing(t.Context(), tenant.Single, "", "prod")); strings.Contains(got, "staging") {
			t.Errorf("firing in prod: %s", got)
		}

		rules := l.overview(t.Context(), r, tenant.Single).Rules
		id := rules[slices.IndexFunc(rules, func(e *entryJSON) bool { return e.Name == "O staging" })].Stored.ID
		l.save(r, tenant.Single, id, `{"name": "O staging", "objective": {"service": "shop", "target": 0.5, "window": "1h"}}`)
		l.until(8)
		const label = `"environment":"staging","objective"`
		restricted := redact.NewContext(l.single(), redact.Parse("bank"))
		seen, all := asJSON(api.Rules(restricted, tenant.Single, "")), asJSON(api.Rules(t.Context(), tenant.Single, ""))
		if strings.Contains(seen, label) || !strings.Contains(all, label) {
			t.Errorf("a namespace-restricted user gets %s, and others %s", seen, all)
		}
	})
}

func TestDeletedEnvironmentLeavesAlertsAndRules(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		r := withFaultInStaging(l)
		l.wantFiring(3, "ErrorBudgetBurningFast P staging T staging")
		d := &deletion.Record{Kind: deletion.ByQuery, Query: `{ resource.deployment.environment = "staging" }`}
		l.purge(d, func(s span) bool { return s.environment == "staging" }, r)
		l.wantFiring(5, "")
		rules := l.overview(t.Context(), r, tenant.Single).Rules
		if all := l.objects() + asJSON(rules, nil); strings.Contains(all, "staging") {
			t.Errorf("the value remains: %q", all)
		}
		if used := slices.DeleteFunc(rules, func(e *entryJSON) bool { return e.State != "ok" }); len(used) != 3 {
			t.Errorf("in use: %s", asJSON(used, nil))
		}
	})
}

func TestQueryDecidesWhetherARuleReadsEnvironments(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		r, _ := l.start(nil)
		id := ""
		for _, c := range []struct {
			query string
			want  bool
		}{
			{`sum(rate(traces_spanmetrics_calls_total{environment="prod"}[5m]))`, true},
			{`sum(rate(traces_spanmetrics_calls_total[5m]))`, false},
			{`sum by (environment) (rate(traces_llm_calls_total[5m]))`, true},
			{`{ span.environment = "prod" } | rate()`, false},
			{`{ } | rate() by (span:environment)`, true},
			{`ALERTS{environment="prod"}`, false},
		} {
			l.save(r, tenant.Single, id, fmt.Sprintf(`{"name": "a", "readsEnvironments": true, "alert": {"query": %q, "op": ">", "threshold": 0}}`, c.query))
			list, err := stored.Load(t.Context(), r.o.Store, tenant.Single)
			must(t, err)
			id = list.Rules[0].ID
			if list.Rules[0].ReadsEnvironments != c.want {
				t.Errorf("%s reads environments: want %t", c.query, c.want)
			}
		}
	})
}

func TestAttributeLabelIsNoEnvironment(t *testing.T) {
	for metric, want := range map[string]bool{"traces_spanmetrics_calls_total": false, "traces_service_graph_request_total": true} {
		text := `groups: [{name: g, rules: [{alert: A, expr: '` + metric + `{environment="prod"}'}]}]`
		set, err := rulefile.Parse([]rulefile.File{{Text: text}}, rulefile.Defaults{Interval: time.Minute})
		must(t, err)
		if got := set.Groups[0].Rules[0].ReadsEnvironments(&limits.Metrics{Attributes: []string{"span.environment"}}); got != want {
			t.Errorf("%s: got %t", metric, got)
		}
	}
}

func TestEnvironmentRestrictsTheSeriesOfRules(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		r := withFaultInStaging(l)
		const body = `{"name": "%s %s", "environment": %[2]q, "alert": {"query": %q, "op": ">", "threshold": 0}}`
		for _, environment := range []string{"prod", "staging"} {
			l.save(r, tenant.Single, "", fmt.Sprintf(body, "U", environment, `max(traces_objective_burn_rate)`))
			l.save(r, tenant.Single, "", fmt.Sprintf(body, "V", environment, `count(ALERTS{alertname=~"T .*"})`))
		}
		l.wantFiring(5, "ErrorBudgetBurningFast P staging T staging U staging V staging")
	})
}

func TestAlertOfSpansWithoutAnEnvironment(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.write("a.yaml", `groups: [{name: g, rules: [{alert: A, expr: 'sum by (environment) (rate(traces_spanmetrics_calls_total[2m])) > 0'}]}]`)
		l.calls(tenant.Single, -5, 30, 1, good)
		r, _ := l.start(nil)
		l.wantFiring(3, "A")
		for environment, want := range map[string]int{"": 1, "<none>": 1, "prod": 0} {
			got := asJSON(r.WebAPI(l.spans).Firing(t.Context(), tenant.Single, "", environment))
			if strings.Count(got, `"rule"`) != want {
				t.Errorf("firing in %q: %s", environment, got)
			}
		}
	})
}
