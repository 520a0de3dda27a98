package promeval

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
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
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// shapedCalls returns spans and edges in the five hours from noon on, of services with steady, bimodal and
// heavy-tailed durations. Each is the server of its edge.
func shapedCalls(r *rand.Rand, n int) (all []call) {
	seconds := map[string]func() float64{
		"steady":  func() float64 { return 0.152 * math.Exp(r.NormFloat64()/50) },
		"bimodal": func() float64 { return pick(r, 0, 0.003, 0.003, 0.5, 0.512, 2) * pick(r, 1, 1+r.Float64()/10) },
		"heavy":   func() float64 { return 1e-4 / math.Pow(r.Float64()+1e-4, 2) },
	}
	for range n {
		service := pick(r, "steady", "bimodal", "heavy")
		c := call{start: noon.Add(time.Duration(r.IntN(5*3600)) * time.Second), server: time.Duration(math.Round(seconds[service]() * 1e9)), weight: pick(r, 0, 0, 4, 4.0/3, 100)}
		c.key, c.client = rollups.Key{Service: service, Name: "get", Status: pick[int32](r, 0, 2)}, -1
		edge := c
		edge.subject, edge.key = rollups.Edges, rollups.Key{Client: rollups.Node{Name: "web"}, Server: rollups.Node{Name: service}}
		edge.client = c.server + c.server/3
		all = append(all, c, edge)
	}
	return all
}

// window is the calls that one value is computed from, sorted by duration. Their weights are at least 1.
type window []call

func windowOf(all []call, service string, end time.Time, length time.Duration, weighted bool) (w window) {
	for _, c := range all {
		if c.key.Service == service && c.start.Before(end) && !c.start.Before(end.Add(-length)) {
			if c.weight = max(1, c.weight); !weighted {
				c.weight = 1
			}
			w = append(w, c)
		}
	}
	slices.SortFunc(w, func(a, b call) int { return cmp.Compare(a.server, b.server) })
	return w
}

func (w window) upTo(d time.Duration) (n float64) {
	for _, c := range w {
		if c.server <= d {
			n += c.weight
		}
	}
	return n
}

func (w window) count() float64 { return w.upTo(math.MaxInt64) }

func (w window) sum() (seconds float64) {
	for _, c := range w {
		seconds += c.weight * c.server.Seconds()
	}
	return seconds
}

// fractional counts the calls whose weight is not a whole number.
func (w window) fractional() (n float64) {
	for _, c := range w {
		if c.weight != math.Trunc(c.weight) {
			n++
		}
	}
	return n
}

func (w window) quantile(q float64) float64 {
	left := q * w.count() * (1 - 1e-12)
	for _, c := range w {
		if left -= c.weight; left <= 0 {
			return c.server.Seconds()
		}
	}
	return math.NaN()
}

func near(got, want, tolerance float64) bool {
	return math.IsNaN(got) == math.IsNaN(want) && !(math.Abs(got-want) > tolerance*math.Abs(want))
}

func engineOf(t *testing.T, src rollups.Source, m limits.Metrics) *Engine {
	return New(DefaultConfig(), Options{Source: src, Limits: withLimits(t, func(c *limits.Config) {
		c.Metrics.Weighted, c.Metrics.CollectorNames, c.Metrics.Attributes = m.Weighted, m.CollectorNames, m.Attributes
	})})
}

// expectation gives the value for a window of some seconds, and how far from it an answer may be.
type expectation func(w window, seconds float64) (want, margin float64)

// relative expects a value with a relative tolerance.
func relative(tolerance float64, value func(w window, seconds float64) float64) expectation {
	return func(w window, seconds float64) (want, margin float64) {
		want = value(w, seconds)
		return want, tolerance * math.Abs(want)
	}
}

