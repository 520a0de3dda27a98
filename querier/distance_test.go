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
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/testwait"
)

// alone is set in the process of its own that a test runs in: decoders that other tests have left
// cannot be used where time is simulated.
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

// away is how long each read of a block takes.
const away = 30 * time.Millisecond

// TestDistance counts how often a query waits for a far store. Nothing else takes time here, so that
// it is the time of the answer divided by that of a read.
func TestDistance(t *testing.T) {
	inSimulatedTime(t, func(t *testing.T) {
		for _, c := range []struct {
			query        string
			most, shared int // where blocks have nothing in common, and where each shares traces with others. Most queries wait less; a busy machine adds a few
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

// waitsFor asks a query of blocks that were never read, and again.
func waitsFor(t *testing.T, query *traceql.Query, shared bool) (first, again int) {
	const blocks = 12
	cache, err := block.NewCache(64<<20, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer cache.Close()
	store := farBlocks(t, cache, blocks, shared)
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

// farBlocks are blocks of a minute each, or of a little more and with traces in common, with several row groups, of which each read takes its time.
func farBlocks(t *testing.T, cache *block.Cache, blocks int, shared bool) *memoryBlocks {
	const spansOfBlock, groups = 1200, 10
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

// askAll asks for the time of some blocks, of a minute each.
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
