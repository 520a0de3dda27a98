package breakdown

import (
	"context"
	"math"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant/redact"
	"github.com/clewtrace/clew/storage/trace"
)

// computeAndList also returns the traces whose spans were read.
func (l *fixture) computeAndList(req Request) (a *Answer, read []trace.ID) {
	l.Helper()
	l.searcher = searchFunc(func(ctx context.Context, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
		read = append(read, r.Only.IDs...)
		return l.Querier.SearchTraceQL(ctx, "a", r)
	})
	a = l.compute(req)
	return a, read
}

// countEvaluated starts a new querier. The result returns how often that has missed one kind of entry in its cache.
func (l *fixture) countEvaluated(kind string) func() float64 {
	registry := prometheus.NewRegistry()
	l.Querier = l.NewQuerier(querier.DefaultConfig(), querier.Options{Registerer: registry})
	l.searcher = l.Querier
	return func() (misses float64) {
		families, _ := registry.Gather()
		for _, f := range families {
			for _, m := range f.GetMetric() {
				if strings.Contains(m.String(), `"`+kind+`"`) && strings.Contains(m.String(), `"miss"`) {
					misses += m.GetCounter().GetValue()
				}
			}
		}
		return misses
	}
}

func (l *fixture) delete(what manifest.AddTombstone) {
	l.Helper()
	what.ID = ulid.Make()
	manifests, err := manifest.Open(l.Blocks.Store(), manifest.Options{Cluster: "test"})
	if err == nil {
		_, err = manifests.AddTombstone(l.Context(), "a", what)
	}
	if err == nil {
		_, err = l.Blocks.Since(l.Context(), "a", time.Now())
	}
	if err != nil {
		l.Fatal(err)
	}
}

func TestSampleLiesInFewPages(t *testing.T) {
	for at, kind := range map[int]idKind{0: randomIDs, 8: shortIDs} {
		s := newShop(t, testseed.New(t), 0)
		s.fill(8000, 1, 2000, kind)
		req := s.usual()
		req.Margin = 0.1
		_, read := s.computeAndList(req)
		// A block is sorted by ID, so its pages are ranges of IDs. Scattered traces would touch 9 in 10 of these.
		pages := map[byte]bool{}
		for _, id := range read {
			pages[id[at]] = true
		}
		if len(read) < 300 || len(pages) > 256/2 {
			t.Errorf("%d traces lie in %d of 256 pages", len(read), len(pages))
		}
	}
}

func TestRepeatReadsWhatIsNew(t *testing.T) {
	const rowGroups = 4 // of a block
	s := newShop(t, testseed.New(t), 0)
	s.fill(4000, 4, 2000/rowGroups, randomIDs)
	evaluated := s.countEvaluated("selected_spans")
	req := s.usual()
	req.Margin = 0.1
	first, cold := s.computeAndList(req)
	atFirst := evaluated()
	again, read := s.computeAndList(req)
	if atFirst == 0 || evaluated() > atFirst || len(read) > 0 || !reflect.DeepEqual(first.Nodes, again.Nodes) || *first.Selection != *again.Selection {
		t.Errorf("a repeat reads %d traces, has %v misses after %v, and gives %+v after %+v", len(read), evaluated(), atFirst, *again.Selection, *first.Selection)
	}
	small := req
	small.MaxTraces = 1000
	small.Cache = nil
	s.compute(small)
	if evaluated() > atFirst {
		t.Error("the search for outliers evaluates the row groups again")
	}
	for i := range 20 {
		s.add(time.Hour+time.Duration(i)*time.Second, at("new", "root", 1, 50, failed), randomIDs)
	}
	s.Push("a", false)
	req.Selection.Start = req.Selection.Start.Add(20 * time.Second)
	req.Selection.End = req.Selection.End.Add(20 * time.Second)
	moved, read := s.computeAndList(req)
	// Of the four blocks, only the first is cut by the range.
	if len(read) > len(cold)/5 || evaluated() > atFirst*1.5 || moved.Selection.AllRequests != 4000-23+20 {
		t.Errorf("20 seconds later: %d traces after %d, %v misses after %v, %+v", len(read), len(cold), evaluated(), atFirst, *moved.Selection)
	}
}

