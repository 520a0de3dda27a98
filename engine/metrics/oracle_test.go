package metrics

import (
	"math/rand/v2"
	"testing"

	"github.com/clewtrace/clew/engine/enginetest"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/query/traceqltest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// TestMetricsOracle is TestOracle for metrics queries.
func TestMetricsOracle(t *testing.T) {
	seed := testseed.New(t)
	for round := range enginetest.Rounds(t) {
		testseed.Part(t, func(t testing.TB) {
			rng := rand.New(rand.NewPCG(seed, uint64(round)))
			set := traceqltest.RandomSet(rng).OTLP()
			truth, err := traceqltest.Read(set...)
			if err != nil {
				t.Fatal(err)
			}
			assembled, err := columns.Assemble(set...)
			if err != nil {
				t.Fatal(err)
			}
			places := map[string][]storage.Batch{"assembled": enginetest.BatchesOf(t, assembled), "block": enginetest.SmallBlock(t, rng, set)}
			for range 20 {
				r := traceqltest.RandomMetrics(rng)
				want := truth.Metrics(r)
				for name, batches := range places {
					got := new(traceql.MetricsAnswer)
					got.Series = countIn(t, r, batches)
					if d := traceqltest.DiffMetrics(got, want); d != "" {
						t.Errorf("seed %d, round %d, %s: %v\nfrom %d to %d, step %d, instant %t: %s", seed, round, name, r.Query, r.Start, r.End, r.Step, r.Instant, d)
					}
				}
			}
		})
		if t.Failed() {
			return
		}
	}
}

// countIn counts each batch apart.
func countIn(t testing.TB, r *traceql.MetricsRequest, batches []storage.Batch) []traceql.Series {
	t.Helper()
	m, err := New(r, Options{})
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range batches {
		f := m.Fork()
		if err := f.Observe(t.Context(), b, nil); err != nil {
			t.Fatal(err)
		}
		if err := m.Merge(t.Context(), f); err != nil {
			t.Fatal(err)
		}
	}
	return answerOf(t, m)
}
