package metrics

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/engine"
	"github.com/clewtrace/clew/internal/engine/enginetest"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
)

func metricsOf(t testing.TB, query string, change func(*traceql.MetricsRequest)) *Aggregator {
	t.Helper()
	q, err := traceql.Parse(query)
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	req := &traceql.MetricsRequest{Query: q, Start: enginetest.Hour, End: enginetest.Hour + uint64(20*time.Second), Step: uint64(10 * time.Second)}
	if change != nil {
		change(req)
	}
	m, err := New(req, Options{})
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	return m
}

func answerOf(t testing.TB, m *Aggregator, batches ...storage.Batch) []traceql.Series {
	t.Helper()
	for _, b := range batches {
		if err := m.Observe(derivedtest.Context(t), b, nil); err != nil {
			t.Fatal(err)
		}
	}
	a, err := m.Answer(derivedtest.Context(t))
	if err != nil || a.Truncated != "" || a.Next != nil {
		t.Fatalf("%+v, %v", a, err)
	}
	return a.Series
}

// text has a line for each series: labels, and the value of each point by its seconds
// after hour.
func text(series []traceql.Series) string {
	var out []string
	for _, s := range series {
		b := "{"
		for i, l := range s.Labels {
			if i > 0 {
				b += ", "
			}
			b += l.Name + "=" + l.Value.String()
		}
		b += "}"
		for _, p := range s.Points {
			b += fmt.Sprintf(" %d:%.6g", p.Time/1000-int64(enginetest.Hour/1e9), p.Value)
		}
		out = append(out, b)
	}
	return strings.Join(out, "\n")
}

