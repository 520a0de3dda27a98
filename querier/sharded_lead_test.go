package querier_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/dispatch"
	"github.com/clewtrace/clew/internal/cluster/querygrpc"
	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

// clusterWork is what the queriers of a cluster have done together.
type clusterWork struct {
	listings, liveCalls int64
	rows                []float64 // by querier
}

// ledWork runs a query on some cold queriers, with a lead.
func (l *largeTenant) ledWork(queriers int, groupRows int64, ask func(context.Context, anyQuerier) error) (w clusterWork) {
	list, workers := l.queriers(queriers)
	if err := ask(l.t.Context(), shardedWith(1, dispatch.Options{MaxLiveWork: math.MaxInt64, RowGroupRows: groupRows}, workers)); err != nil {
		l.t.Fatal(err)
	}
	for _, c := range list {
		w.listings, w.liveCalls = w.listings+c.listings.Load(), w.liveCalls+c.liveCalls.Load()
	}
	w.rows, _ = workOf(l.t, list)
	return w
}

// TestLargerClustersDoTheSameWork checks that more queriers neither call the ingesters more often nor scan more
// rows, with blocks of one row group and of many.
func TestLargerClustersDoTheSameWork(t *testing.T) {
	for _, groupRows := range []int{1000, 40} {
		l := largeTenantWith(t, groupRows)
		for name, ask := range aggregatingQueries(t) {
			if strings.HasSuffix(name, "search") { // see TestSearchesEndWithTheirLead
				continue
			}
			one := l.ledWork(1, int64(groupRows), ask)
			for _, queriers := range []int{2, 8} {
				got := l.ledWork(queriers, int64(groupRows), ask)
				what := fmt.Sprintf("%s, row groups of %d, %d queriers", name, groupRows, queriers)
				t.Logf("%s: %+v; one alone: %+v", what, got, one)
				if got.listings != 1 || got.liveCalls > one.liveCalls {
					t.Errorf("%s: %d listings and %d calls to ingesters, and one querier makes %d", what, got.listings, got.liveCalls, one.liveCalls)
				}
				most, onTraces := totalOf(one.rows), name == "structure" || name == "compare()"
				if onTraces { // ranges of trace IDs share the row groups at their boundaries
					most *= 1.5
				}
				if totalOf(got.rows) > most {
					t.Errorf("%s: they scanned %v rows, and one alone %v", what, got.rows, one.rows)
				}
				scansBlocks := name == "errors" || name == "scan" || onTraces && groupRows == 40
				if scansBlocks && slices.Max(got.rows) > 2*totalOf(got.rows)/float64(queriers) {
					t.Errorf("%s: the rows %v are not divided evenly", what, got.rows)
				}
			}
		}
	}
}

// TestCompareOfContinuedTraces counts the calls to an ingester that continues the traces of a block with many
// attributes. Only exemplars need these traces joined, and then one call fetches many attributes.
func TestCompareOfContinuedTraces(t *testing.T) {
	const keys = 300
	l, start := tenantOfOneBlock(t), uint64(minutesBegin.UnixNano())
	var spans []*oSpan
	for n := range keys {
		spans = append(spans, &oSpan{trace: [16]byte{byte(n), byte(n >> 8), 15: 1}, id: [8]byte{7: 2}, parent: [8]byte{7: 1}, service: "b", name: "put",
			start: start + 55e9, end: start + 56e9, attrs: []oAttr{{fmt.Sprint("key", n), true}}})
	}
	l.live = append(l.live, setOf(t, encode(t, spans)))
	for _, exemplars := range []int{0, 10} {
		ask := func(ctx context.Context, q anyQuerier) error {
			_, err := q.QueryMetrics(ctx, tenant.Single, &traceql.MetricsRequest{Query: parse(t, `{ } | compare({ status = error })`), Start: start, End: start + 60e9, Step: 60e9, Exemplars: exemplars})
			return err
		}
		one, eight := l.ledWork(1, 100, ask), l.ledWork(8, 100, ask)
		if slices.Min(eight.rows) == 0 || eight.listings != 1 || eight.liveCalls > keys/10 || exemplars == 0 && eight.liveCalls > one.liveCalls {
			t.Errorf("%d exemplars: eight queriers: %+v; one alone: %+v", exemplars, eight, one)
		}
	}
}

