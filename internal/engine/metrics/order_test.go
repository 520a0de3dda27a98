package metrics

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/engine/enginetest"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// randomTrace has spans around hour with values of all kinds.
func randomTrace(rng *rand.Rand) []enginetest.Span {
	pick := func(values ...any) any { return values[rng.IntN(len(values))] }
	out := make([]enginetest.Span, 1+rng.IntN(6))
	for i := range out {
		x := &out[i]
		*x = enginetest.Span{
			ID: byte(i + 1), Parent: byte(rng.IntN(i + 1)), Service: pick("a", "b", "c").(string), Name: pick("x", "y").(string),
			At: enginetest.At(time.Duration(rng.Int64N(int64(40*time.Second))) - 15*time.Second), Takes: time.Duration(rng.Int64N(1 << rng.IntN(40))),
			Status: ptrace.StatusCode(rng.IntN(3)), Attrs: map[string]any{},
		}
		if rng.IntN(3) > 0 {
			x.Attrs["v"] = pick(1, -7, 1e300, 0.1, rng.Float64(), -rng.NormFloat64()*1e9, 1e-300, "text", true)
		}
	}
	return out
}

var orderQueries = []string{
	`{} | rate()`,
	`{} | count_over_time() by (resource.service.name, span.v)`,
	`{ status = error } | sum_over_time(span.v) by (name)`,
	`{} | avg_over_time(span.v)`,
	`{} | min_over_time(span.v) by (rootName)`,
	`{} | max_over_time(duration) by (resource.service.name)`,
	`{} | quantile_over_time(duration, .5, .9) by (name)`,
	`{} | histogram_over_time(span.v)`,
	`{ name = "x" } >> {} | count_over_time() by (.v) | topk(2)`,
	`{} | compare({ status = error }, 2)`,
	`({ status = error } | rate() by (name)) / ({} | rate()) * 100 > 1`,
}

// TestMetricsOrder checks that the answer is identical to the last bit, however the spans are divided into
// batches, in whatever order these are counted, and by however many forks.
func TestMetricsOrder(t *testing.T) {
	seed := testseed.New(t)
	rng, ctx := rand.New(rand.NewPCG(seed, 0)), derivedtest.Context(t)
	for range 20 {
		traces := make([][]enginetest.Span, 40)
		for i := range traces {
			traces[i] = randomTrace(rng)
		}
		whole := enginetest.BatchOf(t, traces...)
		parts := make([][][]enginetest.Span, 1+rng.IntN(5))
		for i := range parts {
			parts[i] = make([][]enginetest.Span, len(traces))
		}
		for i, spans := range traces {
			parts[rng.IntN(len(parts))][i] = spans
		}
		for _, query := range orderQueries {
			exemplars := func(r *traceql.MetricsRequest) { r.Exemplars = 1 + rng.IntN(100); r.Step = uint64(time.Second) }
			m := metricsOf(t, query, exemplars)
			forks := []*Aggregator{m.Fork(), m.Fork()}
			want := answerOf(t, m.Fork(), whole)
			for _, i := range rng.Perm(len(parts)) {
				if !hasSpans(parts[i]) {
					continue
				}
				f := forks[rng.IntN(2)]
				if err := f.Observe(ctx, enginetest.BatchOf(t, parts[i]...), nil); err != nil {
					t.Fatal(err)
				}
				if rng.IntN(2) == 0 {
					if err := m.Merge(derivedtest.Context(t), f); err != nil {
						t.Fatal(err)
					}
				}
			}
			for _, f := range forks {
				if err := m.Merge(derivedtest.Context(t), f); err != nil {
					t.Fatal(err)
				}
			}
			if rng.IntN(2) == 0 { // an answer changes nothing
				answerOf(t, m)
			}
			if got := answerOf(t, m); !reflect.DeepEqual(got, want) {
				t.Fatalf("%s: in %d parts\n%s\nat once\n%s\n%+v\n%+v", query, len(parts), text(got), text(want), got, want)
			}
		}
	}
}

func hasSpans(traces [][]enginetest.Span) bool {
	for _, t := range traces {
		if len(t) > 0 {
			return true
		}
	}
	return false
}

