package querier_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

// alone is set when a test runs in its own process. Decoders that other tests left in pools cannot be used
// with simulated time.
const alone = "CLEW_TEST_DISTANCE"

func inSimulatedTime(t *testing.T, test func(*testing.T)) {
	if os.Getenv(alone) != "" {
		testwait.Bubble(t, test)
		return
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v")
	cmd.Env = append(os.Environ(), alone+"=1")
	out, err := cmd.CombinedOutput()
	if t.Logf("%s", out); err != nil {
		t.Fatal(err)
	}
}

// away is the latency of each block read.
const away = 30 * time.Millisecond

// TestRoundTrips counts how often a query waits for object storage. Only reads take simulated time, so the
// count is the query's duration divided by the read latency.
func TestRoundTrips(t *testing.T) {
	inSimulatedTime(t, func(t *testing.T) {
		for _, c := range []struct {
			query        string
			most, shared int // for blocks without and with shared traces; most queries wait less, and a busy machine adds a few waits
		}{
			{`{ resource.service.name = "a" && name = "get" }`, 9, 18},
			{`{ } | rate() by (resource.service.name)`, 7, 20},
			{`{ } | quantile_over_time(duration, .9) by (span.user)`, 7, 20},
			{`{ name = "put" } | compare({ resource.service.name = "a" })`, 12, 24},
			{`{ name = "put" } | compare({ resource.service.name = "a" }) with (exemplars=0)`, 12, 24},
		} {
			for shared, most := range map[bool]int{false: c.most, true: c.shared} {
				waits, again := waitsFor(t, parse(t, c.query), shared)
				t.Logf("%s waits %d times, shared traces: %v", c.query, waits, shared)
				if waits > most || again > 1 {
					t.Errorf("%s waits %d times for the store, and %d times when it is asked again: want %d and 1 at most", c.query, waits, again, most)
				}
			}
		}
	})
}

// waitsFor runs a query on cold blocks and then repeats it.
func waitsFor(t *testing.T, query *traceql.Query, shared bool) (first, again int) {
	const blocks = 12
	cache, err := block.NewCache(64<<20, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer cache.Close()
	store := remoteBlocks(t, cache, blocks, 10, shared)
	q := newQuerier(sets(nil), store)
	var waits [2]int
	for n := range waits {
		began := time.Now()
		askAll(t, q, query, blocks)
		waits[n] = int(time.Since(began) / away)
		cache.Wait()
	}
	return waits[0], waits[1]
}

// remoteBlocks returns blocks with several row groups and a latency for each read. They cover one minute
// each, or overlap and share traces.
func remoteBlocks(t *testing.T, cache *block.Cache, blocks, groups int, shared bool) *memoryBlocks {
	const spansOfBlock = 1200
	rng := rand.New(rand.NewPCG(1, 1))
	store := newMemoryBlocks(cache)
	for n := range blocks {
		spans := make([]*oSpan, spansOfBlock)
		for i := range spans {
			s := &oSpan{trace: [16]byte{0: byte(i / 6), 1: byte(i / 6 >> 8), 15: byte(n + 1)}, id: [8]byte{0: byte(rng.Uint32()), 3: byte(n), 6: byte(i >> 8), 7: byte(i)},
				service: pick(rng, "a", "b"), name: pick(rng, "get", "put", "list"), scope: "lib", start: base + uint64(n)*60e9 + uint64(rng.Int64N(60e9))}
			if shared && i/6%50 == 0 {
				s.trace[15], s.start = 99, s.start+10e9
			}
			s.end = s.start + uint64(rng.IntN(1e9))
			s.attrs = []oAttr{{"user", fmt.Sprint("user ", rng.IntN(20))}}
			spans[i] = s
		}
		o := store.objects(store.writeGroups(t, rng, setOf(t, encode(t, spans)), spansOfBlock/groups, 0).ID)
		o.local, o.cached, o.read = false, nil, func() { time.Sleep(away) }
	}
	return store
}

// askAll queries the time range of some one-minute blocks.
func askAll(t *testing.T, q *querier.Querier, query *traceql.Query, minutes int) {
	t.Helper()
	end := base + uint64(minutes)*60e9
	if query.Metrics == nil {
		got, err := q.SearchTraceQL(t.Context(), tenant.Single, &traceql.SearchRequest{Query: query, Start: base, End: end, Limit: 20, SpansPerSpanset: 3})
		if err != nil || len(got.Traces) != 20 || !got.Complete() {
			t.Fatal(err, got)
		}
		return
	}
	req := &traceql.MetricsRequest{Query: query, Start: base, End: end, Step: 60e9, Exemplars: 100}
	if len(query.Hints) > 0 { // which the frontend reads
		req.Exemplars = 0
	}
	got, err := q.QueryMetrics(t.Context(), tenant.Single, req)
	if err != nil || len(got.Series) == 0 || !got.Complete() {
		t.Fatal(err, got)
	}
}
