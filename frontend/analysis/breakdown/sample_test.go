package breakdown

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/dispatch"
	"github.com/clewtrace/clew/internal/cluster/querygrpc"
	"github.com/clewtrace/clew/internal/cluster/querygrpc/querygrpctest"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/trace"
)

var quarters = []string{"first", "second", "third", "fourth"}

// TestSampleIsUniform names the root of each trace after its quarter of the traces, by age.
func TestSampleIsUniform(t *testing.T) {
	const traces, limit = 4000, 800
	for name, offsetOf := range map[string]func(i int) time.Duration{
		"steady":         func(i int) time.Duration { return time.Duration(i) * time.Hour / traces },
		"an early burst": func(i int) time.Duration { return time.Duration(max(i, (i-3400)*5000)) * time.Millisecond },
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			var hashes []uint64
			for i := range traces {
				// As with X-Ray, the ID starts with the time. A sampler has left only one value in its last 56 bits.
				id := pcommon.TraceID{0, 0, byte(i >> 8), byte(i), 9: 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff}
				l.spans(id, offsetOf(i), at(quarters[i*4/traces], "", 0, 10))
				hashes = append(hashes, traceql.SampleHash((*trace.ID)(&id)))
				if i%1500 == 1499 || i == traces-1 {
					l.Push("a", i < traces-1)
				}
			}
			req := l.request("{ }")
			req.MaxTraces = limit
			a := l.compute(req)
			if s := a.Selection; !s.Sampled || s.Traces != limit || s.Limit != "traces" || s.AllRequests < 0.9*traces || s.AllRequests > 1.1*traces {
				t.Errorf("%+v, want a sample of %d from about %d", *s, limit, traces)
			}
			largest := slices.Sorted(slices.Values(hashes))[limit-1]
			for k, name := range quarters {
				want := 0.0
				for _, hash := range hashes[k*traces/4:][:traces/4] {
					if hash <= largest {
						want += 1.0 / limit
					}
				}
				if got := byPath(a)[name].Selection.Calls; !near(got, want) || got < 0.2 || got > 0.3 {
					t.Errorf("the %s quarter has %v of the sample, want %v", name, got, want)
				}
			}
			req.MaxTraces = 20 // the first search already has too many, in several pages
			largest = slices.Sorted(slices.Values(hashes))[req.MaxTraces-1]
			for _, n := range l.compute(req).Nodes {
				if id, _ := trace.ParseID(n.Selection.Examples[0].TraceID); traceql.SampleHash(&id) > largest {
					t.Errorf("%s is not among the %d smallest hashes", id, req.MaxTraces)
				}
			}
			req.MaxTraces = traces
			if s := l.compute(req).Selection; s.Sampled || s.Traces != traces || s.AllRequests != traces {
				t.Errorf("at the limit: %+v", *s)
			}
		})
	}
}

func TestSearchesWithLimits(t *testing.T) {
	l := newLab(t)
	for i := range 900 {
		l.trace(time.Duration(i)*4*time.Second, at("root", "", 0, 9000), at(quarters[i%4], "root", -5, 5000+int64(i)), at("late", "root", 8000, 8500))
	}
	l.Push("a", true)
	req, direct := l.request(`{ name = "root" }`), l.searcher
	req.MaxTraces = 300
	figures := func(a *Answer) (out []string) {
		for _, n := range a.Nodes {
			out = append(out, fmt.Sprint(n.Operation, a.Selection.Traces, a.Selection.AllRequests, n.Selection.Calls, n.Selection.Critical))
		}
		return out
	}
	want, returned := figures(l.compute(req)), 0
	check := func(name string, req Request, before func(*traceql.SearchRequest) error) {
		l.searcher = searchFunc(func(ctx context.Context, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
			if err := before(r); err != nil {
				return nil, err
			}
			a, err := direct.SearchTraceQL(ctx, "a", r)
			if err == nil {
				returned += len(a.Traces)
			}
			return a, err
		})
		if got := figures(l.compute(req)); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %v, want %v", name, got, want)
		}
	}
	var workers []dispatch.Worker
	for _, name := range quarters {
		conn, _ := querygrpctest.Serve(t, direct.(querygrpc.Querier))
		workers = append(workers, dispatch.Worker{Name: name, Querier: querygrpc.NewClient(name, conn, 1<<30)})
	}
	sharded := dispatch.DefaultConfig()
	sharded.ShardSpans = 1
	for _, direct = range []spans.Searcher{dispatch.New(sharded, func() []dispatch.Worker { return workers }, dispatch.Options{Logger: slog.New(slog.DiscardHandler)}), direct} {
		returned = 0
		check(fmt.Sprintf("%T", direct), req, func(*traceql.SearchRequest) error { return nil })
		if returned > 3*req.MaxTraces {
			t.Errorf("%T returned %d traces: it does not apply the filters", direct, returned)
		}
	}
	check("little memory", req, func(r *traceql.SearchRequest) error {
		if r.Limit > 100 {
			return &traceql.MemoryError{RequestError: &traceql.RequestError{Field: "q", Reason: "too much"}}
		}
		return nil
	})
	limited := req
	limited.MaxRange = 20 * time.Minute
	for _, limited.MaxResults = range []int{50, 500} {
		check("a tenant's limits", limited, func(r *traceql.SearchRequest) error {
			if r.Limit > limited.MaxResults || len(r.Only.IDs) > 0 && r.End-r.Start > uint64(limited.MaxRange) {
				return fmt.Errorf("%d traces of %v", r.Limit, time.Duration(r.End-r.Start))
			}
			return nil
		})
	}

	l.searcher = searchFunc(func(ctx context.Context, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
		a, err := direct.SearchTraceQL(ctx, "a", r)
		a.Truncated = "querier.max_read_bytes"
		return a, err
	})
	if _, err := Compute(t.Context(), l.searcher, "a", req); err == nil || !strings.Contains(err.Error(), "querier.max_read_bytes") {
		t.Errorf("a search that has only the newest traces gives %v, want an error that names the limit", err)
	}
}

