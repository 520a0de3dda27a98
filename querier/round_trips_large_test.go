package querier_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// TestRoundTripsOfLargeBlocks checks that no kind of query waits for object storage once per row group,
// for any user. A compacted block has about a hundred row groups.
func TestRoundTripsOfLargeBlocks(t *testing.T) {
	effort.Require(t, effort.Full)
	const few, many = 2, 60
	inSimulatedTime(t, func(t *testing.T) {
		small, large, questions := remoteTraces(t, farMinutes, few), remoteTraces(t, farMinutes, many), farQuestions(t)
		for _, name := range slices.Sorted(maps.Keys(questions)) {
			for _, reader := range []*redact.Reader{nil, redact.Parse("team")} {
				ctx := redact.NewContext(t.Context(), reader)
				before, after := coldWaits(ctx, t, small, questions[name]), coldWaits(ctx, t, large, questions[name])
				report, more := t.Logf, (many-few)/2
				if strings.Contains(name, "by errors") { // it summarizes all split traces, 32 row groups at a time
					more *= 2
				}
				if after-before > more {
					report = t.Errorf
				}
				report("%s, limited reader %v: waits %d times with %d row groups, and %d times with %d", name, reader != nil, before, few, after, many)
			}
		}
	})
}

type farQuestion func(context.Context, *querier.Querier) (found int, c storage.Completeness)

// coldWaits counts the round trips of a question. Every block counts as a large one.
func coldWaits(ctx context.Context, t *testing.T, store *memoryBlocks, ask farQuestion) int {
	return coldWaitsAs(ctx, t, store, store, ask)
}

// coldWaitsAs is coldWaits for a querier that sees the store as some blocks.
func coldWaitsAs(ctx context.Context, t *testing.T, store *memoryBlocks, as querier.Blocks, ask farQuestion) int {
	var err error
	if store.cache, err = block.NewCache(64<<20, nil); err != nil {
		t.Fatal(err)
	}
	defer store.cache.Close()
	began := time.Now()
	if found, c := ask(ctx, newQuerier(sets(nil), as)); found == 0 || len(c.Failed) > 0 {
		t.Fatal(found, c)
	}
	return int(time.Since(began) / away)
}

const farMinutes = 8

// remoteTraces returns blocks of one minute each that the compactor has indexed. A third of the traces
// continue in the next block, some with a duplicate span.
func remoteTraces(t *testing.T, minutes, groups int) *memoryBlocks {
	const traces, spansOfTrace = 240, 5
	rng, store := rand.New(rand.NewPCG(1, 1)), newMemoryBlocks(nil)
	var late []*oSpan
	for n := range minutes {
		spans := late
		late = nil
		for i := range traces * spansOfTrace {
			number, depth := i/spansOfTrace, i%spansOfTrace
			s := &oSpan{trace: [16]byte{0: byte(number), 15: byte(n + 1)}, id: [8]byte{byte(depth + 1)}, parent: [8]byte{byte(depth)}, kind: 2 + depth%2, status: pick(rng, 0, 0, 2),
				service: pick(rng, "a", "b"), name: pick(rng, "get", "put"), scope: "lib", start: base + uint64(n)*60e9 + uint64(rng.Int64N(60e9)),
				attrs: []oAttr{{"user", fmt.Sprintf("user %0100d", rng.IntN(1000))}}, resource: []oAttr{{"k8s.namespace.name", pick(rng, "team", "other")}}}
			s.end = s.start + uint64(rng.IntN(1e9))
			isLate := number%3 == 0 && depth == 3
			if isLate {
				late = append(late, s)
			}
			if !isLate || number%6 == 0 {
				spans = append(spans, s)
			}
		}
		store.writeGroups(t, rng, setOf(t, encode(t, spans)), len(spans)/groups, 0)
	}
	store.buildTraceTable(t)
	for _, o := range store.files {
		o.local, o.cached, o.read = false, func(_, _ int64) bool { return false }, func() { time.Sleep(away) }
	}
	return store
}

