package dispatch_test

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/dispatch"
	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

// notingPasses is a querier that counts the passes after the first.
type notingPasses struct {
	*querier.Querier
	laterPasses *atomic.Int32
}

func (q notingPasses) CountMetrics(ctx context.Context, id tenant.ID, r *traceql.MetricsRequest, progress func(*wire.MetricsCount)) (*wire.MetricsCount, error) {
	if r.Groups.First > 0 {
		q.laterPasses.Add(1)
	}
	return q.Querier.CountMetrics(ctx, id, r, progress)
}

// requestsOfUsers returns pushes from a number of users. Their counts and durations have many ties, some spans are
// sampled, and traces lie in several pushes.
func requestsOfUsers(rng *rand.Rand, users int) (pushes [][]byte) {
	for push := range 6 {
		batch := spans.New()
		for n := range users / 2 {
			batch.Join(spans.Span{
				Trace: [16]byte{byte(n), byte(n >> 8), 15: 1}, ID: spans.ID(uint64(push + 1)), Service: "shop", Name: "GET",
				Start:      time.Unix(0, int64(traceqltest.Now)).Add(-time.Duration(1+rng.IntN(600)) * time.Second),
				Duration:   time.Duration(1+rng.IntN(40)) * time.Millisecond,
				TraceState: []string{"", "", "ot=th:8", "ot=th:4"}[rng.IntN(4)],
				Attributes: spans.Attributes{"user": fmt.Sprint("user-", rng.IntN(users))},
			})
		}
		pushes = append(pushes, batch.OTLP())
	}
	return pushes
}

// TestRankingsOfManyGroups ranks more groups than fit into the memory of a query, in one process and in a cluster.
func TestRankingsOfManyGroups(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	pushes := requestsOfUsers(rng, 3000)
	truth, err := traceqltest.Read(pushes...)
	if err != nil {
		t.Fatal(err)
	}
	l := put(t, rng, pushes)
	limits := wide()
	limits.MaxMemoryBytes = 1 << 20
	var laterPasses atomic.Int32
	var workers []dispatch.Worker
	for i := range 3 {
		workers = append(workers, serve(t, fmt.Sprint("querier-", i), notingPasses{l.NewQuerier(limits, querier.Options{}), &laterPasses}))
	}
	o := dispatch.Options{Metrics: limits.MetricsOptions(), Logger: slog.New(slog.DiscardHandler)}
	places := map[string]traceqltest.Querier{
		"one process": l.NewQuerier(limits, querier.Options{}),
		"a cluster":   dispatch.New(config(), func() []dispatch.Worker { return workers }, o),
	}
	for _, text := range []string{
		`{ } | count_over_time() by (span.user) | topk(10)`,
		`{ } | rate() by (span.user) | bottomk(10) with (extrapolate=true)`,
		`{ } | sum_over_time(duration) by (span.user) | topk(10) with (extrapolate=true)`,
		`{ } | count() > 5 | max_over_time(duration) by (span.user) | topk(10)`,
		`{ } | quantile_over_time(duration, .9) by (span.user) | bottomk(10) with (extrapolate=true)`,
	} {
		query, err := traceql.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		r := &traceql.MetricsRequest{Query: query, Start: traceqltest.Now - 700e9, End: traceqltest.Now, Step: 120e9,
			Instant: rng.IntN(2) == 0, Exemplars: 10, Partial: true}
		want := truth.Metrics(r)
		for name, q := range places {
			got, err := q.QueryMetrics(t.Context(), tenant.Single, r)
			if err != nil || !got.Complete() {
				t.Fatalf("%s, %s: %v, %+v", name, text, err, got)
			}
			if diff := traceqltest.DiffMetrics(got, want) + got.Truncated; diff != "" {
				t.Errorf("%s, %s: %s", name, text, diff)
			}
		}
	}
	if laterPasses.Load() == 0 {
		t.Error("no query has needed a second pass")
	}
}
