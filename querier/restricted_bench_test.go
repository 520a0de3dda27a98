package querier_test

import (
	"math/rand/v2"
	"testing"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// BenchmarkRestricted queries a million spans in one in-memory block, for users who may see all, a
// quarter, and none of them in full.
func BenchmarkRestricted(b *testing.B) {
	cache, err := block.NewCache(1<<30, nil)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(cache.Close)
	blocks := newMemoryBlocks(cache)
	blocks.writeGroups(b, rand.New(rand.NewPCG(1, 2)), traceqltest.ManySpans(b, 1_000_000, base), 0, 0)
	q := newQuerier(sets{}, blocks)
	for _, who := range []struct {
		name   string
		reader *redact.Reader
	}{{"all", nil}, {"a quarter", redact.Parse("team-1")}, {"nothing", redact.Parse("")}} {
		ctx := redact.NewContext(b.Context(), who.reader)
		run := func(name string, ask func() error) {
			b.Run(who.name+"/"+name, func(b *testing.B) {
				began := cpu(b)
				for b.Loop() {
					if err := ask(); err != nil {
						b.Fatal(err)
					}
				}
				b.ReportMetric((cpu(b)-began)/float64(b.N)/1e6, "cpu-ms/op")
			})
		}
		for _, text := range []string{`{ span.user.id = "u77" }`, `{ span.user.id = "nobody" }`, `{ span.db.statement =~ ".*WHERE [a-z]+ = 77" }`, `{ resource.service.name = "service-3" && status = error }`, `{ span.http.status_code >= 500 } >> { }`} {
			query, err := traceql.Parse(text)
			if err != nil {
				b.Fatal(err)
			}
			run(text, func() error {
				_, err := q.SearchTraceQL(ctx, tenant.Single, &traceql.SearchRequest{Query: query, Limit: 20, SpansPerSpanset: 3})
				return err
			})
		}
		text := `{ } | rate() by (span.http.status_code)`
		query, err := traceql.Parse(text)
		if err != nil {
			b.Fatal(err)
		}
		run(text, func() error {
			_, err := q.QueryMetrics(ctx, tenant.Single, &traceql.MetricsRequest{Query: query, Start: base, End: base + 60e9, Step: 1e9})
			return err
		})
		run("tag", func() error {
			_, _, err := q.Search(ctx, tenant.Single, &storage.Query{Tags: []storage.Tag{{Key: "user.id", Value: "u77"}}}, 20)
			return err
		})
	}
}
