package ruler

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/frontend/ruler/objective"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// oneIn64 is a good call of which the sampler keeps one in 64.
var oneIn64 = span{service: good.service, name: good.name, kind: good.kind, took: good.took, threshold: "fc"}

// TestSamplerThatKeepsAllErrors has 4 % errors, which are 73 % of the stored spans.
func TestSamplerThatKeepsAllErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.write("a.yaml", `objectives: [{service: shop, target: 95%, window: 1h}]
groups:
- name: g
  rules:
  - {alert: PromQL, expr: 'sum(rate(traces_spanmetrics_calls_total{status_code="STATUS_CODE_ERROR"}[5m])) / sum(rate(traces_spanmetrics_calls_total[5m])) > 0.05'}
  - {alert: TraceQL, expr: '{} | count_over_time() < 100'}
  - {record: stored, expr: '{} | count_over_time() with (extrapolate=false)'}
  - {record: all, expr: '{} | count_over_time()'}
  - {record: one, expr: vector(1)}`)
		l.calls(tenant.Single, -60, 30, 8, failed)
		l.calls(tenant.Single, -60, 30, 3, oneIn64)

		l.unweighted = true
		r, stop := l.start(nil)
		l.wantFiring(3, "ErrorBudgetBurningFast PromQL TraceQL")
		o := objectiveOf(l, r)
		if o.Total.Calls != 660 || o.Weighted {
			t.Errorf("without weights: %+v, %+v", o, o.Total)
		}
		stop()

		l.unweighted = false
		r, _ = l.start(nil)
		l.wantFiring(6, "")
		if o = objectiveOf(l, r); o.Total.Calls != 12000 || o.Total.Failed != 480 || o.Total.StoredCalls != 660 || o.Total.BurnRate != 0.8 || !o.Weighted || o.Warnings != nil {
			t.Errorf("with weights: %+v, %+v", o, o.Total)
		}
		for _, want := range []string{`{__name__="all"} 3m0s 11`, `{__name__="all"} 6m0s 200`, `{__name__="stored"} 6m0s 11`} {
			if !slices.Contains(l.recorded, want) {
				t.Errorf("not recorded: %s", want)
			}
		}
	})
}

// An SLO counts weights from the update that finds its first sampled call, also if that lies hours back.
func TestFirstSampledCall(t *testing.T) {
	for _, age := range []time.Duration{time.Minute, 20 * time.Hour} {
		now, sampled, plain := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC), oneIn64, good
		sampled.start, plain.start = now.Add(-age), now.Add(-time.Hour)
		src, l := &spans{of: map[tenant.ID][]span{"t": {plain}}}, &objective.Ledger{}
		update := func() objective.Number {
			l.ReviewNow()
			l.Update(t.Context(), spansOf{src, "t"}, &objective.Indicator{Service: good.service}, 24*time.Hour, rollups.Of(now), true, time.Hour)
			return l.Count(l.To, 24*time.Hour).Calls
		}
		if calls := update(); calls != 1 || l.Weighted != nil {
			t.Errorf("without sampling: %v calls, and a second ledger: %+v", calls, l.Weighted)
		}
		src.of["t"] = append(src.of["t"], sampled)
		if calls := update(); calls != 65 || l.Lacks(24*time.Hour) != "" {
			t.Errorf("with a sampled call %s ago: %v calls; %s", age, calls, l.Lacks(24*time.Hour))
		}
	}
}

func TestMinCallsCountsStoredSpans(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.write("a.yaml", "objectives: [{service: shop, target: 99%, window: 1h, min_calls: 3}]")
		sampled := failed
		sampled.threshold = "fc"
		l.calls(tenant.Single, 0, 5, 1, sampled)
		l.start(nil)
		l.wantFiring(2, "")
		if a := l.wantFiring(3, "ErrorBudgetBurningFast")[0]; !strings.HasPrefix(a.Annotations["description"], "192 of 192 ") || !strings.HasSuffix(a.Annotations["description"], "estimates from 3 stored spans.") {
			t.Error(a.Annotations["description"])
		}
	})
}

// TestWeightsKeepTheLedger turns weights on after some spans have expired, and then changes the weights.
func TestWeightsKeepTheLedger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.write("a.yaml", "objectives: [{service: shop, target: 99%}]")
		l.calls(tenant.Single, -1200, -1190, 1, failed)
		l.calls(tenant.Single, -600, -590, 1, oneIn64)
		l.unweighted = true
		_, stop := l.start(nil)
		l.until(1)
		stop()
		l.spans.do(func() { l.spans.of[tenant.Single] = l.spans.of[tenant.Single][10:] })
		l.unweighted = false
		r, _ := l.start(nil)
		l.until(3)
		if o := objectiveOf(l, r); o.Total.Calls != 10+640 || o.Total.Failed != 10 {
			t.Errorf("after weights were turned on: %+v", o.Total)
		}
		l.spans.do(func() {
			spans := slices.Clone(l.spans.of[tenant.Single])
			for i := range spans {
				spans[i].threshold = "4"
			}
			l.spans.of[tenant.Single] = spans
		})
		l.until(15)
		if o := objectiveOf(l, r); o.Total.Calls < 23.33 || o.Total.Calls > 23.34 || o.Total.StoredCalls != 20 {
			t.Errorf("with other weights: %+v", o.Total)
		}
	})
}

func TestRuleThatGivesHistograms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.write("a.yaml", "groups: [{name: g, rules: [{record: latency, expr: 'sum(rate(traces_spanmetrics_latency[5m]))'}]}]")
		l.calls(tenant.Single, -10, 10, 1, good)
		r, _ := l.start(nil)
		l.until(1)
		if _, body := ask(l.single(), t, r, "/api/v1/rules", nil); strings.Count(body, "apply histogram_quantile") != 2 || len(l.recorded) > 0 {
			t.Errorf("%s, and it recorded %q", body, l.recorded)
		}
		if _, err := r.own.instant(t.Context(), tenant.Single, "max_over_time(latency[5m])", time.Now()); err == nil || !strings.Contains(err.Error(), "native histogram") {
			t.Errorf("reading it gives %v", err)
		}
	})
}
