package metrics

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/engine/enginetest"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

func pickOf[T any](rng *rand.Rand, of ...T) T { return of[rng.IntN(len(of))] }

// countedBlock returns a block of random spans, many of which start on a minute or next to it.
func countedBlock(t *testing.T, rng *rand.Rand) storage.Source {
	traces := make([][]enginetest.Span, 40)
	for i := range traces {
		for n := range 1 + rng.IntN(20) {
			traces[i] = append(traces[i], enginetest.Span{ID: byte(n + 1), Service: pickOf(rng, "a", "b", "c", ""), Name: pickOf(rng, "x", "y", "z", "x 1234", "x 5678", "/healthz", "brpop"),
				Parent: byte(rng.IntN(n + 1)),
				At:     enginetest.At(time.Duration(rng.IntN(30))*time.Minute + pickOf(rng, 0, 0, 1, -1, time.Duration(rng.Int64N(60e9)))),
				Takes:  pickOf(rng, 0, 1, 2, 3, time.Millisecond, time.Duration(rng.Int64N(1e10))),
				Kind:   pickOf(rng, ptrace.SpanKindClient, ptrace.SpanKindServer, ptrace.SpanKindUnspecified),
				Status: pickOf(rng, ptrace.StatusCodeUnset, ptrace.StatusCodeOk, ptrace.StatusCodeError)})
			traces[i][n].TraceState = pickOf(rng, "", "", "ot=th:8", "ot=th:c")
		}
	}
	set := columns.New("test", columns.DefaultOptions())
	if _, err := set.Append(enginetest.WireOf(t, traces...), 0); err != nil {
		t.Fatal(err)
	}
	return enginetest.PartsOf(t, set, block.WriteOptions{})[0]
}

// TestRollups compares the answers from a block's rollups with those from its spans.
func TestRollups(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	for range 20 {
		part := countedBlock(t, rng)
		for range 30 {
			by := pickOf(rng, "", "by (resource.service.name)", "by (name, status)", "by (kind)", "by (span:class)", "by (span:operation)", "by (resource.service.name, name, kind, status)")
			query := fmt.Sprintf("{ %s } | %s %s",
				pickOf(rng, "", `name = "x"`, `span:class =~ "probe|root"`, `span:operation != "x"`, `resource.service.name != "a"`, `status = error || kind = client`, `resource.service.name = nil`, `name =~ "x|y" && status != ok`),
				pickOf(rng, "rate()", "count_over_time()", "quantile_over_time(duration, .5, .99)", "histogram_over_time(duration)"), by)
			query += pickOf(rng, "", extrapolate)
			change := func(r *traceql.MetricsRequest) {
				r.Step = uint64(pickOf(rng, 1, 2, 7, 60)) * 60e9
				r.Start = enginetest.Hour + uint64(rng.IntN(15))*60e9
				r.End = r.Start + uint64(1+rng.IntN(20))*60e9
				if r.Instant = rng.IntN(4) == 0; r.Instant {
					r.Step = 0
				}
			}
			m := metricsOf(t, query, change)
			if plan.ReadsSpans(m.Needs(), plan.DefaultRules()) {
				t.Fatalf("%s is not answered by minutes", query)
			}
			want := text(answerOf(t, m.Fork(), enginetest.BatchesOf(t, part)...))
			fork := m.Fork()
			stored, ok, err := part.(rollups.Block).Rollup(derivedtest.Context(t), rollups.Operations, m.RollupView())
			if rng.IntN(2) == 0 { // as if the block had each span twice
				copies := stored.In(m.RollupView())
				stored.Series, stored.Hidden = slices.Concat(stored.Series, copies), copies.Negated(m.RollupView())
			}
			if ok {
				ok, err = fork.ObserveRollup(derivedtest.Context(t), stored)
			}
			if err != nil || !ok {
				t.Fatal(query, ok, err)
			}
			if got := text(answerOf(t, fork)); got != want {
				t.Fatalf("%s\ncounts give\n%s\nand spans\n%s", query, got, want)
			}
		}
	}
}

