package querier_test

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
	"github.com/clewtrace/clew/storage/trace"
)

var wholeTracePanels = []string{
	`{ } | count() > 2 | rate()`,
	`{ } | count() = 1 | max_over_time(duration) by (name)`,
	`{ name = "put" } >> { } | count_over_time() by (resource.service.name)`,
	`{ status = error } && { name = "get" } | quantile_over_time(duration, .5)`,
	`{ } !> { } | rate()`,
	`{ trace:duration > 90s } | rate() by (name)`,
	`{ } | count_over_time() by (trace:rootService)`,
	`{ span:childCount > 0 } | sum_over_time(duration)`,
	`({ } > { status = error } | rate()) / ({ trace:duration > 1s } | rate())`,
}

// pausingFleet generates spans minute by minute. A trace may continue in any later minute.
type pausingFleet struct {
	rng    *rand.Rand
	alike  bool // many trace IDs collide in the trace index
	minute int
	sent   []*oSpan
}

// spans returns n spans of the current minute, some of which continue earlier traces.
func (f *pausingFleet) spans(n, resumedOneIn int) []*oSpan {
	from := len(f.sent)
	for range n {
		at, number := base+uint64(f.minute)*60e9+uint64(f.rng.Int64N(60e9)), len(f.sent)+1
		s := &oSpan{id: [8]byte{6: byte(number >> 8), 7: byte(number)}, service: pick(f.rng, "a", "b"), name: pick(f.rng, "get", "put"),
			status: pick(f.rng, 0, 0, 2), start: at, end: at + uint64(f.rng.Int64N(2e9)), resource: []oAttr{{"k8s.namespace.name", pick(f.rng, "n1", "n2")}}}
		s.trace = [16]byte{0: byte(f.rng.Uint32()), 14: s.id[6], 15: s.id[7]}
		if len(f.sent) > 0 && f.alike && f.rng.IntN(3) > 0 {
			s.trace = hashedLike(s.trace, f.sent[max(0, len(f.sent)-1-f.rng.IntN(3))].trace, number)
		}
		parents := f.sent[from:]
		if f.rng.IntN(resumedOneIn) == 0 {
			parents = f.sent
		}
		if len(parents) > 0 && f.rng.IntN(3) > 0 {
			parent := pick(f.rng, parents...)
			s.trace, s.parent = parent.trace, parent.id
		}
		f.sent = append(f.sent, s)
	}
	return slices.Clone(f.sent[from:])
}

// hashedLike changes the first half of an ID so that its hash equals another ID's hash except for the last
// 16 bits.
func hashedLike(id, other trace.ID, last int) trace.ID {
	const factor = 0xD6E8FEB86659FD93 // of traceindex.Hash, which this undoes
	inverse := uint64(factor)
	for range 5 {
		inverse *= 2 - factor*inverse
	}
	want := traceindex.Hash(&other)&traceindex.Mask | uint64(last)
	binary.LittleEndian.PutUint64(id[:], (want^want>>32)*inverse^binary.LittleEndian.Uint64(id[8:])*0x9E3779B97F4A7C15)
	if traceindex.Hash(&id) != want {
		panic("traceindex.Hash has changed")
	}
	return id
}

// retried returns duplicates of all spans of some traces.
func (f *pausingFleet) retried() []*oSpan {
	a, b := pick(f.rng, f.sent...).trace, pick(f.rng, f.sent...).trace
	return slices.DeleteFunc(slices.Clone(f.sent), func(s *oSpan) bool { return s.trace != a && s.trace != b })
}

