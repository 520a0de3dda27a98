package querier_test

import (
	"testing"

	"golang.org/x/sys/unix"

	"github.com/clewtrace/clew/internal/engine/pushdown"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// cpu returns the CPU time of this process in nanoseconds.
func cpu(b testing.TB) float64 {
	var u unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return float64(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkRemote queries a million live spans, in process and over gRPC. It counts the time of both
// sides.
func BenchmarkRemote(b *testing.B) {
	live := sets{traceqltest.ManySpans(b, 1_000_000, base)}
	columns, evaluated := overGRPC(b, live, nil).(remoteRecent), overGRPC(b, live, pushdown.Evaluate).(remoteRecent)
	for _, place := range []struct {
		name  string
		live  querier.Recent
		bytes func() int64
	}{{"local", live, func() int64 { return 0 }}, {"columns", columns, columns.Bytes}, {"evaluated", evaluated, evaluated.Bytes}} {
		q := newQuerier(place.live, newMemoryBlocks(nil))
		run := func(name string, ask func() error) {
			b.Run(place.name+"/"+name, func(b *testing.B) {
				began, bytes := cpu(b), place.bytes()
				for b.Loop() {
					if err := ask(); err != nil {
						b.Fatal(err)
					}
				}
				b.ReportMetric((cpu(b)-began)/float64(b.N)/1e6, "cpu-ms/op")
				b.ReportMetric(float64(place.bytes()-bytes)/float64(b.N)/1e6, "MB/op")
			})
		}
		for _, s := range []struct{ name, query string }{
			{"newest", `{ }`},
			{"service and error", `{ resource.service.name = "service-3" && status = error }`},
			{"rare", `{ span.user.id = "u77" }`},
			{"descendants", `{ resource.service.name = "service-3" } >> { status = error }`},
		} {
			query, err := traceql.Parse(s.query)
			if err != nil {
				b.Fatal(err)
			}
			run("search "+s.name, func() error {
				_, err := q.SearchTraceQL(b.Context(), tenant.Single, &traceql.SearchRequest{Query: query, Limit: 20, SpansPerSpanset: 3})
				return err
			})
		}
		run("jaeger search", func() error {
			_, _, err := q.Search(b.Context(), tenant.Single, &storage.Query{Service: "service-3"}, 20)
			return err
		})
		for _, text := range []string{`{ } | rate() by(resource.service.name)`, `{ status = error } | quantile_over_time(duration, .9)`, `{ } | compare({ status = error })`} {
			query, err := traceql.Parse(text)
			if err != nil {
				b.Fatal(err)
			}
			run("metrics "+text, func() error {
				_, err := q.QueryMetrics(b.Context(), tenant.Single, &traceql.MetricsRequest{Query: query, Start: base, End: base + 60e9, Step: 1e9})
				return err
			})
		}
		run("values", func() error {
			_, err := q.TagValues(b.Context(), tenant.Single, &traceql.TagValuesRequest{Field: &traceql.Field{Scope: traceql.ScopeResource, Name: "service.name"}})
			return err
		})
	}
}
