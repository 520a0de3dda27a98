package metrics

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/engine/enginetest"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

const extrapolate = " with (extrapolate=true)"

func sampledSpan(id byte, state string, takes time.Duration, x any) enginetest.Span {
	return enginetest.Span{ID: id, Name: fmt.Sprint("n", x), At: enginetest.At(time.Second), Takes: takes, TraceState: state, Attrs: map[string]any{"x": x}}
}

func instantly(r *traceql.MetricsRequest) { r.Instant = true }

// TestWholeWeights expects a sampled span to count exactly like the spans that it stands for.
func TestWholeWeights(t *testing.T) {
	var sampled, all []enginetest.Span
	for i, c := range []struct {
		state  string
		copies int
	}{{"ot=th:c", 4}, {"", 1}, {"ot=th:f", 16}, {"ot=th:C", 1}, {"a=b,ot=th:8", 2}, {"ot=th:e6666666666666", 10}} {
		takes, x := time.Duration(1+i*i)*time.Millisecond, 0.1*float64(i%4)
		sampled = append(sampled, sampledSpan(byte(i+1), c.state, takes, x))
		for range c.copies {
			all = append(all, sampledSpan(byte(len(all)+1), "", takes, x))
		}
	}
	for _, function := range []string{
		"rate()", "count_over_time() by (name)", "sum_over_time(.x)", "sum_over_time(duration) by (name)", "avg_over_time(.x)", "avg_over_time(duration)",
		"min_over_time(.x)", "max_over_time(duration)", "histogram_over_time(duration)", "quantile_over_time(duration, 0, .1, .5, .9, 1)",
		"compare({ duration > 20ms })", "compare({ duration > 20ms }, 1)",
	} {
		query := "{ } | " + function
		got, want := answerOf(t, metricsOf(t, query+extrapolate, nil), enginetest.BatchOf(t, sampled)), answerOf(t, metricsOf(t, query, nil), enginetest.BatchOf(t, all))
		if len(want) == 0 || !reflect.DeepEqual(got, want) {
			t.Errorf("%s:\n%s\nwant\n%s", function, text(got), text(want))
		}
	}
}

func TestOddWeights(t *testing.T) {
	const third, rarest = "ot=th:4", "ot=th:ffffffffffffff" // 4/3 and 2^56
	two := enginetest.BatchOf(t, []enginetest.Span{sampledSpan(1, third, 0, 4), sampledSpan(2, third, 0, 1000)})
	var traces [][]enginetest.Span
	for range 3 {
		var spans []enginetest.Span
		for i := range 100 {
			spans = append(spans, sampledSpan(byte(i+1), rarest, time.Second, 3))
		}
		traces = append(traces, spans)
	}
	many := enginetest.BatchOf(t, traces...) // together they weigh more than 2^64
	for _, c := range []struct {
		batch          storage.Batch
		function, want string
	}{
		{two, "count_over_time()", "20:2.66667"},
		{two, "sum_over_time(.x)", "20:1338.67"},
		{two, "avg_over_time(.x)", "20:502"},
		{two, "quantile_over_time(.x, .5)", "20:3.98767"}, // as without weights, because they are equal
		{many, "count_over_time()", "20:2.16173e+19"},
		{many, "avg_over_time(duration)", "20:1"},
		{many, "quantile_over_time(.x, 1)", "20:3.03226"},
		{many, "compare({ false })", "20:2.16173e+19"},
	} {
		got := text(answerOf(t, metricsOf(t, "{ } | "+c.function+extrapolate, instantly), c.batch))
		for line := range strings.SplitSeq(got, "\n") {
			if !strings.HasSuffix(line, "} "+c.want) {
				t.Errorf("%s: %s, want %s", c.function, line, c.want)
			}
		}
	}
	huge := enginetest.BatchOf(t, []enginetest.Span{sampledSpan(1, rarest, 0, 1e300)})
	if err := metricsOf(t, "{ } | avg_over_time(.x)"+extrapolate, nil).Observe(derivedtest.Context(t), huge, nil); !errors.As(err, new(*traceql.RequestError)) {
		t.Errorf("a product beyond the range of floats: %v", err)
	}
}

// TestWeightsInPasses checks that weights move with their series when others are dropped.
func TestWeightsInPasses(t *testing.T) {
	var spans []enginetest.Span
	for i := 200; i > 0; i-- {
		spans = append(spans, sampledSpan(byte(201-i), []string{"ot=th:8", "ot=th:c", ""}[i%3], 0, i))
	}
	b := enginetest.BatchOf(t, spans)
	full := metricsOf(t, "{ } | count_over_time() by (.x)"+extrapolate, func(r *traceql.MetricsRequest) { r.Partial = true })
	got, passes, err := inPasses(derivedtest.Context(t), rand.New(rand.NewPCG(testseed.New(t), 0)), full.query.request, 10_000, []storage.Batch{b})
	if err != nil || passes < 2 || len(got.Series) != len(spans) || !reflect.DeepEqual(got.Series, answerOf(t, full, b)) {
		t.Errorf("%d passes: %+v, %v", passes, got, err)
	}
}

// TestExtrapolateHint checks which queries read weights, and that those use neither rollups nor the cached
// counts of the others.
func TestExtrapolateHint(t *testing.T) {
	byMinute := func(r *traceql.MetricsRequest) { r.Step = 60e9 }
	for query, hints := range map[string]map[string]bool{
		"{ } | rate()":                  {extrapolate: true, " with (exemplars=3) with (extrapolate=true)": true, " with (extrapolate=false)": false, " with (sample=true)": false},
		"{ } | max_over_time(duration)": {extrapolate: false},
	} {
		plain := metricsOf(t, query, byMinute)
		for hint, weighted := range hints {
			m := metricsOf(t, query+hint, byMinute)
			needs := plain.Needs()
			if weighted {
				needs.Rollups |= plan.Derived
			}
			reads := slices.Contains(m.query.reads, storage.Field{Of: storage.OfWeight})
			if reads != weighted || (m.PartialKey() != plain.PartialKey()) != weighted || m.Needs() != needs {
				t.Errorf("%s%s: reads weights: %t, key %q, needs %+v", query, hint, reads, m.PartialKey(), m.Needs())
			}
		}
	}
	for _, hint := range []string{`extrapolate=1`, `extrapolate="true"`, `extrapolate=true, extrapolate=false`, `extrapolate=false, extrapolate=true`} {
		q, err := traceql.Parse("{ } | rate() with (" + hint + ")")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := New(&traceql.MetricsRequest{Query: q, Start: 1e9, End: 2e9}, Options{}); !errors.As(err, new(*traceql.RequestError)) {
			t.Errorf("%s: %v", hint, err)
		}
	}
}
