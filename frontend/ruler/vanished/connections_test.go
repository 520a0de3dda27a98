package vanished

import (
	"context"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/promnames"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// warningsOf returns the warnings about the first of a tenant's rules, one on each line.
func warningsOf(t *testing.T, src Source, queries ...string) string {
	t.Helper()
	text := "groups:\n- name: g\n  rules:\n"
	for i, query := range queries {
		text += "  - {alert: A" + strconv.Itoa(i) + ", expr: " + strconv.Quote(query) + "}\n"
	}
	set, err := rulefile.Parse([]rulefile.File{{Text: text}}, rulefile.Defaults{Interval: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	var all []Name
	for rule := range set.Rules {
		all = append(all, OfRule(rule, &limits.Metrics{})...)
	}
	w := NewWatch(all)
	done, err := w.Update(t.Context(), src, nil, start, func() bool { return true })
	if !done || err != nil {
		t.Fatal(done, err)
	}
	var warnings []string
	for _, n := range OfRule(set.Groups[0].Rules[0], &limits.Metrics{}) {
		warning, known := w.Warning(n)
		if !known {
			t.Errorf("no verdict about %v", n)
		}
		if warning != "" {
			warnings = append(warnings, warning)
		}
	}
	return strings.Join(warnings, "\n")
}

// steady returns a Source that has a call of each key in every hour.
func steady(operations, edges []rollups.Key) Source {
	return func(_ context.Context, r *rollups.Request) (*rollups.Answer, error) {
		keys := operations
		if r.Subject == rollups.Edges {
			keys = edges
		}
		a := &rollups.Answer{}
		for _, k := range keys {
			s := rollups.Series{Key: k.Only(r.By)}
			for m := r.From; m < r.To; m += hour {
				s.Points = append(s.Points, rollups.Point{Minute: m, Calls: 1})
			}
			a.Series = append(a.Series, s)
		}
		return a, r.Check()
	}
}

func TestRuleThatMissesFailedConnections(t *testing.T) {
	api, job := rollups.Node{Name: "api"}, rollups.Node{Name: "job"}
	db, cache := rollups.Node{Name: "db", Kind: rollups.Database}, rollups.Node{Name: "cache", Kind: rollups.Cache}
	pay := rollups.Node{Name: "pay", Kind: rollups.External}
	src := steady([]rollups.Key{
		{Service: "api", Operation: "pg.connect", Stage: derived.Connect, Server: db},
		{Service: "api", Operation: "pg-pool.connect", Stage: derived.PoolWait, Server: db},
		{Service: "api", Operation: "tcp.connect", Stage: derived.Connect, Server: pay},
		{Service: "api", Operation: "rows", Stage: derived.Part, Server: cache},
		{Service: "job", Operation: "connect", Stage: derived.Connect, Server: db},
	}, []rollups.Key{{Client: api, Server: db}, {Client: api, Server: cache}, {Client: api, Server: pay}, {Client: job, Server: db}})
	failed := func(matchers string) string {
		return "sum(rate(" + promnames.MetricFailed + "{" + matchers + "}[5m])) > 0"
	}
	const (
		advice   = `sum(rate(traces_spanmetrics_calls_total{service="api", operation="pg-pool.connect", status_code="STATUS_CODE_ERROR"}[5m])) > 0`
		fromForm = `{ (resource.service.name = "api" && span:operation = "pg-pool.connect") || (resource.service.name = "job" && span:operation = "connect") } | { status = error } | count_over_time() > 0`
	)
	for _, c := range []struct {
		rules []string
		want  string
	}{
		{[]string{failed(`server="db"`)}, advice},
		{[]string{failed(``)}, advice},
		{[]string{failed(`client="job"`)}, `service="job", operation="connect"`},
		{[]string{failed(`server="db"`), advice}, `service="job", operation="connect"`},
		{[]string{failed(`client="api", server="db"`), advice}, ""},
		{[]string{failed(`server="db"`), fromForm}, ""},
		{[]string{failed(`server=~"pay|cache"`)}, ""},
		{[]string{failed(`connection_type=""`)}, ""},
		{[]string{`rate(` + promnames.MetricRequests + `{server="db"}[5m]) < 1`}, ""},
	} {
		got := warningsOf(t, src, c.rules...)
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%q: got %q, want %q", c.rules, got, c.want)
		}
	}
}

func TestWarningEndsAfterItsDatabase(t *testing.T) {
	db, name := rollups.Node{Name: "db", Kind: rollups.Database}, Name{Kind: FailedCalls}
	src := steady([]rollups.Key{{Service: "api", Operation: "connect", Stage: derived.Connect, Server: db}}, []rollups.Key{{Client: rollups.Node{Name: "api"}, Server: db}})
	w := NewWatch([]Name{name})
	for after := rollups.Minute(0); after < longSilence+2*hour; after += hour {
		_, err := w.Update(t.Context(), src, nil, start+after, func() bool { return true })
		warning, _ := w.Warning(name)
		if err != nil || (warning != "") != (after <= longSilence) {
			t.Fatalf("after %d minutes: %q, %v", after, warning, err)
		}
		src = steady(nil, nil)
	}
}
