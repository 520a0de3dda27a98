package querier_test

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/engine/pushdown"
	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/search"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/crossblock/segments"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// Clew has two Jaeger searches and two trace indexes. These benchmarks measure what it would cost to keep one of each.
// Run them with -benchtime 5x.

// shop is traffic from loadgen: remote blocks, followed by live spans.
type shop struct {
	blocks     *memoryBlocks
	live       sets
	start, end uint64
	traces     []trace.ID   // one of each block
	indexGets  atomic.Int64 // requests for trace indexes
}

func newShop(b *testing.B, blocks, spansEach int) *shop {
	cfg := loadgen.DefaultConfig()
	cfg.SpansPerSecond = float64(spansEach) / 300 // a block in five minutes
	g, err := loadgen.New(cfg)
	if err != nil {
		b.Fatal(err)
	}
	s := &shop{blocks: newMemoryBlocks(nil), start: uint64(cfg.Origin.UnixNano())}
	for n := range blocks + 1 {
		set := columns.New("live", columns.DefaultOptions())
		for set.Len() < spansEach {
			r, _ := g.Next(nil)
			s.end = uint64(r.Clock)
			if _, err := set.Append(r.Body, s.end); err != nil {
				b.Fatal(err)
			}
		}
		if n == blocks {
			s.live = sets{set}
			break
		}
		s.traces = append(s.traces, set.TraceAt(uint32(set.NumTraces()/2)).ID)
		o := s.blocks.objects(s.blocks.writeGroups(b, rand.New(rand.NewPCG(1, 1)), set, 0, 0).ID)
		o.local, o.cached = false, nil
	}
	return s
}

// someUser returns a user.id that the oldest block has.
func (s *shop) someUser(b *testing.B) string {
	a, err := newQuerier(sets{}, s.blocks).TagValues(b.Context(), tenant.Single, &traceql.TagValuesRequest{
		Field: &traceql.Field{Scope: traceql.ScopeSpan, Name: "user.id"}, Start: s.start, End: s.start + uint64(10*time.Second),
	})
	if err != nil || len(a.Values) == 0 {
		b.Fatal(a, err)
	}
	return a.Values[len(a.Values)/2].S
}

// requests returns how many requests the store has had since the last call.
func (s *shop) requests() int64 {
	n := s.indexGets.Swap(0)
	for _, e := range s.blocks.list() {
		n += s.blocks.objects(e.ID).gets.Swap(0)
	}
	return n
}

// alternate asks a question in several ways by turns, each time of a new querier. It reports the least CPU time and the
// requests of each way, at first and when the question is repeated.
func (s *shop) alternate(b *testing.B, live querier.Recent, blocks querier.Blocks, ways []string, choose func(way string), ask func(*querier.Querier) error) {
	least := map[string]float64{}
	note := func(unit string, v float64) {
		if old, ok := least[unit]; !ok || v < old {
			least[unit] = v
		}
	}
	for b.Loop() {
		for _, way := range ways {
			choose(way)
			cache, err := block.NewCache(block.DefaultCacheBytes, nil)
			if err != nil {
				b.Fatal(err)
			}
			s.blocks.cache = cache
			q := querier.New(querier.DefaultConfig(), live, blocks, querier.Options{})
			for _, when := range []string{"cold", "warm", "warm"} {
				began := cpu(b)
				if err := ask(q); err != nil {
					b.Fatal(err)
				}
				cache.Wait()
				note(when+"-cpu-ms/"+way, (cpu(b)-began)/1e6)
				note(when+"-gets/"+way, float64(s.requests()))
			}
			cache.Close()
		}
	}
	b.ReportMetric(0, "ns/op")
	for unit, v := range least {
		b.ReportMetric(v, unit)
	}
}

// BenchmarkTwoSearches compares the sources' own Jaeger search with the engine's.
func BenchmarkTwoSearches(b *testing.B) {
	s := newShop(b, 3, 500_000)
	choose := func(way string) { search.AlwaysOnColumns = way == "engine" }
	defer choose("sources")
	user := s.someUser(b)
	tag := func(key, value string) []storage.Tag { return []storage.Tag{{Key: key, Value: value}} }
	for _, place := range []struct {
		name   string
		live   querier.Recent
		blocks querier.Blocks
	}{
		{"blocks", sets{}, s.blocks},
		{"live", s.live, newMemoryBlocks(nil)},
		{"remote", overGRPC(b, s.live, pushdown.Evaluate), newMemoryBlocks(nil)},
	} {
		for _, c := range []struct {
			name  string
			query storage.Query
		}{
			{"service", storage.Query{Service: "storefront"}},
			{"operation", storage.Query{Service: "checkout", Operation: "order.Prepare"}},
			{"common-tag", storage.Query{Service: "storefront", Tags: tag("http.response.status_code", "200")}},
			{"error", storage.Query{Service: "storefront", Tags: tag("error", "true")}},
			{"status-500", storage.Query{Service: "storefront", Tags: tag("http.response.status_code", "500")}},
			{"event-tag", storage.Query{Tags: tag("exception.type", "CardDeclinedError")}},
			{"rare-tag", storage.Query{Tags: tag("user.id", user)}},
			{"any-duration", storage.Query{MinDuration: 2 * time.Second}},
			{"duration", storage.Query{Service: "storefront", MinDuration: time.Second}},
			{"long-duration", storage.Query{Service: "catalog", MinDuration: 2 * time.Second}},
			{"no-match", storage.Query{Service: "storefront", Tags: tag("url.path", "/none")}},
		} {
			c.query.Start, c.query.End = s.start, s.end
			for _, fetches := range []bool{false, true} {
				b.Run(fmt.Sprintf("%s/%s/fetch=%t", place.name, c.name, fetches), func(b *testing.B) {
					s.alternate(b, place.live, place.blocks, []string{"sources", "engine"}, choose, func(q *querier.Querier) error {
						return jaegerSearch(b.Context(), q, &c.query, fetches)
					})
				})
			}
		}
	}
}

