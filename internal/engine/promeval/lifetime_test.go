package promeval

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"

	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// TestLifetime checks when a series begins and ends. Its spans are in the minutes 10 and 11.
func TestLifetime(t *testing.T) {
	e := New(DefaultConfig(), Options{Source: &source{calls: spansAt("a", append(make([]int, 10), 60, 60)...)}})
	for query, want := range map[string]string{
		"rate(%s[5m])":                  "11-76",
		"sum(increase(%s[5m])) == 0":    "17-76",
		"irate(%s[5m]) == 0":            "13-76",
		"rate(%s[5m] offset 10m)":       "21-86",
		"%s":                            "10-72",
		"sum(%s) == 120":                "12-72",
		"count(%s)":                     "10-72",
		"count_over_time(%s[10m]) == 1": "10-10 81-81",
		"sum(rate(%[1]s[5m])) < 0.5 * sum(rate(%[1]s[5m] offset 5m))":                           "17-21",
		"histogram_quantile(.5, sum by (le) (rate(traces_spanmetrics_latency_bucket[5m])))%.0s": "11-76",

		"absent(%s)":           "0-9 73-100",
		"absent(rate(%s[5m]))": "0-10 17-100",
		"absent(sum by (service) (rate(%s[5m])) * 2)":       "0-10 17-100",
		"absent_over_time(increase(%s[1m])[5m:])":           "0-10 17-100",
		"absent(rate(%[1]s[5m])) and on () rate(%[1]s[5m])": "17-76",
	} {
		query = fmt.Sprintf(query, calls)
		res, err := e.Range(t.Context(), tenant.Single, query, noon, noon.Add(100*time.Minute), time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		var exists [102]bool
		for _, p := range res.Value.(promql.Matrix)[0].Floats {
			exists[time.UnixMilli(p.T).Sub(noon)/time.Minute] = true
		}
		got := ""
		for m := range 101 {
			if exists[m] && (m == 0 || !exists[m-1]) {
				got += fmt.Sprint(" ", m, "-")
			}
			if exists[m] && !exists[m+1] {
				got += fmt.Sprint(m)
			}
		}
		if got != " "+want {
			t.Errorf("%s exists in the minutes%s, want %s", query, got, want)
		}
	}
}

// scanLimit refuses to read more spans at once than a querier does.
type scanLimit struct {
	*source
	most time.Duration
}

func (s scanLimit) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	if len(r.Attributes) > 0 && r.To.Time().Sub(r.From.Time()) > s.most {
		return nil, fmt.Errorf("too long: %+v", r)
	}
	return s.source.Rollups(ctx, id, r)
}

func withRoutes(c *limits.Config) { c.Metrics.Attributes = []string{"span.http.route"} }

// TestValuesDoNotDependOnTheRange compares range queries of any start and step with instant queries, also within
// minutes and around the current one.
func TestValuesDoNotDependOnTheRange(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.New(t), 0))
	src := &source{calls: randomCalls(r, 150)}
	for i := range src.calls { // pauses of more than an hour
		src.calls[i].start = noon.Add(src.calls[i].start.Sub(noon) * 6)
	}
	now := noon.Add(5*time.Hour + 20*time.Second)
	src.calls = slices.DeleteFunc(src.calls, func(c call) bool { return c.start.After(now) })
	compared := 0
	for _, change := range []func(*limits.Config){func(*limits.Config) {}, withRoutes, func(c *limits.Config) { c.Query.MaxRange = 4 * time.Hour }} {
		e := New(DefaultConfig(), Options{Source: scanLimit{src, 4 * time.Hour}, MaxMetricsRange: 4 * time.Hour, Limits: withLimits(t, change), Now: func() time.Time { return now }})
		for range 150 {
			query, _ := randomQuery(r)
			if strings.Contains(query, "start()") || strings.Contains(query, "end()") {
				continue
			}
			query = fmt.Sprintf(pick(r, "%s", "%s", "%s", "absent(%s)"), query)
			step := pick(r, 17*time.Second, time.Minute, 7*time.Minute, 35*time.Minute)
			start := pick(r, now.Add(-2*step), noon.Add(time.Duration(r.IntN(18000))*time.Second))
			res, err := e.Range(t.Context(), tenant.Single, query, start, start.Add(4*step), step)
			if err != nil {
				t.Fatal(query, err)
			}
			ranged := values(res.Value)
			for i := range 5 {
				at := start.Add(time.Duration(i) * step)
				res, err := e.Instant(t.Context(), tenant.Single, query, at)
				if err != nil {
					t.Fatal(query, err)
				}
				for set, v := range values(res.Value) {
					key := fmt.Sprint(set, " ", at.Sub(noon))
					if w, ok := ranged[key]; !ok || math.IsNaN(v) != math.IsNaN(w) || math.Abs(v-w) > 1e-9*max(1, v) {
						t.Fatalf("%s: %s is %v, but in a range from %s every %s %v (present: %v)", query, key, v, start.Sub(noon), step, w, ok)
					}
					delete(ranged, key)
					compared++
				}
			}
			if len(ranged) > 0 {
				t.Fatalf("%s: only a range from %s every %s has %v", query, start.Sub(noon), step, ranged)
			}
		}
	}
	if compared < 2000 {
		t.Errorf("only %d values were compared", compared)
	}
}

