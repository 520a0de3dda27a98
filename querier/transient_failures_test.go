package querier_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/rollupstest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// question runs a query and returns the answer without its statistics.
type question struct {
	name      string
	exemplars bool             // unreadable exemplars are left out, even from a complete answer
	rollups   *rollups.Request // nil for other kinds of queries
	ask       func(context.Context, *querier.Querier) (answer any, c storage.Completeness, err error)
}

// agrees compares two answers, except for what rollups.Point allows to depend on the plan.
func (q question) agrees(got, want any) bool {
	if q.rollups != nil {
		got = rollupstest.Comparable(q.rollups, got.([]rollups.Series), want.([]rollups.Series))
	}
	return printed(got) == printed(want)
}

// randomQuestion returns a query of any kind about the spans of a fleet.
func randomQuestion(f *fleet) question {
	rng := f.rng
	start := uint64(minutesBegin.Add(pick(rng, -time.Hour, 0, 2*time.Minute)).UnixNano())
	end := start + uint64(pick(rng, 3*time.Minute, 2*time.Hour, 5*time.Hour))
	selection := pick(rng, `{ }`, `{ status = error }`, `{ span.code != nil }`, `{ } >> { kind = server }`, `{ } | count() > 2`, `{ nestedSetParent < 0 }`, `{ trace:duration > 10s }`)
	filter := pick(rng, nil, parse(f.t, `{ kind = client }`).Pipeline.Stages[0].(*traceql.Filter))
	switch rng.IntN(10) {
	case 0, 1, 2:
		text := selection + pick(rng, ` | rate() by (name)`, ` | count_over_time() by (trace:rootService)`, ` | histogram_over_time(duration)`, ` | compare({ status = error })`)
		req := &traceql.MetricsRequest{Query: parse(f.t, text), Start: start, End: end, Step: uint64(pick(rng, time.Minute, 100*time.Second)), Instant: rng.IntN(3) == 0, Exemplars: pick(rng, 0, 20)}
		return question{fmt.Sprintf("%s %+v", text, req), req.Exemplars > 0, nil, func(ctx context.Context, q *querier.Querier) (any, storage.Completeness, error) {
			a, err := q.QueryMetrics(ctx, tenant.Single, req)
			if err != nil {
				return nil, storage.Completeness{}, err
			}
			return a.Series, a.Completeness.Completeness, nil
		}}
	case 3, 4:
		req := rollupstest.RandomRequest(rng, minutesBegin)
		return question{fmt.Sprintf("minutes %+v", req), false, req, func(ctx context.Context, q *querier.Querier) (any, storage.Completeness, error) {
			a, err := q.Rollups(ctx, tenant.Single, req)
			if err != nil {
				return nil, storage.Completeness{}, err
			}
			return a.Series, a.Completeness, nil
		}}
	case 5, 6:
		text := selection + pick(rng, ``, ``, ` | order by duration desc`)
		req := &traceql.SearchRequest{Query: parse(f.t, text), Start: start, End: end, Limit: pick(rng, 3, 100)}
		return question{fmt.Sprintf("%s %+v", text, req), false, nil, func(ctx context.Context, q *querier.Querier) (any, storage.Completeness, error) {
			a, err := q.SearchTraceQL(ctx, tenant.Single, req)
			if err != nil {
				return nil, storage.Completeness{}, err
			}
			return a.Traces, a.Completeness.Completeness, nil
		}}
	case 7:
		query := &storage.Query{Start: start, End: end, Service: pick(rng, "", "a")}
		return question{fmt.Sprintf("search %+v", query), false, nil, func(ctx context.Context, q *querier.Querier) (any, storage.Completeness, error) {
			return q.Search(ctx, tenant.Single, query, 10)
		}}
	case 8:
		req := &traceql.TagNamesRequest{Start: start, End: end, Filter: filter}
		return question{fmt.Sprintf("names %+v", req), false, nil, func(ctx context.Context, q *querier.Querier) (any, storage.Completeness, error) {
			a, err := q.TagNames(ctx, tenant.Single, req)
			if err != nil {
				return nil, storage.Completeness{}, err
			}
			return a.Scopes, a.Completeness.Completeness, nil
		}}
	}
	return question{"operations", false, nil, func(ctx context.Context, q *querier.Querier) (any, storage.Completeness, error) {
		return q.Operations(ctx, tenant.Single, "a")
	}}
}

