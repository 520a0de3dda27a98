package dispatch_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/frontend/dispatch"
	"github.com/clewtrace/clew/internal/cluster/querygrpc"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// searches is a querier that records the shards of searches. takes says how long each lasts.
type searches struct {
	querygrpc.Querier
	rows  int64
	takes func(storage.Shard) time.Duration

	mu     sync.Mutex
	shards []storage.Shard
}

func (s *searches) Rows(context.Context, tenant.ID, storage.TimeRange) (int64, error) {
	return s.rows, nil
}

func (s *searches) SearchTraceQL(ctx context.Context, _ tenant.ID, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	if err := refuseLead(ctx); err != nil {
		return nil, err
	}
	s.mu.Lock()
	s.shards = append(s.shards, r.Shard)
	s.mu.Unlock()
	select {
	case <-time.After(s.takes(r.Shard)):
	case <-ctx.Done():
	}
	return new(traceql.SearchAnswer), ctx.Err()
}

// refuseLead is what a querier does with a large search that does not end soon.
func refuseLead(ctx context.Context) error {
	if task, _ := plan.TaskOf(ctx); task.Large {
		return &plan.TooMuchWorkError{Work: 1}
	}
	return nil
}

// searchOn runs a search on eight queriers, and returns how many shards each got, in ascending order.
func searchOn(t *testing.T, id tenant.ID, query string, rows int64, takes func(storage.Shard) time.Duration) (counts []int) {
	f, queriers := &fleet{}, []*searches{}
	for n := range 8 {
		queriers = append(queriers, &searches{rows: rows, takes: takes})
		f.all = append(f.all, dispatch.Worker{Name: fmt.Sprint("querier-", n), Querier: queriers[n]})
	}
	q, err := traceql.Parse(query)
	if err == nil {
		_, err = dispatcher(dispatch.DefaultConfig(), f).SearchTraceQL(t.Context(), id, &traceql.SearchRequest{Query: q, Limit: 1})
	}
	if err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
	for _, s := range queriers {
		counts = append(counts, len(s.shards))
	}
	slices.Sort(counts)
	return counts
}

func TestQueriersWithDifferentTablesShareNoQuery(t *testing.T) {
	for differ, want := range map[bool]int{false: 4, true: 1} {
		synctest.Test(t, func(t *testing.T) {
			f, querier := &fleet{}, &searches{rows: 1e12, takes: func(storage.Shard) time.Duration { return time.Second }}
			for n := range 4 {
				f.all = append(f.all, dispatch.Worker{Name: fmt.Sprint("querier-", n), Querier: querier})
			}
			d := dispatch.New(dispatch.DefaultConfig(), f.workers, dispatch.Options{Logger: slog.New(slog.DiscardHandler), TablesDiffer: func() bool { return differ }})
			q, err := traceql.Parse(`{ span:outcome = "failed" }`)
			if err == nil {
				_, err = d.SearchTraceQL(t.Context(), "shop", &traceql.SearchRequest{Query: q, Limit: 1})
			}
			if synctest.Wait(); err != nil || len(querier.shards) != want {
				t.Errorf("the tables differ: %t. The search has the shards %v, and the error %v", differ, querier.shards, err)
			}
		})
	}
}

// TestShardsGoToDifferentQueriers also checks that the number of shards follows the work.
func TestShardsGoToDifferentQueriers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for n, c := range []struct {
			query  string
			rows   int64
			shards int
		}{{`{ }`, 8e6, 1}, {`{ }`, 9e6, 2}, {`{ }`, 17e6, 4}, {`{ }`, 33e6, 8}, {`{ }`, 1e12, 8}, {`{ } >> { }`, 1e6, 1}, {`{ } >> { }`, 5e6, 8},
			{`{ span.a =~ "x" }`, 2e6, 1}, {`{ span.a =~ "x" }`, 3e6, 2}, {`{ span.a =~ "x" && event.b = 1 }`, 5e6, 8}, {`{ resource.a = "x" }`, 8e6, 1}} {
			got := searchOn(t, tenant.ID(fmt.Sprint("tenant-", n)), c.query, c.rows, func(storage.Shard) time.Duration { return time.Second })
			if want := append(make([]int, 8-c.shards), slices.Repeat([]int{1}, c.shards)...); !slices.Equal(got, want) {
				t.Errorf("%s over %d spans: the queriers got %v shards, want %v", c.query, c.rows, got, want)
			}
		}
	})
}