// What is counted is what Select finds, point by point.
func TestMetricsCountWhatIsSelected(t *testing.T) {
	seed := testseed.New(t)
	rng, ctx := rand.New(rand.NewPCG(seed, 0)), derivedtest.Context(t)
	traces := make([][]enginetest.Span, 200)
	for i := range traces {
		traces[i] = randomTrace(rng)
	}
	b := enginetest.BatchOf(t, traces...)
	for _, pipeline := range []string{`{}`, `{ status = error }`, `{ name = "x" } > {}`, `{} | count() > 3`, `{ name = "x" } && { name = "y" }`, `{ span.v > 0 } | by(name) | count() > 1`} {
		only := storage.NewBitmap(len(traces))
		for i := range traces {
			if rng.IntN(2) == 0 {
				only.Set(i)
			}
		}
		m := metricsOf(t, pipeline+` | count_over_time()`, nil)
		if err := m.Observe(ctx, b, only); err != nil {
			t.Fatal(err)
		}
		a, err := m.Answer(ctx)
		if err != nil {
			t.Fatal(err)
		}
		rows, err := compile(t, pipeline, m.Within()).SelectRows(ctx, b, only)
		if err != nil {
			t.Fatal(err)
		}
		start, err := b.Column(ctx, storage.Field{Of: storage.OfStart})
		if err != nil {
			t.Fatal(err)
		}
		counts := make([]float64, m.Steps().Points)
		for row := range rows.Each {
			p, ok := m.Steps().Of(uint64(start.Ints()[row]))
			if !ok {
				t.Fatalf("%s: row %d is selected, and has no point", pipeline, row)
			}
			counts[p]++
		}
		for p, v := range a.Series[0].Points {
			if v.Value != counts[p] {
				t.Errorf("%s: point %d counts %v spans, and %v are selected", pipeline, p, v.Value, counts[p])
			}
		}
	}
}

