package ruler

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// TestRulesThatCannotFire wants the same warnings from CheckFiles, from the API and from a query, for two tenants
// with the same rules and different limits.
func TestRulesThatCannotFire(t *testing.T) {
	const calls = "traces_spanmetrics_calls_total"
	rules := []struct{ head, expr, plain, configured string }{
		{"record: 'calls:rate', labels: {window: 5m}", "sum by (service) (rate(" + calls + "[5m]))", "", ""},
		{"record: 'calls:rate', labels: {window: 1h}", `avg_over_time(calls:rate{window="5m"}[1h])`, "", ""},
		{"record: 'routes:rate'", "sum by (http_route) (rate(" + calls + `{http_route="/"}[5m]))`, "no label http_route", ""},
		{"record: 'spans:count'", "{ } | count_over_time() by (span.anything)", "", ""},
		{"record: 'latency:p99'", "histogram_quantile(0.99, max by (le) (rate(traces_spanmetrics_latency_bucket[5m])))", "", ""},
		{"alert: Fine", `calls:rate{window="5m"} > ignoring (window) calls:rate{window="1h"} unless on (service) ALERTS{severity="page"}`, "", ""},
		{"alert: FineToo", `spans:count{span_anything="x"} or traces_objective_burn_rate{window="1h"}`, "", ""},
		{"alert: OnBrokenRule", "routes:rate > 1", "the recording rule routes:rate never has a series: no series of", ""},
		{"alert: Collector", `rate(traces_span_metrics_calls_total{service_name="a"}[5m]) > 1`, "collector_names", ""},
		{"alert: Window", `calls:rate{window="6h"}`, "no recording rule of that name gives such a series", "no recording rule of that name"},
		{"alert: SummedAway", `calls:rate{span_name="x"}`, "their labels are service, window", "their labels are service, window"},
		{"alert: Windows", `calls:rate{window="5m"} > calls:rate{window="1h"}`, "never match", "never match"},
		{"alert: Milliseconds", "latency:p99 > 300", "never above 300", "never above 300"},
		{"alert: Typo", "calls:rat > 1", "no metric calls:rat", "no metric calls:rat"},
	}
	l, file := newLab(t), "groups:\n- name: g\n  rules:\n"
	for _, rule := range rules {
		file += fmt.Sprintf("  - {%s, expr: '%s'}\n", rule.head, rule.expr)
	}
	l.write("plain/a.yaml", file)
	l.write("configured/a.yaml", file)
	cfg := limits.DefaultConfig()
	cfg.File = filepath.Join(t.TempDir(), "limits.yaml")
	must(t, os.WriteFile(cfg.File, []byte("configured: {metrics: {attributes: [span.http.route], collector_names: true}}"), 0o600))
	source, err := limits.New(cfg, limits.Options{})
	must(t, err)
	o := Options{Querier: l.spans, PromQL: promeval.DefaultConfig(), Store: l.store, Limits: source, Multitenancy: true, MaxMetricsRange: 24 * time.Hour}
	report, err := l.cfg.CheckFiles(o)
	must(t, err)
	r, err := New(l.cfg, o)
	must(t, err)
	e := promeval.New(promeval.DefaultConfig(), promeval.Options{Source: l.spans, Limits: source, Extra: r.Series(l.spans)})

	for _, id := range []tenant.ID{"plain", "configured"} {
		var listed struct {
			Groups []struct{ Rules []struct{ Warnings []string } }
		}
		ask(tenant.NewContext(t.Context(), id), t, r, "/api/v1/rules", &listed)
		for i, rule := range rules {
			said := map[string][]string{"the API": listed.Groups[0].Rules[i].Warnings, "CheckFiles": nil}
			for _, line := range report {
				if strings.HasPrefix(line, "warning: ") && strings.Contains(line, fmt.Sprintf("%s/a.yaml:%d: ", id, 4+i)) {
					said["CheckFiles"] = append(said["CheckFiles"], line)
				}
			}
			if !strings.HasPrefix(rule.expr, "{") {
				res, err := e.Instant(t.Context(), id, rule.expr, time.Now())
				must(t, err)
				said["the query"] = res.Warnings
			}
			want := map[tenant.ID]string{"plain": rule.plain, "configured": rule.configured}[id]
			for who, got := range said {
				if len(got) != min(1, len(want)) || want != "" && !strings.Contains(got[0], want) {
					t.Errorf("%s of %s: %s says %q, want %q", rule.expr, id, who, got, want)
				}
			}
		}
	}

	l.write("configured/a.yaml", "groups: [{name: g, rules: [{alert: TooLong, expr: 'rate("+calls+"[3d]) > 1'}]}]")
	report, err = l.cfg.CheckFiles(o)
	if must(t, err); !strings.Contains(report[1], "every evaluation fails") || !strings.Contains(report[1], "querier.max_metrics_range") {
		t.Errorf("of a range beyond the limit CheckFiles says %q", report[1])
	}

	// A namespace-restricted user cannot tell from the warning whether a rule exists.
	var said []string
	for _, name := range []string{"routes:rate", "other:rate"} {
		res, err := e.Instant(redact.NewContext(t.Context(), redact.Parse("bank")), "plain", name, time.Now())
		must(t, err)
		said = append(said, strings.ReplaceAll(fmt.Sprint(res.Warnings), name, "NAME"))
	}
	if said[0] != said[1] {
		t.Errorf("the warnings differ: %q", said)
	}
}
