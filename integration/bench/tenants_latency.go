package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/integration/bench/scale"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	largeTenant = "large"
	// heavyClients is how many queries of the large tenant run at a time.
	heavyClients = 8
	// The small tenants are measured for latencyTurn alone and then as long beside the large one, latencyRounds times.
	// Other load on the machine therefore affects both alike.
	latencyRounds, latencyTurn = 8, 1500 * time.Millisecond
	// thinkTime is the pause between two queries of small tenants.
	thinkTime = 10 * time.Millisecond
)

// heavyQueries read every span. Each gets a new number, so that no cache has its answer.
var heavyQueries = []string{
	`{ kind = server && duration > %dns } | compare({ status = error })`,
	`{ kind = server && duration > %dns } >> { status = error } | rate() by (resource.service.name)`,
	`{ duration > %dns } | quantile_over_time(duration, .99) by (resource.service.name, span.http.route)`,
}

var smallQueries = []string{"a trace by ID", "a search", "`rate()` by service"}

// latencyRun measures the queries of someTenants small tenants.
type latencyRun struct {
	*tenantsServer
	window   scale.Interval
	traceIDs []string // one of each small tenant
	asked    int
	// heavyAsked and heavyTime count the queries of the large tenant.
	heavyAsked, heavyTime atomic.Int64
}

// latency adds a large tenant, and compares the latency of small tenants with and without its queries.
func (s *tenantsServer) latency(out io.Writer, spans int64) error {
	end := time.Now().Truncate(time.Minute)
	r := &latencyRun{tenantsServer: s, window: scale.Interval{To: end, Length: time.Hour, Step: time.Minute}}
	if err := r.prepare(spans); err != nil {
		return err
	}
	alone, beside := make([][]float64, len(smallQueries)), make([][]float64, len(smallQueries))
	for range latencyRounds {
		if err := errors.Join(r.askSmall(s.l.Ctx, alone), r.askBesideLarge(beside)); err != nil {
			return err
		}
	}
	fmt.Fprintf(out, "The large tenant has %d spans, and runs %d queries at a time, which take %.1f s each. The aim is a ratio of at most 2.\n\n",
		spans, heavyClients, time.Duration(r.heavyTime.Load()/r.heavyAsked.Load()).Seconds())
	fmt.Fprint(out, "| Query of a small tenant | Median alone | beside | Ratio | p95 alone | beside | Ratio | Queries |\n|---|---|---|---|---|---|---|---|\n")
	p95 := func(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)*95/100] }
	for kind, what := range smallQueries {
		a, b := alone[kind], beside[kind]
		fmt.Fprintf(out, "| %s | %.1f ms | %.1f ms | %.2f | %.1f ms | %.1f ms | %.2f | %d, %d |\n", what, harness.Median(a), harness.Median(b), harness.Median(b)/harness.Median(a), p95(a), p95(b), p95(b)/p95(a), len(a), len(b))
	}
	return nil
}

// prepare stores the spans, and warms the caches of the small tenants.
func (r *latencyRun) prepare(spans int64) error {
	l := r.l
	t := harness.Traffic{To: []*harness.Server{r.Server}, Seed: l.Seed, Spans: spans, Window: 50 * time.Minute, End: r.window.To, Headers: map[string]string{tenant.MetadataKey: largeTenant}}
	if _, err := l.Send(l.Ctx, t); err != nil {
		return err
	}
	for minute := range 50 {
		if err := r.push(someTenants, r.window.To.Add(-time.Duration(minute+1)*time.Minute), 0); err != nil {
			return err
		}
	}
	if err := r.flushAll(); err != nil {
		return err
	}
	for i := range someTenants {
		body, err := r.ask(l.Ctx, smallTenant(i), harness.PortTempo, scale.Within("/api/search", url.Values{"q": {"{}"}})(r.window), nil)
		var found struct{ Traces []struct{ TraceID string } }
		if err != nil || json.Unmarshal(body, &found) != nil || len(found.Traces) == 0 {
			return errors.Join(err, fmt.Errorf("the search of tenant %s finds no trace", smallTenant(i)))
		}
		r.traceIDs = append(r.traceIDs, found.Traces[0].TraceID)
	}
	for range someTenants * len(smallQueries) {
		if _, _, err := r.askOneSmall(l.Ctx); err != nil {
			return err
		}
	}
	return r.WaitFor(l.Ctx, "finish merging", 5*time.Minute, time.Second, func() bool {
		values, err := r.Metrics()
		return err == nil && values[harness.BlocksToMerge] == 0
	})
}

// askOneSmall runs the next query. Kinds and tenants take turns.
func (r *latencyRun) askOneSmall(ctx context.Context) (kind int, took time.Duration, err error) {
	r.asked++
	kind, i := r.asked%len(smallQueries), r.asked/len(smallQueries)%someTenants
	spans := "{ duration > " + strconv.Itoa(r.asked) + "ns }"
	path := []string{
		"/api/v2/traces/" + r.traceIDs[i],
		scale.Within("/api/search", url.Values{"q": {spans}})(r.window),
		scale.Ranged(spans + " | rate() by (resource.service.name)")(r.window),
	}[kind]
	began := time.Now()
	_, err = r.ask(ctx, smallTenant(i), harness.PortTempo, path, nil)
	return kind, time.Since(began), err
}

// askSmall adds the milliseconds of the queries of one turn to times, by kind.
func (r *latencyRun) askSmall(ctx context.Context, times [][]float64) error {
	for began, n := time.Now(), 0; time.Since(began) < latencyTurn || n < len(smallQueries); n++ {
		time.Sleep(thinkTime)
		kind, took, err := r.askOneSmall(ctx)
		if err != nil {
			return err
		}
		times[kind] = append(times[kind], took.Seconds()*1000)
	}
	return nil
}

// askBesideLarge is askSmall while the large tenant queries without pause. It returns when all queries have ended.
func (r *latencyRun) askBesideLarge(times [][]float64) error {
	g, ctx := errgroup.WithContext(r.l.Ctx)
	var done atomic.Bool
	for range heavyClients {
		g.Go(func() error {
			for !done.Load() {
				n, began := r.heavyAsked.Add(1), time.Now()
				if _, err := r.ask(ctx, largeTenant, harness.PortTempo, scale.Ranged(fmt.Sprintf(heavyQueries[n%int64(len(heavyQueries))], n))(r.window), nil); err != nil {
					return err
				}
				r.heavyTime.Add(int64(time.Since(began)))
			}
			return nil
		})
	}
	err := r.askSmall(ctx, times)
	done.Store(true)
	return errors.Join(g.Wait(), err)
}
