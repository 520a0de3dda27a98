package querier_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/frontend/dispatch"
	"github.com/clewtrace/clew/internal/cluster/remote/remotetest"
	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/internal/engine/pushdown"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// largeTenant has many blocks and the live spans of several ingesters.
type largeTenant struct {
	t      *testing.T
	blocks *memoryBlocks
	live   sets
	led    bool // scanOn uses a lead
}

// newLargeTenant makes the same spans each time, because the tests that use it compare counts with fixed bounds.
func newLargeTenant(t *testing.T) *largeTenant { return largeTenantWith(t, 40) }

// largeTenantWith is newLargeTenant with row groups of some size. A block has 960 rows.
func largeTenantWith(t *testing.T, groupRows int) *largeTenant {
	l, rng := &largeTenant{t: t, blocks: newMemoryBlocks(nil)}, rand.New(rand.NewPCG(1, 1))
	spansOf := func(minute int) []byte {
		var spans []*oSpan
		for range 160 {
			var id [16]byte
			for i := range id {
				id[i] = byte(rng.Uint32())
			}
			start := uint64(minutesBegin.Add(time.Duration(minute)*time.Minute + time.Duration(rng.IntN(50))*time.Second).UnixNano())
			for i := range 6 {
				spans = append(spans, &oSpan{trace: id, id: [8]byte{7: byte(i + 1)}, parent: [8]byte{7: byte(i)}, service: fmt.Sprint("service-", (i+1)/2), name: "get",
					kind: 2 + i%2, status: pick(rng, 0, 0, 0, 0, 2), start: start, end: start + 1e6})
			}
		}
		return encode(t, spans)
	}
	for minute := range 24 {
		l.blocks.writeGroups(t, rng, setOf(t, spansOf(minute)), groupRows, 0)
	}
	l.blocks.buildTraceTable(t)
	for range 3 {
		l.live = append(l.live, setOf(t, spansOf(24)))
	}
	return l
}

// countedQuerier is a querier whose work is counted.
type countedQuerier struct {
	dispatch.Worker
	metrics   *prometheus.Registry
	ingesters *remotetest.Ingester
	calls     atomic.Int64
	// listings counts how often it has asked for the live sources, and liveCalls its calls to them.
	listings, liveCalls atomic.Int64
}

// countedRecent counts the listings of a Recent.
type countedRecent struct {
	live     querier.Recent
	listings *atomic.Int64
}

func (c countedRecent) Recent(ctx context.Context, id tenant.ID, version uint64) (storage.Recent, uint64) {
	c.listings.Add(1)
	return c.live.Recent(ctx, id, version)
}

func (l *largeTenant) queriers(n int) (list []*countedQuerier, workers []dispatch.Worker) {
	for k := range n {
		c := &countedQuerier{metrics: prometheus.NewRegistry(), ingesters: remotetest.New(l.t, pushdown.Evaluate)}
		c.ingesters.Refuse.Store(new(func() bool {
			c.liveCalls.Add(1)
			return false
		}))
		q := querier.New(shardedConfig(), remoteRecent{countedRecent{l.live, &c.listings}, c.ingesters}, l.blocks, querier.Options{Registerer: c.metrics})
		c.Worker = workerOf(l.t, k, q, intercepted(func(method string) (string, error) {
			c.calls.Add(1)
			return method, nil
		}))
		list, workers = append(list, c), append(workers, c.Worker)
	}
	return list, workers
}

// workOf returns the rows that each querier has scanned, and the bytes that it has read from blocks and ingesters.
func workOf(t *testing.T, list []*countedQuerier) (rows, bytes []float64) {
	for _, c := range list {
		rows = append(rows, sumOf(t, c.metrics, "clew_querier_scanned_rows_total", ""))
		bytes = append(bytes, sumOf(t, c.metrics, "clew_querier_read_bytes", "")+float64(c.ingesters.Bytes()))
	}
	return rows, bytes
}

func totalOf(list []float64) (sum float64) {
	for _, n := range list {
		sum += n
	}
	return sum
}

