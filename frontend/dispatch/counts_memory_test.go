package dispatch_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"testing"

	"github.com/clewtrace/clew/frontend/dispatch"
	"github.com/clewtrace/clew/internal/engine/datum"
	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// manyCounts is a querier that has counted 1,000 series, which take 8 MB.
type manyCounts struct{ large }

func (manyCounts) CountMetrics(_ context.Context, _ tenant.ID, r *traceql.MetricsRequest, _ func(*wire.MetricsCount)) (*wire.MetricsCount, error) {
	steps, err := r.Steps(10_000)
	const series = 1000
	p := wire.CounterPart{Spans: slices.Repeat([]uint64{1}, series*steps.Points)}
	p.Sparse = &wire.SparsePart{Groups: series, Cells: make([]byte, len(p.Spans)), Last: r.Groups.Last}
	for i := range series {
		p.Sparse.Keys = datum.AppendKey(p.Sparse.Keys, &traceql.Value{Type: traceql.String, S: fmt.Sprint(i)})
	}
	return &wire.MetricsCount{Part: wire.MetricsPart{p}}, err
}

// TestCountsOfQueriersAreCharged has a frontend add up what is much more than the answer.
func TestCountsOfQueriersAreCharged(t *testing.T) {
	query, err := traceql.Parse("{ } | rate() by (span.k) | topk(1)")
	if err != nil {
		t.Fatal(err)
	}
	workers := []dispatch.Worker{{Name: "querier", Querier: manyCounts{}}}
	d := dispatch.New(config(), func() []dispatch.Worker { return workers }, dispatch.Options{Logger: slog.New(slog.DiscardHandler)})
	for budget, fits := range map[setting.Bytes]bool{28 << 20: false, 64 << 20: true} { // of which 16 MiB are a share
		ctx, leave := memory.NewForRequests(budget, "some.key", nil, nil).Request(t.Context())
		_, err := d.QueryMetrics(ctx, tenant.Single, &traceql.MetricsRequest{Query: query, Start: 1000e9, End: 2000e9, Step: 1e9})
		if errors.As(err, new(*memory.FullError)) == fits || fits && err != nil || memory.Of(ctx).Held() != 0 {
			t.Errorf("with %s: %v; %d bytes are held afterwards", budget, err, memory.Of(ctx).Held())
		}
		leave()
	}
}

// lackingCounts is manyCounts without one block.
type lackingCounts struct{ manyCounts }

func (q lackingCounts) CountMetrics(ctx context.Context, id tenant.ID, r *traceql.MetricsRequest, _ func(*wire.MetricsCount)) (*wire.MetricsCount, error) {
	count, err := q.manyCounts.CountMetrics(ctx, id, r, nil)
	count.Failed = []storage.FailedSource{storage.Failure("block", errors.New("the bucket does not answer"))}
	return count, err
}

// A query that asks three queriers must fit the smallest budget that suffices with one.
func TestDiscardedCountsAreNotCharged(t *testing.T) {
	query, err := traceql.Parse("{ } | rate() by (span.k) | topk(1)")
	if err != nil {
		t.Fatal(err)
	}
	run := func(budget setting.Bytes, workers ...dispatch.Worker) error {
		cfg := config()
		cfg.MaxShards = 1
		d := dispatch.New(cfg, func() []dispatch.Worker { return workers }, dispatch.Options{Logger: slog.New(slog.DiscardHandler)})
		ctx, leave := memory.NewForRequests(budget, "some.key", nil, nil).Request(t.Context())
		defer leave()
		_, err := d.QueryMetrics(ctx, tenant.Single, &traceql.MetricsRequest{Query: query, Start: 1000e9, End: 2000e9, Step: 1e9})
		return err
	}
	lacking := func(name string) dispatch.Worker { return dispatch.Worker{Name: name, Querier: lackingCounts{}} }
	budget := setting.Bytes(28 << 20)
	for errors.As(run(budget, lacking("a")), new(*memory.FullError)) {
		budget += 4 << 20
	}
	if err := run(budget, lacking("a"), lacking("b"), lacking("c")); err != nil {
		t.Errorf("with %s: %v", budget, err)
	}
}
