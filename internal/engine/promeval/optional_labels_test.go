package promeval

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

func namespacedCalls() []call {
	span := func(namespace, name, operation string) call {
		return call{key: rollups.Key{Service: "a", Namespace: namespace, Name: name, Operation: operation}, route: "/r", start: noon}
	}
	edge := func(client, server string) call {
		return call{subject: rollups.Edges, key: rollups.Key{Client: rollups.Node{Name: "a", Namespace: client}, Server: rollups.Node{Name: "b", Namespace: server}}, start: noon}
	}
	return []call{span("shop", "get 1", "get N"), span("shop", "get 2", "get N"), span("", "put", "put"), span("bank", "put", "set"), edge("shop", "bank"), edge("shop", ""), edge("bank", "")}
}

func TestOptionalLabels(t *testing.T) {
	usual := strings.NewReplacer(`, span_kind="SPAN_KIND_UNSPECIFIED"`, "", `, status_code="STATUS_CODE_UNSET"`, "", "\n", "; ")
	for query, want := range map[string]string{
		`increase(CALLS{span_name="put"}[1m])`:                                                          `{service="a", span_name="put"} 2`,
		`increase(EDGES[1m])`:                                                                           `{client="a", server="b"} 3`,
		`sum by (operation) (increase(CALLS[1m]))`:                                                      `{operation="get N"} 2; {operation="put"} 1; {operation="set"} 1`,
		`max by (operation) (CALLS)`:                                                                    `{operation="get N"} 2; {operation="put"} 1; {operation="set"} 1`,
		`increase(CALLS{operation="get N"}[1m])`:                                                        `{operation="get N", service="a"} 2`,
		`increase(COUNT{operation=~"g.*"}[1m]) / increase(CALLS[1m])`:                                   `{operation="get N", service="a"} 1`,
		`increase(CALLS{operation="get N", span_name!=""}[1m])`:                                         `{operation="get N", service="a", span_name="get 1"} 1; {operation="get N", service="a", span_name="get 2"} 1`,
		`sum by (service_namespace) (increase(CALLS[1m]))`:                                              `{} 1; {service_namespace="bank"} 1; {service_namespace="shop"} 2`,
		`sum by (client_service_namespace) (increase(EDGES[1m]))`:                                       `{client_service_namespace="bank"} 1; {client_service_namespace="shop"} 2`,
		`increase(EDGES{server_service_namespace=""}[1m])`:                                              `{client="a", server="b"} 2`,
		`sum by (op) (label_replace(CALLS{service_namespace="shop"}, "op", "$1", "operation", "(.*)"))`: `{op="get N"} 2`,
		// This query sets the label itself, as those for Jaeger's dashboards do.
		`sum by (operation) (label_replace(CALLS, "operation", "$1", "span_name", "(.*)"))`: `{operation="get 1"} 1; {operation="get 2"} 1; {operation="put"} 2`,
	} {
		src := &source{calls: namespacedCalls()}
		if got := usual.Replace(graph(t, engineOf(t, src, limits.Metrics{}), shorthands.Replace(query), 60, 60, 1)); got != want {
			t.Errorf("%s: %s, want %s", query, got, want)
		}
		for _, r := range src.asked {
			if r.By&rollups.ByName != 0 && !strings.Contains(query, "span_name") || r.By&rollups.ByOperation != 0 && r.By&rollups.ByService == 0 {
				t.Errorf("%s asks for %+v", query, r)
			}
		}
	}
}

func TestAttributeTakesThePlaceOfAnOptionalLabel(t *testing.T) {
	for attribute, label := range map[string]string{"span.operation": "operation", "resource.service.namespace": "service_namespace", "span.environment": "environment"} {
		e := engineOf(t, &source{calls: namespacedCalls()}, limits.Metrics{Attributes: []string{attribute}})
		if got := graph(t, e, "count by ("+label+") ("+calls+")", 60, 60, 1); got != "{"+label+`="/r"} 3` {
			t.Errorf("%s: %s", attribute, got)
		}
		if got := graph(t, e, "sum(increase("+calls+"{"+label+`="/r"}[1m]))`, 60, 60, 1); got != "{} 4" {
			t.Errorf("%s in a matcher: %s", attribute, got)
		}
	}
}

