package stored

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"testing"

	"github.com/prometheus/prometheus/promql"

	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

func parsed(r *Rule) (*rulefile.Set, error) {
	if err := r.Normalize(); err != nil {
		return nil, err
	}
	return r.Parse(rulefile.Defaults{})
}

func TestConditionAppliesToTheWholeQuery(t *testing.T) {
	for _, c := range []struct {
		query, op string
		threshold float64
		want      string
	}{
		{"sum(a) # a comment", ">", 5, "sum(a) > 5"},
		{"sum(a) or vector(0)", "<", 0.5, "(sum(a) or vector(0)) < 0.5"},
		{"scalar(a) * 2", ">", -1, "vector(scalar(a) * 2) > -1"},
		{"a", ">", 2e21, "a > 2e+21"},
		{"{} | rate() with (extrapolate=true)", ">", 3, "{ } | rate() > 3.0 with (extrapolate=true)"},
		{"{} | rate() by (name) | topk(2)", "<", 1e-7, "{ } | rate() by (name) | topk(2) < 1e-07"},
		{"({ status = error } | rate()) / ({} | rate())", ">", 0.05, "({ status = error } | rate()) / ({ } | rate()) > 0.05"},
		{"{} | min_over_time(span.balance)", "<", -2.5, "{ } | min_over_time(span.balance) < -2.5"},
	} {
		set, err := parsed(&Rule{Name: "a", Alert: &Alert{Query: c.query, Op: c.op, Threshold: &c.threshold}})
		if err != nil {
			t.Errorf("%s: %v", c.query, err)
		} else if got := set.Groups[0].Rules[0].Expr; got != c.want {
			t.Errorf("%s: got %s, want %s", c.query, got, c.want)
		}
	}
}

func TestDescriptionHasPlainNumbers(t *testing.T) {
	for _, c := range []struct {
		unit             string
		value, threshold float64
		want             string
	}{
		{"", 7.0 / 30, 0.01, "The value is 0.2333, which is above 0.01."},
		{"", 2345678.9, 1e6, "The value is 2345679, which is above 1000000."},
		{"rate", 0.5, 0.1, "The value is 0.5 per second, which is above 0.1 per second."},
		{"seconds", 0.5, 0.1, "The value is 500ms, which is above 100ms."},
	} {
		template := (&Alert{Op: ">", Threshold: &c.threshold, Unit: c.unit}).description()
		got, err := (&rulefile.Templates{ExternalURL: &url.URL{}}).Expand(t.Context(), template, promql.Sample{F: c.value})
		if got != c.want || err != nil {
			t.Errorf("got %q, %v, want %q", got, err, c.want)
		}
	}
}

