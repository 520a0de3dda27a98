//go:build unix

package metrics

import (
	"syscall"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/engine/enginetest"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
)

// BenchmarkMetrics counts a million spans over an hour, live and in a block, both in
// memory. It reports CPU, so that it can be read on a busy machine.
func BenchmarkMetrics(b *testing.B) {
	set := traceqltest.ManySpans(b, 1_000_000, enginetest.Epoch)
	for _, place := range []struct {
		name    string
		batches []storage.Batch
	}{{"live", enginetest.BatchesOf(b, set.Parts()[0])}, {"block", enginetest.BatchesOf(b, enginetest.BlockOf(b, set))}} {
		for _, c := range []struct {
			name, query string
			exemplars   int
		}{
			{"rate", `{ } | rate()`, 0},
			{"rate by service", `{ } | rate() by (resource.service.name)`, 0},
			{"rate by service with exemplars", `{ } | rate() by (resource.service.name)`, 100},
			{"rate by three", `{ } | rate() by (resource.service.name, name, status)`, 0},
			{"rate by unscoped", `{ } | rate() by (.http.status_code)`, 0},
			{"rate by root", `{ } | rate() by (rootName)`, 0},
			{"errors", `{ status = error } | rate() by (resource.service.name)`, 0},
			{"quantile", `{ } | quantile_over_time(duration, .99)`, 0},
			{"quantile with exemplars", `{ } | quantile_over_time(duration, .99)`, 100},
			{"histogram", `{ } | histogram_over_time(duration)`, 0},
			{"average", `{ } | avg_over_time(duration) by (name)`, 0},
			{"maximum of an attribute", `{ } | max_over_time(span.http.size)`, 0},
			{"ratio", `({ status = error } | rate()) / ({ } | rate())`, 0},
			{"compare", `{ } | compare({ status = error })`, 0},
		} {
			b.Run(place.name+"/"+c.name, func(b *testing.B) {
				ctx := derivedtest.Context(b)
				q, err := traceql.Parse(c.query)
				if err != nil {
					b.Fatal(err)
				}
				req := &traceql.MetricsRequest{Query: q, Start: enginetest.Epoch, End: enginetest.Epoch + uint64(time.Minute), Step: uint64(time.Minute) / 240, Exemplars: c.exemplars}
				spans, from := 0, cpuSeconds(b)
				b.ReportAllocs()
				for b.Loop() {
					m, err := New(req, Options{})
					if err != nil {
						b.Fatal(err)
					}
					spans = 0
					for _, batch := range place.batches {
						if err := m.Observe(ctx, batch, nil); err != nil {
							b.Fatal(err)
						}
						spans += batch.Rows()
					}
					if _, err := m.Answer(ctx); err != nil {
						b.Fatal(err)
					}
				}
				b.ReportMetric(1e9*(cpuSeconds(b)-from)/float64(b.N)/float64(spans), "cpu-ns/span")
			})
		}
	}
}

// cpuSeconds is the CPU time of the process.
func cpuSeconds(b *testing.B) float64 {
	b.Helper()
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return float64(u.Utime.Nano()+u.Stime.Nano()) / 1e9
}
