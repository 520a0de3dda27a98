package metrics

import (
	"reflect"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/engine/enginetest"
	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
	"github.com/clewtrace/clew/storage/storagetest/wiretest"
)

// TestKeptCounts imports counts that the previous release made for each function. Buckets, digits of sums and
// exemplar slots must still mean the same.
func TestKeptCounts(t *testing.T) {
	var spans []enginetest.Span
	for i := range 12 {
		n := time.Duration(i)
		spans = append(spans, enginetest.Span{ID: byte(i + 1), Parent: byte(i), Service: "shop", Name: []string{"pay", "list", "look"}[i%3], At: n * time.Second, Takes: (5 + 7*n*n) * time.Millisecond,
			Kind: ptrace.SpanKind(1 + i%5), Status: ptrace.StatusCode(i % 3), Attrs: map[string]any{"n": i + 1, "x": 0.1 + float64(i)/3, "ok": i%2 == 0}, Scope: "lib"})
	}
	b := enginetest.BatchOf(t, spans)
	counter := func(text string) *Aggregator {
		q, err := traceql.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		m, err := New(&traceql.MetricsRequest{Query: q, Start: enginetest.Epoch - 1e9, End: enginetest.Epoch + 15e9, Step: 4e9, Exemplars: 5, Groups: new(allGroups)}, Options{})
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	counted := func(text string) *Aggregator {
		m := counter(text)
		if err := m.Observe(derivedtest.Context(t), b, nil); err != nil {
			t.Fatal(err)
		}
		return m
	}
	kept := wiretest.Recorded(t, func(lines map[string][]byte) {
		for _, text := range []string{
			`{} | rate()`, `{} | count_over_time() by (name, .ok, kind)`, `{} | min_over_time(.n)`, `{} | max_over_time(duration) by (status)`,
			`{} | avg_over_time(.x)`, `{} | sum_over_time(.x) by (name)`, `{} | quantile_over_time(duration, 0.5, 0.9)`, `{} | histogram_over_time(.n)`,
			`{} | compare({ status = error })`, `({} | rate()) / ({ kind = server } | rate())`,
			`{} | count_distinct_over_time(.n)`, `{} | rate() by (name) with (extrapolate=true)`,
		} {
			part, err := counted(text).Part(derivedtest.Context(t))
			if err != nil {
				t.Fatal(err)
			}
			if lines[text], err = wire.Encoding.Marshal(part); err != nil {
				t.Fatal(err)
			}
		}
	})
	for text, old := range kept {
		var part wire.MetricsPart
		if err := wire.Decoding.Unmarshal(old, &part); err != nil {
			t.Fatal(err)
		}
		m := counter(text)
		if err := m.Add(derivedtest.Context(t), part); err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		got, err := m.Answer(derivedtest.Context(t))
		if err != nil {
			t.Fatal(err)
		}
		want, err := counted(text).Answer(derivedtest.Context(t))
		if err != nil {
			t.Fatal(err)
		}
		if len(want.Series) == 0 || !reflect.DeepEqual(got, want) {
			t.Errorf("%s\ngot  %+v\nwant %+v", text, got, want)
		}
	}
}