func TestMetrics(t *testing.T) {
	const s, ms = time.Second, time.Millisecond
	b := enginetest.BatchOf(t,
		[]enginetest.Span{
			{ID: 1, Service: "a", Name: "x", At: enginetest.At(1 * s), Takes: 100 * ms, Attrs: map[string]any{"size": 10, "http.url": "/1", "part": 0.5}},
			{ID: 2, Parent: 1, Service: "b", Name: "y", At: enginetest.At(2 * s), Takes: 200 * ms, Attrs: map[string]any{"size": 20}, Status: 2},
			{ID: 3, Parent: 1, Service: "b", Name: "z", At: enginetest.At(10 * s), Takes: 400 * ms, Attrs: map[string]any{"size": 40, "part": 0.25}}, // at its point
			{ID: 4, Parent: 1, Service: "b", Name: "z", At: enginetest.At(10*s + 1), Takes: 800 * ms},
		},
		[]enginetest.Span{
			{ID: 5, Service: "a", Name: "x", At: enginetest.At(20 * s), Takes: 1600 * ms, Attrs: map[string]any{"size": "many", "part": 0.1}},
			{ID: 6, Parent: 5, Service: "c", Name: "x", At: enginetest.At(20*s + 1), Takes: 100 * ms},                             // after the last point
			{ID: 7, Parent: 5, Service: "c", Name: "x", At: enginetest.At(-10 * s), Takes: 100 * ms},                              // before the first point
			{ID: 8, Parent: 5, Service: "c", Name: "x", At: enginetest.At(-10*s + 1), Takes: 0, Attrs: map[string]any{"size": 0}}, // in the first point
		})
	for _, c := range []struct{ query, want string }{
		{`{} | count_over_time()`, `{__name__="count_over_time"} 0:1 10:3 20:2`},
		{`{} | rate()`, `{__name__="rate"} 0:0.1 10:0.3 20:0.2`},
		{`{ name = "none" } | rate()`, `{__name__="rate"} 0:0 10:0 20:0`},
		{`{ name = "none" } | rate() by (name)`, ``},
		{`{} | count_over_time() by (resource.service.name)`, `
			{resource.service.name="a"} 0:0 10:1 20:1
			{resource.service.name="b"} 0:0 10:2 20:1
			{resource.service.name="c"} 0:1 10:0 20:0`},
		{`{} | count_over_time() by (status, name)`, `
			{status=unset, name="x"} 0:1 10:1 20:1
			{status=unset, name="z"} 0:0 10:1 20:1
			{status=error, name="y"} 0:0 10:1 20:0`},
		{`{} | count_over_time() by (span.size, span.http.url)`, `
			{span.size=nil} 0:0 10:0 20:1
			{span.size=0} 0:1 10:0 20:0
			{span.size=10, span.http.url="/1"} 0:0 10:1 20:0
			{span.size=20} 0:0 10:1 20:0
			{span.size=40} 0:0 10:1 20:0
			{span.size="many"} 0:0 10:0 20:1`},
		{`{} | count_over_time() by (rootName, .service.name)`, `
			{rootName="x", .service.name="a"} 0:0 10:1 20:1
			{rootName="x", .service.name="b"} 0:0 10:2 20:1
			{rootName="x", .service.name="c"} 0:1 10:0 20:0`},
		{`{} | count_over_time() by (parent.span:name)`, `
			{parent.span:name=nil} 0:0 10:1 20:1
			{parent.span:name="x"} 0:1 10:2 20:1`},
		{`{} | min_over_time(duration)`, `{__name__="min_over_time"} 0:0 10:0.1 20:0.8`},
		{`{} | max_over_time(duration)`, `{__name__="max_over_time"} 0:0 10:0.4 20:1.6`},
		{`{} | sum_over_time(duration)`, `{__name__="sum_over_time"} 0:0 10:0.7 20:2.4`},
		{`{} | avg_over_time(duration)`, `{__name__="avg_over_time"} 0:0 10:0.233333 20:1.2`},
		{`{} | sum_over_time(span.size)`, `{__name__="sum_over_time"} 0:0 10:70`},
		{`{} | max_over_time(.size)`, `{__name__="max_over_time"} 0:0 10:40`},
		{`{} | sum_over_time(span.part)`, `{__name__="sum_over_time"} 10:0.75 20:0.1`},
		{`{} | max_over_time(traceDuration) by (resource.service.name)`, `
			{resource.service.name="a"} 10:9.8 20:31.6
			{resource.service.name="b"} 10:9.8 20:9.8
			{resource.service.name="c"} 0:31.6`},
		{`{} | min_over_time(.name)`, ``},
		{`{} | histogram_over_time(span.size)`, `
			{__bucket=0.0} 0:1 10:0 20:0
			{__bucket=16.0} 0:0 10:1 20:0
			{__bucket=32.0} 0:0 10:1 20:0
			{__bucket=64.0} 0:0 10:1 20:0`},
		{`{ resource.service.name = "a" } | histogram_over_time(duration) by (name)`, `
			{name="x", __bucket=0.134217728} 0:0 10:1 20:0
			{name="x", __bucket=2.147483648} 0:0 10:0 20:1`},
		{`{} | quantile_over_time(span.size, 0, .5, 1)`, `
			{p=0.0} 0:0 10:9.98072
			{p=0.5} 0:0 10:19.9614
			{p=1.0} 0:0 10:39.9229`},
		{`{} | rate() by (resource.service.name) > 0.1`, `{resource.service.name="b"} 10:0.2`},
		{`{} | avg_over_time(duration) > 500ms`, `{__name__="avg_over_time"} 20:1.2`},
		{`{} | count_over_time() by (resource.service.name) | topk(1)`, `
			{resource.service.name="a"} 20:1
			{resource.service.name="b"} 10:2
			{resource.service.name="c"} 0:1`},
		{`{} | count_over_time() by (resource.service.name) | bottomk(1) | topk(5) < 1`, `
			{resource.service.name="b"} 0:0
			{resource.service.name="c"} 10:0 20:0`},
		// Of equal values bottomk() keeps the last by text, or the smallest number; topk() the
		// first, or the largest.
		{`{} | count_over_time() by (name) | bottomk(1)`, `
			{name="y"} 20:0
			{name="z"} 0:0 10:1`},
		{`{} | count_over_time() by (span.size) | bottomk(1)`, `
			{span.size=nil} 0:0 10:0
			{span.size=0} 20:0`},
		{`{} | count_over_time() by (span.size) | topk(1)`, `
			{span.size=0} 0:1
			{span.size=40} 10:1
			{span.size="many"} 20:1`},
		{`({ status = error } | rate()) / ({} | rate())`, `{__name__="(rate / rate)"} 0:0 10:0.333333 20:0`},
		{`({} | count_over_time() by (resource.service.name)) / ({} | count_over_time())`, `
			{resource.service.name="a"} 0:0 10:0.333333 20:0.5
			{resource.service.name="b"} 0:0 10:0.666667 20:0.5
			{resource.service.name="c"} 0:1 10:0 20:0`},
		{`({} | count_over_time()) - ({ name != "x" } | count_over_time() by (resource.service.name))`, `
			{resource.service.name="b"} 0:1 10:1 20:1`},
		{`({} | count_over_time() by (resource.service.name)) / ({ name = "x" } | count_over_time() by (resource.service.name)) * 100 > 1`, `
			{resource.service.name="a"} 10:100 20:100
			{resource.service.name="c"} 0:100`},
		{`1 / ({} | count_over_time())`, `{__name__="count_over_time"} 0:1 10:0.333333 20:0.5`},
		{`{ resource.service.name = "a" } >> { status != error } | count_over_time()`, `{__name__="count_over_time"} 0:1 10:1 20:1`},
	} {
		t.Run(c.query, func(t *testing.T) {
			want := strings.ReplaceAll(strings.TrimSpace(c.want), "\t", "")
			if got := text(answerOf(t, metricsOf(t, c.query, nil), b)); got != want {
				t.Errorf("got\n%s\nwant\n%s", got, want)
			}
		})
	}
}

