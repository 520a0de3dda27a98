package querier_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// hourlyBlocks returns blocks an hour apart. Block n has the traces {n+1, 0} to {n+1, 9}, each with
// a call from a to b.
func hourlyBlocks(t *testing.T, n int) *memoryBlocks {
	blocks, rng := newMemoryBlocks(nil), rand.New(rand.NewPCG(1, 0))
	for b := range n {
		var spans []*oSpan
		for k := range 10 {
			id, start := [16]byte{byte(b + 1), byte(k)}, base-uint64(b)*uint64(time.Hour)
			spans = append(spans, &oSpan{trace: id, id: [8]byte{1}, service: "a", kind: 3, start: start, end: start + 2},
				&oSpan{trace: id, id: [8]byte{2}, parent: [8]byte{1}, service: "b", kind: 2, start: start, end: start + 1})
		}
		blocks.writeGroups(t, rng, setOf(t, encode(t, spans)), 0, 0)
	}
	return blocks
}

// TestTombstoneCostsOnlyItsBlock deletes one trace while a dashboard is being refreshed.
func TestTombstoneCostsOnlyItsBlock(t *testing.T) {
	blocks := hourlyBlocks(t, 6)
	from := minutesBegin.Add(-7 * time.Hour).Truncate(time.Hour)
	refresh := func(q *querier.Querier) (steps []traceql.PlanStep) {
		for _, text := range []string{`{ } | rate() by (name)`, `{ } | max_over_time(duration)`, `{ } >> { } | rate()`} {
			a, err := q.QueryMetrics(t.Context(), tenant.Single, &traceql.MetricsRequest{Query: parse(t, text), Start: uint64(from.UnixNano()), End: uint64(from.Add(9 * time.Hour).UnixNano()), Step: uint64(time.Minute), Explain: true})
			if err != nil {
				t.Fatal(err)
			}
			steps = append(steps, a.Plan...)
		}
		for _, subject := range []rollups.Subject{rollups.Operations, rollups.Edges} {
			a, err := q.Rollups(t.Context(), tenant.Single, &rollups.Request{Subject: subject, From: rollups.Of(from), To: rollups.Of(from) + 540, Step: 60, Explain: true})
			if err != nil {
				t.Fatal(err)
			}
			steps = append(steps, a.Plan...)
		}
		if _, _, err := q.Services(t.Context(), tenant.Single); err != nil {
			t.Fatal(err)
		}
		return steps
	}
	reads := func() (n int64) {
		for _, e := range blocks.list() {
			n += blocks.objects(e.ID).gets.Load()
		}
		return n
	}
	cost := func(q *querier.Querier) int64 { before := reads(); refresh(q); return reads() - before }
	q := newQuerier(sets{}, blocks)
	refresh(q)
	warm := cost(q)

	blocks.markDeleted(trace.ID{3, 4})
	holder, recounted := "block "+blocks.list()[2].ID.String(), 0
	for _, s := range refresh(q) {
		if s.On == holder {
			recounted++
		} else if s.Step != "count from memory" {
			t.Errorf("after the deletion: %q on %s, which does not hold the trace", s.Step, s.On)
		}
	}
	if recounted == 0 {
		t.Error("the block with the trace was not counted again")
	}
	if again := cost(q); again > warm {
		t.Errorf("a refresh makes %d reads with the tombstone, and made %d without it", again, warm)
	}
	fromRollups := slices.DeleteFunc(refresh(newQuerier(sets{}, blocks)), func(s traceql.PlanStep) bool { return s.Step != "count from the index" })
	if want := 3*6 - 1; len(fromRollups) != want { // all but the edges of the one block
		t.Errorf("a new querier used %d rollups, want %d", len(fromRollups), want)
	}
}

// TestRangeLimitFollowsThePlan asks for a week where a day is allowed. The limit is waived if
// rollups answer the query, whether or not there is a cache, and only then.
func TestRangeLimitFollowsThePlan(t *testing.T) {
	blocks, from := hourlyBlocks(t, 3), minutesBegin.Add(-7*time.Hour).Truncate(time.Hour)
	cfg := querier.DefaultConfig()
	cfg.CountsCacheBytes, cfg.MaxMetricsRange = 0, 24*time.Hour
	req := &traceql.MetricsRequest{Query: parse(t, `{ } | rate()`), Start: uint64(from.UnixNano()), End: uint64(from.Add(7 * 24 * time.Hour).UnixNano()), Step: uint64(time.Hour), Explain: true}
	a, err := querier.New(cfg, sets{}, blocks, querier.Options{}).QueryMetrics(t.Context(), tenant.Single, req)
	if err != nil || len(a.Plan) != 3 || slices.ContainsFunc(a.Plan, func(s traceql.PlanStep) bool { return s.Step != "count from the index" }) {
		t.Errorf("without a cache: %v, %+v; want the rollups of three blocks", err, a)
	}
	_, err = querier.New(cfg, sets{}, blocks, querier.Options{WithoutRules: []string{plan.RollupRule}}).QueryMetrics(t.Context(), tenant.Single, req)
	if refusedBy(t, err) != "querier.max_metrics_range" {
		t.Errorf("without rollups: %v, want the range limit", err)
	}
}