func TestCacheFollowsChanges(t *testing.T) {
	l := newLab(t)
	rows := []row{at("web@mine/page", "", 0, 99), at("web@mine/last", "web@mine/page", 60, 99), at("web@mine/root", "web@mine/page", 1, 50),
		at("bank@other/pay", "web@mine/root", 2, 9, client, attr("server.address", "secret"))}
	l.trace(time.Minute, rows...)
	id := l.trace(time.Minute, rows...)
	req := l.usual()
	check := func(ctx context.Context, when string, requests, nodes, peers int) {
		t.Helper()
		a, err := Compute(ctx, l.Querier, "a", req)
		if err != nil {
			t.Fatal(err)
		}
		if a.Selection.Requests != requests || len(a.Nodes) != nodes || len(byPath(a)["root > pay"].Peers) != peers {
			t.Errorf("%s: %+v with %+v", when, *a.Selection, a.Nodes)
		}
	}
	l.Push("a", false)
	check(t.Context(), "live", 2, 2, 1)
	l.trace(time.Minute, at("unrelated", "", 0, 1))
	l.Push("a", true)
	check(t.Context(), "in a block", 2, 2, 1)
	check(redact.NewContext(t.Context(), redact.Parse("mine")), "for a restricted user", 2, 2, 0)
	l.spans(id, time.Minute, at("late", "web@mine/root", 10, 20))
	l.Push("a", true)
	check(t.Context(), "with a late span", 2, 3, 1)
	l.delete(manifest.AddTombstone{Attribute: "span.server.address", StartedBefore: math.MaxInt64})
	check(t.Context(), "without the attribute", 2, 3, 0)
	l.delete(manifest.AddTombstone{Traces: []trace.ID{trace.ID(id)}})
	check(t.Context(), "without one trace", 1, 2, 0)
}

func TestQuickSearchStopsAtSomeHundredTraces(t *testing.T) {
	const traces = 3000
	s := newShop(t, 1, 0)
	s.fill(traces, 1, 60, randomIDs)
	req := s.usual()
	req.MaxTraces = 10_000
	req.Quick = true
	for found, want := range map[int64]bool{800: false, 100: true} {
		widened := false
		s.searcher = searchFunc(func(ctx context.Context, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
			widened = widened || r.Only.MaxSpans > quickSpans
			scaled := *r
			scaled.Only = new(*r.Only)
			scaled.Only.MaxSpans = r.Only.MaxSpans * 2 * found / quickSpans // a trace has two spans
			return s.Querier.SearchTraceQL(ctx, "a", &scaled)
		})
		if a := s.compute(req); !a.Selection.SearchedInPart || widened != want {
			t.Errorf("with about %d traces in the first search, widened is %v: %+v", found, widened, *a.Selection)
		}
	}
}

func TestLateSpanBetweenListingAndReading(t *testing.T) {
	l := newLab(t)
	id := l.trace(time.Minute, at("proxy", "page", 10, 50), at("root", "proxy", 10, 50))
	l.Push("a", true)
	arrive := sync.OnceFunc(func() {
		l.spans(id, time.Minute, at("page", "", 0, 99), at("root#late", "page", 1, 5))
		l.Push("a", false)
	})
	l.searcher = searchFunc(func(ctx context.Context, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
		if len(r.Only.IDs) > 0 {
			arrive()
		}
		return l.Querier.SearchTraceQL(ctx, "a", r)
	})
	if a := l.compute(l.usual()); a.Selection.Requests != 1 || !near(a.Selection.Duration, 0.04) || a.Nodes[0].Operation != "root" {
		t.Errorf("%+v with %+v, want the request that was listed", *a.Selection, a.Nodes)
	}
}

func TestListingJoinsASplitTraceOnce(t *testing.T) {
	l := newLab(t)
	id := l.trace(time.Minute, at("root", "page", 10, 50))
	l.AddBlock("a", 100)
	l.spans(id, time.Minute, at("page", "", 0, 99), at("root#2", "page", 60, 70))
	l.AddBlock("a", 100)
	joins := l.countEvaluated("joined_spans")
	req := l.usual()
	check := func(requests int, joined float64) {
		t.Helper()
		if got := l.compute(req).Selection.Requests; got != requests || joins() != joined {
			t.Errorf("%d requests after %v joins, want %d after %v", got, joins(), requests, joined)
		}
	}
	check(2, 1)
	req.Selection.Start = l.start.Add(time.Second)
	check(2, 1)
	req.Selection.Start = l.start.Add(time.Minute + 20*time.Millisecond)
	check(1, 2)
	l.spans(id, time.Minute, at("root#3", "page", 80, 90))
	l.AddBlock("a", 100)
	check(2, 3)
	l.delete(manifest.AddTombstone{Traces: []trace.ID{trace.ID(id)}})
	check(0, 3)
}

// Roots and services would need the whole trace table of each block.
func TestSearchesNeedNoFullSummaries(t *testing.T) {
	l := newLab(t)
	l.trace(time.Minute, at("page", "", 0, 99, failed), at("root", "page", 10, 50), at("db", "root", 20, 30, failed))
	l.Push("a", true)
	seen := 0
	l.searcher = searchFunc(func(ctx context.Context, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
		a, err := l.Querier.SearchTraceQL(ctx, "a", r)
		if err == nil && len(a.Traces) > 0 {
			seen++
			if m := a.Traces[0]; m.HasRoot || m.Spans != 3 || m.End-m.Start != 99e6 || r.Only.Brief && m.Errors != 2 {
				t.Errorf("%+v gets %+v", *r.Only, m.Summary)
			}
		}
		return a, err
	})
	l.compute(l.usual())
	if seen < 2 {
		t.Errorf("%d searches found the trace", seen)
	}
}