// compareWindows runs a query with one series per service, for random ranges and steps, with and without
// weights. RANGE in the query stands for the range and the offset.
func compareWindows(t *testing.T, r *rand.Rand, src *source, query string, expect expectation) {
	t.Helper()
	for _, weighted := range []bool{false, true} {
		length, offset := time.Duration(pick(r, 1, 5, 60, 170))*time.Minute, time.Duration(pick(r, 0, 0, 7))*time.Minute
		step := pick(r, 30*time.Second, 2*time.Minute, 7*time.Minute, time.Hour)
		start := noon.Add(time.Hour)
		text := strings.ReplaceAll(shorthands.Replace(query), "RANGE", fmt.Sprintf("[%ds] offset %ds", int(length.Seconds()), int(offset.Seconds())))
		res, err := engineOf(t, src, limits.Metrics{Weighted: weighted, CollectorNames: true}).Range(t.Context(), tenant.Single, text, start, start.Add(min(4*time.Hour, 110*step)), step)
		if err != nil {
			t.Fatal(text, err)
		}
		if m := res.Value.(promql.Matrix); len(m) != 3 || len(m[0].Floats) < 5 || len(res.Warnings) > 0 {
			t.Fatalf("%s: %d series, %q", text, len(m), res.Warnings)
		}
		for _, s := range res.Value.(promql.Matrix) {
			service := cmp.Or(s.Metric.Get("service"), s.Metric.Get("service_name"), s.Metric.Get("server"))
			for _, p := range s.Floats {
				end := time.UnixMilli(p.T).Add(time.Minute - 1).Truncate(time.Minute).Add(-offset)
				want, margin := expect(windowOf(src.calls, service, end, length, weighted), length.Seconds())
				if math.IsNaN(p.F) != math.IsNaN(want) || math.Abs(p.F-want) > margin {
					t.Fatalf("%s every %s, weighted: %v: %s at %s is %v, want %v", text, step, weighted, s.Metric, end, p.F, want)
				}
			}
		}
	}
}

// TestQuantiles compares each way to ask for a quantile with the sorted durations.
func TestQuantiles(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.New(t), 0))
	src := &source{calls: shapedCalls(r, 900)}
	const failed, others = `{status_code="STATUS_CODE_ERROR"}`, `{status_code!="STATUS_CODE_ERROR"}`
	for _, c := range []struct {
		query  string
		factor float64
	}{
		{`histogram_quantile(PHI, sum by (le, service) (rate(BUCKET RANGE)))`, 1},
		{`histogram_quantile((PHI), ((sum without (status_code) ((increase(BUCKET{le=~".+"} RANGE))))))`, 1},
		{`1000 * max by (service) (histogram_quantile(PHI * 100 / 100, sum(sum by (le, service, span_name) (rate(BUCKET RANGE))) by (le, service)))`, 1000},
		{`histogram_quantile(PHI, sum by (le, service_name) (rate(traces_span_metrics_duration_milliseconds_bucket RANGE)))`, 1000},
		{`histogram_quantile(PHI, sum by (le, service_name) (rate({__name__=~"traces_span_metrics_duration_seconds_bucket|x"} RANGE)))`, 1},
		{`histogram_quantile(PHI, rate(traces_service_graph_request_server_seconds_bucket RANGE))`, 1},
		{`histogram_quantile(PHI, rate(traces_service_graph_request_client_seconds_bucket RANGE))`, 4.0 / 3},
		{`histogram_quantile(PHI, sum by (service) (rate(NATIVE RANGE)))`, 1},
		{`histogram_quantile(PHI, sum by (service_name) (rate(traces_span_metrics_duration_milliseconds RANGE)))`, 1000},
		// The engine computes these from refined histograms.
		{`histogram_quantile(scalar(vector(PHI)), sum by (le, service) (rate(BUCKET RANGE)))`, 1},
		{`histogram_quantile(PHI, sum by (le, service) (60 * rate(BUCKET RANGE)))`, 1},
		{`histogram_quantile(PHI, avg by (le, service) (rate(BUCKET` + failed + ` RANGE) or rate(BUCKET` + others + ` RANGE)))`, 1},
		{`histogram_quantile(PHI, sum by (service) (rate(NATIVE RANGE)) + sum by (service) (rate(NATIVE RANGE)))`, 1},
	} {
		q := pick(r, 0, 0.01371, 0.49991, 0.95013, 0.99017, 1) // no rank is a whole number, which Prometheus would round up
		compareWindows(t, r, src, strings.ReplaceAll(c.query, "PHI", fmt.Sprint(q)), relative(0.014, func(w window, _ float64) float64 { return w.quantile(q) * c.factor }))
	}
}