func TestInstantMetrics(t *testing.T) {
	const s = time.Second
	b := enginetest.BatchOf(t, []enginetest.Span{
		{ID: 1, Name: "x", At: enginetest.At(0), Takes: s}, // at the start: before
		{ID: 2, Name: "x", At: enginetest.At(1), Takes: s},
		{ID: 3, Name: "y", At: enginetest.At(8 * s), Takes: 3 * s}, // at the end: within
		{ID: 4, Name: "y", At: enginetest.At(8*s + 1), Takes: s},
	})
	instant := func(r *traceql.MetricsRequest) { r.End, r.Instant, r.Exemplars = enginetest.Hour+uint64(8*s), true, 10 }
	for query, want := range map[string]string{
		`{} | rate()`:                      `{__name__="rate"} 8:0.25`,
		`{} | avg_over_time(duration)`:     `{__name__="avg_over_time"} 8:2`,
		`{} | count_over_time() by (name)`: "{name=\"x\"} 8:1\n{name=\"y\"} 8:1",
	} {
		series := answerOf(t, metricsOf(t, query, instant), b)
		if got := text(series); got != want {
			t.Errorf("%s:\n%s\nwant\n%s", query, got, want)
		}
		if len(series[0].Exemplars) > 0 {
			t.Errorf("%s has exemplars", query)
		}
	}
}

func TestCompareMetrics(t *testing.T) {
	const s = time.Second
	var spans []enginetest.Span
	for i := range 12 {
		x := enginetest.Span{ID: byte(i + 1), Service: "a", Name: "x", At: enginetest.At(time.Duration(i+1) * s), Takes: s, Attrs: map[string]any{"id": i}}
		if i < 4 {
			x.Status, x.Events = 2, []map[string]any{{"name": "e", "type": "io"}, {"name": "e", "type": "eof"}, {"name": "e", "type": "io"}}
		}
		spans = append(spans, x)
	}
	b := enginetest.BatchOf(t, spans)
	got := text(answerOf(t, metricsOf(t, `{} | compare({ status = error }, 3)`, func(r *traceql.MetricsRequest) { r.Instant = true }), b))
	want := `{__meta_error="__too_many_values__", span.id=nil}
{__meta_type="baseline", kind=unspecified} 20:8
{__meta_type="baseline", name="x"} 20:8
{__meta_type="baseline", resource.service.name="a"} 20:8
{__meta_type="baseline", rootName="x"} 20:8
{__meta_type="baseline", rootServiceName="a"} 20:8
{__meta_type="baseline", span.id=4} 20:1
{__meta_type="baseline", span.id=5} 20:1
{__meta_type="baseline", span.id=6} 20:1
{__meta_type="baseline", status=unset} 20:8
{__meta_type="baseline_total", kind=nil} 20:8
{__meta_type="baseline_total", name=nil} 20:8
{__meta_type="baseline_total", resource.service.name=nil} 20:8
{__meta_type="baseline_total", rootName=nil} 20:8
{__meta_type="baseline_total", rootServiceName=nil} 20:8
{__meta_type="baseline_total", span.id=nil} 20:8
{__meta_type="baseline_total", status=nil} 20:8
{__meta_type="selection", event.type="eof"} 20:4
{__meta_type="selection", event.type="io"} 20:4
{__meta_type="selection", kind=unspecified} 20:4
{__meta_type="selection", name="x"} 20:4
{__meta_type="selection", resource.service.name="a"} 20:4
{__meta_type="selection", rootName="x"} 20:4
{__meta_type="selection", rootServiceName="a"} 20:4
{__meta_type="selection", span.id=0} 20:1
{__meta_type="selection", span.id=1} 20:1
{__meta_type="selection", span.id=2} 20:1
{__meta_type="selection", status=error} 20:4
{__meta_type="selection_total", event.type=nil} 20:4
{__meta_type="selection_total", kind=nil} 20:4
{__meta_type="selection_total", name=nil} 20:4
{__meta_type="selection_total", resource.service.name=nil} 20:4
{__meta_type="selection_total", rootName=nil} 20:4
{__meta_type="selection_total", rootServiceName=nil} 20:4
{__meta_type="selection_total", span.id=nil} 20:4
{__meta_type="selection_total", status=nil} 20:4`
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	within := fmt.Sprintf(`{} | compare({ status = error }, 3, %d, %d)`, enginetest.Hour+uint64(2*s), enginetest.Hour+uint64(4*s))
	got = text(answerOf(t, metricsOf(t, within, nil), b))
	if !strings.Contains(got, `{__meta_type="selection_total", name=nil} 0:0 10:2 20:0`) || !strings.Contains(got, `{__meta_type="baseline_total", name=nil} 0:0 10:8 20:2`) {
		t.Errorf("with times for the selection:\n%s", got)
	}
}

