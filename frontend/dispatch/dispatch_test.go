package dispatch_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/frontend/dispatch"
	"github.com/clewtrace/clew/internal/cluster/querygrpc"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// names is a querier that answers with its own name, as it is told to.
type names struct {
	querygrpc.Querier
	name  string
	asked *atomic.Int64
	do    func(ctx context.Context) error
}

func (n names) Services(ctx context.Context, _ tenant.ID) ([]string, storage.Completeness, error) {
	n.asked.Add(1)
	if n.do != nil {
		if err := n.do(ctx); err != nil {
			return nil, storage.Completeness{}, err
		}
	}
	return []string{n.name}, storage.Completeness{}, nil
}

// fleet is queriers whose behaviour can be changed.
type fleet struct {
	mu  sync.Mutex
	all []dispatch.Worker
}

func (f *fleet) workers() []dispatch.Worker {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.all
}

func newFleet(n int, do func(i int) func(context.Context) error) (*fleet, []*atomic.Int64) {
	f, asked := &fleet{}, make([]*atomic.Int64, n)
	for i := range n {
		asked[i] = new(atomic.Int64)
		name := fmt.Sprint("querier-", i)
		f.all = append(f.all, dispatch.Worker{Name: name, Querier: names{name: name, asked: asked[i], do: do(i)}})
	}
	return f, asked
}

func fine(int) func(context.Context) error { return nil }

func dispatcher(cfg dispatch.Config, f *fleet) *dispatch.Dispatcher {
	return dispatch.New(cfg, f.workers, dispatch.Options{Logger: slog.New(slog.DiscardHandler), Registerer: prometheus.NewRegistry()})
}

func services(t *testing.T, d *dispatch.Dispatcher, id tenant.ID) (string, error) {
	t.Helper()
	list, _, err := d.Services(t.Context(), id)
	if err != nil {
		return "", err
	}
	return list[0], nil
}

// TestAffinity sends the queries of a tenant to the same querier, those of all tenants to
// all queriers, and moves few of them when one is gone.
func TestAffinity(t *testing.T) {
	f, asked := newFleet(8, fine)
	d := dispatcher(config(), f)
	first := map[tenant.ID]string{}
	for range 3 {
		for i := range 400 {
			id := tenant.ID(fmt.Sprint("tenant-", i))
			got, err := services(t, d, id)
			if err != nil {
				t.Fatal(err)
			}
			if was := first[id]; was != "" && was != got {
				t.Fatalf("%s: first %s, then %s", id, was, got)
			}
			first[id] = got
		}
	}
	for i, n := range asked {
		if n.Load() < 3*400/8/2 {
			t.Errorf("querier %d has answered %d of %d queries", i, n.Load(), 3*400)
		}
	}
	gone := f.all[3].Name
	f.all = append(f.all[:3:3], f.all[4:]...)
	for id, was := range first {
		if got, err := services(t, d, id); err != nil || got != was && was != gone {
			t.Errorf("%s: %s, then %s, though only %s is gone: %v", id, was, got, gone, err)
		}
	}
}

// TestBusy has a tenant's queries answered by others when its querier has enough to do.
func TestBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, asked := newFleet(4, func(int) func(context.Context) error {
			return func(context.Context) error { time.Sleep(time.Second); return nil }
		})
		cfg := config()
		cfg.HedgeAfter = 0
		d := dispatcher(cfg, f)
		var wg sync.WaitGroup
		for range 40 {
			wg.Go(func() {
				if _, err := services(t, d, "a"); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		for i, n := range asked {
			if n.Load() < 1 || n.Load() > 14 { // a quarter above the average
				t.Errorf("querier %d has answered %d of 40 queries that came at once", i, n.Load())
			}
		}
	})
}

// TestUnavailable asks another querier where one gives no answer, and only then.
func TestUnavailable(t *testing.T) {
	gone := func(context.Context) error {
		return &querygrpc.Unavailable{Querier: "x", Err: errors.New("connection refused")}
	}
	f, asked := newFleet(4, func(i int) func(context.Context) error {
		if i < 2 {
			return gone
		}
		return nil
	})
	d := dispatcher(config(), f)
	for i := range 50 {
		if got, err := services(t, d, tenant.ID(fmt.Sprint("t", i))); err != nil || got != "querier-2" && got != "querier-3" {
			t.Fatalf("%s, %v", got, err)
		}
	}
	if asked[0].Load() == 0 {
		t.Error("the first one was never asked")
	}

	f, _ = newFleet(4, func(int) func(context.Context) error { return gone })
	_, err := services(t, dispatcher(config(), f), "a")
	var status interface{ HTTPStatus() int }
	if !errors.As(err, &status) || status.HTTPStatus() != 503 || !strings.Contains(err.Error(), "refused") {
		t.Errorf("nobody answers: %v", err)
	}
	f, asked = newFleet(4, func(int) func(context.Context) error {
		return func(context.Context) error { return errors.New("bad query") }
	})
	_, err = services(t, dispatcher(config(), f), "a")
	total := int64(0)
	for _, n := range asked {
		total += n.Load()
	}
	if err == nil || err.Error() != "bad query" || total != 1 {
		t.Errorf("an error of the query: %v, asked %d times", err, total)
	}
	_, err = services(t, dispatcher(config(), &fleet{}), "a")
	if !errors.As(err, &status) || status.HTTPStatus() != 503 || !strings.Contains(err.Error(), "--target=querier") {
		t.Errorf("no querier: %v", err)
	}
}

