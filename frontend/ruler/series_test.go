package ruler

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"

	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

const recordingRules = `groups:
- name: a
  labels: {from: rule}
  rules:
  - record: failed:1m
    expr: sum by (service) (increase(traces_spanmetrics_calls_total{status_code="STATUS_CODE_ERROR"}[1m])) > 0
  - record: routes:1m
    expr: '{ status = error } | count_over_time() by (span.http.route) > 0'
  - record: failed:3m
    expr: sum_over_time(failed:1m[3m])
  - alert: Errors
    expr: failed:3m
    for: 2m
`

// TestRecordedSeries compares them with brute force, for a time before there was a rule.
func TestRecordedSeries(t *testing.T) {
	g := rand.New(rand.NewPCG(testseed.New(t), 0))
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.write("a.yaml", recordingRules)
		counts := map[int]int{-1: 1}
		for m := -60; m < 0; m++ {
			counts[m] += g.IntN(2) * g.IntN(5)
			l.calls(tenant.Single, m, m+1, counts[m], failed)
		}
		r, _ := l.start(nil)
		e := promeval.New(promeval.DefaultConfig(), promeval.Options{Source: l.spans, Extra: r.Series(l.spans)})
		for query, c := range map[string]struct {
			minutes int
			labels  string
		}{
			`failed:1m`:                          {1, `{__name__="failed:1m", from="rule", service="shop"}`},
			`routes:1m{span_http_route="/cart"}`: {1, `{__name__="routes:1m", from="rule", span_http_route="/cart"}`},
			`sum(failed:3m{from="rule"})`:        {3, `{}`},
			`sum(sum_over_time(routes:1m[10m]))`: {10, `{}`},
		} {
			var want []promql.FPoint
			from := l.began.Add(-65*time.Minute + 20*time.Second)
			for m := -65; m < 0; m++ {
				sum := 0
				for back := range c.minutes {
					sum += counts[m-1-back]
				}
				at := l.began.Add(time.Duration(m)*time.Minute + 20*time.Second)
				if sum > 0 {
					want = append(want, promql.FPoint{T: at.UnixMilli(), F: float64(sum)})
				}
				res, err := e.Instant(t.Context(), tenant.Single, query, at)
				must(t, err)
				if v := res.Value.(promql.Vector); len(v) != min(sum, 1) || sum > 0 && v[0].F != float64(sum) {
					t.Errorf("%s in minute %d: got %v, want %d", query, m, v, sum)
				}
			}
			res, err := e.Range(t.Context(), tenant.Single, query, from, l.began, time.Minute)
			must(t, err)
			if m := res.Value.(promql.Matrix); len(m) != 1 || m[0].Metric.String() != c.labels || !slices.Equal(m[0].Floats, want) {
				t.Errorf("%s: got %v, want %s %v", query, m, c.labels, want)
			}
		}

		names, _, err := e.LabelValues(t.Context(), tenant.Single, "__name__", promeval.Listing{})
		if must(t, err); !strings.HasPrefix(fmt.Sprint(names), "[ALERTS failed:1m failed:3m routes:1m traces_") {
			t.Errorf("names are %v", names)
		}
		routes, _, err := e.LabelValues(t.Context(), tenant.Single, "span_http_route", promeval.Listing{Match: [][]*labels.Matcher{{labels.MustNewMatcher(labels.MatchEqual, "__name__", "routes:1m")}}})
		if must(t, err); fmt.Sprint(routes) != "[/cart]" {
			t.Errorf("routes are %v", routes)
		}
		res, err := e.Instant(redact.NewContext(t.Context(), redact.Parse("bank")), tenant.Single, `{__name__=~"routes:1m|ALERTS"}`, time.Now())
		if must(t, err); len(res.Value.(promql.Vector)) > 0 {
			t.Errorf("a reader of some namespaces gets %v", res.Value)
		}
		l.spans.do(func() { l.spans.lacking = true })
		res, err = e.Instant(t.Context(), tenant.Single, "failed:3m", time.Now())
		if must(t, err); len(res.Warnings) != 1 || !strings.Contains(res.Warnings[0], "incomplete answer: block 7") {
			t.Errorf("warnings are %q", res.Warnings)
		}
		ctx, missing := withGaps(t.Context())
		res, err = e.Instant(ctx, tenant.Single, "failed:3m", time.Now())
		must(t, err)
		if len(res.Warnings) > 0 || !strings.Contains(missing.String(), "block 7") {
			t.Errorf("a rule gets the warnings %q and the gap %q, want only a gap", res.Warnings, missing.String())
		}
	})
}

func TestRecordedOnceAndAlertsAsSeries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.write("a.yaml", recordingRules)
		l.calls(tenant.Single, 0, 4, 2, failed)
		var r *Ruler
		for m := range 5 {
			var stop func()
			r, stop = l.start(nil)
			l.until(m)
			stop()
		}
		var got []string
		for _, s := range l.recorded {
			if rest, ok := strings.CutPrefix(s, `{__name__="failed:3m", from="rule", service="shop"} `); ok {
				got = append(got, rest)
			}
		}
		if want := "[1m0s 2 2m0s 4 3m0s 6 4m0s 6]"; fmt.Sprint(got) != want {
			t.Errorf("got %v, want %s", got, want)
		}
		for minute, want := range map[int]string{1: "", 2: "pending", 3: "pending", 4: "firing"} {
			v, err := r.own.instant(t.Context(), tenant.Single, `ALERTS{alertname="Errors"}`, l.began.Add(time.Duration(minute)*time.Minute))
			if must(t, err); len(v) != min(len(want), 1) || want != "" && v[0].Metric.Get("alertstate") != want {
				t.Errorf("in minute %d: got %v, want %q", minute, v, want)
			}
		}
	})
}
