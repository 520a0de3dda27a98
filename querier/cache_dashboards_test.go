package querier_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// newUncached returns a Querier that scans all spans for each query.
func newUncached(recent querier.Recent, blocks querier.Blocks) *querier.Querier {
	cfg := querier.DefaultConfig()
	cfg.MaxMetricsRange, cfg.MaxBy = 100*365*24*time.Hour, 100
	return querier.New(cfg, recent, blocks, querier.Options{ProgressEvery: time.Nanosecond, WithoutRules: []string{plan.CacheRule, plan.RollupRule}})
}

func newCaching(recent querier.Recent, blocks querier.Blocks, bytes setting.Bytes) *querier.Querier {
	return newWithin(nil, recent, blocks, bytes)
}

func newWithin(budget *memory.Budget, recent querier.Recent, blocks querier.Blocks, bytes setting.Bytes) *querier.Querier {
	cfg := querier.DefaultConfig()
	cfg.MaxMetricsRange, cfg.MaxBy = 100*365*24*time.Hour, 100
	cfg.CountsCacheBytes = bytes
	return querier.New(cfg, recent, blocks, querier.Options{ProgressEvery: time.Nanosecond, Memory: budget})
}

// dashboard is a set of panels that are refreshed while spans arrive, are flushed and are compacted.
type dashboard struct {
	t                   *testing.T
	rng                 *rand.Rand
	live                *changingSets
	blocks              *memoryBlocks
	remembers, uncached *querier.Querier
	recalled            int // sources
}

var panels = []string{
	`{ } | rate()`,
	`{ } | rate() by (resource.service.name)`,
	`{ name = "get" } | count_over_time() by (span.k1, name)`,
	`{ } | min_over_time(duration) by (name)`,
	`{ } | max_over_time(span.k2)`,
	`{ status = error } | sum_over_time(span.k1) by (resource.service.name)`,
	`{ } | avg_over_time(duration)`,
	`{ } | quantile_over_time(duration, .5, .9) by (resource.service.name)`,
	`{ } | histogram_over_time(duration)`,
	`{ } | count_over_time() by (event.k1)`,
	`({ status = error } | rate() by (name)) / ({ } | rate() by (name))`,
	`{ } | rate() by (name) | topk(1)`,
	`{ } | compare({ status = error })`,
	`{ } | count() > 1 | rate()`,
	`{ } >> { name = "get" } | count_over_time() by (resource.service.name)`,
	`{ } | count_over_time() by (trace:rootService)`,
}

// request is one panel at one time.
func (d *dashboard) request() *traceql.MetricsRequest {
	step := pick(d.rng, 250*time.Millisecond, time.Second, 7*time.Second, 10*time.Minute)
	from := base + uint64(d.rng.IntN(8))*1e9 - uint64(d.rng.IntN(30))*uint64(step)
	return &traceql.MetricsRequest{
		Query: parse(d.t, pick(d.rng, panels...)), Start: from, End: from + uint64(1+d.rng.IntN(40))*uint64(step), Step: uint64(step),
		Instant: d.rng.IntN(6) == 0, Exemplars: pick(d.rng, 0, 3, 100), Shard: pick(d.rng, storage.Shard{}, storage.Shard{}, storage.Shard{N: 1, Of: 2}), Explain: d.rng.IntN(2) == 0,
	}
}

// text formats an answer without its statistics.
func (d *dashboard) text(ctx context.Context, q *querier.Querier, req *traceql.MetricsRequest) (text string, complete bool) {
	d.t.Helper()
	a, err := q.QueryMetrics(ctx, tenant.Single, req)
	if err != nil {
		d.t.Fatalf("%s: %v", req.Query, err)
	}
	for _, s := range a.Plan {
		if s.Step == "count from memory" {
			d.recalled++
			if redact.FromContext(ctx) != nil {
				d.t.Errorf("%s: a limited reader is told what was remembered", req.Query)
			}
		}
	}
	complete = a.Complete()
	a.Gets, a.Bytes, a.Plan = 0, 0, nil
	return fmt.Sprintf("%+v", a), complete
}

// refresh compares an answer with that of a querier without a cache.
func (d *dashboard) refresh() {
	d.t.Helper()
	ctx, req := d.t.Context(), d.request()
	if d.rng.IntN(4) == 0 {
		ctx = redact.NewContext(ctx, redact.Parse(pick(d.rng, "", "n1", "n1,n2")))
	}
	want, _ := d.text(ctx, d.uncached, req)
	for range 1 + d.rng.IntN(3) {
		if got, complete := d.text(ctx, d.remembers, req); got != want || !complete {
			d.t.Fatalf("%s from %d to %d by %v, instant: %v, exemplars: %d, %+v:\n%s\nwant\n%s", req.Query, req.Start, req.End, time.Duration(req.Step), req.Instant, req.Exemplars, req.Shard, got, want)
		}
		req.Start, req.End = req.Start+req.Step, req.End+req.Step
		want, _ = d.text(ctx, d.uncached, req)
	}
}

