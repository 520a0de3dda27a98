package metrics

import (
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/clewtrace/clew/internal/engine/enginetest"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// TestMetricsOracle is TestOracle for metrics queries.
func TestMetricsOracle(t *testing.T) {
	seed := testseed.New(t)
	for round := range enginetest.Rounds(t) {
		testseed.Part(t, func(t testing.TB) {
			rng := rand.New(rand.NewPCG(seed, uint64(round)))
			set := traceqltest.WithCopies(rng, traceqltest.RandomSet(rng)).OTLP()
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
					got := inLeastMemory(t, rng, r, batches)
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

// inLeastMemory answers a request with little more memory than its largest group needs, or at times with plenty.
func inLeastMemory(t testing.TB, rng *rand.Rand, r *traceql.MetricsRequest, batches []storage.Batch) *traceql.MetricsAnswer {
	t.Helper()
	bytes := pickOf[int64](rng, 256, 64<<20)
	if p, ok := r.Query.Metrics.(*traceql.MetricsPipeline); ok && p.Compare != nil {
		bytes = 64 << 20 // it has no passes
	}
	for ; ; bytes *= 2 {
		a, _, err := inPasses(derivedtest.Context(t), rng, r, bytes, batches)
		if err == nil && a.Truncated == "" {
			return a
		}
		if !errors.As(err, new(*traceql.RequestError)) || bytes >= 64<<20 {
			t.Fatalf("%s: %+v, %v", r.Query, a, err)
		}
	}
}