// disturb injects a fault after some reads of blocks and ingesters: one read fails, all reads of one
// source fail, or the client cancels. Calling calm ends the fault.
func disturb(ctx context.Context, f *fleet) (_ context.Context, how string, calm func()) {
	ctx, cancel := context.WithCancel(ctx)
	var left atomic.Int64
	left.Store(int64(f.rng.IntN(1 << f.rng.IntN(7))))
	how = pick(f.rng, "one read", "a source", "the client")
	refuse := func() bool {
		n := left.Add(-1)
		if n < 0 && how == "the client" {
			cancel()
		}
		return n == -1 || n < 0 && how != "one read"
	}
	var places []*atomic.Pointer[func() bool]
	for _, e := range f.blocks.list() {
		places = append(places, &f.blocks.objects(e.ID).refuse)
	}
	if f.far != nil {
		places = append(places, &f.far.Refuse)
	}
	if how == "a source" && len(places) > 0 {
		places = []*atomic.Pointer[func() bool]{pick(f.rng, pick(f.rng, places...), places[len(places)-1])} // often the newest
	}
	for _, p := range places {
		p.Store(&refuse)
	}
	return ctx, fmt.Sprintf("%s failed after %d reads", how, left.Load()), func() {
		cancel()
		for _, p := range places {
			p.Store(nil)
		}
	}
}

// TestTransientFailures injects faults into queries of every kind. An answer that claims to be complete,
// and every later answer, must equal that of a new, undisturbed querier. So no wrong result is cached.
func TestTransientFailures(t *testing.T) {
	seed, disturbed := testseed.New(t), 0
	for round := range minutesRounds(t) {
		f := newFleet(t, rand.New(rand.NewPCG(seed, uint64(round))))
		ctx := t.Context()
		if f.rng.IntN(5) == 0 {
			ctx = redact.NewContext(ctx, redact.Parse("n1"))
		}
		usual := []question{randomQuestion(f), randomQuestion(f), randomQuestion(f)}
		for change := range 12 {
			if f.change(); len(f.blocks.list()) > 0 && f.rng.IntN(4) == 0 {
				f.blocks.buildTraceTable(t)
				f.push()
				f.cut()
			}
			f.rng.Shuffle(len(usual), func(a, b int) { usual[a], usual[b] = usual[b], usual[a] })
			stormy, how, calm := disturb(ctx, f)
			first, c, err := usual[0].ask(stormy, f.querier)
			calm()
			sure := err == nil && c.Complete()
			if !sure {
				disturbed++
			}
			for n, q := range usual {
				fresh := newUncached(f.live, f.blocks)
				// Only the rollup also lists the part of a block that is out of range, or has the edges of other dialects.
				if strings.HasPrefix(q.name, "names") || q.rollups != nil && q.rollups.Subject == rollups.Edges {
					fresh = newCaching(f.live, f.blocks, 1<<20)
				}
				want, _, err := q.ask(ctx, fresh)
				if err != nil {
					t.Fatal(err)
				}
				if n == 0 && sure && !q.exemplars && !q.agrees(first, want) {
					t.Fatalf("round %d, change %d: %s; %s says that it is complete, and is\n%s\nwant\n%s", round, change, how, q.name, printed(first), printed(want))
				}
				if got, c, err := q.ask(ctx, f.querier); err != nil || !c.Complete() || !q.agrees(got, want) {
					t.Fatalf("round %d, change %d: %s for %s; then %s is %v, %v:\n%s\nwant\n%s", round, change, how, usual[0].name, q.name, err, c.Failed, printed(got), printed(want))
				}
			}
		}
	}
	if disturbed == 0 {
		t.Error("no query was disturbed")
	}
}

func printed(answer any) string { return fmt.Sprintf("%+v", answer) }
