package dispatch_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/frontend/dispatch"
	"github.com/clewtrace/clew/internal/cluster/querygrpc"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// lacking is a querier that answers with its name, and lacks some sources.
type lacking struct {
	querygrpc.Querier
	name   string
	failed []storage.FailedSource
	hangs  bool
	asked  *atomic.Int64
}

func (q lacking) Services(ctx context.Context, _ tenant.ID) ([]string, storage.Completeness, error) {
	q.asked.Add(1)
	if q.hangs {
		<-ctx.Done()
		return nil, storage.Completeness{}, ctx.Err()
	}
	return []string{q.name}, storage.Completeness{Failed: q.failed}, nil
}

func TestIncompleteAnswerDoesNotWin(t *testing.T) {
	down, late := storage.Failure("block", errors.New("the bucket does not answer")), storage.Failure("block", storage.ErrNoTime)
	full := storage.FailedSource{Name: "block", Kind: storage.FailureLimit}
	lacks := func(f ...storage.FailedSource) lacking { return lacking{failed: f} }
	const tenants = 30
	for name, tc := range map[string]struct {
		queriers          []lacking
		withdrawn, faulty []string
		winners           []string
		mostRequests      int64 // per query
	}{
		"one is whole":                       {queriers: []lacking{lacks(down), {}, lacks(down)}, winners: []string{"1"}, mostRequests: 3},
		"none is whole":                      {queriers: []lacking{lacks(down, down), lacks(down), lacks(down, down)}, winners: []string{"1"}, mostRequests: 3},
		"the ring knows most faults":         {queriers: []lacking{lacks(down), lacks(down), lacks(down), lacks(down), {}}, faulty: []string{"0", "1", "2", "3"}, winners: []string{"4"}, mostRequests: 2},
		"an outage costs no retries":         {queriers: []lacking{lacks(down), lacks(down)}, faulty: []string{"0", "1"}, winners: []string{"0", "1"}, mostRequests: 1},
		"a limit costs no retries":           {queriers: []lacking{lacks(late), {}}, winners: []string{"0", "1"}, mostRequests: 1},
		"a retry is cut short":               {queriers: []lacking{lacks(full, full), lacks(down)}, withdrawn: []string{"0"}, winners: []string{"1"}, mostRequests: 2},
		"a retry is cut short, but has more": {queriers: []lacking{lacks(full), lacks(down, down)}, withdrawn: []string{"0"}, winners: []string{"0"}, mostRequests: 2},
		"one has withdrawn":                  {queriers: []lacking{{}, {}}, withdrawn: []string{"0"}, winners: []string{"1"}, mostRequests: 1},
		"only a withdrawn one is whole":      {queriers: []lacking{{}, lacks(down)}, withdrawn: []string{"0"}, winners: []string{"0"}, mostRequests: 2},
		"the other one hangs":                {queriers: []lacking{{hangs: true}, lacks(down)}, withdrawn: []string{"0"}, winners: []string{"1"}, mostRequests: 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var asked atomic.Int64
				var workers []dispatch.Worker
				for n, q := range tc.queriers {
					q.name, q.asked = fmt.Sprint(n), &asked
					workers = append(workers, dispatch.Worker{Name: q.name, Querier: q})
				}
				d := dispatch.New(config(), func() []dispatch.Worker { return workers },
					dispatch.Options{Logger: slog.New(slog.DiscardHandler), Unfit: func() (_, _ []string) { return tc.withdrawn, tc.faulty }})
				var winners []string
				for n := range tenants {
					ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
					got, _, err := d.Services(ctx, tenant.ID(fmt.Sprint("t", n)))
					if err != nil || ctx.Err() != nil {
						t.Fatal(err, ctx.Err())
					}
					cancel()
					if requests := asked.Swap(0); requests > tc.mostRequests {
						t.Errorf("a query takes %d requests", requests)
					}
					winners = append(winners, got...)
				}
				slices.Sort(winners)
				if winners = slices.Compact(winners); !slices.Equal(winners, tc.winners) {
					t.Errorf("the answers are those of %v, want %v", winners, tc.winners)
				}
			})
		})
	}
}

func TestLackOfAllQueriersIsSeldomRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked atomic.Int64
		damaged := []storage.FailedSource{storage.Failure("block", errors.New("checksum mismatch"))}
		var workers []dispatch.Worker
		for _, name := range []string{"a", "b", "c"} {
			workers = append(workers, dispatch.Worker{Name: name, Querier: lacking{name: name, failed: damaged, asked: &asked}})
		}
		d := dispatch.New(config(), func() []dispatch.Worker { return workers }, dispatch.Options{Logger: slog.New(slog.DiscardHandler)})
		for n, step := range []struct {
			after    time.Duration
			tenant   tenant.ID
			requests int64
		}{{0, "shop", 3}, {time.Second, "shop", 1}, {0, "bank", 3}, {20 * time.Second, "shop", 1}, {20 * time.Second, "shop", 3}} {
			time.Sleep(step.after)
			_, c, err := d.Services(t.Context(), step.tenant)
			if requests := asked.Swap(0); err != nil || len(c.Failed) != 1 || requests != step.requests {
				t.Errorf("query %d takes %d requests, want %d; it lacks %v, and its error is %v", n, requests, step.requests, c.Failed, err)
			}
		}
	})
}
