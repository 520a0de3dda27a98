package querier_test

import (
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestWideBlocks gives each block the spans of a few minutes, plus one very old and one very new span. A
// query must read exactly the blocks that have a span in its minutes.
func TestWideBlocks(t *testing.T) {
	const count, minute = 12, uint64(time.Minute)
	rng, blocks := rand.New(rand.NewPCG(testseed.New(t), 1)), newMemoryBlocks(nil)
	first := base - base%minute - 10*60*minute
	starts := make([][]uint64, count)
	for n := range starts {
		starts[n] = []uint64{first, first + 400*minute}
		for range 20 { // often at an end of their minute
			starts[n] = append(starts[n], first+uint64(10+30*n+rng.IntN(8))*minute+pick(rng, 0, 1, minute/2, minute-1))
		}
		var spans []*oSpan
		for i, start := range starts[n] {
			spans = append(spans, &oSpan{trace: [16]byte{byte(1 + i), byte(n)}, id: [8]byte{7: 1}, service: "a", name: "get", start: start, end: start + 5})
		}
		blocks.write(t, rng, setOf(t, encode(t, spans)))
	}
	q := newQuerier(sets(nil), blocks)
	for range 300 {
		from := first + uint64(1+rng.IntN(380))*minute + pick(rng, 0, 1, minute-1)
		to := from + uint64(rng.IntN(15))*minute + pick(rng, 1, 2, minute)
		spans, needed := 0, 0 // in [from, to)
		for _, list := range starts {
			near := 0
			for _, start := range list {
				if start >= from && start < to {
					spans++
				}
				if start/minute >= from/minute && start/minute <= (to-1)/minute {
					near = 1
				}
			}
			needed += near
		}
		m, err := q.QueryMetrics(t.Context(), tenant.Single, &traceql.MetricsRequest{Query: parse(t, `{ duration > 1ns } | count_over_time()`), Start: from - 1, End: to - 1, Instant: true})
		if err != nil || !m.Complete() {
			t.Fatal(m, err)
		}
		counted := 0
		if len(m.Series) > 0 && len(m.Series[0].Points) > 0 {
			counted = int(m.Series[0].Points[0].Value)
		}
		if counted != spans || m.SourcesRead != needed || m.SourcesPruned != count-needed {
			t.Fatalf("[%d, %d): %d spans in %d blocks, %d not needed; want %d in %d", from, to, counted, m.SourcesRead, m.SourcesPruned, spans, needed)
		}
		req := &rollups.Request{From: rollups.OfNanos(from), To: rollups.OfNanos(to-1) + 1, Step: 1, Subject: pick(rng, rollups.Operations, rollups.Edges)}
		if a, err := q.Rollups(t.Context(), tenant.Single, req); err != nil || !a.Completeness.Complete() || a.Completeness.SourcesRead != needed {
			t.Fatalf("[%d, %d): minutes %+v, want those of %d blocks: %v", from, to, a, needed, err)
		}
		found, err := q.SearchTraceQL(t.Context(), tenant.Single, &traceql.SearchRequest{Query: parse(t, `{ duration > 1ns }`), Start: from, End: to, Limit: 1000})
		if err != nil || !found.Complete() || len(found.Traces) != spans || found.SourcesRead != needed {
			t.Fatalf("[%d, %d): found %+v, want %d traces in %d blocks: %v", from, to, found, spans, needed, err)
		}
		last := first + 400*minute // a count that has included it has cached the errors of every block
		for until, pruned := range map[uint64]int{last: count - needed, last + 1: 0} {
			req := &errorcount.Request{Where: "duration > 1ns", Start: from, End: to, Step: time.Hour, Counted: &storage.TimeRange{Start: to, End: until}}
			a, err := q.CountErrors(t.Context(), tenant.Single, req)
			if err != nil || a.Spans != spans || a.Completeness.SourcesPruned != pruned {
				t.Fatalf("[%d, %d): errors %+v, want %d without %d blocks: %v", from, to, a, spans, pruned, err)
			}
		}
	}
}

// TestSearchOfWideBlocksStops checks that spans after the search range do not cause all blocks to be read.
func TestSearchOfWideBlocksStops(t *testing.T) {
	const count = 16
	rng, blocks := rand.New(rand.NewPCG(testseed.New(t), 1)), newMemoryBlocks(nil)
	wideFleet(t, rng, blocks, count, false)
	q := newQuerier(sets(nil), blocks)
	search := func(limit int) *traceql.SearchAnswer {
		a, err := q.SearchTraceQL(t.Context(), tenant.Single, &traceql.SearchRequest{Query: parse(t, `{ }`), Start: base, End: base + 20*count*60e9, Limit: limit})
		if err != nil || !a.Complete() {
			t.Fatal(a, err)
		}
		return a
	}
	few, all := search(2), search(1000)
	if few.SourcesRead > count/2 || all.SourcesRead != count || !reflect.DeepEqual(few.Traces, all.Traces[:2]) {
		t.Errorf("%d blocks are read for 2 traces, %d for all; found %+v, want %+v", few.SourcesRead, all.SourcesRead, few.Traces, all.Traces[:2])
	}
}

// wideFleet returns 20-minute blocks whose traces continue in other blocks. Each has one very old and one
// very new span, and with strays also spans at random times.
func wideFleet(t *testing.T, rng *rand.Rand, blocks *memoryBlocks, count int, strays bool) {
	fleet := &pausingFleet{rng: rng}
	for n := range count {
		var spans []*oSpan
		for _, fleet.minute = range []int{20 * n, 20*n + 7, 20*n + 19} {
			spans = append(spans, fleet.spans(8, 3)...)
		}
		others := []int{-300, 20*count + 300}
		if strays {
			others = append(others, rng.IntN(20*count), rng.IntN(20*count))
		}
		for k, minute := range others {
			start := uint64(int64(base) + int64(minute)*60e9 + rng.Int64N(60e9))
			spans = append(spans, &oSpan{trace: [16]byte{0xff, byte(n), byte(k)}, id: [8]byte{7: 1}, service: "a", name: "get", start: start, end: start + 5})
		}
		blocks.write(t, rng, setOf(t, encode(t, spans)))
	}
}

// TestRefreshedWideBlocks compares answers for moving and jumping ranges with those of a querier without a
// cache.
func TestRefreshedWideBlocks(t *testing.T) {
	seed := testseed.New(t)
	queries := append([]string{`{ } | count_over_time()`, `{ duration > 1ns } | rate() by (name)`, `{ } | compare({ name = "get" })`}, wholeTracePanels...)
	for round := range effort.Size(t, 4, 2*len(queries)) {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		d := &dashboard{t: t, rng: rng, live: new(changingSets), blocks: newMemoryBlocks(newCache(t, rng))}
		d.remembers, d.uncached = newQuerier(d.live, d.blocks), newUncached(d.live, d.blocks)
		wideFleet(t, rng, d.blocks, 8, true)
		req := traceql.MetricsRequest{Query: parse(t, queries[round%len(queries)]), Step: uint64(pick(rng, 4*time.Minute, time.Hour)), Instant: round/len(queries) != 1, Explain: true}
		for range 25 {
			if req.End == 0 || rng.IntN(2) == 0 {
				req.End = base + uint64(10+rng.IntN(200))*60e9
				req.Start = req.End - uint64(10+rng.IntN(240))*60e9
			}
			req.Start, req.End = req.Start+50e9, req.End+50e9
			want, _ := d.text(t.Context(), d.uncached, &req)
			if got, complete := d.text(t.Context(), d.remembers, &req); got != want || !complete {
				t.Fatalf("%s from %d to %d by %v, instant: %v:\n%s\nwant\n%s", req.Query, req.Start, req.End, time.Duration(req.Step), req.Instant, got, want)
			}
		}
	}
}

// TestRefreshOfWideBlocksCountsNone checks that a few spans before and after the query's range do not
// prevent a block's result from being cached.
func TestRefreshOfWideBlocksCountsNone(t *testing.T) {
	const count = 8
	for _, query := range wholeTracePanels {
		rng, blocks := rand.New(rand.NewPCG(1, 1)), newMemoryBlocks(nil)
		wideFleet(t, rng, blocks, count, false)
		q := newQuerier(sets(nil), blocks)
		for moved, want := range []int{count, 0, 0} {
			start := base + uint64(moved)*60e9 - 30*60e9
			a, err := q.QueryMetrics(t.Context(), tenant.Single, &traceql.MetricsRequest{Query: parse(t, query), Start: start, End: start + (20*count+90)*60e9, Step: 60e9, Explain: true})
			if err != nil {
				t.Fatal(err)
			}
			counted, joined := 0, false
			for _, s := range a.Plan {
				if s.Step == "count" {
					counted++
				}
				joined = joined || strings.Contains(s.Step, "several sources")
			}
			if counted != want || joined != (want > 0) {
				t.Errorf("%s, moved by %d minutes: %d blocks are counted, want %d; traces are joined: %t", query, moved, counted, want, joined)
			}
		}
	}
}