// TestLongRange has 8 blocks of 40 row groups, and lets the first search look at an eighth of them.
func TestLongRange(t *testing.T) {
	const blocks, perBlock = 8, 400
	l := newLab(t)
	for i := range blocks * perBlock {
		name := quarters[i*4/(blocks*perBlock)]
		if i%perBlock == 7 {
			name = "rare"
		}
		l.trace(time.Duration(i)*time.Second, at("root", "", 0, 10), at(name, "root", 1, 5))
		if i%perBlock == perBlock-1 {
			l.AddBlock("a", 20)
		}
	}
	direct := l.searcher
	var listed int64
	l.searcher = searchFunc(func(ctx context.Context, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
		only := *r.Only
		only.MaxSpans /= searchedSpans / (2 * perBlock)
		r.Only = &only
		a, err := direct.SearchTraceQL(context.WithoutCancel(ctx), "a", r)
		if err == nil && len(only.IDs) == 0 {
			listed = max(listed, a.Spans)
		}
		return a, err
	})
	local := direct
	conn, _ := querygrpctest.Serve(t, direct.(querygrpc.Querier))
	workers := []dispatch.Worker{{Name: "a", Querier: querygrpc.NewClient("a", conn, 1<<30)}, {Name: "b", Querier: querygrpc.NewClient("b", conn, 1<<30)}}
	sharded := dispatch.DefaultConfig()
	sharded.ShardSpans = 1
	for _, direct = range []spans.Searcher{dispatch.New(sharded, func() []dispatch.Worker { return workers }, dispatch.Options{Logger: slog.New(slog.DiscardHandler)}), local} {
		req := l.request(`{ name = "root" }`)
		req.MaxTraces, req.MaxResults, listed = 500, 100, 0
		a := l.compute(req)
		if s := a.Selection; !s.Sampled || !s.SearchedInPart || s.Weighted || s.Traces != perBlock || s.AllRequests != blocks*perBlock {
			t.Errorf("%T: %+v, want a sample of %d from %d", direct, *s, perBlock, blocks*perBlock)
		}
		for _, name := range quarters {
			if calls := byPath(a)["root > "+name].Selection.Calls; calls < 0.24 || calls > 0.25 {
				t.Errorf("%T: the %s quarter has %v of the sample", direct, name, calls)
			}
		}
	}
	if listed > 2*perBlock {
		t.Errorf("a search looks at %d spans to list the traces", listed)
	}
	late := l.request(`{ name = "root" }`)
	late.MaxRange = 10 * time.Minute // for several pages
	if a, err := Compute(overdue{t.Context()}, l.searcher, "a", late); err != nil {
		t.Fatal(err)
	} else if s := a.Selection; !s.Sampled || s.Traces == 0 || s.Traces > perBlock/2 || s.AllRequests != blocks*perBlock {
		t.Errorf("without time for a second page: %+v", *s)
	}
	one := &traceql.SearchRequest{Query: &traceql.Query{Pipeline: l.request("{ }").Selection.Spans}, Limit: 2,
		Only: &traceql.TraceFilter{MaxHash: math.MaxUint64, IDs: []trace.ID{{7: 1, 15: 1}}}}
	if a, err := local.SearchTraceQL(t.Context(), "a", one); err != nil || len(a.Traces) != 1 || a.Spans != 2*perBlock {
		t.Errorf("want a search for one trace to look at only its block: %+v, %v", a, err)
	}
	if s := l.compute(l.request(`{ name = "rare" }`)).Selection; s.Sampled || s.Traces != blocks || s.AllRequests != blocks {
		t.Errorf("%+v, want all %d rare requests", *s, blocks)
	}
}

// overdue is a context whose deadline has passed, although it has not ended.
type overdue struct{ context.Context }