// jaegerSearch finds 20 traces, and may fetch them as Jaeger's API does.
func jaegerSearch(ctx context.Context, q *querier.Querier, query *storage.Query, fetches bool) error {
	found, _, err := q.Search(ctx, tenant.Single, query, 20)
	if err != nil || !fetches || len(found) == 0 {
		return err
	}
	var ids []trace.ID
	within := storage.TimeRange{Start: math.MaxUint64}
	for _, t := range found {
		ids = append(ids, t.ID)
		within = storage.TimeRange{Start: min(within.Start, t.Start), End: max(within.End, t.End+1)}
	}
	_, _, err = q.Traces(ctx, tenant.Single, ids, within)
	return err
}

// BenchmarkTwoTraceIndexes compares the trace index that is rebuilt as a whole with the segmented one, and with
// having none. Both cover all blocks.
func BenchmarkTwoTraceIndexes(b *testing.B) {
	usual := segments.MinTraces
	defer func() { segments.MinTraces = usual }()
	for _, size := range []struct{ blocks, spans int }{{12, 50_000}, {200, 4000}} {
		s := newShop(b, size.blocks, size.spans)
		whole := s.buildIndexes(b)
		choose := func(way string) {
			segments.MinTraces = usual
			s.blocks.table.Store(nil)
			switch way {
			case "whole":
				s.blocks.table.Store(traceindex.New(whole, nil).Of(b.Context(), tenant.Single))
			case "segments":
				segments.MinTraces = 0
			}
		}
		last := s.end - uint64(time.Hour)
		find := func(text string) func(*querier.Querier) error {
			return func(q *querier.Querier) error {
				_, err := q.SearchTraceQL(b.Context(), tenant.Single, &traceql.SearchRequest{Query: parse(b, text), Start: s.start, End: s.end, Limit: 20, SpansPerSpanset: 3})
				return err
			}
		}
		count := func(text string, from uint64) func(*querier.Querier) error {
			return func(q *querier.Querier) error {
				_, err := q.QueryMetrics(b.Context(), tenant.Single, &traceql.MetricsRequest{Query: parse(b, text), Start: from, End: s.end, Step: uint64(5 * time.Minute)})
				return err
			}
		}
		for _, c := range []struct {
			name string
			ask  func(*querier.Querier) error
		}{
			{"lookup", func(q *querier.Querier) error {
				_, _, err := q.Trace(b.Context(), tenant.Single, s.traces[len(s.traces)/2], storage.TimeRange{})
				return err
			}},
			{"search-spans", find(`{ status = error }`)},
			{"search-traces", find(`{ resource.service.name = "storefront" } >> { status = error }`)},
			{"metrics-hour", count(`{ kind = server } > { status = error } | rate()`, last)},
			{"metrics-all", count(`{ kind = server } > { status = error } | rate()`, s.start)},
			{"rate-all", count(`{ } | rate()`, s.start)},
		} {
			b.Run(fmt.Sprintf("blocks=%d/%s", size.blocks, c.name), func(b *testing.B) {
				s.alternate(b, s.live, s.blocks, []string{"whole", "segments", "none"}, choose, c.ask)
			})
		}
	}
}

// buildIndexes builds both trace indexes, in eight rounds, and prints what each costs. The requests of the segmented one
// lack those for the IDs of its new blocks. It returns the store of the whole index.
func (s *shop) buildIndexes(b *testing.B) *backendtest.Memory {
	counted := func(_, _ string, do func() error) error {
		s.indexGets.Add(1)
		return do()
	}
	store := &backendtest.Memory{Around: counted}
	s.blocks.segments.store.Around = counted
	list := s.blocks.list()
	var opened []*block.Block
	for _, e := range list {
		one, err := s.blocks.Open(tenant.Single, e)
		if err != nil {
			b.Fatal(err)
		}
		opened = append(opened, one)
	}
	for round := range 8 {
		n := len(list) * (round + 1) / 8
		s.requests()
		began := cpu(b)
		if _, err := traceindex.Build(b.Context(), store, tenant.Single, opened[:n]); err != nil {
			b.Fatal(err)
		}
		whole, wholeRequests := cpu(b)-began, s.requests()
		began = cpu(b)
		s.blocks.addSegment(tenant.Single, list[:n])
		fmt.Printf("%d blocks: whole %.1f ms, %d requests; segments %.1f ms, %d requests\n", n, whole/1e6, wholeRequests, (cpu(b)-began)/1e6, s.requests())
	}
	s.blocks.updateDuplicateIndex(b)
	s.requests()
	return store
}
