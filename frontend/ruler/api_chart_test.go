package ruler

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

func (l *lab) chart(r *Ruler, name, query string, fromMinute int) *chartJSON {
	l.Helper()
	c, err := r.WebAPI(l.spans).Chart(l.Context(), tenant.Single, name, query, l.began.Add(time.Duration(fromMinute)*time.Minute))
	must(l, err)
	return c.(*chartJSON)
}

// TestAlertChart: a chart has the values that do not fire too, for stored rules and for those of files.
func TestAlertChart(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.write("rules.yaml", `groups: [{name: g, rules: [
			{alert: Twice, expr: 'sum(increase(traces_spanmetrics_calls_total[1m])) < 3', labels: {a: '{{ $value }}'}},
			{alert: Twice, expr: '{ } | max_over_time(duration) > 250ms'},
			{alert: Plain, expr: 'vector(7)'},
			{alert: Staging, environment: staging, expr: '{ } | count_over_time() > 9'}]}]`)
		l.calls(tenant.Single, 0, 4, 1, failed)
		l.calls(tenant.Single, 4, 9, 5, failed)
		staged := good
		staged.environment = "staging"
		l.calls(tenant.Single, 5, 9, 2, staged)
		r, _ := l.start(nil)
		l.save(r, tenant.Single, "", strings.Replace(byRoute, `"threshold": 0`, `"threshold": 4`, 1))
		l.until(6)
		for _, c := range [][3]string{
			{"Routes", "", `[{"labels":{"span_http_route":"/cart"},"values":[1,1,5,5]}],"threshold":4}`},
			{"Twice", "", `[{"labels":{},"values":[1,1,5,7]}],"threshold":3}`},
			{"Twice", "{ } | max_over_time(duration) > 250ms", `[{"labels":{},"values":[0.001,0.001,0.001,0.001]}],"threshold":0.25}`},
			{"Plain", "", `[{"labels":{},"values":[7,7,7,7]}]}`},
			{"Staging", "", `[{"labels":{},"values":[0,0,0,2]}],"threshold":9}`},
		} {
			want := fmt.Sprintf(`{"start":%d,"step":60000,"series":%s<nil>`, l.began.Add(3*time.Minute).UnixMilli(), c[2])
			got := asJSON(l.chart(r, c[0], c[1], 3), nil)
			if got != want {
				t.Errorf("%s: got %s, want %s", c[0], got, want)
			}
		}
		api := r.WebAPI(l.spans)
		wantRefusal(t, 404, "no alerting rule")(api.Chart(t.Context(), "other", "Routes", "", l.began))
		wantRefusal(t, 404, "no alerting rule")(api.Chart(redact.NewContext(t.Context(), redact.Parse("some")), tenant.Single, "Routes", "", l.began))
	})
}

func TestAlertChartIsBounded(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		for i := range 2 * maxChartSeries {
			s := failed
			s.route = fmt.Sprint("/", i)
			l.calls(tenant.Single, 0, 3, 1+i, s)
		}
		r, _ := l.start(nil)
		l.save(r, tenant.Single, "", byRoute)
		l.until(2)
		c := l.chart(r, "Routes", "", -1e6)
		if len(c.Series) != maxChartSeries || c.OmittedSeries != maxChartSeries || len(c.Series[0].Values) > maxChartPoints || c.Series[0].Labels["span_http_route"] != "/19" {
			t.Errorf("got %d series and %d more, the first with %v and %d points", len(c.Series), c.OmittedSeries, c.Series[0].Labels, len(c.Series[0].Values))
		}
	})
}

// TestAlertChartOfALongWindow: a second point would double the range that the rule reads, which a limit may refuse.
func TestAlertChartOfALongWindow(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		r, _ := l.start(nil)
		l.save(r, tenant.Single, "", `{"name": "Daily", "alert": {"query": "{ } | count_over_time()", "op": ">", "threshold": 0, "window": "1d"}}`)
		c := l.chart(r, "Daily", "", -1e6)
		if len(c.Series) != 1 || len(c.Series[0].Values) != 1 {
			t.Errorf("got %s, want one point", asJSON(c, nil))
		}
	})
}

// TestObjectiveChart: the steps are hours or minutes, as the ledger has them, and the budget ends at the reported one.
func TestObjectiveChart(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.calls(tenant.Single, -600, 0, 1, good)
		l.calls(tenant.Single, -540, -510, 1, failed)
		l.calls(tenant.Single, -2, 0, 3, failed)
		r, _ := l.start(nil)
		l.save(r, tenant.Single, "", `{"name": "Shop", "objective": {"service": "shop", "target": 0.9, "window": "1d"}}`)
		l.until(1)
		const allowed = 63.6
		near := func(got, want float64) bool { return math.Abs(got-want) < 1e-9 }
		hours := l.chart(r, "Shop", "", -1e6)
		if hours.Start != l.began.Add(-10*time.Hour).UnixMilli() || hours.Step != time.Hour.Milliseconds() || len(hours.BudgetLeft) != 11 ||
			!near(*hours.Series[0].Values[1], 60.0/90) || hours.BudgetLeft[0] != 1 || !near(hours.BudgetLeft[1], 1-30/allowed) || hours.BudgetLeft[10] != *objectiveOf(l, r).BudgetLeft {
			t.Errorf("the whole window: %s", asJSON(hours, nil))
		}
		minutes := l.chart(r, "Shop", "", -3)
		if asJSON(minutes.Series, nil) != `[{"labels":{},"values":[1,0.25,0.25,null]}]<nil>` || !near(minutes.BudgetLeft[0], 1-30/allowed) || !near(minutes.BudgetLeft[3], 1-36/allowed) {
			t.Errorf("the last minutes: %s", asJSON(minutes, nil))
		}
	})
}