// TestOnlyStragglersAreHedged checks that a large query is not hedged because all of its shards take long.
func TestOnlyStragglersAreHedged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for slowest, hedged := range map[time.Duration]int{25 * time.Second: 0, 35 * time.Second: 1} {
			got := searchOn(t, "a", `{ }`, 1e9, func(s storage.Shard) time.Duration {
				if s.N == 3 {
					return slowest
				}
				return 10 * time.Second
			})
			if got[0] != 1 || got[7] != 1+hedged {
				t.Errorf("seven shards take 10 s and one %v: the queriers got %v shards", slowest, got)
			}
		}
	})
}

// leading is a querier that leads lists of services. The lead and each shard take some time.
type leading struct {
	querygrpc.Querier
	lead  time.Duration
	leads *atomic.Int64
}

func (l leading) Services(ctx context.Context, _ tenant.ID) ([]string, storage.Completeness, error) {
	task, report := plan.TaskOf(ctx)
	takes := 10 * time.Second
	if task.Handover == nil {
		l.leads.Add(1)
		task.HandOver(&plan.Handover{Work: 1e12})
		takes = l.lead
	}
	*report = plan.Report{Basis: "version 1", Leads: task.Handover == nil}
	select {
	case <-time.After(takes):
	case <-ctx.Done():
	}
	return nil, storage.Completeness{}, ctx.Err()
}

// TestLeadIsHedgedLikeAShard checks that the live spans of a large query are not fetched again because it takes long.
func TestLeadIsHedgedLikeAShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for takes, want := range map[time.Duration]int64{25 * time.Second: 1, 35 * time.Second: 2} {
			f, leads := &fleet{}, new(atomic.Int64)
			for n := range 8 {
				f.all = append(f.all, dispatch.Worker{Name: fmt.Sprint("querier-", n), Querier: leading{lead: takes, leads: leads}})
			}
			_, _, err := dispatcher(dispatch.DefaultConfig(), f).Services(t.Context(), "a")
			if err != nil || leads.Load() != want {
				t.Errorf("the shards take 10 s and the lead %v: %d leads, want %d; %v", takes, leads.Load(), want, err)
			}
		}
	})
}

// hurried is a querier that leads lists of services. Each shard lacks the first block, and lacks lostAgain more when
// it is asked to leave that out.
type hurried struct {
	querygrpc.Querier
	lostAgain int
}

func (h hurried) Services(ctx context.Context, _ tenant.ID) ([]string, storage.Completeness, error) {
	task, report := plan.TaskOf(ctx)
	*report = plan.Report{Basis: "version 1", Leads: task.Handover == nil, Failed: slices.Clone(task.Without)}
	switch {
	case task.Handover == nil:
		task.HandOver(&plan.Handover{Work: 1e12})
		return nil, storage.Completeness{}, nil
	case len(task.Without) == 0:
		report.Failed = []plan.FailedBlock{{ID: [16]byte{1}}}
		return []string{"first run"}, storage.Completeness{}, nil
	}
	for n := range h.lostAgain {
		report.Failed = append(report.Failed, plan.FailedBlock{ID: [16]byte{2, byte(n)}})
	}
	return []string{"second run"}, storage.Completeness{}, nil
}

// TestSecondRunMustNotLackMore checks that a run without a failed block, which has only half of the time that is left,
// does not replace an answer with more blocks.
func TestSecondRunMustNotLackMore(t *testing.T) {
	for lost, want := range []string{"second run", "first run"} {
		f := &fleet{}
		for n := range 2 {
			f.all = append(f.all, dispatch.Worker{Name: fmt.Sprint("querier-", n), Querier: hurried{lostAgain: lost}})
		}
		got, err := services(t, dispatcher(dispatch.DefaultConfig(), f), "a")
		if err != nil || got != want {
			t.Errorf("the second run lacks %d more blocks: the answer is of the %s, want the %s; %v", lost, got, want, err)
		}
	}
}
