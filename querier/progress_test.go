package querier_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestProgress reads blocks from a slow disk that serves one read at a time. Meanwhile the client must be
// told how many blocks were read and which traces were found, even if they are fewer than the limit.
func TestProgress(t *testing.T) {
	rng, blocks := rand.New(rand.NewPCG(1, 2)), newMemoryBlocks(nil)
	readTime := time.Duration(0)
	var disk chan struct{}
	blocks.read = func() {
		if readTime > 0 {
			disk <- struct{}{}
			time.Sleep(readTime)
			<-disk
		}
	}
	const traces = 16
	for n := range traces { // one in each block, hours apart
		start := base + uint64(n)*2*3600e9
		blocks.write(t, rng, setOf(t, encode(t, []*oSpan{{trace: [16]byte{15: byte(n + 1)}, id: [8]byte{7: 1}, name: "get", start: start, end: start + 1e6}})))
	}
	cfg := querier.DefaultConfig()
	cfg.MaxMetricsRange = 1000 * time.Hour
	q := querier.New(cfg, sets{}, blocks, querier.Options{})
	search := &traceql.SearchRequest{Query: parse(t, `{ name = "get" }`), Limit: 1000}
	metrics := &traceql.MetricsRequest{Query: parse(t, `{ name = "get" } | count_over_time() by (name)`), Start: base - 1e9, End: base + 100*3600e9, Step: 3600e9}

	if _, err := q.SearchTraceQL(t.Context(), tenant.Single, search); err != nil { // creates shared state outside the synctest bubbles below
		t.Fatal(err)
	}

	var told []time.Time
	read, found := 0, 0
	note := func(c *traceql.Completeness, n int) {
		if c.SourcesRead < read || c.SourcesRead > c.SourcesPlanned || c.SourcesPlanned != traces || n < found {
			t.Errorf("%d of %d sources read, %d found; before it were %d and %d", c.SourcesRead, c.SourcesPlanned, n, read, found)
		}
		now := time.Now()
		if len(told) > 0 && now.Sub(told[len(told)-1]) < 500*time.Millisecond {
			t.Errorf("told %v after the last time", now.Sub(told[len(told)-1]))
		}
		told, read, found = append(told, now), c.SourcesRead, n
	}
	slowly := func(ask func(*testing.T)) {
		testwait.Bubble(t, func(t *testing.T) { // time passes only while all reads wait for it
			told, read, found = nil, 0, 0
			disk, readTime = make(chan struct{}, 1), 200*time.Millisecond
			ask(t)
			readTime = 0
		})
	}

	search.Progress = func(a *traceql.SearchAnswer) { note(&a.Completeness, len(a.Traces)) }
	slowly(func(t *testing.T) {
		got, err := q.SearchTraceQL(t.Context(), tenant.Single, search)
		if err != nil || len(got.Traces) != traces || len(told) < 2 || found == 0 {
			t.Errorf("%v, %d traces; told %d times, of %d in the end", err, len(got.Traces), len(told), found)
		}
	})

	finished := 0.0 // spans in points that are final
	metrics.Progress = func(a *traceql.MetricsAnswer) {
		note(&a.Completeness, len(a.Series))
		for _, s := range a.Series {
			finished = 0
			for _, p := range s.Points {
				finished += p.Value
			}
		}
	}
	slowly(func(t *testing.T) {
		if _, err := q.QueryMetrics(t.Context(), tenant.Single, metrics); err != nil || len(told) < 2 || finished < traces/2 || finished > traces {
			t.Errorf("%v; told %d times, at last of %v spans", err, len(told), finished)
		}
	})
}
