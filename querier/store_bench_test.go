//go:build unix

package querier_test

import (
	"context"
	"fmt"
	"hash/crc32"
	"math"
	"os"
	"path/filepath"
	"runtime/debug"
	"runtime/pprof"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// BenchmarkStore runs the one-day queries of `make bench` on the single-tenant data directory in
// CLEW_BENCH_DATA. The variants are:
//
//	first    duplicates are known, the block cache is cold
//	indexed  the block indexes are cached
//	again    the same query has just run
//	moved    the same query has just run on a window one minute earlier
//	plain-   without exemplars
//
// A checksum of each answer shows whether a code change altered it.
func BenchmarkStore(b *testing.B) {
	dir := os.Getenv("CLEW_BENCH_DATA")
	if dir == "" {
		b.Skip("CLEW_BENCH_DATA names no data directory")
	}
	defer debug.SetGCPercent(debug.SetGCPercent(50)) // as the server has it
	store, err := local.OpenReadOnly(vfs.OS{}, filepath.ToSlash(filepath.Join(dir, "store")))
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = store.Close() })
	lists, err := manifest.Open(store, manifest.Options{})
	if err != nil {
		b.Fatal(err)
	}
	var blocks struct{ *blocklist.List }
	emptyCache := func() {
		if blocks.List != nil {
			blocks.Cache().Close()
		}
		cache, err := block.NewCache(block.DefaultCacheBytes, nil)
		if err != nil {
			b.Fatal(err)
		}
		blocks.List = blocklist.New(store, lists, blocklist.Options{Cache: cache})
	}
	emptyCache()
	b.Cleanup(func() { blocks.Cache().Close() })
	list, err := blocks.View(b.Context(), tenant.Single, 0)
	if err != nil {
		b.Fatal(err)
	}
	const step = uint64(6 * time.Minute)
	begin, end, spans := uint64(math.MaxUint64), uint64(0), uint64(0)
	for _, e := range list.Blocks {
		end, spans = max(end, (e.Normal.MaxStart/step+1)*step), spans+e.Normal.Rows
		begin = min(begin, e.Normal.MinStart)
	}
	from := end - 239*step
	ask := func(b *testing.B, q *querier.Querier, text string, instant bool, from uint64) []traceql.Series {
		query, err := traceql.Parse(text)
		if err != nil {
			b.Fatal(err)
		}
		exemplars := 100
		if instant || len(query.Hints) > 0 { // as the frontend has it
			exemplars = 0
		}
		a, err := q.QueryMetrics(b.Context(), tenant.Single, &traceql.MetricsRequest{Query: query, Start: from, End: end, Step: step, Instant: instant, Exemplars: exemplars})
		if err != nil || !a.Complete() {
			b.Fatal(a, err)
		}
		return a.Series
	}
	for _, c := range []struct {
		name, query string
		instant     bool
	}{
		{"compare", `{ kind = server } | compare({ status = error })`, true},
		{"errors", `{ status = error } | rate()`, false},
		{"plain-errors", `{ status = error } | rate() with (exemplars=false)`, false},
		{"plain-quantile", `{ } | quantile_over_time(duration, .99) by (resource.service.name) with (exemplars=false)`, false},
		{"rate", `{ } | rate() by (resource.service.name)`, false},
		{"quantile", `{ } | quantile_over_time(duration, .99) by (resource.service.name)`, false},
	} {
		for _, when := range []string{"first", "indexed", "again", "moved"} {
			b.Run(c.name+"/"+when, func(b *testing.B) {
				var took float64
				var series []traceql.Series
				for b.Loop() {
					q := querier.New(querier.DefaultConfig(), sets{}, &blocks, querier.Options{Memory: memory.New(4<<30, "memory", nil, nil)})
					ask(b, q, `{ name = "nothing" } | count() > 1 | count_over_time()`, true, from)
					emptyCache()
					from := from
					switch when {
					case "indexed":
						ask(b, q, `{ trace:duration > 1000h } | count_over_time()`, true, from)
						blocks.Cache().Wait()
					case "again":
						ask(b, q, c.query, c.instant, from)
					case "moved":
						from = begin + uint64(10*time.Minute)
						ask(b, q, c.query, c.instant, from-uint64(time.Minute))
					}
					began := cpu(b)
					pprof.Do(b.Context(), pprof.Labels("when", when), func(context.Context) { series = ask(b, q, c.query, c.instant, from) })
					took += cpu(b) - began
				}
				b.ReportMetric(0, "ns/op")
				b.ReportMetric(took/float64(b.N)/float64(spans), "cpu-ns/span")
				b.ReportMetric(float64(crc32.ChecksumIEEE(fmt.Appendf(nil, "%+v", series))), "checksum")
			})
		}
	}
}