// TestExactHistogramValues has what must equal brute force, with and without weights.
func TestExactHistogramValues(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.New(t), 0))
	src := &source{calls: shapedCalls(r, 900)}
	upTo := func(d time.Duration) func(window, float64) float64 {
		return func(w window, _ float64) float64 { return w.upTo(d) }
	}
	count := upTo(math.MaxInt64)
	for _, c := range []struct {
		query string
		want  func(w window, seconds float64) float64
	}{
		{`sum by (service) (increase(CALLS RANGE))`, count},
		{`increase(EDGES RANGE)`, count},
		{`sum by (service) (increase(COUNT RANGE))`, count},
		{`sum by (service) (increase(BUCKET{le="0.5"} RANGE))`, upTo(500 * time.Millisecond)},
		{`sum by (service) (increase(BUCKET{le="5e-1"} RANGE))`, upTo(500 * time.Millisecond)},
		{`sum by (service) (increase(BUCKET{le="0.512"} RANGE))`, upTo(512 * time.Millisecond)},
		{`sum by (service) (increase(BUCKET{le="0"} RANGE))`, upTo(0)},
		{`sum by (service) (increase(BUCKET{le="0.134217728"} RANGE))`, upTo(1 << 27)},
		{`sum by (service) (increase(BUCKET{le=~"2|2.0"} RANGE))`, upTo(2 * time.Second)},
		{`sum by (service) (increase(BUCKET{le=~"0.15|.Inf"} RANGE))`, func(w window, _ float64) float64 { return w.upTo(150*time.Millisecond) + w.count() }},
		{`sum by (service_name) (increase(traces_span_metrics_duration_milliseconds_bucket{le="3.0"} RANGE))`, upTo(3 * time.Millisecond)},
		{`increase(traces_service_graph_request_server_seconds_bucket{le="0.1"} RANGE)`, upTo(100 * time.Millisecond)},
		{`histogram_count(sum by (service) (rate(NATIVE RANGE)))`, func(w window, seconds float64) float64 { return w.count() / seconds }},
		{`histogram_count(sum by (service) (1 * increase(NATIVE RANGE)))`, count},
		{`histogram_fraction(0, 0.15, sum by (service) (rate(NATIVE RANGE)))`, func(w window, _ float64) float64 { return w.upTo(150*time.Millisecond) / w.count() }},
		{`histogram_fraction(0.003, +Inf, sum by (service, le) (rate(BUCKET RANGE)))`, func(w window, _ float64) float64 { return (w.count() - w.upTo(3*time.Millisecond)) / w.count() }},
	} {
		compareWindows(t, r, src, c.query, relative(1e-9, c.want))
	}
	// Sums are whole nanoseconds, so each call with a fractional weight can be rounded by up to one.
	for _, c := range []struct {
		query  string
		factor func(w window, seconds float64) float64
	}{
		{`histogram_sum(sum by (service) (increase(NATIVE RANGE)))`, func(window, float64) float64 { return 1 }},
		{`histogram_sum(sum by (service_name) (1 * rate(traces_span_metrics_duration_milliseconds RANGE)))`, func(_ window, seconds float64) float64 { return 1000 / seconds }},
		{`histogram_avg(rate(traces_service_graph_request_server_seconds RANGE))`, func(w window, _ float64) float64 { return 1 / w.count() }},
	} {
		compareWindows(t, r, src, c.query, func(w window, seconds float64) (want, margin float64) {
			factor := c.factor(w, seconds)
			return factor * w.sum(), factor * 1e-9 * (w.sum() + w.fractional())
		})
	}
}

