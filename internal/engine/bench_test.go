package engine

import (
	"testing"

	"github.com/clewtrace/clew/internal/engine/enginetest"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
)

// BenchmarkProgram searches a million spans, in live columns and in a block, both in memory.
func BenchmarkProgram(b *testing.B) {
	set := traceqltest.ManySpans(b, 1_000_000, enginetest.Epoch)
	for _, place := range []struct {
		name    string
		batches []storage.Batch
	}{{"live", enginetest.BatchesOf(b, set.Parts()[0])}, {"block", enginetest.BatchesOf(b, enginetest.BlockOf(b, set))}} {
		for _, q := range []struct{ name, query string }{
			{"rare equality", `{ span.user.id = "u77" }`},
			{"no match", `{ span.user.id = "nobody" }`},
			{"regex", `{ span.db.statement =~ ".*WHERE id = 77" }`},
			{"regex machine", `{ span.db.statement =~ ".*WHERE [a-z]+ = 77" }`},
			{"service", `{ resource.service.name = "service-3" && status = error }`},
			{"unscoped", `{ .http.status_code >= 500 }`},
			{"duration", `{ duration > 1s }`},
			{"descendants of all", `{ } >> { }`},
			{"descendants", `{ resource.service.name = "service-3" } >> { status = error }`},
			{"count", `{ } | count() > 5`},
			{"avg", `{ } | avg(duration) > 500ms`},
			{"groups", `{ } | by(resource.service.name) | count() > 3`},
			{"two fields", `{ span.http.status_code * 2 > span.http.size }`},
			{"parent", `{ parent.resource.service.name != resource.service.name }`},
			{"roots", `{ nestedSetParent < 0 && trace:rootName = "op-1" }`},
		} {
			b.Run(place.name+"/"+q.name, func(b *testing.B) {
				p := compile(b, q.query, storage.TimeRange{})
				ctx := derivedtest.Context(b)
				matches, spans := 0, 0
				b.ReportAllocs()
				for b.Loop() {
					matches, spans = 0, 0
					for _, batch := range place.batches {
						traces, err := p.Match(ctx, batch, nil)
						if err != nil {
							b.Fatal(err)
						}
						matches += len(traces)
						spans += batch.Rows()
					}
				}
				b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/float64(spans), "ns/span")
				b.ReportMetric(float64(matches), "matches")
			})
		}
	}
}
