package engine

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/engine/plan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/testseed"
)

func pickOf[T any](rng *rand.Rand, of ...T) T { return of[rng.IntN(len(of))] }

// countedBlock returns a block of random spans, many of which start on a minute or next to it.
func countedBlock(t *testing.T, rng *rand.Rand) storage.Source {
	traces := make([][]span, 40)
	for i := range traces {
		for n := range 1 + rng.IntN(20) {
			traces[i] = append(traces[i], span{id: byte(n + 1), service: pickOf(rng, "a", "b", "c", ""), name: pickOf(rng, "x", "y", "z"),
				at:     at(time.Duration(rng.IntN(30))*time.Minute + pickOf(rng, 0, 0, 1, -1, time.Duration(rng.Int64N(60e9)))),
				takes:  pickOf(rng, 0, 1, 2, 3, time.Millisecond, time.Duration(rng.Int64N(1e10))),
				kind:   pickOf(rng, ptrace.SpanKindClient, ptrace.SpanKindServer, ptrace.SpanKindUnspecified),
				status: pickOf(rng, ptrace.StatusCodeUnset, ptrace.StatusCodeOk, ptrace.StatusCodeError)})
		}
	}
	set := columns.New("test", columns.DefaultOptions())
	if _, err := set.Append(wireOf(t, traces...), 0); err != nil {
		t.Fatal(err)
	}
	return partsOf(t, set, block.WriteOptions{})[0]
}

// TestMinutes compares what the counts of blocks give with what their spans do.
func TestMinutes(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	for range 20 {
		part := countedBlock(t, rng)
		list, ok, err := part.(storage.MinuteCounter).Minutes(t.Context())
		if err != nil || !ok {
			t.Fatal(ok, err)
		}
		for range 30 {
			by := pickOf(rng, "", "by (resource.service.name)", "by (name, status)", "by (kind)", "by (resource.service.name, name, kind, status)")
			query := fmt.Sprintf("{ %s } | %s %s",
				pickOf(rng, "", `name = "x"`, `resource.service.name != "a"`, `status = error || kind = client`, `resource.service.name = nil`, `name =~ "x|y" && status != ok`),
				pickOf(rng, "rate()", "count_over_time()", "quantile_over_time(duration, .5, .99)", "histogram_over_time(duration)"), by)
			change := func(r *traceql.MetricsRequest) {
				r.Step = uint64(pickOf(rng, 1, 2, 7)) * 60e9
				r.Start = hour + uint64(rng.IntN(15))*60e9
				r.End = r.Start + uint64(1+rng.IntN(20))*60e9
				if r.Instant = rng.IntN(4) == 0; r.Instant {
					r.Step = 0
				}
			}
			m := metricsOf(t, query, change)
			if plan.ReadsSpans(m.Needs(), plan.DefaultRules()) {
				t.Fatalf("%s is not answered by minutes", query)
			}
			want := text(answerOf(t, m.Fork(), batchesOf(t, part)...))
			fork := m.Fork()
			if err := fork.ObserveMinutes(t.Context(), list); err != nil {
				t.Fatal(query, err)
			}
			if got := text(answerOf(t, fork)); got != want {
				t.Fatalf("%s\ncounts give\n%s\nand spans\n%s", query, got, want)
			}
		}
	}
}

// TestNotByMinutes has queries that ask more than counts tell.
func TestNotByMinutes(t *testing.T) {
	minutes := func(r *traceql.MetricsRequest) { r.End, r.Step = hour+600e9, 60e9 }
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
