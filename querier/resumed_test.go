package querier_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

const twoWeeks = 14 * 24 // blocks of an hour

// fortnight returns one block per hour for two weeks, and their spans. extra adds spans to an hour.
func fortnight(t *testing.T, extra func(hour int, at uint64) []*oSpan) (blocks *memoryBlocks, spans []*oSpan) {
	t.Helper()
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	cache, err := block.NewCache(64<<20, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cache.Close)
	blocks = newMemoryBlocks(cache)
	for hour := range twoWeeks {
		at := base + uint64(hour)*uint64(time.Hour)
		own := extra(hour, at)
		for n := range 5 {
			start := at + uint64(rng.Int64N(int64(time.Hour)))
			own = append(own, &oSpan{trace: [16]byte{byte(rng.IntN(256)), byte(rng.IntN(256)), 12: byte(hour >> 8), 13: byte(hour), 15: byte(n)}, id: [8]byte{7: 1},
				service: "a", name: "get", scope: "lib", start: start, end: start + 1e6})
		}
		spans = append(spans, own...)
		blocks.objects(blocks.write(t, rng, setOf(t, encode(t, own))).ID).local = false
	}
	return blocks, spans
}

// asks runs the queries that must agree about a trace with pauses.
func asks(t *testing.T, q *querier.Querier, spans []*oSpan, service string) (gets int64) {
	t.Helper()
	query := &storage.Query{Service: service}
	got, c, err := q.Search(t.Context(), tenant.Single, query, 3)
	if want := oracleSearch(spans, query, 3); err != nil || !c.Complete() || fmt.Sprint(got) != fmt.Sprint(want) {
		t.Fatalf("%v, %+v\ngot  %+v\nwant %+v", err, c, got, want)
	}
	own := 0
	for _, s := range spans {
		if s.service == service {
			own++
		}
	}
	count, err := traceql.Parse(fmt.Sprintf(`{ resource.service.name = %q && trace:duration > 3h } | count_over_time()`, service))
	if err != nil {
		t.Fatal(err)
	}
	m, err := q.QueryMetrics(t.Context(), tenant.Single, &traceql.MetricsRequest{Query: count, Start: base - 1, End: base + 1000*uint64(time.Hour), Instant: true})
	if err != nil || !m.Complete() || len(m.Series) != 1 || m.Series[0].Points[0].Value != float64(own) {
		t.Fatalf("%+v, %v; want %d spans", m, err, own)
	}
	return c.Gets
}

