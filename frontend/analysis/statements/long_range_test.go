package statements

import (
	"context"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/internal/engine/callsample"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
	testspans "github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
)

// watched records the most spans that one search has looked at.
type watched struct {
	spans.Searcher
	spans int64
}

func (w *watched) SearchTraceQL(ctx context.Context, id tenant.ID, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	a, err := w.Searcher.SearchTraceQL(ctx, id, r)
	if err == nil {
		w.spans = max(w.spans, a.Spans)
	}
	return a, err
}

// SampleCalls refuses, as at a limit, so that all calls are searched for.
func (*watched) SampleCalls(context.Context, tenant.ID, *callsample.Request) (*callsample.Answer, error) {
	return nil, &traceql.RequestError{Field: "q", Reason: "reads too much"}
}

// The statements of a long period come from some of its row groups, unless there are few enough calls to read all.
func TestLongRange(t *testing.T) {
	const blocks, perBlock = 4, 800
	l, rng := lab.New(t), rand.New(rand.NewPCG(1, 2))
	start := time.Now().Add(-2 * time.Hour).Truncate(time.Minute)
	for b := range blocks {
		for i := range perBlock {
			l.Next.Join(testspans.Span{Trace: testspans.TraceID(rng.Uint64()), ID: testspans.ID(rng.Uint64()), Service: "cart", Name: "SELECT items",
				Kind: ptrace.SpanKindClient, Start: start.Add(time.Duration(b*perBlock+i) * time.Second), Duration: time.Millisecond,
				Attributes: testspans.Attributes{"db.system.name": "postgresql", "server.address": "db"}})
		}
		l.AddBlock("a", 20)
	}
	edges, err := l.Querier.Rollups(t.Context(), "a", &rollups.Request{Subject: rollups.Edges, From: rollups.Of(start), To: rollups.Of(start) + 60, Step: 60,
		By: rollups.ByClient | rollups.ByServer, Percentiles: true})
	if err != nil {
		t.Fatal(err)
	}
	for maxSpans, searched := range map[int]int64{400: 400, 700: 640, 1000: blocks * perBlock, 5000: blocks * perBlock} {
		w := &watched{Searcher: l.Querier}
		a, err := Find(t.Context(), w, "a", Request{Node: rollups.Node{Name: "db", Kind: rollups.Database}, Current: Period{start, start.Add(time.Hour)},
			Edges: edges.Series, Spans: blocks * perBlock, Limit: 10, MaxSpans: maxSpans, searchedSpans: 400})
		if err != nil || len(a.Statements) != 1 {
			t.Fatalf("at most %d calls: %+v, %v", maxSpans, a, err)
		}
		advised := strings.Contains(strings.Join(a.Cut, " "), "shorter time range")
		if calls := float64(a.Statements[0].Now.Calls); w.spans != searched || advised != (searched < blocks*perBlock) ||
			(a.OneIn > 0) != (maxSpans < blocks*perBlock) || math.Abs(calls/(blocks*perBlock)-1) > 0.1 {
			t.Errorf("at most %d calls: finds %v among %d spans, one in %v: %v", maxSpans, calls, w.spans, a.OneIn, a.Cut)
		}
	}
}

// A sample by span IDs that are not random must not pass for a uniform one.
func TestNumberedSpans(t *testing.T) {
	const calls = 4000
	rng, start := rand.New(rand.NewPCG(1, 2)), time.Now().Add(-2*time.Hour).Truncate(time.Minute)
	for name, spanID := range map[string]func() uint64{
		"random":      rng.Uint64,
		"all odd":     func() uint64 { return rng.Uint64() | 1 },
		"from 1 to 3": func() uint64 { return 1 + rng.Uint64N(3) },
		"aligned":     func() uint64 { return rng.Uint64() << 4 },
	} {
		l := lab.New(t)
		for i := range calls {
			l.Next.Join(testspans.Span{Trace: testspans.TraceID(rng.Uint64()), ID: testspans.ID(spanID()), Service: "cart", Name: "SELECT items",
				Kind: ptrace.SpanKindClient, Start: start.Add(time.Duration(i) * time.Second / 2), Duration: time.Duration(rng.Int64N(2e9)),
				Attributes: testspans.Attributes{"db.system.name": "postgresql", "server.address": "db"}})
		}
		l.AddBlock("a", 1000)
		edges, err := l.Querier.Rollups(t.Context(), "a", &rollups.Request{Subject: rollups.Edges, From: rollups.Of(start), To: rollups.Of(start) + 60, Step: 60,
			By: rollups.ByClient | rollups.ByServer, Percentiles: true})
		if err != nil {
			t.Fatal(err)
		}
		a, err := Find(t.Context(), l.Querier, "a", Request{Node: rollups.Node{Name: "db", Kind: rollups.Database}, Current: Period{start, start.Add(time.Hour)},
			Edges: edges.Series, Spans: calls, Limit: 10, MaxSpans: calls / 2})
		if err != nil || len(a.Statements) != 1 {
			t.Fatalf("%s: %+v, %v", name, a, err)
		}
		warned, wrong := strings.Contains(strings.Join(a.Cut, " "), "not random"), math.Abs(float64(a.Statements[0].Now.Calls)/calls-1) > 0.1
		if warned != wrong || warned == (name == "random") {
			t.Errorf("%s: %v of %d calls, and %q", name, a.Statements[0].Now.Calls, calls, a.Cut)
		}
	}
}
