package ruler

import (
	"fmt"
	"maps"
	"net/url"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	presentHost = "ratings.shop.svc.cluster.local:9080/*"
	formerHost  = "ratings.shop.svc.cluster.local:{id}/*"
)

// addRenamedCalls gives each kind of span another power of two, so that a sum shows which of them were counted.
func (l *lab) addRenamedCalls(status ptrace.StatusCode) {
	for n, s := range []span{
		{name: "graphql.execute", query: "Cart"},
		{name: "graphql.execute", query: "Stock"},
		{name: "graphql.execute"},
		{name: "query Cart", query: "Cart"}, // was never renamed
		{name: presentHost},
		{name: "GET /"},
	} {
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
		execute = `operation="graphql.execute"`
		cart    = `operation="query Cart"`
		host    = `operation="` + formerHost + `"`
	)
	want := map[string]float64{
		promQL(execute):                              7,
		promQL(cart):                                 9,
		promQL(`service="shop", ` + host):            16,
		promQL(`operation="` + presentHost + `"`):    16,
		promQL(`operation=~"graphql.execute|GET /"`): 39,
		promQL(`operation=~"graphql.+"`):             7,

		promQL(`operation!="graphql.execute"`):                        56,
		promQL(`operation!~".*:.id./.*"`):                             47,
		promQL(`operation!~"graphql.execute|GET /"`):                  24,
		promQL(`operation!~"graphql.+"`):                              59,
		promQL(`operation=~"query .*", operation!="graphql.execute"`): 11,

		promQL(execute) + " + " + promQL(cart):                                     16,
		byOperation(execute) + " / " + byOperation(`service="shop"`):               1,
		byOperation(host) + " and on (operation) " + byOperation(`service="shop"`): 16,
		byOperation(host) + " and on (operation) by_operation":                     16,
		`sum(by_operation{` + execute + `})`:                                       7,
		`sum(by_operation{` + execute + `}) + sum(by_operation{` + cart + `})`:     16,
		`executions`: 7,

		traceQL(`span:operation = "graphql.execute"`):                                      7,
		traceQL(`span:operation = "query Cart"`):                                           9,
		traceQL(`resource.service.name = "shop" && "` + formerHost + `" = span:operation`): 16,
		traceQL(`span:operation != "graphql.execute"`):                                     56,
		traceQL(`!(span:operation = "graphql.execute")`):                                   56,
		traceQL(`!(span:operation =~ "graphql.+")`):                                        59,
		traceQL(`span:operation =~ "query .*" && span:operation != "graphql.execute"`):     11,
	}
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.addRenamedCalls(ptrace.StatusCodeUnset)
		rules := []string{
			`{record: by_operation, expr: 'sum by (operation) (increase(traces_spanmetrics_calls_total[1m]))'}`,
			`{record: executions, expr: '` + promQL(execute) + `'}`,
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
- {name: split, service: shop, normalized_operation: graphql.execute, target: 99%, faster_than: 333ms, window: 1h}
- {name: requests, service: shop, normalized_operation: graphql.execute, requests: true, target: 99%, faster_than: 333ms, window: 1h}
- {name: whole, service: shop, normalized_operation: "`+formerHost+`", target: 99%, faster_than: 333ms, window: 1h}`)
		r, _ := l.start(nil)
		l.until(1)
		for name, perMinute := range map[string]float64{"split": 7, "requests": 7, "whole": 16} {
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
  {alert: A, expr: 'sum(rate(traces_spanmetrics_calls_total{service="shop", operation="graphql.execute"}[5m])) > 0'},
  {alert: B, expr: 'sum(rate(traces_spanmetrics_calls_total{service="shop", operation="`+formerHost+`"}[5m])) > 0'}]}]
objectives: [{service: shop, normalized_operation: "`+formerHost+`", target: 99%, window: 1h}]`)
		l.start(nil)
		got := map[string]string{}
		for _, a := range l.wantFiring(1, "A B ErrorBudgetBurningFast") {
			search, _ := url.ParseQuery(searchOfLink(a.GeneratorURL))
			got[a.Labels["alertname"]] = search.Get("service") + " " + search.Get("operation")
		}
		if want := map[string]string{"A": "shop graphql.execute", "B": "shop ", "ErrorBudgetBurningFast": "shop "}; !maps.Equal(got, want) {
			t.Errorf("the links search for %q, want %q", got, want)
		}
	})
}

func TestRulesFollowRenamedPeers(t *testing.T) {
	calls := func(selector string) string {
		return `sum by (server) (increase(traces_service_graph_request_total{` + selector + `}[1m]))`
	}
	want := map[string]float64{
		calls(`server="localhost"`):                                  7,
		calls(`server="localhost", server!="redis"`):                 5,
		calls(`server="localhost:8081"`):                             4,
		calls(`server="postgresql/orders"`):                          1,
		calls(`server!="localhost"`):                                 10, // redis may be a host
		calls(`server!~".*[.].*"`):                                   15,
		calls(`server="localhost"`) + " / " + calls(`client="shop"`): 1,
	}
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		for n, peer := range []rollups.Node{{Name: "postgresql/orders", Kind: rollups.Database}, {Name: "redis", Kind: rollups.Cache},
			{Name: "localhost:8081", Kind: rollups.External}, {Name: "mysql/admin", Kind: rollups.Service}} {
			l.calls(tenant.Single, -9, 9, 1<<n, span{service: "shop", peer: peer.Name, peerKind: peer.Kind})
		}
		var rules []string
		for query := range want {
			rules = append(rules, fmt.Sprintf(`{alert: %q, expr: %q}`, query, asAlert("sum("+query+")")))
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
		if !maps.Equal(got, want) {
			t.Errorf("the rules count %v, want %v", got, want)
		}
	})
}

func TestAlertOfRenamedPeer(t *testing.T) {
	const failures = "rate(traces_service_graph_request_failed_total"
	database := span{service: "shop", peer: "postgresql/orders", peerKind: rollups.Database}
	queue := span{service: "shop", peer: "orders.{id}", peerKind: rollups.Queue, consumes: true}
	for query, call := range map[string]span{
		`sum(` + failures + `{client="shop", server="localhost"}[2m]))`:              database,
		`sum(` + failures + `{client="shop", server=~"localhost|127.0.0.1"}[2m]))`:   database,
		`sum by (client, server) (` + failures + `{client=~"orders[.][0-9]+"}[2m]))`: queue,
	} {
		for outcome, until := range map[string]int{"": 9, "vanished": 1} {
			testwait.Bubble(t, func(t *testing.T) {
				l := newLab(t)
				l.write("a.yaml", `groups: [{name: g, rules: [{alert: A, expr: '`+query+` > 0'}]}]`)
				failing := call
				failing.status = ptrace.StatusCodeError
				l.calls(tenant.Single, -9, until, 1, call)
				l.calls(tenant.Single, -9, 1, 1, failing)
				l.start(nil)
				link := l.wantFiring(1, "A")[0].GeneratorURL
				if strings.Contains(link, "localhost") || strings.Contains(link, "orders") || !strings.Contains(link, "shop") {
					t.Errorf("the link of %s is %s, want a search for all calls of shop", query, link)
				}
				l.wantFiring(6, "")
				for _, a := range l.receiver.alerts {
					if a.Annotations["outcome"] != outcome {
						t.Errorf("%s has ended with %q, want the outcome %q", query, a.Annotations, outcome)
					}
				}
			})
		}
	}
}