// TestAttributesWithoutALimit asks a Source that has no limit, and one that has that of 0.6.0.
func TestAttributesWithoutALimit(t *testing.T) {
	const day = 24 * time.Hour
	src := &source{}
	for _, ago := range []time.Duration{30 * day, 6 * day, 12 * time.Hour} {
		src.calls = append(src.calls, call{key: rollups.Key{Service: "a"}, route: "/", start: noon.Add(-ago)})
	}
	o := Options{Source: src, Limits: withLimits(t, withRoutes), Now: func() time.Time { return noon }}
	const week = "sum by (http_route) (increase(" + calls + "[7d]))"
	if got := graph(t, New(DefaultConfig(), o), week, 0, 0, 1); got != `{http_route="/"} 2` || len(src.asked) > 2 {
		t.Errorf("a week has %s in %d requests", got, len(src.asked))
	}
	o.Source = scanLimit{src, day}
	for query, want := range map[string]string{"sum by (http_route) (increase(" + calls + "[1d]))": `{http_route="/"} 1`, "count(count_over_time(" + calls + `{http_route="/"}[7d]))`: "{} 1"} {
		if got := graph(t, New(DefaultConfig(), o), query, 0, 0, 1); got != want {
			t.Errorf("%s: %s, want %s", query, got, want)
		}
	}
}

// TestAttributesOverTheWholeRetention has listings and counters that need far more spans than one request may read.
func TestAttributesOverTheWholeRetention(t *testing.T) {
	const day = 24 * time.Hour
	src := &source{}
	for route, ago := range map[string][]time.Duration{"/old": {400 * day}, "/week": {6 * day}, "/now": {30 * day, 12 * time.Hour, time.Minute}} {
		for _, d := range ago {
			src.calls = append(src.calls, call{key: rollups.Key{Service: "a"}, route: route, start: noon.Add(-d)})
		}
	}
	e := New(DefaultConfig(), Options{Source: scanLimit{src, day}, MaxMetricsRange: day, Limits: withLimits(t, withRoutes), Now: func() time.Time { return noon }})
	match := [][]*labels.Matcher{{labels.MustNewMatcher(labels.MatchEqual, nameLabel, calls)}}
	for start, want := range map[time.Time][]string{{}: {"/now", "/old", "/week"}, noon.Add(-6 * day): {"/now", "/week"}, noon.Add(-6*day + time.Minute): {"/now"}} {
		src.asked = nil
		l := Listing{Match: match, Start: start}
		if got, _, err := e.LabelValues(t.Context(), tenant.Single, "http_route", l); err != nil || !slices.Equal(got, want) || len(src.asked) > 6 {
			t.Errorf("from %s: routes %v in %d requests, want %v: %v", start, got, len(src.asked), want, err)
		}
		if got, _, err := e.Series(t.Context(), tenant.Single, l); err != nil || len(got) != len(want) {
			t.Errorf("from %s: series %v: %v", start, got, err)
		}
		l.Match = [][]*labels.Matcher{{labels.MustNewMatcher(labels.MatchEqual, "http_route", want[len(want)-1])}}
		if got, _, err := e.LabelNames(t.Context(), tenant.Single, l); err != nil || !slices.Contains(got, "http_route") {
			t.Errorf("from %s: names %v: %v", start, got, err)
		}
	}
	if got, want := graph(t, e, "group by (http_route) (count_over_time("+calls+"[7d]))", 0, 0, 1), `{http_route="/now"} 1`+"\n"+`{http_route="/week"} 1`; got != want {
		t.Errorf("a variable gets %s, want %s", got, want)
	}
	if got, want := graph(t, e, "sum by (http_route) ("+calls+")", 0, 0, 1), `{http_route="/now"} 3`; got != want {
		t.Errorf("counters are %s, want %s", got, want)
	}
}