// refreshWhileBlockFails makes a block fail after some reads. An answer that claims to be complete must be
// right.
func (d *dashboard) refreshWhileBlockFails() {
	d.t.Helper()
	list := d.blocks.list()
	if len(list) == 0 {
		return
	}
	req := d.request()
	want, _ := d.text(d.t.Context(), d.uncached, req)
	o := d.blocks.objects(list[d.rng.IntN(len(list))].ID)
	var reads atomic.Int64
	reads.Store(int64(d.rng.IntN(12)))
	o.read = func() {
		if reads.Add(-1) < 0 {
			o.fail.Store(true)
		}
	}
	got, complete := d.text(d.t.Context(), d.remembers, req)
	o.read = nil
	o.fail.Store(false)
	if complete && got != want && req.Exemplars == 0 { // unreadable exemplars are left out
		d.t.Fatalf("%s: the answer while a block fails says that it is complete, and is\n%s\nwant\n%s", req.Query, got, want)
	}
}

// change pushes new and repeated spans, flushes live columns, or merges blocks.
func (d *dashboard) change(spans []*oSpan) {
	switch n := len(d.live.sets); {
	case n == 0 || d.rng.IntN(4) == 0:
		d.live.sets = append(d.live.sets, columns.New("set", columns.DefaultOptions()))
	case d.rng.IntN(3) > 0:
		chunk := make([]*oSpan, 1+d.rng.IntN(20))
		for i := range chunk {
			chunk[i] = spans[d.rng.IntN(len(spans))]
		}
		if _, err := d.live.sets[d.rng.IntN(n)].Append(encode(d.t, chunk), base); err != nil {
			d.t.Fatal(err)
		}
	case d.rng.IntN(4) > 0:
		i := d.rng.IntN(n)
		if set := d.live.sets[i]; set.Len() > 0 {
			d.blocks.write(d.t, d.rng, set)
			d.live.sets = slices.Delete(d.live.sets, i, i+1)
		}
	default:
		d.blocks.merge(d.t, d.rng)
	}
}

// TestRefreshedDashboards compares a querier that caches the result of each block with one that always
// scans. Series, exemplars and inspected counts must be equal.
func TestRefreshedDashboards(t *testing.T) {
	seed, recalled := testseed.New(t), 0
	for round := range effort.Size(t, 5, 10) {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		d := &dashboard{t: t, rng: rng, live: new(changingSets), blocks: newMemoryBlocks(newCache(t, rng))}
		room := pick[setting.Bytes](rng, 64<<20, 64<<20, 100<<10, 10<<10)
		d.remembers, d.uncached = newWithin(anyBudget(rng), d.live, d.blocks, room), newUncached(d.live, d.blocks)
		spans := randomSpans(rng)
		for range 40 {
			for range rng.IntN(4) {
				d.change(spans)
			}
			d.refresh()
			if rng.IntN(4) == 0 {
				d.refreshWhileBlockFails()
			}
		}
		recalled += d.recalled
	}
	if recalled == 0 {
		t.Error("nothing was answered from memory")
	}
}

// TestRefreshReadsNewBlocks counts block reads with only the result cache warm. A repeated query reads
// nothing. A later one reads only new blocks and exemplars.
func TestRefreshReadsNewBlocks(t *testing.T) {
	rng, blocks := rand.New(rand.NewPCG(1, 1)), newMemoryBlocks(nil)
	add := func(minute int) *objects {
		spans := make([]*oSpan, 600)
		for i := range spans {
			at := base + uint64(minute)*60e9 + uint64(rng.Int64N(60e9))
			spans[i] = &oSpan{trace: [16]byte{0: byte(i), 1: byte(i >> 8), 15: byte(minute + 1)}, id: [8]byte{7: 1}, service: pick(rng, "a", "b"), name: "get", start: at, end: at + 1}
		}
		return blocks.objects(blocks.writeGroups(t, rng, setOf(t, encode(t, spans)), 100, 0).ID)
	}
	var old []*objects
	for minute := range 8 {
		old = append(old, add(minute))
	}
	q := newQuerier(sets(nil), blocks)
	reads := func(query string, from int) (n int64) {
		for _, o := range old {
			n -= o.gets.Load()
		}
		_, err := q.QueryMetrics(t.Context(), tenant.Single, &traceql.MetricsRequest{Query: parse(t, query), Start: base + uint64(from)*5e9, End: base + 8*60e9 + uint64(from)*5e9, Step: 5e9, Exemplars: 100})
		if err != nil {
			t.Fatal(err)
		}
		for _, o := range old {
			n += o.gets.Load()
		}
		return n
	}
	for _, query := range []string{`{ } | rate() by (resource.service.name)`, `{ } | quantile_over_time(duration, .9)`} {
		first, again := reads(query, 0), reads(query, 0)
		add(8)
		if later := reads(query, 1); again != 0 || later > first/4 {
			t.Errorf("%s reads %d times of old blocks, then %d times, and %d times when there is a new one", query, first, again, later)
		}
	}
}
