package metrics

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/clewtrace/clew/internal/engine/enginetest"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

func sumOf(series []traceql.Series) (sum float64) {
	for _, s := range series {
		for _, p := range s.Points {
			sum += p.Value
		}
	}
	return sum
}

// TestRemovedSpansWithAnySteps counts a block's rollups as those of removed spans. An answer that claims to be
// exact equals that from the spans. Any other count lies between those of the whole minutes within and around
// the range.
func TestRemovedSpansWithAnySteps(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	part := countedBlock(t, rng)
	scanned := func(query string, after, until uint64) float64 {
		if until <= after {
			return 0
		}
		m := metricsOf(t, query, func(r *traceql.MetricsRequest) { r.Instant, r.Start, r.End = true, after, until })
		return sumOf(answerOf(t, m, enginetest.BatchesOf(t, part)...))
	}
	seen := map[bool]int{}
	for seen[true] < 20 || seen[false] < 200 {
		filter := pickOf(rng, "{}", `{ name = "x" && status = error && kind = client }`, `{ resource.service.name != "a" }`)
		function := pickOf(rng, "count_over_time()", "histogram_over_time(duration)", "rate()", "quantile_over_time(duration, .9)")
		query := fmt.Sprintf("%s | %s %s", filter, function, pickOf(rng, "", "by (name)"))
		m := metricsOf(t, query, func(r *traceql.MetricsRequest) {
			r.Start = enginetest.Hour - 600e9 + rng.Uint64N(1800e9)
			r.End, r.Step = r.Start+1+rng.Uint64N(3000e9), pickOf[uint64](rng, 7e9, 15e9, 90e9, 601e9, 0, 0)
			r.Instant = r.Step == 0
		})
		stored, _, err := part.(rollups.Block).Rollup(derivedtest.Context(t), rollups.Operations, m.RollupView())
		if err != nil || !m.CountsRemoved() {
			t.Fatal(query, err)
		}
		fork := m.Fork()
		exact, err := fork.ObserveRemoved(derivedtest.Context(t), stored.In(m.RollupView()))
		if err != nil {
			t.Fatal(err)
		}
		got := answerOf(t, fork)
		if seen[exact]++; exact {
			if want := answerOf(t, m.Fork(), enginetest.BatchesOf(t, part)...); text(got) != text(want) {
				t.Fatalf("%s in %+v\nrollups give\n%s\nand spans\n%s", query, m.Steps(), text(got), text(want))
			}
		}
		if function != "count_over_time()" && function != "histogram_over_time(duration)" {
			continue
		}
		const minute = uint64(nanosPerMinute)
		after, until := m.Within().Start-1, m.Within().End-1
		least := scanned(query, (after+minute-1)/minute*minute, until/minute*minute)
		most := scanned(query, after/minute*minute, (until+minute-1)/minute*minute)
		if sum := sumOf(got); sum < least || sum > most || sum != math.Round(sum) {
			t.Fatalf("%s in %+v counts %v, want %v to %v", query, m.Steps(), sum, least, most)
		}
	}
}