// TestSearchesEndWithTheirLead checks that a large search is sharded only if it goes beyond the newest spans.
func TestSearchesEndWithTheirLead(t *testing.T) {
	l := newLargeTenant(t)
	start, end := uint64(minutesBegin.UnixNano()), uint64(minutesBegin.Add(time.Hour).UnixNano())
	for limit, listings := range map[int]int64{20: 1, 4000: 1 + 8} {
		for name, ask := range map[string]func(context.Context, anyQuerier) error{
			"TraceQL": func(ctx context.Context, q anyQuerier) error {
				_, err := q.SearchTraceQL(ctx, tenant.Single, &traceql.SearchRequest{Query: parse(t, `{ kind = server }`), Start: start, End: end, Limit: limit})
				return err
			},
			"Jaeger": func(ctx context.Context, q anyQuerier) error {
				_, _, err := q.Search(ctx, tenant.Single, &storage.Query{Start: start, End: end, Service: "service-1"}, limit)
				return err
			},
		} {
			if got := l.ledWork(8, 40, ask); got.listings != listings {
				t.Errorf("%s for %d traces: %d listings, want %d", name, limit, got.listings, listings)
			}
		}
	}
}

// tenantOfOneBlock has 2,000 errors in 20 row groups.
func tenantOfOneBlock(t *testing.T) *largeTenant {
	rng, l := rand.New(rand.NewPCG(1, 1)), &largeTenant{t: t, blocks: newMemoryBlocks(nil)}
	var spans []*oSpan
	for n := range 2000 {
		start := uint64(minutesBegin.UnixNano()) + rng.Uint64N(50e9)
		spans = append(spans, &oSpan{trace: [16]byte{byte(n), byte(n >> 8), 15: 1}, id: [8]byte{7: 1}, service: "a", name: "get", status: 2, start: start, end: start + 1})
	}
	l.blocks.writeGroups(t, rng, setOf(t, encode(t, spans)), 100, 0)
	return l
}

// TestSummarizedBlocksStayWhole checks that shards do not scan a block whose summary one querier would read. A
// small block is divided, because shards of 0.6.0 divide it.
func TestSummarizedBlocksStayWhole(t *testing.T) {
	l := tenantOfOneBlock(t)
	(&fleet{t: t, blocks: l.blocks}).summarize()
	start, end := uint64(minutesBegin.UnixNano()), uint64(minutesBegin.Add(time.Hour).UnixNano())
	var answers []string
	count := func(ctx context.Context, q anyQuerier) error {
		a, err := q.CountErrors(ctx, tenant.Single, &errorcount.Request{Where: allErrors, Start: start, End: end, Step: time.Minute, Groups: 100, Messages: 10, Listed: 100})
		if err == nil && len(a.Groups) > 0 {
			answers = append(answers, printedErrors(t, a))
		}
		return err
	}
	if rows := l.ledWork(8, 100, count).rows; slices.Min(rows) == 0 {
		t.Errorf("eight queriers scanned %v rows of a small block", rows)
	}
	defer func(before uint64) { corrections.LargeRows = before }(corrections.LargeRows)
	corrections.LargeRows = 2000
	for _, queriers := range []int{1, 8} {
		if work := l.ledWork(queriers, 100, count); totalOf(work.rows) != 0 || work.listings != 1 {
			t.Errorf("%d queriers: %+v, want no scanned rows and one listing", queriers, work)
		}
	}
	if len(answers) != 3 || len(slices.Compact(answers)) != 1 {
		t.Errorf("one querier and eight must find the same errors: %q", answers)
	}
}

// TestLargeBlocksAreDividedByRowGroup has a single block, which all shards must scan together.
func TestLargeBlocksAreDividedByRowGroup(t *testing.T) {
	l := tenantOfOneBlock(t)
	for _, name := range []string{"scan", "errors"} {
		rows := l.ledWork(8, 100, aggregatingQueries(t)[name]).rows
		if totalOf(rows) != 2000 || slices.Min(rows) < 200 || slices.Max(rows) > 300 {
			t.Errorf("%s: eight queriers scanned %v rows of 20 row groups with 100 each", name, rows)
		}
	}
}

// TestDividedBlockHasTheSameSample checks that the shards of a block together read the row groups that one querier
// samples, although each has fewer than lie between two of those.
func TestDividedBlockHasTheSameSample(t *testing.T) {
	l := tenantOfOneBlock(t)
	start, end := uint64(minutesBegin.UnixNano()), uint64(minutesBegin.Add(time.Hour).UnixNano())
	for _, queriers := range []int{1, 8} {
		rows := l.ledWork(queriers, 100, func(ctx context.Context, q anyQuerier) error {
			_, err := q.TagValues(ctx, tenant.Single, &traceql.TagValuesRequest{Field: &traceql.Field{Intrinsic: traceql.SpanStatus}, Start: start, End: end, Limit: 10, MaxSpans: 200})
			return err
		}).rows
		if totalOf(rows) != 200 {
			t.Errorf("%d queriers scanned %v rows for a sample of 200", queriers, rows)
		}
	}
}