// TestInstantQueryScansOnlyItsEnds gives a block of half an hour to instant queries whose ends divide minutes.
func TestInstantQueryScansOnlyItsEnds(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	part := countedBlock(t, rng)
	for byRollup := map[bool]int{}; byRollup[true] < 20 || byRollup[false] < 20; {
		query := "{} | " + pickOf(rng, "rate()", "count_over_time()", "quantile_over_time(duration, .9)", "histogram_over_time(duration)") +
			pickOf(rng, "", " by (name)") + pickOf(rng, "", extrapolate)
		within := func() uint64 { return pickOf(rng, 0, 1, 60e9-1, rng.Uint64N(60e9)) }
		start := enginetest.Hour - 600e9 + rng.Uint64N(15)*60e9 + within()
		end := enginetest.Hour + (21+rng.Uint64N(20))*60e9 + within()
		m := metricsOf(t, query, func(r *traceql.MetricsRequest) { r.Instant, r.Start, r.End = true, start, end })
		if plan.ReadsSpans(m.Needs(), plan.DefaultRules()) {
			t.Fatalf("%s in %+v is not answered by minutes", query, m.Steps())
		}
		stored, _, err := part.(rollups.Block).Rollup(derivedtest.Context(t), rollups.Operations, m.RollupView())
		if err != nil {
			t.Fatal(err)
		}
		fork := m.Fork()
		ok, err := fork.ObserveRollup(derivedtest.Context(t), stored)
		isBetweenEnds := start < enginetest.Hour-60e9 && end > enginetest.Hour+1800e9
		if err != nil || isBetweenEnds && !ok {
			t.Fatalf("%s in %+v: %t, %v", query, m.Steps(), ok, err)
		}
		byRollup[ok]++
		var scanned []storage.Batch
		if !ok {
			scanned = enginetest.BatchesOf(t, part)
		}
		if got, want := text(answerOf(t, fork, scanned...)), text(answerOf(t, m.Fork(), enginetest.BatchesOf(t, part)...)); got != want {
			t.Fatalf("%s in %+v\ncounts give\n%s\nand spans\n%s", query, m.Steps(), got, want)
		}
	}
}

// TestNotByRollups has queries that rollups cannot answer.
func TestNotByRollups(t *testing.T) {
	minutes := func(r *traceql.MetricsRequest) { r.End, r.Step = enginetest.Hour+600e9, 60e9 }
	for _, query := range []string{
		`{ .service.name = "a" } | rate()`, `{ span.service.name = "a" } | rate()`, `{ duration > 1s } | rate()`, `{ trace:id = "1" } | rate()`,
		`{ rootName = "a" } | rate()`, `{ parent.name = "a" } | rate()`, `{ } | rate() by (span.x)`, `{ } | rate() by (statusMessage)`,
		`{ } | quantile_over_time(span.x, .5)`, `{ } | max_over_time(duration)`, `{ } | sum_over_time(duration)`, `{ } >> { } | rate()`,
		`{ } | compare({ status = error })`, `{ } | count() > 2 | rate()`,
	} {
		if !plan.ReadsSpans(metricsOf(t, query, minutes).Needs(), plan.DefaultRules()) {
			t.Errorf("%s is answered by minutes", query)
		}
	}
	for _, change := range []func(*traceql.MetricsRequest){
		func(r *traceql.MetricsRequest) { r.Step = 30e9 },
		func(r *traceql.MetricsRequest) { r.Exemplars = 1 },
		func(r *traceql.MetricsRequest) { r.Instant, r.End = true, r.End+1 },
	} {
		if !plan.ReadsSpans(metricsOf(t, `{ } | rate()`, func(r *traceql.MetricsRequest) { minutes(r); change(r) }).Needs(), plan.DefaultRules()) {
			t.Error("a query is answered by minutes whose points or exemplars these do not have")
		}
	}
}

// TestNeedsNoScan says which queries with exemplars rollups answer.
func TestNeedsNoScan(t *testing.T) {
	for query, want := range map[string]bool{
		`{ status = error } | rate()`: true, `{ name = "a" } | count_over_time() by (resource.service.name)`: true,
		`{ } | rate() by (name)`: true, `{ } | quantile_over_time(duration, .9)`: true, `{ } | histogram_over_time(duration)`: true, `{ span.x = 1 } | rate()`: false,
	} {
		m := metricsOf(t, query, func(r *traceql.MetricsRequest) { r.End, r.Step, r.Exemplars = enginetest.Hour+600e9, 60e9, 100 })
		if plan.Scans(m.Needs(), plan.DefaultRules()) == want {
			t.Errorf("%s: %t, want %t", query, !want, want)
		}
	}
}
