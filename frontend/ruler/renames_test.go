package ruler

import (
	"fmt"
	"maps"
	"net/url"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

// stepPatterns split "step {id}", and give "GET /user" some of the spans of "GET /users/{id}".
var stepPatterns = []string{`^step \d+$ => $0`, `/users/[0-9a-f-]{36}$ => /user`}

const userPath = "GET /users/550e8400-e29b-41d4-a716-446655440000"

// addRenamedCalls has calls that stepPatterns rename.
func (l *lab) addRenamedCalls(status ptrace.StatusCode) {
	l.patterns = stepPatterns
	l.addPowersOfTwo(status, span{name: userPath}, span{name: "GET /users/{id}"}, span{name: "GET /user"},
		span{name: "step 1"}, span{name: "step 2"}, span{name: "GET /"})
}

// addPowersOfTwo gives each kind of span another power of two, so that a sum shows which of them were counted.
func (l *lab) addPowersOfTwo(status ptrace.StatusCode, kinds ...span) {
	for n, s := range kinds {
		s.service = "shop"
		s.kind = ptrace.SpanKindServer
		s.took = 335 * time.Millisecond
		s.status = status
		l.calls(tenant.Single, -9, 9, 1<<n, s)
	}
}

// asAlert compares the result of a query in either language.
func asAlert(query string) string {
	if strings.HasPrefix(query, "{") {
		return query + " > 0"
	}
	return "(" + query + ") > 0"
}

func TestRulesFollowRenamedOperations(t *testing.T) {
	promQL := func(selector string) string {
		return `sum(increase(traces_spanmetrics_calls_total{` + selector + `}[1m]))`
	}
	traceQL := func(condition string) string { return `{ ` + condition + ` } | count_over_time()` }
	byOperation := func(selector string) string {
		return strings.Replace(promQL(selector), "sum", "sum by (operation) ", 1)
	}
	const (
		users = `operation="GET /users/{id}"`
		user  = `operation="GET /user"`
		steps = `operation="step {id}"`
	)
	want := map[string]float64{
		promQL(users):                              3,
		promQL(user):                               5,
		promQL(`service="shop", ` + steps):         24,
		promQL(`operation="step 1"`):               8,
		promQL(`operation=~"step [{]id[}]|GET /"`): 56,

		promQL(`operation!="GET /users/{id}"`):                        60,
		promQL(`operation!~"step .id."`):                              39,
		promQL(`operation!~"GET /users/.+"`):                          61,
		promQL(`operation="GET /user", operation!="GET /users/{id}"`): 5,

		promQL(users) + " + " + promQL(user):                                        8,
		byOperation(users) + " / " + byOperation(`service="shop"`):                  1,
		byOperation(steps) + " and on (operation) " + byOperation(`service="shop"`): 24,
		byOperation(steps) + " and on (operation) by_operation":                     24,
		`sum(by_operation{` + users + `})`:                                          3,
		`sum(by_operation{` + users + `}) + sum(by_operation{` + user + `})`:        8,
		`users`: 3,

		traceQL(`span:operation = "GET /users/{id}"`):                                  3,
		traceQL(`span:operation = "GET /user"`):                                        5,
		traceQL(`resource.service.name = "shop" && "step {id}" = span:operation`):      24,
		traceQL(`span:operation != "GET /users/{id}"`):                                 60,
		traceQL(`!(span:operation = "GET /users/{id}")`):                               60,
		traceQL(`!(span:operation =~ "GET /users/.+")`):                                61,
		traceQL(`span:operation = "GET /user" && span:operation != "GET /users/{id}"`): 5,
	}
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.addRenamedCalls(ptrace.StatusCodeUnset)
		rules := []string{
			`{record: by_operation, expr: 'sum by (operation) (increase(traces_spanmetrics_calls_total[1m]))'}`,
			`{record: users, expr: '` + promQL(users) + `'}`,
		}
		for query := range want {
			rules = append(rules, fmt.Sprintf(`{alert: %q, expr: %q}`, query, asAlert(query)))
		}
		l.write("a.yaml", "groups: [{name: g, rules: ["+strings.Join(rules, ",")+"]}]")
		r, _ := l.start(nil)
		l.until(2)
		s, err := r.stateOf(t.Context(), tenant.Single)
		must(t, err)
		got := map[string]float64{}
		for _, rs := range s.Rules {
			for _, a := range rs.Alerts {
				got[a.Labels["alertname"]] = a.Value
			}
		}
		for query, calls := range want {
			if got[query] != calls {
				t.Errorf("%s counts %v calls, want %v", query, got[query], calls)
			}
		}
		if len(s.Vanished) > 0 {
			t.Errorf("the rules have warnings: %v", s.Vanished)
		}
	})
}

// The threshold is so near to the durations that the SLOs must read the spans.
func TestObjectivesFollowRenamedOperations(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.addRenamedCalls(ptrace.StatusCodeUnset)
		l.write("a.yaml", `objectives:
- {name: split, service: shop, normalized_operation: "GET /users/{id}", target: 99%, faster_than: 333ms, window: 1h}
- {name: requests, service: shop, normalized_operation: "GET /users/{id}", requests: true, target: 99%, faster_than: 333ms, window: 1h}
- {name: whole, service: shop, normalized_operation: "step {id}", target: 99%, faster_than: 333ms, window: 1h}`)
		r, _ := l.start(nil)
		l.until(1)
		for name, perMinute := range map[string]float64{"split": 3, "requests": 3, "whole": 24} {
			e := l.entry(r, name)
			total := e.Objective.Total
			if calls := 10 * perMinute; float64(total.Calls) != calls || float64(total.Slow) != calls || len(e.Warnings) > 0 {
				t.Errorf("%s: %+v with the warnings %q, want %v slow calls", name, total, e.Warnings, calls)
			}
		}
	})
}

// The search page finds span names and present operations.
func TestLinksOfRenamedOperations(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.addRenamedCalls(ptrace.StatusCodeError)
		l.write("a.yaml", `
groups: [{name: g, rules: [
  {alert: A, expr: 'sum(rate(traces_spanmetrics_calls_total{service="shop", operation="GET /user"}[5m])) > 0'},
  {alert: B, expr: 'sum(rate(traces_spanmetrics_calls_total{service="shop", operation="step {id}"}[5m])) > 0'}]}]
objectives: [{service: shop, normalized_operation: "step {id}", target: 99%, window: 1h}]`)
		l.start(nil)
		got := map[string]string{}
		for _, a := range l.wantFiring(1, "A B ErrorBudgetBurningFast") {
			search, _ := url.ParseQuery(searchOfLink(a.GeneratorURL))
			got[a.Labels["alertname"]] = search.Get("service") + " " + search.Get("operation")
		}
		if want := map[string]string{"A": "shop GET /user", "B": "shop ", "ErrorBudgetBurningFast": "shop "}; !maps.Equal(got, want) {
			t.Errorf("the links search for %q, want %q", got, want)
		}
	})
}