func TestExemplars(t *testing.T) {
	seed := testseed.New(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	traces := make([][]enginetest.Span, 200)
	for i := range traces {
		traces[i] = randomTrace(rng)
	}
	b := enginetest.BatchOf(t, traces...)
	for query, value := range map[string]func(s *enginetest.Span, point float64) float64{
		`{} | rate()`:                                              func(_ *enginetest.Span, point float64) float64 { return point },
		`{} | avg_over_time(duration)`:                             func(s *enginetest.Span, _ float64) float64 { return float64(s.Takes) / 1e9 },
		`{} | rate() by (resource.service.name)`:                   func(_ *enginetest.Span, point float64) float64 { return point },
		`({} | rate() by (resource.service.name)) / ({} | rate())`: func(_ *enginetest.Span, point float64) float64 { return point },
		`({} | rate()) + ({} | avg_over_time(duration))`:           func(_ *enginetest.Span, point float64) float64 { return point },
		`{} | max_over_time(duration) by (resource.service.name)`:  func(s *enginetest.Span, _ float64) float64 { return float64(s.Takes) / 1e9 },
		`{} | quantile_over_time(duration, .5, .9) by (name)`:      func(s *enginetest.Span, _ float64) float64 { return float64(s.Takes) / 1e9 },
		`{} | histogram_over_time(duration)`:                       func(s *enginetest.Span, _ float64) float64 { return float64(s.Takes) / 1e9 },
		`{} | rate() by (status, span:childCount)`:                 func(_ *enginetest.Span, point float64) float64 { return point },
		`({} | max_over_time(duration) by (status)) * 1000 > 1000`: func(s *enginetest.Span, _ float64) float64 { return float64(s.Takes) / 1e9 * 1000 },
	} {
		m := metricsOf(t, query, func(r *traceql.MetricsRequest) { r.Exemplars = 20; r.Step = uint64(time.Second) })
		n, times := 0, map[int64]bool{}
		for _, s := range answerOf(t, m, b) {
			points := map[int64]float64{}
			for _, p := range s.Points {
				points[p.Time] = p.Value
			}
			seen := map[byte]bool{}
			for _, e := range s.Exemplars {
				n++
				x := &traces[e.Trace[15]-1][e.Span[7]-1]
				p, ok := m.Steps().Of(enginetest.Epoch + uint64(x.At))
				if at := m.Steps().Time(p); !ok || value(x, points[at]) != e.Value {
					t.Errorf("%s: a span of %v is shown as %v; its point is %v", query, x.Takes, e.Value, points[at])
				} else {
					times[at] = true
				}
				if seen[e.Trace[15]] {
					t.Errorf("%s: trace %d is shown twice", query, e.Trace[15])
				}
				seen[e.Trace[15]] = true
				if len(e.Labels) < 2 || e.Labels[0].Value.S != x.Service || e.Labels[1].Value.S != x.Name {
					t.Errorf("%s: a span of %s and %s has labels %v", query, x.Service, x.Name, e.Labels)
				}
				for _, l := range s.Labels {
					if l.Name == "resource.service.name" && l.Value.S != x.Service {
						t.Errorf("%s: a span of %s is shown for %s", query, x.Service, l.Value.S)
					}
					has := slices.ContainsFunc(e.Labels, func(a traceql.Attribute) bool { return reflect.DeepEqual(a, l) })
					if of := !strings.HasPrefix(l.Name, "__") && l.Name != traceql.LabelQuantile; has != of {
						t.Errorf("%s: a span shown for %v has labels %v", query, l, e.Labels)
					}
				}
			}
		}
		// A trace is shown once, and one with a small ID has several of the slots.
		if n < 5 || n > 20 || len(times) < 5 {
			t.Errorf("%s: %d exemplars at %d times; 20 are wanted, over 20 s", query, n, len(times))
		}
	}
}

// compare() shows a span for each attribute, with what it has there.
func TestExemplarsOfCompare(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 0))
	traces := make([][]enginetest.Span, 60)
	for i := range traces {
		traces[i] = randomTrace(rng)
	}
	m := metricsOf(t, `{} | compare({ status = error })`, func(r *traceql.MetricsRequest) { r.Exemplars = 100 })
	shown := map[string]int{}
	for _, s := range answerOf(t, m, enginetest.BatchOf(t, traces...)) {
		meta, field := s.Labels[0].Value.S, s.Labels[1].Name
		for _, e := range s.Exemplars {
			x := &traces[e.Trace[15]-1][e.Span[7]-1]
			if selected := x.Status == ptrace.StatusCodeError; selected != (meta == traceql.MetaSelectionTotal) || !selected != (meta == traceql.MetaBaselineTotal) {
				t.Errorf("a span with the status %v is shown for %s", x.Status, meta)
			}
			i := slices.IndexFunc(e.Labels, func(a traceql.Attribute) bool { return a.Name == field })
			if i < 0 || field == "span.v" && x.Attrs["v"] == nil || field == "resource.service.name" && e.Labels[i].Value.S != x.Service {
				t.Errorf("a span %+v that is shown for %s has labels %v", x, field, e.Labels)
			}
			if at := int64(enginetest.Epoch+uint64(x.At)) / 1e6; e.Time != at || e.Value < 1 {
				t.Errorf("a span of %d is shown at %d, with %v", at, e.Time, e.Value)
			}
			shown[meta+" "+field]++
		}
	}
	for _, meta := range []string{traceql.MetaBaselineTotal, traceql.MetaSelectionTotal} {
		for _, field := range []string{"span.v", "name", "resource.service.name", "status"} {
			if shown[meta+" "+field] != 1 {
				t.Errorf("%d spans are shown for %s of %s, want 1", shown[meta+" "+field], meta, field)
			}
		}
	}
}

func TestMetricsEndWithContext(t *testing.T) {
	b := enginetest.BatchOf(t, []enginetest.Span{{ID: 1, At: enginetest.At(time.Second)}})
	ctx, cancel := context.WithCancel(derivedtest.Context(t))
	cancel()
	m := metricsOf(t, `{} | rate()`, nil)
	if err := m.Observe(ctx, b, nil); !errors.Is(err, context.Canceled) {
		t.Errorf("Observe: %v", err)
	}
	if _, err := m.Answer(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("Answer: %v", err)
	}
}

