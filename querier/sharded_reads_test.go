package querier_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/frontend/dispatch"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestShardedSearchOracle is TestOracle for Jaeger's and Zipkin's searches on several queriers.
func TestShardedSearchOracle(t *testing.T) {
	seed := testseed.New(t)
	for round := range effort.Size(t, 2, 8) {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		spans := randomSpans(rng)
		live, blocks := mix(t, rng, pushesOf(t, rng, spans), nil)
		var workers []dispatch.Worker
		for n := range 2 + rng.IntN(3) {
			workers = append(workers, workerOf(t, n, querier.New(shardedConfig(), live, blocks, querier.Options{}), nil))
		}
		s := bothOver(workers...)[round%2]
		check(t, rng, fmt.Sprint("round ", round), s, spans)
		blocks.merge(t, rng)
		blocks.buildTraceTable(t)
		check(t, rng, fmt.Sprint("round ", round, ", merged"), s, spans)
	}
}

// scanOn runs a metrics query on some cold queriers. It returns the answer, and the bytes that they have read.
func (l *largeTenant) scanOn(queriers int, text string) (*traceql.MetricsAnswer, float64) {
	list, workers := l.queriers(queriers)
	s := shardedOver(1, workers...)
	if l.led {
		s = ledOver(workers...)
	}
	a, err := s.QueryMetrics(l.t.Context(), tenant.Single, &traceql.MetricsRequest{Query: parse(l.t, text),
		Start: uint64(minutesBegin.UnixNano()), End: uint64(minutesBegin.Add(time.Hour).UnixNano()), Step: uint64(time.Minute), Explain: true})
	if err != nil || !a.Complete() {
		l.t.Fatalf("%s: %v, %+v", text, err, a)
	}
	_, bytes := workOf(l.t, list)
	return a, totalOf(bytes)
}

// mergeAll replaces all blocks with ones that divide the traces by ID.
func (l *largeTenant) mergeAll(maxRows uint64) {
	list, rng := slices.Clone(l.blocks.list()), rand.New(rand.NewPCG(2, 2))
	inputs := make([]*block.Block, len(list))
	for n, e := range list {
		var err error
		if inputs[n], err = l.blocks.Open(tenant.Single, e); err != nil {
			l.t.Fatal(err)
		}
	}
	m, err := block.Merge(l.t.Context(), inputs, func() (ulid.ULID, block.Output, error) {
		id, o := l.blocks.create(rng)
		return id, o, nil
	}, block.MergeOptions{Tenant: tenant.Single, ClusterID: "c", Level: 1, MaxRows: maxRows})
	if err != nil {
		l.t.Fatal(err)
	}
	l.blocks.replace(list, m.Blocks...)
}

// TestShardsSkipBlocksOfOtherTraces checks that a shard does not open the outputs of a merge that have only the
// traces of other shards.
func TestShardsSkipBlocksOfOtherTraces(t *testing.T) {
	l := newLargeTenant(t)
	l.mergeAll(1000)
	l.blocks.buildTraceTable(t)
	for _, text := range []string{`{ kind = server } >> { status = error } | rate()`, `{ span.none = nil } | rate() by (name)`} {
		want, _ := l.scanOn(1, text)
		got, _ := l.scanOn(8, text)
		opened := 0
		for _, step := range got.Plan {
			if step.Step == "read index" && strings.HasPrefix(step.On, "block") {
				opened++
			}
		}
		// Two shards share the block at each of the seven boundaries.
		if blocks := len(l.blocks.list()); opened < blocks || opened > blocks+7 {
			t.Errorf("%s: the shards opened %d blocks of %d", text, opened, blocks)
		}
		if diff := traceqltest.DiffMetrics(got, want); diff != "" {
			t.Errorf("%s: %s", text, diff)
		}
	}
}

// TestShardsCompareOwnDuplicates stores a block twice, as after a takeover, without a duplicate index. Each shard
// must compare only its own traces, so that only the trace IDs are read eight times.
func TestShardsCompareOwnDuplicates(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	var spans []*oSpan
	for range 4000 {
		s := &oSpan{id: [8]byte{7: 1}, service: "a", name: "get", start: uint64(minutesBegin.UnixNano()) + rng.Uint64N(50e9)}
		for i := range s.trace {
			s.trace[i] = byte(rng.Uint32())
		}
		s.end, s.name = s.start+rng.Uint64N(1e9), "get"
		s.attrs = []oAttr{{key: "payload", value: fmt.Sprint(rng.Perm(200))}}
		spans = append(spans, s)
	}
	l := &largeTenant{t: t, blocks: newMemoryBlocks(nil)}
	for range 2 {
		l.blocks.writeGroups(t, rng, setOf(t, encode(t, spans)), 125, 0)
	}
	read := func(queriers int) float64 {
		a, bytes := l.scanOn(queriers, `{ span.none = nil } | count_over_time()`)
		if len(a.Series) != 1 || !slices.ContainsFunc(a.Series[0].Points, func(p traceql.Point) bool { return p.Value == 4000 }) {
			t.Errorf("%d queriers count %+v", queriers, a.Series)
		}
		return bytes
	}
	for _, l.led = range []bool{false, true} {
		if one, eight := read(1), read(8); eight > 4*one {
			t.Errorf("with a lead %t: eight queriers read %.0f bytes, and one alone %.0f", l.led, eight, one)
		}
	}
}

// TestWholeRollupsArePacked checks that an unsharded answer is as compact as that of a shard. Otherwise the
// tenant's own querier sends most of the bytes of a page.
func TestWholeRollupsArePacked(t *testing.T) {
	l := newLargeTenant(t)
	q := querier.New(shardedConfig(), l.live, l.blocks, querier.Options{})
	size := func(ctx context.Context) int {
		a, err := q.Rollups(ctx, tenant.Single, allMinutes(rollups.Operations))
		if err != nil {
			t.Fatal(err)
		}
		b, err := wire.Encoding.Marshal(a)
		if err != nil {
			t.Fatal(err)
		}
		return len(b)
	}
	ctx, _ := plan.WithTask(t.Context(), plan.Task{Totals: true})
	if packed, series := size(ctx), size(t.Context()); 3*packed > series {
		t.Errorf("the packed answer has %d bytes, and its series %d", packed, series)
	}
}