func instant(t *testing.T, e *Engine, query string, at time.Time) *Result {
	t.Helper()
	res, err := e.Instant(t.Context(), tenant.Single, shorthands.Replace(query), at)
	if err != nil {
		t.Fatal(query, err)
	}
	return res
}

func TestNamedBounds(t *testing.T) {
	e := engineOf(t, &source{calls: spansAt("a", 1)}, limits.Metrics{})
	for matchers, want := range map[string]string{
		`le="0.5"`: "0.5", `le="2.0"`: "2.0", `le="-1"`: "-1", `le="1e30"`: "1e30", `le="Inf"`: "Inf", `le=" 2"`: "", `le="NaN"`: "",
		`le=~"0.1|0\\.25|1"`:         "0.1 0.25 1",
		`le=~"^1(\\.0)?$"`:           "1",
		`le=~"0\\.50*|2\\.0+"`:       "0.5 2.0",
		`le=~"(0.[25]|\\+Inf)"`:      "+Inf 0.2 0.5",
		`le=~"0.5|1", le!="1"`:       "0.5",
		`le=~"1.*|2"`:                "1.073741824 137.438953472 17.179869184 2",
		`le=~"1.073741824(0)?"`:      "1.073741824",
		`le=~"2\\.\\d{9}"`:           "2.147483648",
		`le=~"2.\\d\\d\\d\\d\\d?"`:   "",
		`le!="0.5", le=~"0\\.5\\d+"`: "0.536870912",
	} {
		var got []string
		for _, s := range instant(t, e, "BUCKET{"+matchers+"}", noon.Add(time.Minute)).Value.(promql.Vector) {
			got = append(got, s.Metric.Get("le"))
		}
		if slices.Sort(got); strings.Join(got, " ") != want {
			t.Errorf("%s: %q, want %s", matchers, got, want)
		}
	}
}

// TestInterpolatedBounds checks the error that the answer states.
func TestInterpolatedBounds(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.New(t), 0))
	src := &source{calls: shapedCalls(r, 900)}
	e, end := engineOf(t, src, limits.Metrics{}), noon.Add(5*time.Hour)
	w := windowOf(src.calls, "steady", end, 5*time.Hour, false)
	for _, le := range []string{"0.147", "0.1513", "0.1555"} {
		for _, query := range []string{`sum(increase(BUCKET{service="steady", le="LE"}[5h]))`, fmt.Sprint(w.count(), ` * histogram_fraction(0, LE, sum(rate(NATIVE{service="steady"}[5h])))`)} {
			res := instant(t, e, strings.ReplaceAll(query, "LE", le), end)
			var low, high float64
			if _, err := fmt.Sscanf(strings.Join(res.Infos, ""), "the count up to "+le+" seconds is interpolated: it lies between the exact counts up to %g and %g", &low, &high); err != nil {
				t.Fatal(err, res.Infos)
			}
			asked, _ := strconv.ParseFloat(le, 64)
			got, least, most := res.Value.(promql.Vector)[0].F, w.upTo(time.Duration(math.Round(low*1e9))), w.upTo(time.Duration(math.Round(high*1e9)))
			if low >= asked || high <= asked || high/low > 1.022 || got <= least || got >= most {
				t.Errorf("%s with %s: %v, want between %v and %v; %q", query, le, got, least, most, res.Infos)
			}
		}
	}
	if res := instant(t, e, `BUCKET{le=~"0.3|0.512|2.5|10|0.005"}`, end); len(res.Infos) > 0 {
		t.Errorf("round bounds: %q", res.Infos)
	}
}