// lost is a batch of a block whose span IDs cannot be read.
type lost struct{ storage.Batch }

func (lost) Bytes(storage.Field) int64 { return 1 }

func (b lost) Column(ctx context.Context, f storage.Field) (storage.Column, error) {
	if f.Of == storage.OfSpanID {
		return nil, errors.New("damaged")
	}
	return b.Batch.Column(ctx, f)
}

// TestExemplarsThatAreLost checks that the counts do not depend on whether exemplars can be read.
func TestExemplarsThatAreLost(t *testing.T) {
	m := metricsOf(t, `{} | count_over_time() by (name)`, func(r *traceql.MetricsRequest) { r.Exemplars = 10 })
	series := answerOf(t, m,
		lost{enginetest.BatchOf(t, []enginetest.Span{{ID: 1, Name: "x", At: enginetest.At(time.Second)}})},
		enginetest.BatchOf(t, nil, []enginetest.Span{{ID: 2, Name: "y", At: enginetest.At(time.Second)}}))
	if got, want := text(series), "{name=\"x\"} 0:0 10:1 20:0\n{name=\"y\"} 0:0 10:1 20:0"; got != want {
		t.Fatalf("got\n%s\nwant\n%s", got, want)
	}
	if len(series[0].Exemplars) != 0 || len(series[1].Exemplars) != 1 || series[1].Exemplars[0].Span[7] != 2 {
		t.Errorf("exemplars are %v and %v; want none, and span 2", series[0].Exemplars, series[1].Exemplars)
	}
}

// TestCompareInLittleMemory counts more values than fit. The same fields must overflow in any order and
// with any number of processes.
func TestCompareInLittleMemory(t *testing.T) {
	seed := testseed.New(t)
	rng, ctx := rand.New(rand.NewPCG(seed, 0)), derivedtest.Context(t)
	kept, lost := 0, 0
	for range 60 {
		var batches []storage.Batch
		for range 2 + rng.IntN(6) {
			spans := make([]enginetest.Span, 1+rng.IntN(60))
			for i := range spans {
				attrs := map[string]any{}
				for f := range 10 {
					attrs[fmt.Sprint("of up to ", 1<<f)] = rng.IntN(1 << f)
				}
				spans[i] = enginetest.Span{ID: byte(i + 1), Name: "x", At: enginetest.At(time.Second), Status: ptrace.StatusCode(rng.IntN(3)), Attrs: attrs}
			}
			batches = append(batches, enginetest.BatchOf(t, spans))
		}
		q, err := traceql.Parse(`{} | compare({ status = error }, 1000)`)
		if err != nil {
			t.Fatal(err)
		}
		req := &traceql.MetricsRequest{Query: q, Start: enginetest.Hour, End: enginetest.Hour + 20e9, Instant: true}
		m, err := New(req, Options{MaxBytes: 15_000 + rng.Int64N(50_000)})
		if err != nil {
			t.Fatal(err)
		}
		want := answerOf(t, m.Fork(), batches...)
		total := m.Fork()
		for _, i := range rng.Perm(len(batches)) {
			f := m.Fork()
			if err := f.Observe(ctx, batches[i], nil); err != nil {
				t.Fatal(err)
			}
			if rng.IntN(2) == 0 {
				part, err := f.Part(ctx)
				if err != nil {
					t.Fatal(err)
				}
				if err := total.Add(ctx, part); err != nil {
					t.Fatal(err)
				}
			} else if err := total.Merge(ctx, f); err != nil {
				t.Fatal(err)
			}
		}
		if got := answerOf(t, total); !reflect.DeepEqual(got, want) {
			t.Fatalf("in parts\n%s\nat once\n%s", text(got), text(want))
		}
		for _, s := range want {
			if s.Labels[0].Name == traceql.LabelError {
				lost++
			} else {
				kept++
			}
		}
	}
	if kept == 0 || lost == 0 {
		t.Errorf("%d series, and %d fields with too many values: want both", kept, lost)
	}
}
