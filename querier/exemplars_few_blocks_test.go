package querier_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// TestExemplarsFromFewBlocks has 48 hourly blocks in a bucket. The exemplars come from few of them, are spread over the
// range, and exist for a service that only one block has, whichever that is.
func TestExemplarsFromFewBlocks(t *testing.T) {
	const hours = 48
	rng, l := rand.New(rand.NewPCG(testseed.New(t), 0)), lab.InBucket(t)
	start := time.Now().Truncate(time.Hour).Add(-(hours + 2) * time.Hour)
	rare := map[int]string{20: "first", 21: "second", 22: "third"} // no window has two of these searched
	sent := map[trace.ID]spans.Span{}
	for hour := range hours {
		for n := range 30 {
			s := spans.Span{Trace: spans.TraceID(rng.Uint64()), ID: spans.ID(1 + rng.Uint64N(1<<40)), Service: "usual", Name: "get",
				Start: start.Add(time.Duration(hour)*time.Hour + time.Duration(1+rng.Int64N(3599e9))), Duration: time.Millisecond}
			if n == 0 && rare[hour] != "" {
				s.Service = rare[hour]
			}
			sent[trace.ID(s.Trace)] = s
			l.Next.Add(s)
		}
		l.AddBlock(tenant.Single, 10)
	}
	for _, query := range []string{`{ } | rate() by (resource.service.name)`, `{ } | quantile_over_time(duration, .5) by (resource.service.name)`} {
		for from := range 12 { // later queries find blocks in the cache, with and without exemplars
			first := start.Add(time.Duration(from) * time.Hour)
			got, err := l.Querier.QueryMetrics(t.Context(), tenant.Single, &traceql.MetricsRequest{Query: parse(t, query),
				Start: uint64(first.Add(5 * time.Minute).UnixNano()), End: uint64(first.Add(24 * time.Hour).UnixNano()), Step: 300e9, Exemplars: 100})
			if err != nil || !got.Complete() || len(got.Series) != 1+len(rare) {
				t.Fatalf("%s: %v, %+v", query, err, got)
			}
			blocks, quarters := map[time.Duration]bool{}, map[time.Duration]bool{}
			for _, series := range got.Series {
				service := series.Labels[0].Value.S
				if len(series.Exemplars) == 0 {
					t.Errorf("%s from hour %d: %s has no exemplar", query, from, service)
				}
				for _, e := range series.Exemplars {
					s := sent[e.Trace]
					if s.Service != service || trace.SpanID(s.ID) != e.Span || s.Start.UnixMilli() != e.Time {
						t.Errorf("%s: %s has the exemplar %+v, which was sent as %+v", query, service, e, s)
					}
					blocks[s.Start.Sub(first)/time.Hour], quarters[s.Start.Sub(first)/(6*time.Hour)] = true, true
				}
			}
			if len(blocks) > hours/4 || len(quarters) != 4 {
				t.Errorf("%s from hour %d: the exemplars are in %d blocks, and in %d quarters of the range", query, from, len(blocks), len(quarters))
			}
		}
	}
}
