package querier_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/clewtrace/clew/internal/engine/pushdown"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestRootOfSharedSpans has a client span and a server span without a parent, which share their ID and their
// start. The service and then the name decide which is the root, for every query and every kind of source.
func TestRootOfSharedSpans(t *testing.T) {
	seed := testseed.New(t)
	for round := range 8 {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		var spans []*oSpan
		for n := range 12 {
			root := &oSpan{trace: [16]byte{15: byte(n + 1)}, id: [8]byte{7: 1}, service: "a", name: "get", kind: 2 + n%2, start: base, end: base + 1}
			other := *root
			if other.kind, other.name = 3-n%2, "put"; n%4 < 2 {
				other.service, other.name = "b", "delete"
			}
			spans = append(spans, root, &other)
		}
		q := newQuerier(mix(t, rng, pushesOf(t, rng, spans), newCache(t, rng)))
		for _, text := range []string{`{ rootName = "get" && rootServiceName = "a" } | count_over_time()`, `{ } | count_over_time() by (rootName, rootServiceName)`} {
			a, err := q.QueryMetrics(t.Context(), tenant.Single, &traceql.MetricsRequest{Query: parse(t, text), Start: base - 1, End: base + 60e9, Instant: true})
			if err != nil || len(a.Series) != 1 || a.Series[0].Points[0].Value != 24 {
				t.Fatalf("round %d: %s: %v, %+v", round, text, err, a.Series)
			}
		}
	}
}

// TestCompareRoots spreads traces with zero, one or several roots over blocks and remote sources, with
// some duplicates. It counts by hand which root the spans on each side of compare() have. Traces are large
// and values are few, so that the query is pushed down.
func TestCompareRoots(t *testing.T) {
	seed := testseed.New(t)
	for round := range 12 {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		var spans []*oSpan
		want := map[string]float64{}
		for n := range 30 {
			roots, first := rng.IntN(4), len(spans)
			for i := range 1 + rng.IntN(1+n*4) {
				s := &oSpan{trace: [16]byte{byte(8 * n), 15: 1}, id: [8]byte{7: byte(i + 1)}, service: pick(rng, "a", "b"), name: pick(rng, "get", "put"), start: base + uint64(i)}
				if s.end = s.start + 1; i >= roots {
					s.parent[6] = 1
				}
				spans = append(spans, s)
				side := map[string]string{"get": traceql.MetaBaseline, "put": traceql.MetaSelection}[s.name]
				want[fmt.Sprint(side, " name ", s.name)]++
				if roots > 0 {
					want[fmt.Sprint(side, " rootName ", spans[first].name)]++
					want[fmt.Sprint(side, " rootServiceName ", spans[first].service)]++
				}
			}
		}
		own, blocks := mix(t, rng, pushesOf(t, rng, spans), newCache(t, rng))
		live := []querier.Recent{own, overGRPC(t, own, pushdown.Evaluate)}[round%2]
		alone := newQuerier(live, blocks)
		led := ledOver(workerOf(t, 0, newQuerier(live, blocks), nil), workerOf(t, 1, newQuerier(live, blocks), nil))
		for name, q := range map[string]anyQuerier{"alone": alone, "with a lead": led} {
			a, err := q.QueryMetrics(t.Context(), tenant.Single,
				&traceql.MetricsRequest{Query: parse(t, `{ } | compare({ name = "put" })`), Start: base - 1, End: base + 60e9, Instant: true})
			if err != nil || !a.Complete() {
				t.Fatal(a, err)
			}
			got := map[string]float64{}
			for _, s := range a.Series {
				side, field := s.Labels[0].Value.S, s.Labels[1]
				if (side == traceql.MetaBaseline || side == traceql.MetaSelection) && (field.Name == "name" || field.Name == "rootName" || field.Name == "rootServiceName") {
					got[fmt.Sprint(side, " ", field.Name, " ", field.Value.S)] = s.Points[0].Value
				}
			}
			if fmt.Sprint(got) != fmt.Sprint(want) {
				t.Fatalf("round %d, %s:\ngot  %v\nwant %v", round, name, got, want)
			}
		}
	}
}
