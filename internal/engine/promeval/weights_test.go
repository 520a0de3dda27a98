package promeval

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	promstorage "github.com/prometheus/prometheus/storage"

	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

func TestAnswersSayHowSampledSpansCount(t *testing.T) {
	src := &source{calls: append(spansAt("sampled", 1, 0, 0), spansAt("whole", 1)...)}
	src.calls[0].weight = 4
	for _, weighted := range []bool{false, true} {
		e := engineOf(t, src, limits.Metrics{Weighted: weighted})
		for query, counts := range map[string]bool{
			`sum(CALLS)`: true, `sum(increase(CALLS[3m]))`: true, `histogram_quantile(.5, rate(BUCKET[3m]))`: true,
			`increase(CALLS{service!="sampled"}[3m])`: false, `increase(CALLS[1m])`: false, `count(CALLS)`: false,
		} {
			res := instant(t, e, query, noon.Add(3*time.Minute))
			if len(res.Warnings) > 0 || slices.Contains(res.Infos, EstimatesInfo) != (counts && weighted) || !res.Completeness.Complete() {
				t.Errorf("%s, weighted: %v: %+v", query, weighted, res.Notes)
			}
		}
		if got, want := graph(t, e, "sum("+calls+")", 60, 60, 1), map[bool]string{false: "{} 2", true: "{} 5"}[weighted]; got != want {
			t.Errorf("weighted: %v: %s, want %s", weighted, got, want)
		}
	}
	if slices.ContainsFunc(src.asked, func(r rollups.Request) bool { return r.HTTPErrors }) {
		t.Error("errors must keep their meaning")
	}
}

// evaluatedRule evaluates a query when its series are selected, as a recording rule does.
type evaluatedRule struct {
	promstorage.Querier
	engine *Engine
}

func (r evaluatedRule) Select(ctx context.Context, _ bool, _ *promstorage.SelectHints, _ ...*labels.Matcher) promstorage.SeriesSet {
	if _, err := r.engine.Instant(ctx, tenant.Single, calls, noon.Add(time.Minute)); err != nil {
		return promstorage.ErrSeriesSet(err)
	}
	return promstorage.EmptySeriesSet()
}

func TestCaveatsOfRulesReachTheQuery(t *testing.T) {
	src := &source{calls: spansAt("a", 1)}
	src.calls[0].weight = 4
	rule := evaluatedRule{promstorage.NoopQuerier(), New(DefaultConfig(), Options{Source: src, SkipCheck: true, Limits: withLimits(t, func(*limits.Config) {})})}
	e := New(DefaultConfig(), Options{Source: src, Extra: func(context.Context, tenant.ID) promstorage.Queryable {
		return promstorage.QueryableFunc(func(int64, int64) (promstorage.Querier, error) { return rule, nil })
	}})
	if res := instant(t, e, "a:b + a:b", noon); !slices.Equal(res.Infos, []string{EstimatesInfo}) {
		t.Errorf("%q", res.Infos)
	}
}

// TestHugeWeightLeavesNoTrace has the largest weight that a sampler can state.
func TestHugeWeightLeavesNoTrace(t *testing.T) {
	src := &source{calls: spansAt("a", 1, 1, 3, 2, 1)}
	src.calls[0].weight = 1 << 56
	e := engineOf(t, src, limits.Metrics{Weighted: true})
	for _, query := range []string{`sum(increase(CALLS[2m]))`, `histogram_count(sum(increase(NATIVE[2m])))`} {
		if got := graph(t, e, shorthands.Replace(query), 120, 300, 60); got != "{} 7.20576e+16 4 5 3" {
			t.Errorf("%s: %s", query, got)
		}
	}
}

// TestRestrictedUsersGetWeightedCounters needs a scan of the whole retention, which a querier refuses in one request.
func TestRestrictedUsersGetWeightedCounters(t *testing.T) {
	src := &source{calls: shapedCalls(rand.New(rand.NewPCG(1, 2)), 100)}
	e := New(DefaultConfig(), Options{Source: src, MaxMetricsRange: 2 * time.Hour, Limits: withLimits(t, func(c *limits.Config) { c.Metrics.Weighted = true })})
	ctx, end := redact.NewContext(t.Context(), redact.Parse("bank")), noon.Add(5*time.Hour)
	res, err := e.Instant(ctx, tenant.Single, "sum("+calls+`{service="steady"})`, end)
	if err != nil || !near(res.Value.(promql.Vector)[0].F, windowOf(src.calls, "steady", end, 5*time.Hour, true).count(), 1e-9) {
		t.Fatal(res, err)
	}
	res, err = e.Instant(ctx, tenant.Single, "sum(increase("+calls+`{service="steady"}[3h]))`, end)
	if err != nil || !near(res.Value.(promql.Vector)[0].F, windowOf(src.calls, "steady", end, 3*time.Hour, true).count(), 1e-9) {
		t.Fatal(res, err)
	}
	if i := slices.IndexFunc(src.asked, func(r rollups.Request) bool { return r.Weighted && r.To-r.From > 120 }); i >= 0 {
		t.Errorf("it asks for %+v", src.asked[i])
	}
	if _, err := e.Instant(ctx, tenant.Single, "sum by (operation) (rate("+calls+"[3h]))", end); err == nil || !strings.Contains(err.Error(), "namespace-restricted") {
		t.Error(err)
	}
}