func TestOptionalLabelsInListings(t *testing.T) {
	src := &source{calls: namespacedCalls()}
	e := engineOf(t, src, limits.Metrics{})
	for label, want := range map[string]string{"operation": "get N,put,set", "service_namespace": "bank,shop", "client_service_namespace": "bank,shop", "server_service_namespace": "bank"} {
		if got, _, err := e.LabelValues(t.Context(), tenant.Single, label, Listing{}); err != nil || strings.Join(got, ",") != want {
			t.Errorf("%s: %q, %v", label, got, err)
		}
	}
	if slices.ContainsFunc(src.asked, func(r rollups.Request) bool { return r.By&rollups.ByName != 0 }) {
		t.Error("span names were read")
	}
	for selector, want := range map[string]bool{calls: false, calls + `{operation!=""}`: true} {
		match, _ := Parser.ParseMetricSelectors([]string{selector})
		list, _, err := e.Series(t.Context(), tenant.Single, Listing{Match: match})
		if err != nil || len(list) != 3 || slices.ContainsFunc(list, func(l labels.Labels) bool { return l.Has("operation") != want }) {
			t.Errorf("%s: %v, %v", selector, list, err)
		}
	}
}

func TestSumOfCountersWithManyNames(t *testing.T) {
	for _, src := range []*source{{}, {maxPoints: 50}} {
		src.calls = spansAt("a", 200)
		for i := range src.calls {
			src.calls[i].key.Name = fmt.Sprint("get ", i)
		}
		e := New(Config{MaxSeries: 100, MaxSamples: 1000}, Options{Source: src})
		res := instant(t, e, `sum by (service) (CALLS) + sum by (service) (COUNT)`, noon.Add(time.Minute))
		if got := values(res.Value); got[`{service="a"}`] != 400 || !slices.Equal(res.Infos, []string{mergedNamesInfo}) {
			t.Errorf("%v, %q", got, res.Infos)
		}
		for _, query := range []string{`count(CALLS)`, `sum(CALLS > 1)`, `sum by (span_name) (CALLS)`} {
			if res, err := e.Instant(t.Context(), tenant.Single, shorthands.Replace(query), noon.Add(time.Minute)); err == nil {
				t.Errorf("%s depends on the names: %v", query, res)
			}
		}
	}
}

func TestFoldedOperationsAreExplained(t *testing.T) {
	src := &source{calls: namespacedCalls()}
	src.calls[0].key.Operation = rollups.OtherOperations
	e := engineOf(t, src, limits.Metrics{})
	for query, want := range map[string]bool{`sum by (operation) (CALLS)`: true, `CALLS{operation="rare"}`: true, `CALLS`: false} {
		if res := instant(t, e, query, noon.Add(time.Minute)); slices.Contains(res.Infos, foldedInfo) != want {
			t.Errorf("%s: %q", query, res.Infos)
		}
	}
	if _, notes, err := e.LabelValues(t.Context(), tenant.Single, "operation", Listing{}); err != nil || !slices.Contains(notes.Infos, foldedInfo) {
		t.Error(notes, err)
	}
}

func TestRareEnvironments(t *testing.T) {
	src := &source{calls: namespacedCalls(), folded: "pr-7"}
	src.calls[0].key.Environment, src.calls[1].key.Environment, src.calls[4].key.Environment = "pr-7", "prod", "test"
	e := engineOf(t, src, limits.Metrics{})
	for _, c := range []struct {
		query, want string
		explained   bool
	}{
		{`sum by (environment) (increase(CALLS[1m]))`, `map[{environment="<other>"}:1 {environment="prod"}:1 {}:2]`, true},
		{`sum(increase(CALLS{environment=~"pr.*"}[1m]))`, `map[{}:1]`, true},
		{`sum(increase(CALLS{environment="<other>"}[1m]))`, `map[{}:1]`, true},
		{`sum(increase(CALLS{environment="pr-7"}[1m]))`, `map[{}:1]`, false},
		{`sum(increase(CALLS{environment="pr-7"}[1m])) / sum(increase(CALLS[1m]))`, `map[{}:0.25]`, false},
	} {
		res := instant(t, e, c.query, noon.Add(time.Minute))
		if got := fmt.Sprint(values(res.Value)); got != c.want || len(res.Infos) > 0 != c.explained {
			t.Errorf("%s: %s, %q", c.query, got, res.Infos)
		}
	}
	if got, _, err := e.LabelValues(t.Context(), tenant.Single, "environment", Listing{}); err != nil || strings.Join(got, " ") != "<other> prod test" {
		t.Errorf("%q, %v", got, err)
	}
}
