package metrics

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/engine/enginetest"
	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/storagetest/wiretest"
)

// TestKeptCounts imports counts that release f494173 made for each function. Buckets, digits of sums and
// exemplar slots must still mean the same.
func TestKeptCounts(t *testing.T) {
	const file = "testdata/f494173-counts.txt"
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
		m, err := New(&traceql.MetricsRequest{Query: q, Start: enginetest.Epoch - 1e9, End: enginetest.Epoch + 15e9, Step: 4e9, Exemplars: 5}, Options{})
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	counted := func(text string) *Aggregator {
		m := counter(text)
		if err := m.Observe(t.Context(), b, nil); err != nil {
			t.Fatal(err)
		}
		return m
	}
	if wiretest.Recording() {
		lines := map[string][]byte{}
		for _, text := range []string{
			`{} | rate()`, `{} | count_over_time() by (name, .ok, kind)`, `{} | min_over_time(.n)`, `{} | max_over_time(duration) by (status)`,
			`{} | avg_over_time(.x)`, `{} | sum_over_time(.x) by (name)`, `{} | quantile_over_time(duration, 0.5, 0.9)`, `{} | histogram_over_time(.n)`,
			`{} | compare({ status = error })`, `({} | rate()) / ({ kind = server } | rate())`,
		} {
			part, err := counted(text).Part(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if lines[text], err = wire.Encoding.Marshal(part); err != nil {
				t.Fatal(err)
			}
		}
		wiretest.Write(t, file, lines)
	}
	for text, old := range wiretest.Lines(t, file) {
		var part wire.MetricsPart
		if err := wire.Decoding.Unmarshal(old, &part); err != nil {
			t.Fatal(err)
		}
		m := counter(text)
		if err := m.Add(t.Context(), part); err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		got, err := m.Answer(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		want, err := counted(text).Answer(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(text, "compare") { // which had no exemplars then
			for i := range want.Series {
				want.Series[i].Exemplars = nil
			}
		}
		if strings.Contains(text, "quantile") { // which were coarse then
			for i, s := range got.Series {
				for k, p := range s.Points {
					if fine := &want.Series[i].Points[k].Value; p.Value > *fine/2 && p.Value < *fine*2 {
						*fine = p.Value
					}
				}
			}
			want.Truncated = coarseQuantiles
			if !m.needsColumns(part) {
				t.Error("a querier would accept these counts from an ingester")
			}
		}
		if len(want.Series) == 0 || !reflect.DeepEqual(got, want) {
			t.Errorf("%s\ngot  %+v\nwant %+v", text, got, want)
		}
	}
}
