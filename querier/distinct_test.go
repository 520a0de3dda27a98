package querier_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/dispatch"
	"github.com/clewtrace/clew/internal/engine/enginetest"
	"github.com/clewtrace/clew/internal/engine/pushdown"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

// usersOfServices is the number of users that spansOfUsers gives each service.
var usersOfServices = map[string]int{"few": 40, "most": 1500, "many": 4000, "sampled": 300}

// spansOfUsers returns some requests of OTLP. Each user has one or two spans, in any of them.
func spansOfUsers(t *testing.T, rng *rand.Rand, requests int) (pushes [][]byte) {
	var all []enginetest.Span
	for _, service := range []string{"few", "most", "many", "sampled"} {
		for user := range usersOfServices[service] {
			s := enginetest.Span{Service: service, Attrs: map[string]any{"user": fmt.Sprint("u", user)}}
			if service == "sampled" && user == 7 {
				s.TraceState = "ot=th:c"
			}
			all = append(all, slices.Repeat([]enginetest.Span{s}, 1+rng.IntN(2))...)
		}
	}
	const spansOfTrace = 100
	traces := make([][]enginetest.Span, len(all)/spansOfTrace+1)
	for n, i := range rng.Perm(len(all)) {
		all[i].ID = byte(1 + n%spansOfTrace)
		all[i].At = time.Duration(rng.IntN(50)) * time.Second
		traces[n/spansOfTrace] = append(traces[n/spansOfTrace], all[i])
	}
	for r := range requests {
		own := make([][]enginetest.Span, len(traces))
		for n := r; n < len(traces); n += requests {
			own[n] = traces[n]
		}
		pushes = append(pushes, enginetest.WireOf(t, own...))
	}
	return pushes
}

// The oracles check distinct counts of few values. This test has more than a count can keep, in replicas and blocks.
func TestDistinctCountsInACluster(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	pushes := spansOfUsers(t, rng, 4)
	blocks := newMemoryBlocks(nil)
	for _, push := range pushes[:3] {
		blocks.writeGroups(t, rng, setOf(t, push), 1000, 500)
	}
	replicas := sets{setOf(t, pushes[3]), setOf(t, slices.Concat(pushes[2], pushes[3]))}
	var workers []dispatch.Worker
	recent := overGRPC(t, replicas, pushdown.Evaluate)
	for n := range 3 {
		workers = append(workers, workerOf(t, n, newQuerier(recent, blocks), nil))
	}
	for name, q := range map[string]frontend.TraceQL{
		"one querier": newQuerier(replicas, blocks),
		"shards":      shardedOver(1, workers...),
		"a lead":      ledOver(workers...),
	} {
		for selected, want := range map[string]traceql.DistinctLimits{
			"few|most":    {},
			"most|many":   {Approximate: true},
			"few|sampled": {AtLeast: true},
		} {
			query := fmt.Sprintf(`{ resource.service.name =~ %q } | count_distinct_over_time(span.user) by (resource.service.name)`, selected)
			request := &traceql.MetricsRequest{Query: parse(t, query), Start: enginetest.Epoch - 1e9, End: enginetest.Epoch + 60e9, Instant: true}
			a, err := q.QueryMetrics(t.Context(), tenant.Single, request)
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			if !a.Complete() || a.Distinct != want || len(a.Series) != 2 {
				t.Errorf("%s, %s: %d series, %+v", name, selected, len(a.Series), a.Completeness)
			}
			for _, s := range a.Series {
				service := s.Labels[0].Value.S
				off := math.Abs(s.Points[0].Value/float64(usersOfServices[service]) - 1)
				if off > 0.025 || off > 0 && service != "many" {
					t.Errorf("%s: %s has %v users, want %d", name, service, s.Points[0].Value, usersOfServices[service])
				}
			}
		}
	}
}