// TestHedge asks a second querier when the first one hangs, but not for every query when all
// are slow.
func TestHedge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hang := func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }
		var first atomic.Bool
		f, _ := newFleet(3, func(int) func(context.Context) error {
			return func(ctx context.Context) error {
				if first.CompareAndSwap(false, true) {
					return hang(ctx)
				}
				return nil
			}
		})
		cfg := config()
		began := time.Now()
		if _, err := services(t, dispatcher(cfg, f), "a"); err != nil || time.Since(began) != cfg.HedgeAfter {
			t.Errorf("%v after %s", err, time.Since(began))
		}

		f, asked := newFleet(3, func(int) func(context.Context) error {
			return func(context.Context) error { time.Sleep(time.Minute); return nil }
		})
		d := dispatcher(cfg, f)
		var wg sync.WaitGroup
		for i := range 200 {
			wg.Go(func() { _, _ = services(t, d, tenant.ID(fmt.Sprint("t", i))) })
		}
		wg.Wait()
		total := int64(0)
		for _, n := range asked {
			total += n.Load()
		}
		if total > 200+200/20+1 {
			t.Errorf("%d requests for 200 slow queries", total)
		}
	})
}

// TestFairness lets a tenant with one query in before the hundredth of another, bounds what
// runs, and takes those out of the queue whose client has left.
func TestFairness(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var running, most atomic.Int64
		f, _ := newFleet(2, func(int) func(context.Context) error {
			return func(context.Context) error {
				most.Store(max(most.Load(), running.Add(1)))
				time.Sleep(time.Second)
				running.Add(-1)
				return nil
			}
		})
		cfg := config()
		cfg.HedgeAfter, cfg.Concurrency, cfg.TenantConcurrency = 0, 2, 3
		d := dispatcher(cfg, f)
		var wg sync.WaitGroup
		for range 100 {
			wg.Go(func() { _, _ = services(t, d, "many") })
		}
		synctest.Wait()
		if n := running.Load(); n != 3 {
			t.Errorf("%d queries of one tenant run, want 3", n)
		}
		began := time.Now()
		if _, err := services(t, d, "one"); err != nil || time.Since(began) > 2*time.Second {
			t.Errorf("the only query of a tenant took %s: %v", time.Since(began), err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		if _, _, err := d.Services(ctx, "many"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a query that could not wait: %v", err)
		}
		wg.Wait()
		if n := most.Load(); n != 4 {
			t.Errorf("%d queries ran at the same time, want 4", n)
		}
	})
}

// large is a querier whose answers have so many spans each.
type large struct {
	querygrpc.Querier
	spans int
}

func (large) Rows(context.Context, tenant.ID, storage.TimeRange) (int64, error) { return 4, nil }

func (l large) SearchTraceQL(ctx context.Context, _ tenant.ID, _ *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	if err := refuseLead(ctx); err != nil {
		return nil, err
	}
	return &traceql.SearchAnswer{Traces: []traceql.TraceMatch{{Spansets: []traceql.Spanset{{Spans: make([]traceql.SpanMatch, l.spans)}}}}}, nil
}

// TestMemory has four queriers answer with a little less than one answer may have together,
// and with a little more.
func TestMemory(t *testing.T) {
	query, err := traceql.Parse("{ }")
	if err != nil {
		t.Fatal(err)
	}
	const most = 1 << 20
	for spans, ok := range map[int]bool{most / 4 / 64 * 9 / 10: true, most / 4 / 64 * 11 / 10: false} {
		var workers []dispatch.Worker
		for i := range 4 {
			workers = append(workers, dispatch.Worker{Name: fmt.Sprint("querier-", i), Querier: large{spans: spans}})
		}
		d := dispatch.New(config(), func() []dispatch.Worker { return workers }, dispatch.Options{MaxMemoryBytes: most, Logger: slog.New(slog.DiscardHandler)})
		_, err := d.SearchTraceQL(t.Context(), tenant.Single, &traceql.SearchRequest{Query: query, Limit: 100})
		var bad *traceql.RequestError
		if errors.As(err, &bad) == ok || ok && err != nil {
			t.Errorf("%d spans from each of four: %v", spans, err)
		}
	}
}
