package metrics

import (
	"fmt"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/engine/enginetest"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
)

func TestDistinctValuesOfAnyType(t *testing.T) {
	var spans []enginetest.Span
	for i, v := range []any{1, "1", 1, 1.5, true, []any{"1", "b", []any{2}}, ""} {
		spans = append(spans, enginetest.Span{ID: byte(i + 1), Name: fmt.Sprint(i / 3), At: enginetest.At(time.Second), Attrs: map[string]any{"v": v}})
	}
	b := enginetest.BatchOf(t, spans, []enginetest.Span{{ID: 1, Name: "none", At: enginetest.At(11 * time.Second)}})
	for query, want := range map[string]string{
		`{} | count_distinct_over_time(.v)`:                     `{__name__="count_distinct_over_time"} 0:0 10:7 20:0`,
		`{} | count_distinct_over_time(.other)`:                 `{__name__="count_distinct_over_time"} 0:0 10:0 20:0`,
		`{} | count_distinct_over_time(trace:id)`:               `{__name__="count_distinct_over_time"} 0:0 10:1 20:1`,
		`{} | count_distinct_over_time(.v) by (name) > 2`:       `{name="1"} 10:5`,
		`{} | count_distinct_over_time(.v) by (name) > 0 < 2.5`: "{name=\"0\"} 10:2\n{name=\"2\"} 10:1",
	} {
		if got := text(answerOf(t, metricsOf(t, query, nil), b)); got != want {
			t.Errorf("%s: %s, want %s", query, got, want)
		}
	}
}

// Retention rules keep one of several traces, which then counts several times.
func TestDistinctCountOfThinnedTracesIsALowerBound(t *testing.T) {
	m := metricsOf(t, `{} | count_distinct_over_time(name)`, instantly)
	answerOf(t, m, enginetest.BatchOf(t, []enginetest.Span{{ID: 1, Name: "a", At: enginetest.At(time.Second)}}))
	m.Multiply(8)
	a, err := m.Answer(derivedtest.Context(t))
	if err != nil || a.Series[0].Points[0].Value != 1 || a.Distinct != (traceql.DistinctLimits{AtLeast: true}) {
		t.Errorf("%+v, %v", a, err)
	}
}

func TestMemoryOfDistinctValuesIsCounted(t *testing.T) {
	spans := make([]enginetest.Span, 40_000)
	for i := range spans {
		spans[i] = enginetest.Span{ID: byte(i), Name: fmt.Sprint(i % 200), At: enginetest.At(time.Second + time.Duration(i)), Attrs: map[string]any{"user": i}}
	}
	b := enginetest.BatchOf(t, spans)
	used := func(by string) int64 {
		m := metricsOf(t, `{} | count_distinct_over_time(.user)`+by, instantly)
		answerOf(t, m, b)
		return m.MemoryUsed()
	}
	if n := used(""); n > 200<<10 {
		t.Errorf("one count takes %d bytes", n)
	}
	if n := used(" by (name)"); n < 8*int64(len(spans)) {
		t.Errorf("exact counts of %d values take only %d bytes", len(spans), n)
	}
}
