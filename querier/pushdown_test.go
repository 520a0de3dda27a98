package querier_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/clewtrace/clew/internal/cluster/remote/remotetest"
	"github.com/clewtrace/clew/internal/engine/pushdown"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// TestPushdown pushes a query down to an ingester that has more batches than one request covers. Each
// batch has duplicates of a block's spans, and traces whose root is in a block. The answers must equal
// those of a single process, and no columns may be sent.
func TestPushdown(t *testing.T) {
	const batches, traces = 34, 420
	var live, stored [][]byte
	for minute := range batches {
		live = append(live, callsOfMinute(t, minute, traces, false), callsOfMinute(t, minute, 2, true))
		stored = append(stored, callsOfMinute(t, minute, 4, true), callsOfMinute(t, minute, 1, false))
	}
	rng, blocks, here := rand.New(rand.NewPCG(1, 1)), newMemoryBlocks(nil), sets{setOf(t, slices.Concat(live...))}
	blocks.create(rng) // the first ID is zero, which no real one is
	blocks.writeGroups(t, rng, setOf(t, slices.Concat(stored...)), 0, 0)
	metrics := func(query string, exemplars int) func(context.Context, *querier.Querier) any {
		return func(ctx context.Context, q *querier.Querier) any {
			got, err := q.QueryMetrics(ctx, tenant.Single, &traceql.MetricsRequest{Query: parse(t, query), Start: base - 60e9, End: base + 3600e9, Step: 1800e9, Exemplars: exemplars})
			if err != nil || !got.Complete() || len(got.Series) == 0 {
				t.Fatal(query, err, got)
			}
			return fmt.Sprint(got.Series)
		}
	}
	graph := func(ctx context.Context, q *querier.Querier) any {
		got, err := q.Rollups(ctx, tenant.Single, allMinutes(rollups.Edges))
		if err != nil || !got.Completeness.Complete() || len(got.Series) == 0 {
			t.Fatal(err, got)
		}
		return got.Series
	}
	for name, ask := range map[string]func(context.Context, *querier.Querier) any{
		"compare":          metrics(`{ } | compare({ kind = client })`, 0),
		"quantiles":        metrics(`{ } | quantile_over_time(duration, .9) by (span.peer.service)`, 10),
		"weighted compare": metrics(`{ } | compare({ kind = client })`+extrapolate, 0),
		"weighted average": metrics(`{ } | avg_over_time(duration) by (span.peer.service)`+extrapolate, 10),
		"graph":            graph,
	} {
		for _, ctx := range []context.Context{t.Context(), redact.NewContext(t.Context(), redact.Parse("other"))} {
			far := overGRPC(t, here, pushdown.Evaluate).(remoteRecent)
			if got, want := ask(ctx, newQuerier(far, blocks)), ask(ctx, newQuerier(here, blocks)); !reflect.DeepEqual(got, want) {
				t.Errorf("%s for %v:\n%.2000v\nwant\n%.2000v", name, redact.FromContext(ctx), got, want)
			}
			// Starts alone take 8 bytes.
			if sent, spans := far.Bytes(), int64(batches*traces*40); sent > 4*spans {
				t.Errorf("%s for %v: %d bytes were sent for %d spans", name, redact.FromContext(ctx), sent, spans)
			}
		}
	}
}

// TestPushdownInLittleMemory gives the ingester too little memory for the query. The querier must fall
// back to reading its columns.
func TestPushdownInLittleMemory(t *testing.T) {
	const traces = 100
	here, none := sets{setOf(t, callsOfMinute(t, 0, traces, false))}, newMemoryBlocks(nil)
	req := &traceql.MetricsRequest{Query: parse(t, `{ } | count_over_time() by (span.peer.service)`), Start: base - 60e9, End: base + 60e9, Instant: true}
	want, err := newQuerier(here, none).QueryMetrics(t.Context(), tenant.Single, req)
	if err != nil || len(want.Series) == 0 {
		t.Fatal(err, want)
	}
	for bytes, byColumn := range map[setting.Bytes]bool{2: true, 64 << 20: false} {
		far := remoteRecent{here, remotetest.NewWithin(t, pushdown.Evaluate, memory.New(bytes, "key", nil, nil))}
		got, err := newQuerier(far, none).QueryMetrics(t.Context(), tenant.Single, req)
		if err != nil || !got.Complete() || !reflect.DeepEqual(got.Series, want.Series) {
			t.Errorf("in %v: %v, %v, want %v", bytes, got, err, want)
		}
		if sent := far.Bytes(); sent > 8*40*traces != byColumn {
			t.Errorf("in %v: %d bytes were sent", bytes, sent)
		}
	}
}