// aggregatingQueries has one query of each kind that reads a whole time range.
func aggregatingQueries(t *testing.T) map[string]func(context.Context, anyQuerier) error {
	start, end := uint64(minutesBegin.UnixNano()), uint64(minutesBegin.Add(time.Hour).UnixNano())
	counts := func(s rollups.Subject) func(context.Context, anyQuerier) error {
		return func(ctx context.Context, q anyQuerier) error {
			_, err := q.Rollups(ctx, tenant.Single, allMinutes(s))
			return err
		}
	}
	metrics := func(text string) func(context.Context, anyQuerier) error {
		return func(ctx context.Context, q anyQuerier) error {
			_, err := q.QueryMetrics(ctx, tenant.Single, &traceql.MetricsRequest{Query: parse(t, text), Start: start, End: end, Step: uint64(time.Minute)})
			return err
		}
	}
	return map[string]func(context.Context, anyQuerier) error{
		"operations": counts(rollups.Operations),
		"edges":      counts(rollups.Edges),
		"rate()":     metrics(`{ } | rate() by (resource.service.name)`),
		"structure":  metrics(`{ kind = server } >> { status = error } | rate()`),
		"compare()":  metrics(`{ } | compare({ status = error })`),
		"search": func(ctx context.Context, q anyQuerier) error {
			_, err := q.SearchTraceQL(ctx, tenant.Single, &traceql.SearchRequest{Query: parse(t, `{ status = error } >> { } | count() > 100`), Start: start, End: end, Limit: 20})
			return err
		},
		"Jaeger's search": func(ctx context.Context, q anyQuerier) error {
			_, _, err := q.Search(ctx, tenant.Single, &storage.Query{Start: start, End: end, Service: "service-1", Tags: []storage.Tag{{Key: "span.kind", Value: "consumer"}}}, 20)
			return err
		},
		"scan": metrics(`{ span.none = nil } | rate() by (name)`),
		"errors": func(ctx context.Context, q anyQuerier) error {
			_, err := q.CountErrors(ctx, tenant.Single, &errorcount.Request{Where: "status = error", Start: start, End: end, Step: time.Minute, Groups: 100, Messages: 10})
			return err
		},
		"tag names": func(ctx context.Context, q anyQuerier) error {
			_, err := q.TagNames(ctx, tenant.Single, &traceql.TagNamesRequest{})
			return err
		},
		"services": func(ctx context.Context, q anyQuerier) error {
			_, _, err := q.Services(ctx, tenant.Single)
			return err
		},
	}
}

// TestWorkDivides runs each kind of query on eight cold queriers. None may have more than twice its even share
// of the rows and of the bytes, and together they must scan hardly more rows than one querier alone.
func TestWorkDivides(t *testing.T) {
	l := newLargeTenant(t)
	for name, ask := range aggregatingQueries(t) {
		run := func(n int) (rows, bytes []float64) {
			list, workers := l.queriers(n)
			if err := ask(t.Context(), shardedOver(1, workers...)); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			return workOf(t, list)
		}
		aloneRows, aloneBytes := run(1)
		rows, bytes := run(8)
		t.Logf("%s: rows %v of %v, bytes %v of %v", name, rows, aloneRows, bytes, aloneBytes)
		if slices.Max(rows) > 2*totalOf(rows)/8 || slices.Max(bytes) > 2*totalOf(bytes)/8 || totalOf(bytes) == 0 {
			t.Errorf("%s: the queriers scanned %v rows and read %v bytes", name, rows, bytes)
		}
		// Links lead to any trace, so for edges every querier opens all live batches.
		if name != "edges" && totalOf(rows) > 1.5*aloneRows[0] {
			t.Errorf("%s: eight queriers scanned %v rows, and one alone %v", name, totalOf(rows), aloneRows[0])
		}
	}
}

// TestSmallQueriesAreOneCall checks that a query that is too small to be sharded costs no further call, except
// for the estimate that precedes a TraceQL scan, and that all go to the same querier.
func TestSmallQueriesAreOneCall(t *testing.T) {
	list, workers := newLargeTenant(t).queriers(4)
	s := shardedOver(dispatch.DefaultConfig().ShardSpans, workers...)
	want := int64(0)
	for name, ask := range aggregatingQueries(t) {
		if err := ask(t.Context(), s); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if want++; name == "structure" || name == "compare()" || name == "search" || name == "scan" {
			want++
		}
	}
	var calls []int64
	for _, c := range list {
		calls = append(calls, c.calls.Load())
	}
	if slices.Sort(calls); !slices.Equal(calls, []int64{0, 0, 0, want}) {
		t.Errorf("the queriers got %v calls, want %d for one of them", calls, want)
	}
}

// TestBlocksStayWithTheirQuerier checks that a sharded refresh reads no block, and that most blocks are still
// cached after a querier has left.
func TestBlocksStayWithTheirQuerier(t *testing.T) {
	_, workers := newLargeTenant(t).queriers(8)
	s := shardedOver(1, workers...)
	blocksRead := func() (n int) {
		a, err := s.Rollups(t.Context(), tenant.Single, allMinutes(rollups.Operations))
		if err != nil {
			t.Fatal(err)
		}
		for _, step := range a.Plan {
			if step.Step == "count from the index" {
				n++
			}
		}
		return n
	}
	if first, again := blocksRead(), blocksRead(); first != 24 || again != 0 {
		t.Errorf("the first query read %d of 24 blocks, and the second %d", first, again)
	}
	s.workers.Store(new(workers[1:]))
	if n := blocksRead(); n == 0 || n > 24/3 {
		t.Errorf("after one of eight queriers has left, %d of 24 blocks were read again", n)
	}
}