func TestTextStaysText(t *testing.T) {
	for _, text := range []string{`{{ query "up" }}`, `"}} {{ $value`, "it's: # no\n- comment", "null", "007", "*a &b !!c", "a\u00a0b\u200b\u2028\t", `\n\`, "日本語 🎉", "<b>", " x "} {
		name := "n " + strings.Join(strings.Fields(text), " ")
		alert := &Rule{Name: name, Labels: map[string]string{"null": text}, Annotations: map[string]string{"summary": text}, Alert: &Alert{Query: "a", Op: ">", Threshold: new(0.25), Unit: "ratio"}}
		set, err := parsed(alert)
		if err != nil {
			t.Fatalf("%q: %v", text, err)
		}
		rule := set.Groups[0].Rules[0]
		for template, want := range map[string]string{rule.Labels.Get("null"): text, rule.Annotations.Get("summary"): text, rule.Annotations.Get("description"): "The value is 50%, which is above 25%."} {
			if got, err := (&rulefile.Templates{ExternalURL: &url.URL{}}).Expand(t.Context(), template, promql.Sample{F: 0.5}); got != want || err != nil || rule.Name != alert.Name {
				t.Errorf("%q: the rule %q has %q, %v", want, rule.Name, got, err)
			}
		}
		set, err = parsed(&Rule{Name: name, Objective: &Objective{Service: text, NormalizedOperation: text, Target: 0.999}})
		if err != nil || set.Objectives[0].Service != text || set.Objectives[0].Operation != text || set.Objectives[0].Target != 0.999 {
			t.Errorf("%q: %+v, %v", text, set, err)
		}
	}
}

func TestMistakesAreNamed(t *testing.T) {
	alert := func(fields string) string {
		return `{"name": "a", "alert": {"query": "a", "op": ">", "threshold": 1, ` + fields + `}}`
	}
	for body, want := range map[string]string{
		`{"name": " "}`:                               "name: want 1 to 200",
		`{"name": "a"}`:                               "either alert or objective",
		`{"name": "a", "labels": {"a-b": "c"}}`:       `labels: "a-b": a name starts`,
		`{"name": "a", "labels": {"alertname": "c"}}`: "always the name",
		`{"name": "a", "environment": "<other>", "objective": {"service": "s", "target": 0.9}}`: "is not one environment",
		alert(`"op": ">="`):                                            "op: ",
		alert(`"threshold": null`):                                     "threshold: want a number",
		alert(`"for": "90s"`):                                          "for: \"90s\": want whole minutes",
		alert(`"for": "2d"`):                                           "up to 1d",
		alert(`"window": "5m"`):                                        "only TraceQL",
		alert(`"query": "sum("`):                                       "query: PromQL: ",
		alert(`"query": "a[5m]"`):                                      "query: gives a range vector",
		alert(`"query": "{ status = error }"`):                         "query: this TraceQL finds traces",
		alert(`"query": "` + strings.Repeat("(", 4000) + `a"`):         "more than 2000 operators",
		alert(`"query": "` + strings.Repeat("a", MaxQuery+1) + `"`):    "1 to 8192 characters",
		`{"name": "a", "objective": {"service": "s", "target": 99.9}}`: "such as 0.999",
		`{"name": "a", "objective": {"target": 0.9}}`:                  "has no service",
		`{"name": "a", "objective": {"service": "s", "target": 0.9, "window": "1y"}}`: "window: ",
	} {
		var r Rule
		if err := json.Unmarshal([]byte(body), &r); err != nil {
			t.Fatal(err)
		}
		var status interface{ HTTPStatus() int }
		if _, err := parsed(&r); !errors.As(err, &status) || status.HTTPStatus() != 400 || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), FileName) {
			t.Errorf("%.100s: got %v, want %s", body, err, want)
		}
	}
	// A budget can be overspent, and traffic can double.
	for op, threshold := range map[string]float64{"<": 0, ">": 2} {
		if _, err := parsed(&Rule{Name: "a", Alert: &Alert{Query: "a", Op: op, Threshold: &threshold, Unit: "ratio"}}); err != nil {
			t.Errorf("a ratio %s %v: %v", op, threshold, err)
		}
	}
	spaced := &Alert{Query: "{} | rate()", Op: " < ", Threshold: new(1.0), For: " 60 M", Window: "300s"}
	if _, err := parsed(&Rule{Name: "a", Alert: spaced}); err != nil || spaced.For != "1h" || spaced.Window != "5m" {
		t.Errorf("%+v, %v", spaced, err)
	}
}

func TestConcurrentChangesAreAllKept(t *testing.T) {
	store := &backendtest.Memory{}
	var wg sync.WaitGroup
	for i := range 8 {
		wg.Go(func() {
			if _, err := Change(t.Context(), store, "t", func(all []*Rule) ([]*Rule, error) {
				return append(all, &Rule{Name: fmt.Sprint(i), Objective: &Objective{Service: "s", Target: 0.9}}), nil
			}); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	if l, err := Load(t.Context(), store, "t"); len(l.Rules) != 8 || err != nil {
		t.Errorf("%d rules, %v", len(l.Rules), err)
	}
}

// TestKeptRules reads versions 1 to 4, and refuses to overwrite what it cannot read.
func TestKeptRules(t *testing.T) {
	const kept = `{"stamp":"s1","rules":[{"id":"i1","revision":2,"by":"ann","at":1,"name":"a","labels":{"severity":"critical"},"alert":{"query":"{ } | rate()","op":"\u003c","threshold":2,"unit":"rate","window":"5m","for":"10m"}},` +
		`{"id":"i2","revision":1,"at":2,"name":"b","annotations":{"x":"y"},"objective":{"service":"s","normalizedOperation":"o","kinds":["server"],"target":0.99,"fasterThan":"1s","ignoreErrors":true,"window":"7d","minCalls":3}}]}`
	// Release 5d311dea has stored this as version 2.
	const withEnvironments = `{"stamp":"23fqxan4cca4mm77","rules":[{"id":"el5k7fx67pqxxa4k","revision":1,"at":1798818894195,"readsEnvironments":true,"name":"calls in staging","alert":{"query":"{ span:environment = \"staging\" } | rate()","op":"\u003e","threshold":9}},` +
		`{"id":"3ghb7j6rgry73ndb","revision":1,"at":1798818894185,"name":"orders in production","environment":"production","objective":{"service":"orders","target":0.99}}]}`
	// Release 03fa2427 has stored this as version 3.
	const withRequests = `{"stamp":"yiic6y3h7ukevcxb","rules":[{"id":"qjyzlks3o6u3qplh","revision":1,"at":1799031404388,"name":"checkout works","requests":true,"objective":{"service":"checkout","target":0.99}},` +
		`{"id":"cuvocak6p2aap6mr","revision":1,"at":1799031404397,"name":"many probes","alert":{"query":"{ span:class = \"probe\" } | rate()","op":"\u003e","threshold":9}}]}`
	// Release 4d53d9ba has stored this as version 4.
	const withOutcomes = `{"stamp":"jnhaku6pp2elsbbs","rules":[{"id":"mii4wrkhozxl7zot","revision":1,"at":1799169713347,"name":"checkout works","requests":true,"objective":{"service":"checkout","target":0.99}},` +
		`{"id":"lcygutv7wskhrvhd","revision":1,"at":1799169713352,"name":"many refusals","alert":{"query":"{ span:outcome = \"refused\" } | rate()","op":"\u003e","threshold":9}}]}`
	for _, c := range []struct {
		version  uint32
		data     string
		readable bool
	}{{1, kept, true}, {2, kept, true}, {2, withEnvironments, true}, {3, withRequests, true}, {4, withOutcomes, true}, {5, kept, false},
		{1, kept[:50], false}, {1, `{"rules":[null]}`, false}, {1, `{"rules":[{"name":"a"}]}`, false}} {
		store := &backendtest.Memory{}
		if err := duty.NewState(store, "t", object).Save(t.Context(), c.version, []byte(c.data)); err != nil {
			t.Fatal(err)
		}
		l, err := Change(t.Context(), store, "t", func(all []*Rule) ([]*Rule, error) { return all, nil })
		if again, _ := json.Marshal(l); c.readable && string(again) != c.data || errors.Is(err, ErrUnreadable) == c.readable {
			t.Errorf("version %d, %s: got %s, %v", c.version, c.data, again, err)
		}
	}
}

func TestEraseChangesOnlyWhatIsDeleted(t *testing.T) {
	byQuery := func(q string) deletion.Record { return deletion.Record{Kind: deletion.ByQuery, Query: q} }
	ann := byQuery(`{ span.user.id = "ann" }`)
	for _, c := range []struct {
		deletion    deletion.Record
		query, want string
	}{
		{ann, "{ .user.id=`ann` && name = \"ann\" } | rate()", `{ .user.id="***" && name = "ann" } | rate()`},
		{ann, `{ trace.user.id = "ann" || .trace.user.id = "ann" } | rate()`, `{ trace.user.id = "***" || .trace.user.id = "ann" } | rate()`},
		{ann, `sum(rate(m{user_id!='ann'}[5m]))`, `sum(rate(m{user_id!="***"}[5m]))`},
		{ann, `{ has("ann") || tag("user.id", "ann") || span."user.id" = "ann" } | rate()`, `{ has("***") || tag("user.id", "***") || span."user.id" = "***" } | rate()`},
		{ann, `{ .user.id = "anna" || .owner = "ann" } | rate()`, ""},
		{byQuery(`{ .a = "x" || .order = 47 }`), `{ .order = 47 } | rate()`, `{ .order = "***" } | rate()`},
		{byQuery(`{ has("ann") }`), `{ .owner = "ann" } | rate()`, `{ .owner = "***" } | rate()`},
		{byQuery(`{ .route = "/pay" && .user.id = "ann" }`), `{ .route = "/pay" } | rate()`, ""},
		{byQuery(`{ resource.service.name = "shop" }`), `{ resource.service.name = "shop" } | rate()`, ""},
		{deletion.Record{Kind: deletion.ByQuery, Query: ann.Query, Start: 1}, `{ .user.id = "ann" } | rate()`, ""},
		{byQuery(`{ has("shop") }`), `rate(m{service="shop"}[5m])`, ""},
		{deletion.Record{Kind: deletion.ByQuery, Query: ann.Query, Attribute: "email"}, `{ .user.id = "ann" } | rate()`, ""},
		{deletion.Record{Kind: deletion.ByQuery, Query: ann.Query, Attribute: "user.id"}, `{ .user.id = "ann" } | rate()`, `{ .user.id = "***" } | rate()`},
		{deletion.Record{Kind: deletion.All, Attribute: "span.email"}, `{ span.email =~ "a@.*" && .b = "c" } | rate()`, `{ span.email =~ "***" && .b = "c" } | rate()`},
	} {
		got := (&Rule{Alert: &Alert{Query: c.query}}).without(deletedValues(&c.deletion), false)
		if got.Alert.Query != cmp.Or(c.want, c.query) || got.Erased != (c.want != "") || got.without(deletedValues(&c.deletion), false) != got {
			t.Errorf("%s%s, %s: got %s", c.deletion.Query, c.deletion.Attribute, c.query, got.Alert.Query)
		}
	}
}

func TestEraseEnvironments(t *testing.T) {
	byQuery := func(q string) deletion.Record { return deletion.Record{Kind: deletion.ByQuery, Query: q} }
	byCluster, err := derived.Compile(derived.Config{EnvironmentAttribute: "k8s.cluster.name"})
	if err != nil {
		t.Fatal(err)
	}
	rules := []*Rule{
		{Name: "in acme", Environment: "acme", Objective: &Objective{Service: "s"}},
		{Name: "a", Environment: "acme", Labels: map[string]string{"of": "acme"}, Alert: &Alert{Query: "a"}},
		{Name: "b", Alert: &Alert{Query: `a{environment="acme"}`}},
		{Name: "c", Alert: &Alert{Query: `{ span:environment = "acme" } | rate()`}},
		{Name: "stays", Environment: derived.NoEnvironment, Alert: &Alert{Query: "a"}},
	}
	for _, c := range []struct {
		deletion deletion.Record
		rules    *derived.Rules
		want     int
	}{
		{byQuery(`{ resource.deployment.environment.name = "acme" }`), nil, 4},
		{byQuery(`{ .deployment.environment = "acme" }`), nil, 4},
		{byQuery(`{ span:environment = "acme" }`), byCluster, 4},
		{byQuery(`{ has("acme") }`), nil, 4},
		{byQuery(`{ .k8s.cluster.name = "acme" }`), byCluster, 4},
		{deletion.Record{Kind: deletion.All, Attribute: "resource.deployment.environment"}, nil, 4},
		{byQuery(`{ .k8s.cluster.name = "acme" }`), nil, 0},
		{byQuery(`{ span.deployment.environment = "acme" }`), nil, 0},
		{deletion.Record{Kind: deletion.All, Attribute: "span.deployment.environment"}, nil, 0},
		{deletion.Record{Kind: deletion.ByQuery, Query: `{ .deployment.environment = "acme" }`, Attribute: "span.deployment.environment"}, nil, 0},
		{byQuery(`{ .deployment.environment = "acme" }`), byCluster, 0},
		{byQuery(`{ .deployment.environment = "test" }`), nil, 0},
	} {
		kept, changed := afterDeletion(rules, &c.deletion, c.rules, &limits.Metrics{})
		_, again := afterDeletion(kept, &c.deletion, c.rules, &limits.Metrics{})
		text, _ := json.Marshal(kept)
		if len(changed) != c.want || len(again) > 0 || strings.Contains(string(text), "acme") != (c.want == 0) {
			t.Errorf("%s%s changes %d rules, and then %d: %s", c.deletion.Query, c.deletion.Attribute, len(changed), len(again), text)
		}
	}
}

func TestEraseTellsEnvironmentsFromAttributes(t *testing.T) {
	const ofEnvironment = `{ span:environment = "acme" }`
	withLabel := limits.Metrics{Attributes: []string{"span.environment"}}
	for _, c := range []struct {
		deletion, query string
		metrics         limits.Metrics
		reads, erased   bool
	}{
		{deletion: ofEnvironment, query: `{ span.environment = "acme" || .environment = "acme" || tag("environment", "acme") } | rate()`},
		{deletion: ofEnvironment, query: `a{environment="acme"}`, metrics: withLabel},
		{deletion: ofEnvironment, query: `a{environment="acme"}`, metrics: withLabel, reads: true, erased: true},
		{deletion: ofEnvironment, query: `a{"environment"="acme"}`, erased: true},
		{deletion: ofEnvironment, query: `a:b{span_environment="acme"}`, erased: true},
		{deletion: `{ .environment = "acme" }`, query: ofEnvironment + ` | rate()`},
		{deletion: `{ span.environment = "acme" }`, query: `a{environment="acme"}`, metrics: withLabel, erased: true},
		{deletion: `{ span.deployment.environment = "acme" }`, query: `{ resource.deployment.environment = "acme" } | rate()`},
	} {
		rules := []*Rule{{ReadsEnvironments: c.reads, Alert: &Alert{Query: c.query}}}
		kept, _ := afterDeletion(rules, &deletion.Record{Kind: deletion.ByQuery, Query: c.deletion}, nil, &c.metrics)
		if kept[0].Erased != c.erased {
			t.Errorf("%s turns %s into %s", c.deletion, c.query, kept[0].Alert.Query)
		}
	}
}
