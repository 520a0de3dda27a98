package promeval

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	promstorage "github.com/prometheus/prometheus/storage"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/promnames"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

const calls = promnames.MetricCalls

// spansAt returns so many spans of a service in each minute from noon on.
func spansAt(service string, byMinute ...int) (all []call) {
	for m, n := range byMinute {
		for range n {
			all = append(all, call{key: rollups.Key{Service: service}, start: noon.Add(time.Duration(m) * time.Minute), server: time.Millisecond})
		}
	}
	return all
}

// graph returns the values of a query's series as text; times are seconds after noon.
func graph(t *testing.T, e *Engine, query string, from, to, step int) string {
	t.Helper()
	second := func(n int) time.Duration { return time.Duration(n) * time.Second }
	res, err := e.Range(t.Context(), tenant.Single, query, noon.Add(second(from)), noon.Add(second(to)), second(step))
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	var lines []string
	for _, s := range res.Value.(promql.Matrix) {
		line := s.Metric.String()
		for _, p := range s.Floats {
			line += fmt.Sprintf(" %.6g", p.F)
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "\n")
}

// TestTimes has what docs/prometheus.md says of times and ranges that are not whole minutes.
func TestTimes(t *testing.T) {
	// 60 spans a minute, but for a pause; of the last minute a third is over.
	src := &source{calls: spansAt("a", 60, 120, 0, 60, 60, 20)}
	e := New(DefaultConfig(), Options{Source: src, Now: func() time.Time { return noon.Add(320 * time.Second) }})
	for _, c := range []struct {
		query          string
		from, to, step int
		want           string
	}{
		{"sum(increase(%s[1m]))", 0, 240, 60, "{} 60 120 0 60"},
		{"sum(increase(%s[1m]))", 45, 135, 15, "{} 60 60 120 120 120 120 0"},
		{"sum(increase(%s[15s]))", 15, 120, 15, "{} 15 15 15 15 30 30 30 30"},
		{"sum(rate(%s[135s]))", 120, 240, 120, "{} 1.5 0.5"},
		{"sum(rate(%s[90s]))", 120, 120, 1, "{} 2"},
		{"sum(rate(%s[91s]))", 120, 120, 1, "{} 1.5"},
		{"sum(irate(%s[1h]))", 120, 120, 1, "{} 2"},
		{"sum(rate(%s[1m]))", 285, 315, 15, "{} 1 1 1"}, // no dip
		{"sum(rate(%s[2m]))", 320, 320, 1, "{} 1"},
		{"sum(increase(%s[1h]))", 320, 320, 1, "{} 320"},
		{"sum(increase(%s[1m]))", 300, 600, 60, "{} 60 20"}, // whole minutes are exact, and the future has no zeros
		{"sum(%s)", -60, 360, 60, "{} 0 60 180 180 240 300 320"},
		{"sum(%s)", 320, 320, 1, "{} 320"},
		{"sum(count_over_time(%s[1h]))", 320, 320, 1, "{} 6"},
		{"sum(avg_over_time(increase(%s[1m])[4m:]))", 240, 240, 1, "{} 60"},
		{"group(%s)", 0, 4800, 1200, "{} 1 1 1 1"}, // from the first span to an hour after the last
		{"absent(rate(%s[1m]))", 180, 180, 1, "{} 1"},
		{`absent(%s{service="b"})`, 180, 180, 1, `{service="b"} 1`},
		{"timestamp(sum(rate(%s[1m] offset 1m))) - time()", 130, 130, 1, "{} 0"},
		{"sum(increase(%s[100y]))", 60, 120, 60, "{} 60 180"},
		{"sum(increase(%s[1m] @ 9e15))", 60, 120, 60, ""},
		{"sum(increase(%s[1m] offset 100y))", 60, 120, 60, ""},
	} {
		if got := graph(t, e, fmt.Sprintf(c.query, calls), c.from, c.to, c.step); got != c.want {
			t.Errorf("%s from %d to %d every %d: %s, want %s", c.query, c.from, c.to, c.step, got, c.want)
		}
	}
}

// TestAsksForLittle holds the requests of usual queries.
func TestAsksForLittle(t *testing.T) {
	const day = 24 * 3600
	m, route := rollups.Of(noon), []storage.Field{{Of: storage.OfSpan, Key: "http.route"}}
	for _, c := range []struct {
		query    string
		to, step int
		want     []rollups.Request
	}{
		{"sum(increase(%s[14d]))", 0, 1, []rollups.Request{{From: m - 14*1440, To: m, Step: 14 * 1440}, {From: m - 14*1440 - 60, To: m - 14*1440, Step: 60}}},
		{`sum by (service) (rate(%[1]s{status_code="STATUS_CODE_ERROR"}[1215s])) / sum by (service) (rate(%[1]s[1215s]))`, 14 * day, 1200,
			[]rollups.Request{{From: m - 20, To: m + 14*1440, Step: 20, By: rollups.ByService | rollups.ByStatus}, {From: m - 80, To: m - 20, Step: 20, By: rollups.ByService | rollups.ByStatus}}},
		{`histogram_quantile(.9, sum by (le) (rate(traces_spanmetrics_latency_bucket{service=~"b|a"}[5m])))%.0s`, day / 4, 3600,
			[]rollups.Request{{From: m - 5, To: m + 360, Step: 5, By: rollups.ByService, Services: []string{"a", "b"}, Durations: true, Percentiles: true}, {From: m - 65, To: m - 5, Step: 60, By: rollups.ByService, Services: []string{"a", "b"}}}},
		{`absent(histogram_avg(sum(rate(traces_spanmetrics_latency[1m]))))%.0s`, 0, 1, []rollups.Request{{From: m - 1, To: m, Step: 1, Durations: true}}},
		{`absent(sum(rate(traces_spanmetrics_latency_bucket{le="1.073741824"}[1m])))%.0s`, 0, 1, []rollups.Request{{From: m - 1, To: m, Step: 1, Durations: true}}},
		{`absent(sum(60 * sum by (span_name, service) (rate(%s[1m]))))`, 0, 1, []rollups.Request{{From: m - 1, To: m, Step: 1}}},
		{`absent(topk by (operation) (1, rate(%s[1m])))`, 0, 1, []rollups.Request{{From: m - 1, To: m, Step: 1, By: rollups.ByService | rollups.ByKind | rollups.ByStatus | rollups.ByOperation, Attributes: []storage.Field{{Of: storage.OfResource, Key: "zone"}, route[0]}}}},
		{`sum by (http_route) (rate(%s[1m]))`, 0, 1, []rollups.Request{{From: m - 1, To: m, Step: 1, Attributes: route}, {From: m - 61, To: m - 1, Step: 60, Attributes: route}}},
		{`absent(sum(rate(%s[1m])))`, 0, 1, []rollups.Request{{From: m - 1, To: m, Step: 1}}},
		{`group by (client) (traces_service_graph_request_server_seconds_bucket)%.0s`, 0, 1, []rollups.Request{{Subject: rollups.Edges, From: m - 61, To: m + 1, Step: 62, By: rollups.ByClient}}},
		{"sum(traces_service_graph_request_total)%.0s", 0, 1, []rollups.Request{{Subject: rollups.Edges, From: m - 61, To: m + 1, Step: 62, By: rollups.ByClient | rollups.ByServer | rollups.ByConnection}}},
		{"sum(increase(%s[30d]))", 600, 60, []rollups.Request{{From: m - 43200, To: m - 43190, Step: 1}, {From: m - 43190, To: m, Step: 43190}, {From: m, To: m + 10, Step: 1}, {From: m - 43260, To: m - 43200, Step: 1}}},
		{`%s{job="x"} or up`, 0, 1, nil},
	} {
		for i := range c.want {
			c.want[i].Weighted = !strings.HasPrefix(c.query, "group") // which needs no counts
		}
		src := &source{}
		e := New(DefaultConfig(), Options{Source: src, Limits: withLimits(t, func(c *limits.Config) { c.Metrics.Attributes = []string{"resource.zone", "span.http.route"} })})
		if graph(t, e, fmt.Sprintf(c.query, calls), 0, c.to, c.step); !reflect.DeepEqual(src.asked, c.want) {
			t.Errorf("%s asks for\n%+v, want\n%+v", c.query, src.asked, c.want)
		}
	}
}

// TestManyRequests has windows that one request cannot cover.
func TestManyRequests(t *testing.T) {
	r, byMinute := rand.New(rand.NewPCG(1, 2)), make([]int, 7000)
	for i := range byMinute {
		byMinute[i] = r.IntN(3)
	}
	src := &source{calls: spansAt("a", byMinute...)}
	for _, over := range []int{3, 200, 3000} {
		want := "{}"
		for at := 4838; at <= 400_000; at += 4838 {
			end, n := (at+59)/60, 0
			for _, more := range byMinute[max(0, end-over):end] {
				n += more
			}
			want += fmt.Sprint(" ", n)
		}
		src.asked = nil
		if got := graph(t, New(DefaultConfig(), Options{Source: src}), fmt.Sprintf("sum(increase(%s[%dm]))", calls, over), 0, 400_000, 4838); got != want || len(src.asked) < 3 || len(src.asked) > 8 {
			t.Errorf("over %dm, in %d requests:\n%s, want\n%s", over, len(src.asked), got, want)
		}
	}
}

func TestRefusals(t *testing.T) {
	src := &source{calls: randomCalls(rand.New(rand.NewPCG(1, 2)), 400)}
	e := New(Config{MaxSeries: 100, MaxSamples: 2000}, Options{Source: src, Limits: withLimits(t, func(c *limits.Config) { c.Query.MaxRange = 2 * time.Hour })})
	for query, want := range map[string]string{
		"sum(":                             "400 parameter query: 1:5: parse error",
		"rate(" + calls + "[121m])":        "400 the query covers 2h1m0s",
		"max_over_time(" + calls + "[3h])": "400 the query covers",
		"max_over_time(rate(" + calls + "[1m])[3h:])":          "400 the query covers",
		"rate(traces_spanmetrics_latency_bucket[1h])":          "422 the query selects more than 100 series",
		"max_over_time(rate(" + calls + "[1m])[1h:1s])":        "422 the query would hold more than 2000 samples",
		"max_over_time(vector(1)[1h:1s])":                      "422 the query would hold more than 2000 samples",
		"max_over_time(vector(1)[100y:1ms])":                   "422 a part of the query has more than",
		`rate({__name__=~"traces_service_graph.*_total"}[1h])`: "422 vector cannot contain metrics with the same labelset",
		calls + " / on (service) " + calls:                     "422 found duplicate series",
	} {
		_, err := e.Instant(t.Context(), tenant.Single, query, noon.Add(time.Hour))
		var own *Error
		if !errors.As(err, &own) || !strings.HasPrefix(fmt.Sprint(own.Status, " ", err), want) || errors.Is(err, ErrRange) != strings.Contains(want, "query covers") {
			t.Errorf("%s: %v, want %s", query, err, want)
		}
	}
	if _, err := e.Range(t.Context(), tenant.Single, `count_values("v", vector(time()))`, noon, noon.Add(time.Hour), time.Minute); err == nil {
		t.Error("count_values may make a series of each sample")
	}
	byRoute := New(DefaultConfig(), Options{Source: src, MaxMetricsRange: time.Hour, Limits: withLimits(t, func(c *limits.Config) { c.Metrics.Attributes = []string{"span.http.route"} })})
	if _, err := byRoute.Instant(t.Context(), tenant.Single, "rate("+calls+"[61m])", noon); err == nil || !strings.Contains(err.Error(), "querier.max_metrics_range") {
		t.Errorf("spans of more than an hour: %v", err)
	}
	graph(t, byRoute, "sum(rate("+calls+"[1d])) or "+calls, 0, 600, 60)
	graph(t, e, "sum(rate("+calls+"[5m]))", 0, 7200, 60) // all that may be asked for

	ctx, leave := memory.New(40<<20, "budget", nil, nil).Account(t.Context())
	defer leave()
	var full *memory.FullError
	if _, err := New(DefaultConfig(), Options{Source: src}).Range(ctx, tenant.Single, "rate(traces_spanmetrics_latency_bucket[1h])", noon, noon.Add(time.Hour), time.Second); !errors.As(err, &full) {
		t.Errorf("without memory: %v", err)
	}
	src.err = errors.New("away")
	if _, err := e.Instant(t.Context(), tenant.Single, calls, noon); !errors.Is(err, src.err) {
		t.Errorf("without a source: %v", err)
	}
}

func TestNotes(t *testing.T) {
	src := &source{complete: storage.Completeness{Gets: 2, Failed: []storage.FailedSource{{Name: "block 7", Reason: "gone"}}}}
	e := New(DefaultConfig(), Options{Source: src, Limits: withLimits(t, func(c *limits.Config) { c.Query.MaxRange = time.Hour })})
	res, err := e.Instant(t.Context(), tenant.Single, `increase(`+calls+`[100s]) or `+calls+` or traces_spanmetrics_latency_bucket{le="half"}`, noon)
	if err != nil {
		t.Fatal(err)
	}
	if c := res.Completeness; c.Gets != 2*3 || len(c.Failed) != 1 {
		t.Errorf("the answer rests on %+v", c)
	}
	for _, want := range []string{"increase over 1m40s is that over 2m", "no bucket has that le: there are 0.000262144, "} {
		if said := fmt.Sprint(res.Warnings, res.Infos); !strings.Contains(said, want) {
			t.Errorf("%s lacks %q", said, want)
		}
	}
}

func TestExtra(t *testing.T) {
	recorded := promql.Series{Metric: labels.FromStrings("__name__", "own_total", "service", "b")}
	for m := -5; m <= 5; m++ {
		recorded.Floats = append(recorded.Floats, promql.FPoint{T: noon.Add(time.Duration(m) * time.Minute).UnixMilli(), F: float64(600 + 60*m)})
	}
	asked := 0
	e := New(DefaultConfig(), Options{Source: &source{calls: spansAt("a", 60, 180)}, Extra: func(context.Context, tenant.ID) promstorage.Queryable {
		asked++
		return stored{recorded}
	}})
	if graph(t, e, calls+" + rate("+calls+"[1m])", 120, 120, 1); asked > 0 {
		t.Error("extra series are asked for without a need")
	}
	for query, want := range map[string]string{
		"own_total + on () " + calls:                          "{} 960",
		`sum by (__name__) ({__name__=~".*_total"})`:          `{__name__="own_total"} 720` + "\n" + `{__name__="` + calls + `"} 240`,
		`sum by (service) (rate({__name__=~".*_total"}[2m]))`: `{service="a"} 2` + "\n" + `{service="b"} 1`,
	} {
		if got := graph(t, e, query, 120, 120, 1); got != want {
			t.Errorf("%s: %s, want %s", query, got, want)
		}
	}
	l := Listing{Match: [][]*labels.Matcher{{labels.MustNewMatcher(labels.MatchRegexp, "__name__", ".*_total")}}}
	if list, _, err := e.Series(t.Context(), tenant.Single, l); err != nil || len(list) != 2 {
		t.Errorf("series: %v, %v", list, err)
	}
	limited := redact.NewContext(t.Context(), redact.Parse("bank"))
	res, err := e.Instant(limited, tenant.Single, "own_total", noon)
	if list, _, _ := e.Series(limited, tenant.Single, l); err != nil || len(res.Value.(promql.Vector)) > 0 || len(list) != 1 {
		t.Errorf("a reader of one namespace gets %v and %v, %v", res, list, err)
	}
}

// TestListings holds series, names and values against the counters of the calls in a time.
func TestListings(t *testing.T) {
	src := &source{calls: randomCalls(rand.New(rand.NewPCG(1, 2)), 300)}
	e := New(DefaultConfig(), Options{Source: src, Limits: withLimits(t, func(c *limits.Config) { c.Metrics.Attributes = []string{"span.http.route"} })})
	within := slices.DeleteFunc(slices.Clone(src.calls), func(c call) bool { return c.start.Minute() < 10 || c.start.Minute() > 14 })
	for _, selectors := range [][]string{nil, {calls}, {`{service="a"}`, `{client="a", le="+Inf"}`}, {`{http_route="/x"}`}, {"up"}} {
		match, err := Parser.ParseMetricSelectors(selectors)
		if err != nil {
			t.Fatal(err)
		}
		var want []labels.Labels
		byLabel := map[string][]string{}
		for _, s := range scrape(within, true) {
			if selectors == nil || slices.ContainsFunc(match, func(all []*labels.Matcher) bool {
				return !slices.ContainsFunc(all, func(m *labels.Matcher) bool { return !m.Matches(s.Metric.Get(m.Name)) })
			}) {
				want = append(want, s.Metric)
				subject := map[bool]rollups.Subject{false: rollups.Operations, true: rollups.Edges}[s.Metric.Has("client")]
				for _, l := range promnames.OptionalLabels(subject) {
					byLabel[l.Name] = nil
				}
				s.Metric.Range(func(l labels.Label) { byLabel[l.Name] = append(byLabel[l.Name], l.Value) })
			}
		}
		slices.SortFunc(want, labels.Compare)
		l := Listing{match, noon.Add(10*time.Minute + time.Second), noon.Add(14 * time.Minute)}
		if got, _, err := e.Series(t.Context(), tenant.Single, l); err != nil || !slices.EqualFunc(got, want, labels.Equal) {
			t.Errorf("%v: %d series, want %d: %v", selectors, len(got), len(want), err)
		}
		if got, _, err := e.LabelNames(t.Context(), tenant.Single, l); err != nil || !slices.Equal(got, slices.Sorted(maps.Keys(byLabel))) {
			t.Errorf("%v: names %v, %v", selectors, got, err)
		}
		for _, name := range []string{"__name__", "le", "service", "span_name", "http_route", "connection_type", "other"} {
			slices.Sort(byLabel[name])
			if got, _, err := e.LabelValues(t.Context(), tenant.Single, name, l); err != nil || !slices.Equal(got, slices.Compact(byLabel[name])) {
				t.Errorf("%v: values of %s: %v, %v", selectors, name, got, err)
			}
		}
	}
}