func TestMetricsRefused(t *testing.T) {
	for _, c := range []struct {
		query, field, says string
		options            Options
	}{
		{`{}`, "q", "not a metrics query", Options{}},
		{`{} | rate()`, "step", "2 are allowed", Options{MaxPoints: 2}},
		{`{} | rate() by (name, status)`, "q", "2 attributes, and 1 are allowed", Options{MaxBy: 1}},
	} {
		q, err := traceql.Parse(c.query)
		if err != nil {
			t.Fatal(err)
		}
		_, err = New(&traceql.MetricsRequest{Query: q, Start: enginetest.Hour, End: enginetest.Hour + 20e9, Step: 10e9}, c.options)
		var bad *traceql.RequestError
		if !errors.As(err, &bad) || bad.Field != c.field || !strings.Contains(bad.Reason, c.says) {
			t.Errorf("%s: %v", c.query, err)
		}
	}
}

func TestMetricsLimits(t *testing.T) {
	var spans []enginetest.Span
	for i := range 100 {
		spans = append(spans, enginetest.Span{ID: byte(i + 1), Name: fmt.Sprintf("%02d", i), At: enginetest.At(time.Duration(i) * 100 * time.Millisecond), Attrs: map[string]any{"part": 0.1}})
	}
	b, ctx := enginetest.BatchOf(t, spans), derivedtest.Context(t)
	q, err := traceql.Parse(`{} | rate() by (name)`)
	if err != nil {
		t.Fatal(err)
	}
	req := &traceql.MetricsRequest{Query: q, Start: enginetest.Hour, End: enginetest.Hour + 20e9, Step: 10e9}
	m, err := New(req, Options{MaxSeries: 30})
	if err != nil {
		t.Fatal(err)
	}
	if err := m.Observe(ctx, b, nil); err != nil {
		t.Fatal(err)
	}
	a, err := m.Answer(ctx)
	if err != nil || len(a.Series) != 30 || a.Series[29].Labels[0].Value.S != "29" || !strings.Contains(a.Truncated, "100 series") || a.Next == nil {
		t.Errorf("%+v, %v; want the first 30 of 100", a, err)
	}
	for _, query := range []string{`{} | rate() by (name)`, `{} | sum_over_time(span.part)`} {
		if req.Query, err = traceql.Parse(query); err != nil {
			t.Fatal(err)
		}
		req.Step = 1e8
		if m, err = New(req, Options{MaxBytes: 5_000}); err != nil {
			t.Fatal(err)
		}
		var bad *traceql.RequestError
		if err := m.Observe(ctx, b, nil); !errors.As(err, &bad) || !strings.Contains(err.Error(), "a longer step") {
			t.Errorf("%s in 5 kB: %v", query, err)
		}
	}
}

// TestMetricsOfLargeIntegers checks that integers too large for a float64 are counted exactly.
func TestMetricsOfLargeIntegers(t *testing.T) {
	var spans []enginetest.Span
	for i, v := range []int64{math.MaxInt64, math.MinInt64, 5} {
		spans = append(spans, enginetest.Span{ID: byte(i + 1), At: enginetest.At(time.Second), Attrs: map[string]any{"v": v}})
	}
	b := enginetest.BatchOf(t, spans)
	for query, want := range map[string]string{
		`{} | sum_over_time(span.v)`: `{__name__="sum_over_time"} 10:4`,
		`{} | max_over_time(span.v)`: `{__name__="max_over_time"} 10:9.22337e+18`,
	} {
		if got := text(answerOf(t, metricsOf(t, query, nil), b)); got != want {
			t.Errorf("%s: %s, want %s", query, got, want)
		}
	}
}

