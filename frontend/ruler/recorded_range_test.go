package ruler

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"

	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestRecordedSeriesEqualTheirEvaluations reads each rule over a range, and compares that with evaluating it minute
// by minute, over traffic with gaps.
func TestRecordedSeriesEqualTheirEvaluations(t *testing.T) {
	const calls = "traces_spanmetrics_calls_total"
	g := rand.New(rand.NewPCG(testseed.New(t), 0))
	synctest.Test(t, func(t *testing.T) {
		l, file := newLab(t), "groups:\n- name: g\n  rules:\n"
		for i, expr := range []string{
			"sum by (status_code) (rate(" + calls + "[2m]))",
			"absent(rate(" + calls + "[1m]))",
			"count(" + calls + ")",
			"sum(increase(" + calls + "[3m] @ end()))",
			"max_over_time(r0[5m:] @ start())",
			"{ } | count_over_time()",
			"{ } | rate() by (status)",
			"{ } | count_over_time() by (status) < 2",
			"{ } | count_over_time() by (status) | bottomk(1)",
			"{ } | histogram_over_time(duration)",
			"{ } | quantile_over_time(duration, .5) by (status)",
			`({ status = error } | count_over_time() by (name)) + ({ } | count_over_time() by (name))`,
		} {
			file += fmt.Sprintf("  - {record: r%d, expr: '%s'}\n", i, expr)
		}
		l.write("a.yaml", file+"  - {record: busiest, expr: 'topk(1, r6)', labels: {status: any}}\n")
		for _, m := range []int{-100, -99, -97, -95, -94, -20, -18, -17, -12} {
			l.calls(tenant.Single, m, m+1, 1+g.IntN(3), []span{good, failed}[-m%2])
			l.calls(tenant.Single, m, m+1, 4*g.IntN(2), good)
		}
		l.calls(tenant.Single, -50, -49, 1, good) // with any seed, one minute has fewer than two calls
		r, _ := l.start(nil)
		e := promeval.New(promeval.DefaultConfig(), promeval.Options{Source: l.spans, Extra: r.Series(l.spans)})
		for _, rule := range r.rulesOf(tenant.Single).Groups[0].Rules {
			got, want := map[string]float64{}, map[string]float64{}
			res, err := e.Range(t.Context(), tenant.Single, rule.Name, l.began.Add(-105*time.Minute), l.began, time.Minute)
			must(t, err)
			for _, s := range res.Value.(promql.Matrix) {
				for _, p := range s.Floats {
					got[fmt.Sprint(s.Metric, time.UnixMilli(p.T).Sub(l.began))] = p.F
				}
			}
			for ago := -105 * time.Minute; ago <= 0; ago += time.Minute {
				v, err := r.own.at(t.Context(), tenant.Single, rule, l.began.Add(ago))
				must(t, err)
				must(t, rename(rule, len(v), func(i int) *labels.Labels { return &v[i].Metric }))
				for _, s := range v {
					want[fmt.Sprint(s.Metric, ago)] = s.F
				}
			}
			if len(want) == 0 || !maps.Equal(got, want) {
				t.Errorf("%s is\n%v, but its evaluations gave\n%v", rule.Expr, got, want)
			}
		}
	})
}

// TestErrorBudgetOfANewService has rules of the form that Sloth generates, for a service that is two hours old.
func TestErrorBudgetOfANewService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.write("a.yaml", `groups:
- name: g
  rules:
  - record: calls:rate5m
    expr: sum(rate(traces_spanmetrics_calls_total[5m]))
  - record: errors:ratio5m
    expr: sum(rate(traces_spanmetrics_calls_total{status_code="STATUS_CODE_ERROR"}[5m])) / calls:rate5m
  - record: errors:ratio30d
    expr: sum_over_time(errors:ratio5m[30d]) / count_over_time(errors:ratio5m[30d])
`)
		l.calls(tenant.Single, -120, 0, 1, failed)
		l.calls(tenant.Single, -120, 0, 3, good)
		r, err := New(l.cfg, Options{Querier: l.spans, PromQL: promeval.DefaultConfig(), Store: l.store})
		must(t, err)
		value := func(query string) string {
			v, err := r.own.instant(t.Context(), tenant.Single, query, time.Now())
			if must(t, err); len(v) != 1 {
				return fmt.Sprint(len(v), " series")
			}
			return fmt.Sprintf("%.6g", v[0].F)
		}
		if got := value("errors:ratio30d"); got != "0.25" {
			t.Errorf("the share of errors in 30 days is %s, want 0.25", got)
		}
		time.Sleep(5 * time.Minute)
		if rate, absent := value("calls:rate5m"), value("absent(calls:rate5m)"); rate != "0" || absent != "1" {
			t.Errorf("five minutes after the last span the recorded rate is %s, and absent of it %s", rate, absent)
		}
	})
}