// TestRefreshedWholeTraces refreshes panels with moving windows while traces continue and are pushed
// again, and blocks are added, fail, merge and expire. Each answer must equal that of a querier without a
// cache.
func TestRefreshedWholeTraces(t *testing.T) {
	seed := testseed.New(t)
	for round := range effort.Size(t, 5, 18) {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		d := &dashboard{t: t, rng: rng, live: new(changingSets), blocks: newMemoryBlocks(newCache(t, rng))}
		d.remembers, d.uncached = newWithin(anyBudget(rng), d.live, d.blocks, pick[setting.Bytes](rng, 64<<20, 64<<20, 64<<20, 30<<10)), newUncached(d.live, d.blocks)
		ctx, fleet, minutes := t.Context(), &pausingFleet{rng: rng, alike: rng.IntN(2) == 0}, uint64(2+rng.IntN(8))
		if rng.IntN(4) == 0 {
			ctx = redact.NewContext(ctx, redact.Parse("n1"))
		}
		req := traceql.MetricsRequest{Query: parse(t, wholeTracePanels[round%len(wholeTracePanels)]), Step: uint64(pick(rng, 10*time.Second, 45*time.Second, 4*time.Minute)),
			Instant: rng.IntN(4) == 0, Exemplars: pick(rng, 0, 3, 100), Shard: pick(rng, storage.Shard{}, storage.Shard{}, storage.Shard{N: 1, Of: 2}), Explain: true}
		for ; fleet.minute < 12; fleet.minute++ {
			for range 3 {
				d.goOn(fleet)
				req.End = base + uint64(fleet.minute-rng.IntN(2))*60e9 + uint64(rng.IntN(4))*20e9
				req.Start = req.End - minutes*60e9
				d.compareRefresh(ctx, &req)
			}
		}
	}
}

// goOn adds spans and changes blocks.
func (d *dashboard) goOn(fleet *pausingFleet) {
	spans := fleet.spans(1+d.rng.IntN(12), 5)
	if d.rng.IntN(4) == 0 {
		spans = fleet.retried()
	}
	if d.live.sets = append(d.live.sets, setOf(d.t, encode(d.t, spans))); len(d.live.sets) > d.rng.IntN(3) {
		for _, set := range d.live.sets {
			d.blocks.write(d.t, d.rng, set)
		}
		d.live.sets = nil
	}
	switch list := d.blocks.list(); d.rng.IntN(12) {
	case 0:
		d.blocks.merge(d.t, d.rng)
	case 1:
		d.blocks.replace(list[:min(1, len(list))])
	case 2, 3:
		if len(list) > 0 {
			d.blocks.buildTraceTable(d.t)
		}
	}
}

// compareRefresh compares both queriers, sometimes after a refresh in which a block was unreadable.
func (d *dashboard) compareRefresh(ctx context.Context, req *traceql.MetricsRequest) {
	d.t.Helper()
	want, _ := d.text(ctx, d.uncached, req)
	if list := d.blocks.list(); len(list) > 0 && d.rng.IntN(4) == 0 {
		o := d.blocks.objects(pick(d.rng, list...).ID)
		o.fail.Store(true)
		got, complete := d.text(ctx, d.remembers, req)
		if o.fail.Store(false); complete && got != want && req.Exemplars == 0 {
			d.t.Fatalf("%s: the answer while a block fails says that it is complete, and is\n%s\nwant\n%s", req.Query, got, want)
		}
	}
	if got, complete := d.text(ctx, d.remembers, req); got != want || !complete {
		d.t.Fatalf("%s from %d to %d by %v, instant: %v, exemplars: %d, %+v:\n%s\nwant\n%s", req.Query, req.Start, req.End, time.Duration(req.Step), req.Instant, req.Exemplars, req.Shard, got, want)
	}
}

// TestRefreshJoinsNewTraces checks that a repeated query on whole traces reads nothing. When a trace
// continues, only its blocks are counted again and few traces are joined.
func TestRefreshJoinsNewTraces(t *testing.T) {
	const minutes = 32
	for _, query := range wholeTracePanels {
		rng, blocks := rand.New(rand.NewPCG(1, 1)), newMemoryBlocks(nil)
		fleet := &pausingFleet{rng: rng}
		for ; fleet.minute < minutes; fleet.minute++ {
			blocks.write(t, rng, setOf(t, encode(t, fleet.spans(60, 10))))
		}
		q := newQuerier(sets(nil), blocks)
		ask := func() (counted int, joined int64) {
			a, err := q.QueryMetrics(t.Context(), tenant.Single, &traceql.MetricsRequest{Query: parse(t, query), Start: base - 60e9, End: base + (minutes+2)*60e9, Step: 60e9, Exemplars: 100, Explain: true})
			if err != nil {
				t.Fatal(err)
			}
			for _, s := range a.Plan {
				if s.Step == "count" {
					counted++
				} else if strings.Contains(s.Step, "several sources") {
					joined += s.Spans
				}
			}
			return counted, joined
		}
		counted, all := ask()
		if counted != minutes || all == 0 {
			t.Fatalf("%s counts %d blocks at first, and joins %d spans", query, counted, all)
		}
		if counted, joined := ask(); counted != 0 || joined != 0 {
			t.Errorf("%s counts %d blocks again, and joins %d spans", query, counted, joined)
		}
		late := *fleet.sent[200]
		late.id, late.parent, late.start = [8]byte{0: 1}, late.id, base+minutes*60e9
		blocks.write(t, rng, setOf(t, encode(t, []*oSpan{&late})))
		if counted, joined := ask(); counted > 2 || joined > all/2 { // two groups of seven
			t.Errorf("%s counts %d blocks when one trace goes on, and joins %d of %d spans", query, counted, joined, all)
		}
	}
}