func TestMetricsOfLists(t *testing.T) {
	b := enginetest.ListBatch(t)
	for _, c := range []struct{ query, want string }{
		{`{ } | max_over_time(event:timeSinceStart)`, `{__name__="max_over_time"} 10:0.009`},
		{`{ } | min_over_time(event:timeSinceStart)`, `{__name__="min_over_time"} 10:-0.002`},
		{`{ } | sum_over_time(event.n)`, `{__name__="sum_over_time"} 10:16`},
		{`{ } | avg_over_time(span.list)`, `{__name__="avg_over_time"} 10:2`},
		{`{ } | max_over_time(.list)`, `{__name__="max_over_time"} 10:3`},
		{`{ } | sum_over_time(span.one)`, `{__name__="sum_over_time"} 10:10`},
		{`{ } | quantile_over_time(event.n, 1)`, `{p=1.0} 10:7.05743`},
		{`{ } | histogram_over_time(event.n)`, `
			{__bucket=2.0} 0:0 10:1 20:0
			{__bucket=8.0} 0:0 10:2 20:0`},
		{`{ } | max_over_time(event:timeSinceStart) by (event:name)`, `
			{event:name="done"} 10:0.009
			{event:name="retry"} 10:0.004`},
		{`{ } | count_over_time() by (event:name)`, `
			{event:name=nil} 0:0 10:1 20:0
			{event:name="done"} 0:0 10:1 20:0
			{event:name="retry"} 0:0 10:2 20:0`},
		{`{ } | count_over_time() by (event:name, event.n)`, `
			{event:name=nil} 0:0 10:1 20:0
			{event:name="done"} 0:0 10:1 20:0
			{event:name="retry", event.n=2} 0:0 10:1 20:0
			{event:name="retry", event.n=7} 0:0 10:2 20:0`},
		{`{ } | count_over_time() by (event:name) > 1 | topk(1)`, `{event:name="retry"} 10:2`},
		{`{ name = "x" } | sum_over_time(duration) by (event:name)`, `
			{event:name="done"} 10:0.01
			{event:name="retry"} 10:0.02`},
		{`{ span.list != nil } | rate() by (span.words)`, `{span.words=["b", "a"]} 0:0 10:0.1 20:0`},
		{`{ span.one != nil } | count_over_time() by (span.one)`, `{span.one=5} 0:0 10:2 20:0`},
	} {
		want := strings.TrimSpace(strings.ReplaceAll(c.want, "\t", ""))
		if got := text(answerOf(t, metricsOf(t, c.query, nil), b)); got != want {
			t.Errorf("%s: got\n%s\nwant\n%s", c.query, got, want)
		}
	}
}

func compile(t testing.TB, query string, within storage.TimeRange) *engine.Program {
	t.Helper()
	q, err := traceql.Parse(query)
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	p, err := engine.New(q.Pipeline, within)
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	return p
}

// TestMetricsOfInvertedSpans counts spans that end before they start.
func TestMetricsOfInvertedSpans(t *testing.T) {
	s := time.Second
	b := enginetest.BatchOf(t, []enginetest.Span{
		{ID: 1, Name: "whole", At: enginetest.At(s), Takes: s},
		{ID: 2, Parent: 1, Name: "open", At: enginetest.At(3 * s), Takes: -time.Duration(enginetest.Hour) - 3*s}, // it ends at 0
		{ID: 3, Parent: 1, Name: "back", At: enginetest.At(2 * s), Takes: -5 * s},
	})
	for _, c := range []struct{ query, want string }{
		{`{ } | avg_over_time(duration)`, `{__name__="avg_over_time"} 10:0.333333`},
		{`{ } | min_over_time(duration)`, `{__name__="min_over_time"} 10:0`},
		{`{ } | quantile_over_time(duration, .5, 1)`, "{p=0.5} 10:0\n{p=1.0} 10:0.98917"},
		{`{ } | histogram_over_time(duration)`, "{__bucket=0.0} 0:0 10:2 20:0\n{__bucket=1.073741824} 0:0 10:1 20:0"},
	} {
		if got := text(answerOf(t, metricsOf(t, c.query, nil), b)); got != c.want {
			t.Errorf("%s: got\n%s\nwant\n%s", c.query, got, c.want)
		}
	}
}