func TestShardsSampleNoListedValues(t *testing.T) {
	rows := tenantOfOneBlock(t).ledWork(8, 100, func(ctx context.Context, q anyQuerier) error {
		a, err := q.TagValues(ctx, tenant.Single, &traceql.TagValuesRequest{Field: &traceql.Field{Intrinsic: traceql.SpanName}, Limit: 10, MaxSpans: 200})
		if err == nil && (len(a.Values) == 0 || a.Truncated != "" || !a.Complete()) {
			t.Errorf("%+v", a)
		}
		return err
	}).rows
	if totalOf(rows) > 0 {
		t.Errorf("the queriers scanned %v rows", rows)
	}
}

// meddledQuerier is a querier in this process whose calls a test can disturb.
type meddledQuerier struct {
	call.Methods
	q *querier.Querier
	// around runs a call. answer computes it.
	around func(task plan.Task, answer func() (any, error)) (any, error)
}

func (m *meddledQuerier) Run(ctx context.Context, c call.Call) (any, error) {
	task, _ := plan.TaskOf(ctx)
	return m.around(task, func() (any, error) { return call.To(m.q).Run(ctx, c) })
}

// meddledWorkers returns three queriers of a fleet that share a function for their calls.
func meddledWorkers(f *fleet, around func(plan.Task, func() (any, error)) (any, error)) (workers []dispatch.Worker) {
	for n := range 3 {
		m := &meddledQuerier{q: f.querierWithout(), around: around}
		m.Runner = m
		workers = append(workers, dispatch.Worker{Name: fmt.Sprint("querier-", n), Querier: m})
	}
	return workers
}

// fleetWithBlocks returns a fleet with some blocks and live spans.
func fleetWithBlocks(t *testing.T) *fleet {
	f := newFleet(t, rand.New(rand.NewPCG(testseed.New(t), 0)))
	for len(f.blocks.list()) < 3 {
		f.push()
		f.cut()
	}
	for len(f.inLive[0])+len(f.inLive[1]) == 0 {
		f.push()
	}
	return f
}

// checkProbes compares queries of every kind with brute force.
func (f *fleet) checkProbes(q anyQuerier) {
	f.t.Helper()
	w := truthOf(f, nil)
	for _, p := range append(randomProbes(f), againstOne(f, f.querierWithout())...) {
		if diff, _ := p.ask(w, q); diff != "" {
			f.t.Fatalf("%s: %s", p.name, diff)
		}
	}
}

// TestLeadDiesAfterHandover has the first lead of each query die before it answers.
func TestLeadDiesAfterHandover(t *testing.T) {
	f := fleetWithBlocks(t)
	var leads atomic.Int64
	s := ledOver(meddledWorkers(f, func(task plan.Task, answer func() (any, error)) (any, error) {
		out, err := answer()
		if task.MaxLiveWork > 0 && leads.Add(1)%2 == 1 {
			return nil, &querygrpc.Unavailable{Querier: "lead", Err: errors.New("connection reset")}
		}
		return out, err
	})...)
	f.checkProbes(s)
	if n := sumOf(t, s.metrics, "clew_frontend_retries_total", "manifest"); n > 0 || leads.Load() == 0 {
		t.Errorf("%v shards ran again, for %d leads", n, leads.Load())
	}
}

// TestFlushAfterHandover has the ingesters flush when the lead has counted their spans, and before the shards read
// the manifest. They must not count those spans again.
func TestFlushAfterHandover(t *testing.T) {
	f := fleetWithBlocks(t)
	flushed, before := make(chan struct{}), f.blocks.state
	s := ledOver(meddledWorkers(f, func(task plan.Task, answer func() (any, error)) (any, error) {
		if task.Handover != nil {
			<-flushed
			return answer()
		}
		out, err := answer()
		if !task.Refresh {
			for f.blocks.state == before {
				f.cut()
			}
			close(flushed)
		}
		return out, err
	})...)
	req := allMinutes(rollups.Operations)
	got, err := s.Rollups(t.Context(), tenant.Single, req)
	if err != nil || !got.Completeness.Complete() {
		t.Fatalf("%v, %+v", err, got)
	}
	if how := f.differs(t.Context(), req, got, f.traces(nil)); how != "" {
		t.Error(how)
	}
	if n := sumOf(t, s.metrics, "clew_frontend_retries_total", "manifest"); n != 3 {
		t.Errorf("%v shards ran again, want 3", n)
	}
}
