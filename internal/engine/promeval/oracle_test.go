package promeval

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	promstorage "github.com/prometheus/prometheus/storage"

	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// stored are series with their samples, as Prometheus has them.
type stored []promql.Series

func (s stored) Querier(int64, int64) (promstorage.Querier, error) {
	return storedQuerier{promstorage.NoopQuerier(), s}, nil
}

type storedQuerier struct {
	promstorage.Querier
	all stored
}

func (q storedQuerier) Select(_ context.Context, _ bool, _ *promstorage.SelectHints, matchers ...*labels.Matcher) promstorage.SeriesSet {
	set := &seriesSet{rest: promstorage.EmptySeriesSet()}
	for _, s := range q.all {
		if !slices.ContainsFunc(matchers, func(m *labels.Matcher) bool { return !m.Matches(s.Metric.Get(m.Name)) }) {
			set.own = append(set.own, promql.NewStorageSeries(s))
		}
	}
	return set
}

// scrape returns the counters of the calls as remote write sends them, with a sample at the end of each minute.
func scrape(calls []call, routes bool) stored { return scrapeWith(calls, routes, false) }

func scrapeWith(calls []call, routes, environments bool) (all stored) {
	added := map[string]map[int]float64{}
	sets := map[string]labels.Labels{}
	for _, c := range calls {
		b := labels.NewBuilder(labels.EmptyLabels())
		if environments {
			b.Set("environment", strings.ReplaceAll(c.key.Environment, "\xff", "\ufffd"))
		}
		add := func(name string, v float64) {
			set := b.Set("__name__", name).Labels()
			key := set.String()
			if added[key] == nil {
				added[key], sets[key] = map[int]float64{}, set
			}
			added[key][int(c.start.Sub(noon)/time.Minute)+1] += v
		}
		is := func(b bool) float64 { return map[bool]float64{true: 1}[b] }
		histogram := func(name string, d time.Duration) {
			add(name+"_count", is(d >= 0))
			add(name+"_sum", max(d, 0).Seconds())
			for e := 18; e <= 37; e++ {
				b.Set("le", strconv.FormatFloat(math.Ldexp(1, e)/1e9, 'f', -1, 64))
				add(name+"_bucket", is(d >= 0 && d <= 1<<e))
			}
			b.Set("le", "+Inf")
			add(name+"_bucket", is(d >= 0))
			b.Del("le")
		}
		if c.subject == rollups.Edges {
			b.Set("client", c.key.Client.Name).Set("server", c.key.Server.Name).Set("connection_type", string(c.key.Connection))
			add("traces_service_graph_request_total", 1)
			add("traces_service_graph_request_failed_total", is(c.failed))
			histogram("traces_service_graph_request_server_seconds", c.server)
			histogram("traces_service_graph_request_client_seconds", c.client)
			continue
		}
		b.Set("service", strings.ReplaceAll(c.key.Service, "\xff", "\ufffd")).Set("span_name", c.key.Name)
		b.Set("span_kind", map[int32]string{2: "SPAN_KIND_SERVER", 3: "SPAN_KIND_CLIENT"}[c.key.Kind])
		b.Set("status_code", map[int32]string{0: "STATUS_CODE_UNSET", 2: "STATUS_CODE_ERROR"}[c.key.Status])
		if routes {
			b.Set("http_route", c.route)
		}
		add("traces_spanmetrics_calls_total", 1)
		histogram("traces_spanmetrics_latency", c.server)
	}
	for key, byMinute := range added {
		s, total, last := promql.Series{Metric: sets[key]}, 0.0, math.MinInt
		for m := -60; m < 200; m++ {
			v, changed := byMinute[m]
			_, announced := byMinute[m+1]
			if total += v; changed {
				last = m
			}
			point := promql.FPoint{T: noon.Add(time.Duration(m) * time.Minute).UnixMilli(), F: total}
			if !announced && m > last+60 {
				point.F = absent
			}
			s.Floats = append(s.Floats, point)
		}
		all = append(all, s)
	}
	return all
}

