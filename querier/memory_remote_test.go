package querier_test

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/clewtrace/clew/internal/engine/pushdown"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestRemoteSpansInLittleMemory gives an ingester more live spans than fit in the querier's memory. Each
// batch has some traces that continue in a block. The answers must be complete, and the join must load
// only the rows of those traces.
func TestRemoteSpansInLittleMemory(t *testing.T) {
	const batches, traces, split = 12, 420, 10
	var live, late [][]byte
	for minute := range batches {
		live, late = append(live, callsOfMinute(t, minute, traces, false)), append(late, callsOfMinute(t, minute, split, true))
	}
	blocks, here := newMemoryBlocks(nil), sets{setOf(t, slices.Concat(live...))}
	blocks.writeGroups(t, rand.New(rand.NewPCG(1, 1)), setOf(t, slices.Concat(late...)), 0, 0)
	far := overGRPC(t, here, pushdown.Evaluate).(remoteRecent)
	near := newQuerier(here, blocks)
	small := querier.New(querier.DefaultConfig(), far, blocks, querier.Options{Memory: memory.New(6<<20, "key", nil, nil)})

	graph := func(q *querier.Querier) []rollups.Series {
		got, err := q.Rollups(t.Context(), tenant.Single, allMinutes(rollups.Edges))
		if err != nil || !got.Completeness.Complete() {
			t.Fatal(err, got)
		}
		return got.Series
	}
	if got, want := graph(small), graph(near); len(want) == 0 || !reflect.DeepEqual(got, want) {
		t.Errorf("the service graph has\n%v\nwant\n%v", got, want)
	}

	count := func(q *querier.Querier) float64 {
		got, err := q.QueryMetrics(t.Context(), tenant.Single, &traceql.MetricsRequest{
			Query: parse(t, `{ kind = client } >> { span.peer.service = "bank3" } | count_over_time()`), Start: base - 60e9, End: base + 3600e9, Instant: true})
		if err != nil || !got.Complete() {
			t.Fatal(err, got)
		}
		return got.Series[0].Points[0].Value
	}
	before := far.Bytes()
	if got, want := count(small), count(near); got != want {
		t.Errorf("%v descendants, want %v", got, want)
	}
	if sent, spans := far.Bytes()-before, int64(batches*traces*40); sent > 4*spans {
		t.Errorf("%d bytes were sent to join a fortieth of %d spans", sent, spans)
	}
}