func (overdue) Deadline() (time.Time, bool) { return time.Unix(1, 0), true }

func TestSpread(t *testing.T) {
	for n, want := range [][]int{nil, {0}, {0, 1}, {0, 2, 1}, {0, 2, 1, 3}, {0, 4, 2, 1, 3}} {
		if got := spread(slices.Sorted(slices.Values(want))); !slices.Equal(got, want) {
			t.Errorf("%d elements: %v, want %v", n, got, want)
		}
	}
}

func TestLargeTraces(t *testing.T) {
	l := newLab(t)
	for i := range 31 {
		rows := []row{at("root", "", 0, 10)}
		for k := range 99 + i/30*1000 {
			rows = append(rows, at(fmt.Sprint("child#", k), "root", 1, 2))
		}
		l.trace(time.Minute, rows...)
	}
	l.Push("a", false)
	req := l.request(`{ name = "root" }`)
	req.MaxSpans = 1000
	if s := l.compute(req).Selection; !s.Sampled || s.Traces != 10 || s.Limit != "spans" {
		t.Errorf("%+v, want a sample of 10 traces", *s)
	}
	req.Selection = l.request(`{ } | count() > 100`).Selection
	if s := l.compute(req).Selection; s.Sampled || s.Traces != 0 || s.TooLarge != 1 {
		t.Errorf("%+v, want one trace that is too large", *s)
	}
}

// TestTraceThatExceedsTheMemory gives the querier too little memory for the spans of one trace, and then also for its requests.
func TestTraceThatExceedsTheMemory(t *testing.T) {
	l := newLab(t)
	for i := range 21 {
		rows := []row{at("root", "", 0, 10), at("child", "root", 1, 2)}
		for k := 0; i == 10 && k < 12_000; k++ {
			rows = append(rows, at(fmt.Sprint("child#", k), "root", 1, 2))
		}
		l.trace(time.Duration(i)*time.Second, rows...)
	}
	l.Push("a", false)
	cfg := querier.DefaultConfig()
	cfg.MaxMemoryBytes = 1 << 20
	l.searcher = l.NewQuerier(cfg, querier.Options{})
	for _, query := range []string{`{ name = "root" }`, `{ name = "child" }`} {
		if s := l.compute(l.request(query)).Selection; s.Sampled || s.Traces != 20 || s.Requests != 20 || s.TooLarge != 1 {
			t.Errorf("%s: %+v, want 20 traces and one that is too large", query, *s)
		}
	}
}

func TestSlowest(t *testing.T) {
	l := newLab(t)
	for i := range 1000 {
		rows := []row{at("root", "", 0, 20+int64(i%7)), at("cache", "root", 1, 5, client)}
		if i%20 == 0 {
			rows[0].End += 100
			rows = append(rows, at("db", "root", 5, 105, client))
		}
		l.trace(time.Duration(i)*time.Second, rows...)
	}
	l.Push("a", true)
	req := l.request(`{ name = "root" }`)
	req.Slowest = 0.05
	for _, req.WholeTraces = range []bool{false, true} {
		a := l.compute(req)
		db := byPath(a)["root > db"]
		if a.Selection.Requests != 50 || a.Baseline.Requests != 950 || !near(*a.Threshold, 0.026) || db.Baseline != nil || !near(db.Selection.Critical, 0.1) {
			t.Errorf("%+v against %+v above %v; db is %+v", *a.Selection, *a.Baseline, *a.Threshold, db)
		}
	}
	req.MaxTraces = 400
	for _, req.WholeTraces = range []bool{false, true} {
		// The threshold comes from the sample, but the slow side is complete.
		a := l.compute(req)
		if a.Selection.Sampled || a.Selection.Requests < 35 || !a.Baseline.Sampled || a.Baseline.AllRequests < 850 || a.Baseline.AllRequests > 1100 {
			t.Errorf("%+v against %+v", *a.Selection, *a.Baseline)
		}
	}
}

func TestThreshold(t *testing.T) {
	for _, c := range []struct {
		name   string
		counts map[int64]int // of each duration
		want   int64
	}{
		{"no requests", nil, 0},
		{"all equal", map[int64]int{5: 100}, 5},
		{"too few for the share", map[int64]int{5: 2, 9: 1}, 5},
		{"exactly the share", map[int64]int{1: 90, 2: 5, 3: 4, 4: 1}, 2},
		{"a coarse clock", map[int64]int{1: 97, 50: 3}, 1},
		{"many reach a timeout", map[int64]int{1: 50, 2: 30, 1000: 20}, 2},
	} {
		var s sample
		for duration, n := range c.counts {
			s.traces = append(s.traces, listedTrace{requests: slices.Repeat([]request{{duration: duration, weight: 1}}, n)})
		}
		if got := s.threshold(0.05); got != c.want {
			t.Errorf("%s: %d, want %d", c.name, got, c.want)
		}
	}
}