// TestResumedTrace has one trace in three of 336 blocks. The trace must be complete in every answer, and
// with a trace index no other block may be read for it. That also holds after merges, after the trace
// continues, and after its first block expires.
func TestResumedTrace(t *testing.T) {
	span := func(id byte, at uint64) *oSpan {
		return &oSpan{trace: [16]byte{1, 2, 3}, id: [8]byte{id}, service: "paused", name: "step", scope: "lib", start: at, end: at + 1e9}
	}
	blocks, spans := fortnight(t, func(hour int, at uint64) []*oSpan {
		if hour == 10 || hour == 200 || hour == twoWeeks-2 {
			return []*oSpan{span(byte(hour), at)}
		}
		return nil
	})
	asks(t, newQuerier(sets(nil), blocks), spans, "paused")
	blocks.buildTraceTable(t)
	const most = 100 // requests; row groups are tiny, and 336 filters would take 336
	newest := &storage.Query{Start: base + (twoWeeks-3)*uint64(time.Hour), Service: "paused"}
	cold := func(live sets, what string, most int64) {
		t.Helper()
		cache, err := block.NewCache(64<<20, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer cache.Close()
		blocks.cache = cache
		got, c, err := newQuerier(live, blocks).Search(t.Context(), tenant.Single, newest, 1)
		if want := oracleSearch(spans, newest, 1); err != nil || !c.Complete() || fmt.Sprint(got) != fmt.Sprint(want) || c.Gets > most {
			t.Errorf("%s: %v, %d requests, at most %d are needed\ngot  %+v\nwant %+v", what, err, c.Gets, most, got, want)
		}
		asks(t, newQuerier(live, blocks), spans, "paused")
	}
	cold(nil, "in blocks", most)
	blocks.replace(blocks.list()[10:11])
	spans = slices.DeleteFunc(spans, func(s *oSpan) bool {
		return s.start-base >= 10*uint64(time.Hour) && s.start-base < 11*uint64(time.Hour)
	})
	cold(nil, "without the first part", most)
	on := span(99, base+(twoWeeks+1)*uint64(time.Hour))
	spans = append(spans, on)
	live := sets{setOf(t, encode(t, []*oSpan{on}))}
	cold(live, "live again", most)
	blocks.merge(t, rand.New(rand.NewPCG(1, 1))) // most blocks are new then
	cold(live, "merged", 3000)
	blocks.buildTraceTable(t)
	cold(live, "merged and noted", most)
}

// TestConstantID has one trace in every block of two weeks.
func TestConstantID(t *testing.T) {
	blocks, spans := fortnight(t, func(hour int, at uint64) []*oSpan {
		return []*oSpan{{trace: [16]byte{15: 1}, id: [8]byte{byte(hour >> 8), byte(hour), 1}, service: "constant", name: "step", scope: "lib", start: at, end: at + 1e9}}
	})
	asks(t, newQuerier(sets(nil), blocks), spans, "constant")
	blocks.buildTraceTable(t)
	asks(t, newQuerier(sets(nil), blocks), spans, "constant")
}

// TestEndlessTrace has a trace with more spans than a query may hold. It is evaluated on the spans near
// the match, or counted without deduplication, and the answer reports it.
func TestEndlessTrace(t *testing.T) {
	rng, blocks := rand.New(rand.NewPCG(1, 1)), newMemoryBlocks(nil)
	const each = 3000
	for hour := range 6 {
		var spans []*oSpan
		for n := range each {
			at := base + uint64(hour)*uint64(time.Hour) + uint64(n)*2e9 // the next block begins before this one ends
			spans = append(spans, &oSpan{trace: [16]byte{15: 1}, id: [8]byte{byte(hour), byte(n >> 8), byte(n), 1}, service: "endless", name: "step", start: at, end: at})
		}
		blocks.writeGroups(t, rng, setOf(t, encode(t, spans)), 0, 0)
	}
	ask := func(spans setting.Bytes) *querier.Querier {
		cfg := querier.DefaultConfig()
		cfg.MaxMemoryBytes = spans * 128
		return querier.New(cfg, sets(nil), blocks, querier.Options{})
	}
	rate, err := traceql.Parse(`{ } | count_over_time()`)
	if err != nil {
		t.Fatal(err)
	}
	for spans, named := range map[setting.Bytes]int{5000: 1, 8192: 0} { // two blocks have 6000 together
		m, err := ask(spans).QueryMetrics(t.Context(), tenant.Single, &traceql.MetricsRequest{Query: rate, Start: base - 1, End: base + 20*uint64(time.Hour), Instant: true})
		if err != nil || len(m.Series) != 1 || m.Series[0].Points[0].Value != 6*each || len(m.Failed) != named {
			t.Errorf("%+v, %v; want %d spans, and %d traces named", m, err, 6*each, named)
		}
	}
	got, c, err := ask(8192).Search(t.Context(), tenant.Single, &storage.Query{Start: base + 6*uint64(time.Hour)}, 1)
	if err != nil || len(got) != 1 || got[0].Spans != 3*each || got[0].Start != base+3*uint64(time.Hour) || len(c.Failed) != 1 || !strings.Contains(c.Failed[0].Reason, "2 of 5 other sources") {
		t.Errorf("%+v, %+v, %v", got, c, err)
	}
}