// TestCachedDuplicatesOfFailingBlock has a trace in two blocks, which counts in the earlier one. If that
// block is unreadable, the trace must count in the later one, although the cache holds a result that
// excludes it.
func TestCachedDuplicatesOfFailingBlock(t *testing.T) {
	rng, blocks := rand.New(rand.NewPCG(1, 1)), newMemoryBlocks(nil)
	span := func(n byte, second uint64) *oSpan {
		return &oSpan{trace: [16]byte{15: n}, id: [8]byte{7: 1}, name: "get", start: base + second*1e9, end: base + second*1e9}
	}
	earlier := blocks.write(t, rng, setOf(t, encode(t, []*oSpan{span(1, 10), span(2, 100)})))
	blocks.write(t, rng, setOf(t, encode(t, []*oSpan{span(2, 100), span(3, 110)})))
	q := newQuerier(sets(nil), blocks)
	count := func(from uint64) (spans float64, complete bool) {
		a, err := q.QueryMetrics(t.Context(), tenant.Single, &traceql.MetricsRequest{Query: parse(t, `{ } | count() > 0 | count_over_time()`), Start: base + from*1e9, End: base + 200e9, Instant: true})
		if err != nil {
			t.Fatal(err)
		}
		return a.Series[0].Points[0].Value, a.Complete()
	}
	if n, complete := count(0); n != 3 || !complete {
		t.Fatalf("%v spans, complete: %v", n, complete)
	}
	blocks.objects(earlier.ID).fail.Store(true)
	if n, complete := count(50); n != 2 || complete { // the range starts within the earlier block, so that block must be read
		t.Errorf("%v spans while the earlier block fails, complete: %v", n, complete)
	}
}

// TestCollidingTracesContinue has a block with two traces that collide in the trace index. First one and
// then the other continues in a block that is not indexed. The cached result of the block must not treat
// the second trace as complete.
func TestCollidingTracesContinue(t *testing.T) {
	rng, blocks := rand.New(rand.NewPCG(1, 1)), newMemoryBlocks(nil)
	first := trace.ID{15: 1}
	second := hashedLike(trace.ID{15: 2}, first, 2)
	span := func(id trace.ID, n byte) *oSpan {
		return &oSpan{trace: id, id: [8]byte{7: n}, name: "get", start: base + uint64(n)*1e9, end: base + uint64(n)*1e9}
	}
	q := newQuerier(sets(nil), blocks)
	alone := func() (spans float64) {
		a, err := q.QueryMetrics(t.Context(), tenant.Single, &traceql.MetricsRequest{Query: parse(t, `{ } | count() = 1 | count_over_time()`), Start: base, End: base + 200e9, Instant: true})
		if err != nil || !a.Complete() {
			t.Fatal(a, err)
		}
		for _, s := range a.Series {
			spans += s.Points[0].Value
		}
		return spans
	}
	blocks.write(t, rng, setOf(t, encode(t, []*oSpan{span(first, 1), span(second, 2)})))
	blocks.buildTraceTable(t)
	blocks.write(t, rng, setOf(t, encode(t, []*oSpan{span(first, 3)})))
	if n := alone(); n != 1 {
		t.Fatalf("%v traces of one span, want the second", n)
	}
	blocks.write(t, rng, setOf(t, encode(t, []*oSpan{span(second, 4)})))
	blocks.buildTraceTable(t)
	if n := alone(); n != 0 {
		t.Errorf("%v traces of one span after both went on", n)
	}
}