func withLimits(t testing.TB, change func(*limits.Config)) *limits.Source {
	cfg := limits.DefaultConfig()
	change(&cfg)
	s, err := limits.New(cfg, limits.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// values returns the samples of a result by labels and time.
func values(v parser.Value) map[string]float64 {
	out := map[string]float64{}
	switch v := v.(type) {
	case promql.Vector:
		for _, s := range v {
			out[s.Metric.String()] = s.F
		}
	case promql.Matrix:
		for _, s := range v {
			for _, p := range s.Floats {
				out[fmt.Sprint(s.Metric, " ", time.UnixMilli(p.T).Sub(noon))] = p.F
			}
		}
	}
	return out
}

// randomQuery returns a query, and one that means the same of stored counters without guessing between samples.
func randomQuery(r *rand.Rand) (own, plain string) {
	m := pick(r, metrics...)
	matchers := []string{`service="a"`, `service=~"a|b"`, `service="c\ufffd"`, `service!="b"`, `span_name=""`, `span_name=~"g.*"`, `status_code="STATUS_CODE_ERROR"`, `span_kind="SPAN_KIND_SERVER"`, `http_route="/x"`, `other=""`}
	grouping := []string{"service", "span_name", "span_kind", "status_code", "http_route", "le", "le", "other"}
	if m.subject == rollups.Edges {
		matchers = []string{`client="a"`, `server="b"`, `server=~"db|x"`, `connection_type=""`, `connection_type!=""`, `client!~"a"`}
		grouping = []string{"client", "server", "connection_type", "le", "le", "client_service_namespace"}
	}
	matchers = append(matchers, `environment="prod"`, `environment=""`, pick(r, `environment!="prod"`, `environment=~"prod|"`, `environment="test\ufffd"`))
	grouping = append(grouping, "environment")
	if m.histogram != nil {
		matchers = append(matchers, `le="+Inf"`, `le=~"1.*|.Inf"`)
	}
	some := func(of []string, most int) string {
		var out []string
		for range r.IntN(most + 1) {
			out = append(out, pick(r, of...))
		}
		return strings.Join(out, ", ")
	}
	selector := m.name + "{" + some(matchers, 2) + "}"
	offset, over := pick(r, 0, 0, 3, -2), pick(r, 1, 5, 7, 20)
	at := pick(r, "", "", "", " @ end()", fmt.Sprint(" @ ", noon.Unix()+1800))
	shifted := fmt.Sprintf("%s offset %ds", at, offset*60)
	ranged, withFirst := fmt.Sprintf("(%s[%dm]%s)", selector, over, shifted), fmt.Sprintf("(%s[%dm1s]%s)", selector, over, shifted)
	difference := fmt.Sprintf("((max_over_time%[1]s - min_over_time%[1]s) and rate%[1]s)", withFirst)
	switch r.IntN(6) {
	case 0, 1:
		own, plain = "increase"+ranged, difference
	case 2:
		own, plain = "rate"+ranged, fmt.Sprintf("(%s / %d)", difference, over*60)
	case 3:
		own, plain = "irate"+ranged, "irate"+withFirst
	case 4:
		own, plain = selector+shifted, selector+shifted
	default:
		own = pick(r, "max_over_time", "count_over_time", "delta", "last_over_time") + ranged
		plain = own
	}
	around := func(format string) { own, plain = fmt.Sprintf(format, own), fmt.Sprintf(format, plain) }
	aggregations := []string{"sum", "sum", "sum", "sum", "max", "group", "count", "avg"}
	if r.IntN(6) == 0 {
		around(pick(r, "60 * %s", "%s / 4", "sum without ("+some(grouping, 2)+") (%s)"))
	}
	if r.IntN(4) > 0 {
		around(pick(r, aggregations...) + pick(r, " by (", " by (", " without (") + some(grouping, 3) + ") (%s)")
	}
	if m.histogram != nil && r.IntN(2) == 0 {
		// abs keeps the quantile on the classic buckets. TestQuantiles has those from fine histograms.
		around("histogram_quantile(" + pick(r, "0.8371", "0.8371", "0.0137", "0.4999", "0.9871", "0", "1") + ", abs(%s))")
	}
	if r.IntN(5) == 0 {
		around("sum_over_time((%s)[" + pick(r, "10m:", "9m:2m") + "]" + pick(r, "", " offset 4m", " @ start()") + ")")
	}
	return own, plain
}

// namesEnvironment matches those results of randomQuery that have the label in a matcher or after by.
var namesEnvironment = regexp.MustCompile(`environment[=!]| by \([^)]*environment`)

// TestOracle holds every metric, with what is pushed down to the Source, against the plain engine over counters that
// were counted call by call.
func TestOracle(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.New(t), 0))
	reference := promql.NewEngine(promql.EngineOpts{MaxSamples: 1e8, Timeout: time.Hour, EnableAtModifier: true, EnableNegativeOffset: true, NoStepSubqueryIntervalFn: func(int64) int64 { return 60_000 }})
	compared := 0
	for _, routes := range []bool{false, true} {
		src := &source{calls: randomCalls(r, 400)}
		byNaming := map[bool]stored{false: scrape(src.calls, routes), true: scrapeWith(src.calls, routes, true)}
		e := New(DefaultConfig(), Options{Source: src, Limits: withLimits(t, func(c *limits.Config) {
			if routes {
				c.Metrics.Attributes = []string{"span.http.route"}
			}
		})})
		for range 300 {
			own, plain := randomQuery(r)
			counters := byNaming[namesEnvironment.MatchString(own)]
			start, step := noon.Add(time.Duration(r.IntN(130))*time.Minute), time.Duration(pick(r, 1, 2, 5, 10))*time.Minute
			end := start.Add(time.Duration(r.IntN(4)) * step)
			got, err := e.Range(t.Context(), tenant.Single, own, start, end, step)
			q, refErr := reference.NewRangeQuery(t.Context(), counters, nil, plain, start, end, step)
			if start.Equal(end) {
				got, err = e.Instant(t.Context(), tenant.Single, own, start)
				q, refErr = reference.NewInstantQuery(t.Context(), counters, nil, plain, start)
			}
			if err != nil || refErr != nil {
				t.Fatalf("%s: %v, %v", own, err, refErr)
			}
			res := q.Exec(t.Context())
			if res.Err != nil {
				t.Fatal(plain, res.Err)
			}
			have, want := values(got.Value), values(res.Value)
			for key, w := range want {
				h, ok := have[key]
				delete(have, key)
				if !ok || math.IsNaN(h) != math.IsNaN(w) || math.Abs(h-w) > 1e-9*max(1, w) {
					t.Fatalf("%s from %s to %s every %s: %s is %v (there: %v), want %v", own, start, end, step, key, h, ok, w)
				}
				compared++
			}
			if len(have) > 0 {
				t.Fatalf("%s from %s to %s every %s: too much: %v", own, start, end, step, have)
			}
		}
	}
	if compared < 5000 {
		t.Errorf("only %d values were compared", compared)
	}
}