func farQuestions(t *testing.T) map[string]farQuestion {
	end := base + farMinutes*60e9
	all := map[string]farQuestion{}
	for _, text := range []string{
		`{ span.user =~ ".*77" }`, `{ span.user =~ ".*77" } >> { name = "put" }`, `{ status = error } | count() > 3`, `{ } | order by duration desc`, `{ } | order by errors desc`,
		`{ trace:rootName = "get" && span.user =~ ".*77" } | select(status)`, `{ has("put") && duration < 10ms }`,
	} {
		all[text] = func(ctx context.Context, q *querier.Querier) (int, storage.Completeness) {
			got, err := q.SearchTraceQL(ctx, tenant.Single, &traceql.SearchRequest{Query: parse(t, text), Start: base + 30e9, End: end, Limit: 100, SpansPerSpanset: 3})
			if err != nil {
				t.Fatal(text, err)
			}
			return len(got.Traces), got.Completeness.Completeness
		}
	}
	for _, text := range []string{
		`{ } | rate() by (resource.service.name)`, `{ } | quantile_over_time(duration, .9) by (name)`, `{ span.user =~ ".*7" } | rate()`, `{ nestedSetParent < 0 } | rate()`,
		`{ kind = server } >> { status = error } | rate() by (name)`, `{ span:childCount > 0 } | rate() by (trace:rootService)`, `{ kind = server } | compare({ status = error })`,
	} {
		all[text] = func(ctx context.Context, q *querier.Querier) (int, storage.Completeness) {
			got, err := q.QueryMetrics(ctx, tenant.Single, &traceql.MetricsRequest{Query: parse(t, text), Start: base, End: end, Step: 60e9, Exemplars: 100})
			if err != nil {
				t.Fatal(text, err)
			}
			return len(got.Series), got.Completeness.Completeness
		}
	}
	for name, req := range map[string]rollups.Request{
		"operations": {}, "edges": {Subject: rollups.Edges}, "exemplars of operations": {Exemplars: 10},
		"operations by an attribute": {Attributes: []storage.Field{{Of: storage.OfSpan, Key: "user"}}},
	} {
		req.From, req.To, req.Step = rollups.OfNanos(base), rollups.OfNanos(end), 1
		all[name] = func(ctx context.Context, q *querier.Querier) (int, storage.Completeness) {
			got, err := q.Rollups(ctx, tenant.Single, &req)
			if err != nil {
				t.Fatal(name, err)
			}
			return len(got.Series) + len(got.Exemplars), got.Completeness
		}
	}
	gets := &traceql.Filter{Expr: &traceql.Binary{Op: traceql.OpEqual, L: &traceql.Field{Intrinsic: traceql.SpanName}, R: &traceql.Literal{Value: traceql.Value{Type: traceql.String, S: "get"}}}}
	for name, filter := range map[string]*traceql.Filter{"": nil, " of some spans": gets} {
		all["values"+name] = func(ctx context.Context, q *querier.Querier) (int, storage.Completeness) {
			got, err := q.TagValues(ctx, tenant.Single, &traceql.TagValuesRequest{Field: &traceql.Field{Name: "user"}, Start: base, End: end, Filter: filter})
			if err != nil {
				t.Fatal(err)
			}
			return len(got.Values), got.Completeness.Completeness
		}
		all["names"+name] = func(ctx context.Context, q *querier.Querier) (int, storage.Completeness) {
			got, err := q.TagNames(ctx, tenant.Single, &traceql.TagNamesRequest{Start: base, End: end, Filter: filter})
			if err != nil {
				t.Fatal(err)
			}
			return len(got.Scopes), got.Completeness.Completeness
		}
	}
	all["Jaeger's search"] = func(ctx context.Context, q *querier.Querier) (int, storage.Completeness) {
		got, c, err := q.Search(ctx, tenant.Single, &storage.Query{Start: base, End: end, Service: "a", Tags: []storage.Tag{{Key: "user", Value: fmt.Sprintf("user %0100d", 77)}}}, 20)
		if err != nil {
			t.Fatal(err)
		}
		return len(got), c
	}
	return all
}