// TestNativeBuckets counts the durations between the bounds of each bucket.
func TestNativeBuckets(t *testing.T) {
	src := &source{calls: shapedCalls(rand.New(rand.NewPCG(testseed.New(t), 0)), 1500)}
	e, end := engineOf(t, src, limits.Metrics{Weighted: true}), noon.Add(3*time.Hour)
	for query, length := range map[string]time.Duration{`sum by (service) (increase(NATIVE[1h]))`: time.Hour, `sum by (service) (NATIVE)`: 3 * time.Hour, `sum by (service) (last_over_time(NATIVE[9m]))`: 3 * time.Hour} {
		vector := instant(t, e, query, end).Value.(promql.Vector)
		if len(vector) != 3 {
			t.Fatalf("%s: %v", query, vector)
		}
		for _, s := range vector {
			w := windowOf(src.calls, s.Metric.Get("service"), end, length, true)
			if err := s.H.Validate(); err != nil || s.H.Schema != 5 || !near(s.H.Count, w.count(), 1e-9) || !near(s.H.Sum, w.sum(), 1e-6) || !near(s.H.ZeroCount, w.upTo(0), 1e-9) {
				t.Fatalf("%s: %v: %v", query, err, s)
			}
			seen := s.H.ZeroCount
			for it := s.H.PositiveBucketIterator(); it.Next(); {
				b := it.At()
				if !near(seen, w.upTo(time.Duration(b.Lower*1e9)), 1e-9) || !near(seen+b.Count, w.upTo(time.Duration(b.Upper*1e9)), 1e-9) {
					t.Fatalf("%s: %s has %v after %v", query, s.Metric, b, seen)
				}
				seen += b.Count
			}
			if !near(seen, s.H.Count, 1e-9) {
				t.Errorf("%s: the buckets of %s count %v of %v", query, s.Metric, seen, s.H.Count)
			}
		}
	}
}

// describedRule is a recording rule's series.
type describedRule struct{ stored }

func (d describedRule) Describe(matchers []*labels.Matcher) []Shape {
	if name := d.stored[0].Metric.Get(nameLabel); accepts(matchers, nameLabel, name) {
		return []Shape{AnyShape().Named(name)}
	}
	return nil
}

func TestNativesDoNotChangeOtherSelectors(t *testing.T) {
	at := noon.Add(time.Minute)
	withRule := func(name string) *Engine {
		rule := describedRule{stored{{Metric: labels.FromStrings(nameLabel, name), Floats: []promql.FPoint{{T: at.UnixMilli(), F: 7}}}}}
		return New(DefaultConfig(), Options{Source: &source{calls: spansAt("a", 1)}, Extra: func(context.Context, tenant.ID) promstorage.Queryable { return rule }})
	}
	e := withRule("a:b")
	for query, want := range map[string]bool{
		`NATIVE`: true, `{__name__=~"NATIVE|other"}`: true, `sum(rate(NATIVE[1m]))`: true,
		`{service="a"}`: false, `{__name__=~"NATIVE.*"}`: false, `{__name__=~"NATIVE(_count)?"}`: false, `{__name__=~".*latency|CALLS"}`: false,
	} {
		v := instant(t, e, query, at).Value.(promql.Vector)
		if len(v) == 0 || slices.ContainsFunc(v, func(s promql.Sample) bool { return (s.H != nil) != want }) {
			t.Errorf("%s: %v", query, v)
		}
	}
	if v := instant(t, e, `histogram_quantile(1, sum by (le) (rate({__name__=~".*latency_bucket"}[1m])))`, at).Value.(promql.Vector); len(v) != 1 || !near(v[0].F, 0.001, 0.011) {
		t.Errorf("beside a rule of another name: %v", v)
	}
	if v := instant(t, withRule(promnames.MetricLatency), `NATIVE`, at).Value.(promql.Vector); len(v) != 1 || v[0].F != 7 {
		t.Errorf("a rule of that name: %v", v)
	}
}

// TestQuantileOfCurrentMinute has a window that extends back by the missing share of a minute.
func TestQuantileOfCurrentMinute(t *testing.T) {
	src := &source{calls: spansAt("a", 60, 20)}
	for i := range 60 {
		src.calls[i].server = time.Second
	}
	now := noon.Add(80 * time.Second)
	e := New(DefaultConfig(), Options{Source: src, Now: func() time.Time { return now }})
	for query, want := range map[string]float64{`histogram_quantile(.3, rate(BUCKET[1m]))`: 0.001, `histogram_quantile(.35, rate(BUCKET[1m]))`: 1, `histogram_count(increase(NATIVE[1m]))`: 60} {
		if v := instant(t, e, query, now).Value.(promql.Vector); len(v) != 1 || !near(v[0].F, want, 0.011) {
			t.Errorf("%s: %v, want %v", query, v, want)
		}
	}
}

