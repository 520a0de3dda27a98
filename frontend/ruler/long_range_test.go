package ruler

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// TestTraceQLRulesScanADay has a querier without a limit of its own, as by default.
func TestTraceQLRulesScanADay(t *testing.T) {
	const day, scan, rolledUp = 24 * time.Hour, `{ span.x = "y" } | count_over_time() > 0`, `{ status = error } | count_over_time() > 0`
	for _, c := range []struct {
		expr        string
		length, own time.Duration
		refused     bool
	}{
		{scan, 14 * day, 0, true},
		{scan, day, 0, false},
		{rolledUp, 14 * day, 0, false},
		{scan, 14 * day, 30 * day, false},
	} {
		l, cfg := newLab(t), limits.DefaultConfig()
		cfg.Query.MaxMetricsRange = c.own
		source, err := limits.New(cfg, limits.Options{})
		must(t, err)
		r, err := New(l.cfg, Options{Querier: l.spans, PromQL: promeval.DefaultConfig(), Store: l.store, Limits: source, MaxMetricsRange: day})
		must(t, err)
		query, err := traceql.Parse(c.expr)
		must(t, err)
		rule, now := &rulefile.Rule{Expr: c.expr, TraceQL: query, Range: c.length, Group: &rulefile.Group{Interval: time.Hour}}, time.Now().Truncate(time.Hour)
		_, once := r.own.at(t.Context(), tenant.Single, rule, now)
		_, chart := r.own.traceQLRange(t.Context(), tenant.Single, rule, now.Add(-c.length), now)
		for _, err := range []error{once, chart} {
			if (err != nil) != c.refused || c.refused && (l.spans.traceQLs > 0 || !strings.Contains(fmt.Sprint(err), "querier.max_metrics_range")) {
				t.Errorf("%+v: %v after %d queries", c, err, l.spans.traceQLs)
			}
		}
	}
}
