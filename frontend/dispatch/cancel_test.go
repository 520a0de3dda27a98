package dispatch_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/dispatch"
	"github.com/clewtrace/clew/internal/cluster/querygrpc"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// endless is a querier whose searches end with their context.
type endless struct {
	querygrpc.Querier
	began, ended *sync.WaitGroup
}

func (endless) Rows(context.Context, tenant.ID, storage.TimeRange) (int64, error) {
	return 1 << 40, nil
}

func (e endless) SearchTraceQL(ctx context.Context, _ tenant.ID, _ *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	if err := refuseLead(ctx); err != nil {
		return nil, err
	}
	e.began.Done()
	<-ctx.Done()
	e.ended.Done()
	return nil, ctx.Err()
}

// TestCanceledEverywhere ends a query in the frontend's list: all queriers stop that work
// on it, in other processes as far as they can tell.
func TestCanceledEverywhere(t *testing.T) {
	const queriers = 3
	var began, ended sync.WaitGroup
	began.Add(queriers)
	ended.Add(queriers)
	var workers []dispatch.Worker
	for i := range queriers {
		workers = append(workers, serve(t, fmt.Sprint("querier-", i), endless{began: &began, ended: &ended}))
	}
	cfg := config()
	cfg.HedgeAfter = 0
	d := dispatch.New(cfg, func() []dispatch.Worker { return workers }, dispatch.Options{Logger: slog.New(slog.DiscardHandler)})
	query, err := traceql.Parse(`{ }`)
	if err != nil {
		t.Fatal(err)
	}
	queries := frontend.NewQueries(nil)
	go func() {
		began.Wait()
		for _, q := range queries.List() {
			queries.Cancel(q.ID)
		}
	}()
	code, msg := frontend.New(frontend.DefaultConfig(), frontend.Options{Queries: queries}).Call(t.Context(), "test", "search", frontend.Caller{}, "q={}", func(ctx context.Context) error {
		_, err := d.SearchTraceQL(ctx, tenant.Single, &traceql.SearchRequest{Query: query, Limit: 20})
		return err
	})
	if code != 503 || !strings.Contains(msg, "canceled by an operator") {
		t.Errorf("%d %s", code, msg)
	}
	ended.Wait()
}