// wide has 300 buckets in every step of 20 services.
type wide struct{ asked []rollups.Request }

func (s *wide) Rollups(_ context.Context, _ tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	s.asked = append(s.asked, *r)
	point, a := rollups.Point{Calls: 300}, &rollups.Answer{}
	for b := rollups.Bucket(0); b < 300 && r.Percentiles; b++ {
		point.Durations.Counts = append(point.Durations.Counts, rollups.BucketCount{Bucket: rollups.BucketOf(1e6) + b, Count: 1})
	}
	for n := range 20 {
		one := rollups.Series{Service: fmt.Sprint(n)}
		for point.Minute = r.From; point.Minute < r.To; point.Minute += rollups.Minute(r.Step) {
			one.Points = append(one.Points, point)
		}
		a.Series = append(a.Series, one)
	}
	return a, nil
}

// TestLongGraphHasBoundedMemory draws 14 days, whose histograms are 6 million buckets at the shorter step.
func TestLongGraphHasBoundedMemory(t *testing.T) {
	for step, tier := range map[time.Duration]rollups.Tier{20 * time.Minute: rollups.FineMinutes, time.Hour: rollups.FineHours} {
		src := &wide{}
		ctx, leave := memory.New(1<<30, "budget", nil, nil).Account(t.Context())
		query := fmt.Sprintf(shorthands.Replace(`histogram_quantile(.95, sum by (le, service) (rate(BUCKET[%ds])))`), int(step.Seconds())+15)
		res, err := New(Config{MaxSeries: 100, MaxSamples: 50_000}, Options{Source: src}).Range(ctx, tenant.Single, query, noon, noon.Add(14*24*time.Hour), step)
		held := memory.Of(ctx).Held()
		leave()
		if err != nil || res.Value.(promql.Matrix).TotalSamples() != 20*(1+int(14*24*time.Hour/step)) || held > 3*fineAnswerBytes || len(src.asked) > 8 {
			t.Fatalf("every %s: %v, %d bytes, %d requests", step, err, held, len(src.asked))
		}
		for _, r := range src.asked {
			if v := r.View(); r.Percentiles && (v.Tier() != tier || int(r.To-r.From)/int(r.Step)*20*300*16 > fineAnswerBytes) {
				t.Errorf("every %s: it asks for %+v", step, r)
			}
		}
	}
	for _, query := range []string{`histogram_quantile(.95, sum by (le, service) (rate(BUCKET[1d])))`, `sum by (service) (rate(NATIVE[1h]))`} {
		_, err := New(Config{MaxSeries: 100, MaxSamples: 50_000}, Options{Source: &wide{}}).Range(t.Context(), tenant.Single, shorthands.Replace(query), noon, noon.Add(10*24*time.Hour), time.Hour)
		if err == nil || !strings.Contains(err.Error(), "max_samples") {
			t.Errorf("%s must hold more buckets than the limit allows: %v", query, err)
		}
	}
}

func TestRefusedRequestsAreDivided(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	src := &source{calls: shapedCalls(r, 900)}
	query := shorthands.Replace(`histogram_quantile(.9, sum by (le, service) (rate(BUCKET[2m])))`)
	want := graph(t, engineOf(t, src, limits.Metrics{}), query, 0, 5*3600, 120)
	if src.maxPoints = 20; graph(t, engineOf(t, src, limits.Metrics{}), query, 0, 5*3600, 120) != want {
		t.Error("smaller requests give other values")
	}
	src.maxPoints = 1
	var refused *storage.RequestError
	if _, err := engineOf(t, src, limits.Metrics{}).Range(t.Context(), tenant.Single, query, noon, noon.Add(time.Hour), time.Minute); !errors.As(err, &refused) {
		t.Errorf("if one step is too large: %v", err)
	}
}
