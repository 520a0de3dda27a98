package statements

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/internal/engine/callsample"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
	testspans "github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// shopWithSummaries has two hours of requests with two calls each, in summarized blocks. The last ten minutes are live.
func shopWithSummaries(t *testing.T, perBlock int) (l *lab.Lab, req Request) {
	l, rng := lab.New(t), rand.New(rand.NewPCG(testseed.New(t), 2))
	start := time.Now().Add(-3 * time.Hour).Truncate(time.Minute)
	const parts = 12
	for part := range parts {
		for i := range perBlock {
			s := testspans.Span{Trace: testspans.TraceID(rng.Uint64()), ID: testspans.ID(rng.Uint64()), Service: fmt.Sprint("cart-", rng.IntN(2)), Name: fmt.Sprint("GET /", "ab"[i%2:][:1]),
				Kind: ptrace.SpanKind(1 + rng.IntN(2)), Start: start.Add(time.Duration(part*perBlock+i) * 10 * time.Minute / time.Duration(perBlock)), Duration: time.Second}
			l.Next.Join(s)
			s.Parent, s.Name, s.Kind = s.ID, "query", ptrace.SpanKindClient
			for _, table := range []string{"items", "users"} {
				s.ID, s.Duration, s.Status = testspans.ID(rng.Uint64()), time.Duration(1e6*math.Exp(rng.NormFloat64())), testspans.ErrorIf(rng.IntN(50) == 0)
				s.Attributes = testspans.Attributes{"db.system.name": "postgresql", "server.address": "db", "db.query.text": fmt.Sprintf("SELECT * FROM %s WHERE id = %d", table, i)}
				l.Next.Join(s)
			}
		}
		l.Push("a", part < parts-1)
	}
	l.Summarize("a")
	hour := start.Add(time.Hour)
	return l, Request{Node: rollups.Node{Name: "db", Kind: rollups.Database}, Before: Period{start, hour}, Current: Period{hour, hour.Add(time.Hour)},
		Spans: float64(3 * parts * perBlock), Limit: 10, Lines: true, MaxSpans: 50_000}
}

// If the summaries have all calls, the answer is that of the searches, whether the querier or a search reads the live spans.
func TestSummariesOracle(t *testing.T) {
	l, req := shopWithSummaries(t, 20)
	find := func(q *querier.Querier) (text string, searched int64) {
		w := &watchedQuerier{Querier: q}
		a, err := Find(t.Context(), w, "a", req)
		if err != nil || len(a.Statements) != 2 || !a.Compared {
			t.Fatalf("%+v, %v", a, err)
		}
		b, err := json.Marshal(a)
		if err != nil {
			t.Fatal(err)
		}
		return string(b), w.spans
	}
	req.Spans = 1e9
	for _, c := range []struct{ maxScanned, searched int64 }{{60, 0}, {59, 120}} {
		req.searchedSpans = c.maxScanned
		want, all := find(l.NewQuerier(querier.DefaultConfig(), querier.Options{}))
		got, searched := find(l.Querier)
		if got != want || searched > c.searched || all < 12*60 {
			t.Errorf("after searching %d spans instead of %d, got\n%s\nwant\n%s", searched, all, got, want)
		}
	}
}

// A summary cannot tell which calls the tenant's rules give another outcome, so those of their service are searched.
func TestRulesForOutcomesBypassSummaries(t *testing.T) {
	l, req := shopWithSummaries(t, 20)
	from, to := rollups.Of(req.Before.From), rollups.Of(req.Current.To)
	metrics := limits.Metrics{Outcomes: []string{"cart-0 | * | ok => failed"}}
	overrules, err := traffic.NewReader(l.Querier, traffic.Rules{Outcomes: metrics.OutcomeRules()}, from, to).Overrules(t.Context(), "a")
	if err != nil {
		t.Fatal(err)
	}
	req.Overrules, req.Spans, req.searchedSpans = overrules, 1e9, 60
	for caller, want := range map[string]bool{"cart-0": false, "cart-1": true} {
		req.Edges = []rollups.Series{{Client: rollups.Node{Name: caller}, Server: req.Node}}
		if got := (&finder{Request: req}).prefersSummaries(); got != want {
			t.Errorf("with calls from %s, summaries are used: %t", caller, got)
		}
	}
}

// A sample has the exact numbers of calls and errors, about the right times, and says that it is one.
func TestSampleOfSummaries(t *testing.T) {
	l, req := shopWithSummaries(t, 200)
	exact, err := Find(t.Context(), l.Querier, "a", req)
	if err != nil {
		t.Fatal(err)
	}
	req.Spans, req.searchedSpans, req.MaxSpans = 1e9, 1000, 1800
	got, err := Find(t.Context(), l.Querier, "a", req)
	if err != nil || got.OneIn < 4 || len(got.Cut) != 1 || got.Spans > 600 || len(got.Statements) != 2 || got.Statements[0].Now.EstimatedFrom == 0 {
		t.Fatalf("%+v, %v", got, err)
	}
	sum := func(a *Answer) (f Figures) {
		for _, s := range a.Statements {
			f.Calls, f.Errors, f.Total, f.Max = f.Calls+s.Now.Calls, f.Errors+s.Now.Errors, f.Total+s.Now.Total, max(f.Max, s.Now.Max)
		}
		return f
	}
	g, w := sum(got), sum(exact)
	if math.Abs(float64(g.Calls)-float64(w.Calls)) > 1 || g.Errors != w.Errors || math.Abs(g.Total/w.Total-1) > 0.15 || g.Max != w.Max {
		t.Errorf("got %+v, want about %+v", g, w)
	}
}

// Below longPeriod, summaries replace only the searches that would give a sample too.
func TestSummariesOfBusyDatabase(t *testing.T) {
	const calls, spansOfPeriod = 480, 360
	l, req := shopWithSummaries(t, 20)
	edges, err := l.Querier.Rollups(t.Context(), "a", &rollups.Request{Subject: rollups.Edges, From: rollups.Of(req.Before.From), To: rollups.Of(req.Current.To), Step: 60,
		By: rollups.ByAll, Percentiles: true})
	if err != nil {
		t.Fatal(err)
	}
	req.Edges = edges.Series
	for _, c := range []struct {
		length, maxSpans int
		searches         bool
	}{{3, calls - 1, false}, {3, calls, true}, {1, calls - 1, true}} {
		req.searchedSpans, req.MaxSpans = int64(spansOfPeriod/c.length), c.maxSpans
		w := &watchedQuerier{Querier: l.Querier}
		a, err := Find(t.Context(), w, "a", req)
		if err != nil || len(a.Statements) != 2 || (w.spans > 0) != c.searches {
			t.Errorf("%+v: after searching %d spans, got %+v, %v", c, w.spans, a, err)
		}
	}
}

func TestRefusedSampleIsSearched(t *testing.T) {
	l, req := shopWithSummaries(t, 5)
	req.Spans = 1e9
	a, err := Find(t.Context(), refusingQuerier{l.Querier}, "a", req)
	if err != nil || a.Spans != 60 || !a.Compared {
		t.Errorf("%+v, %v", a, err)
	}
}

// refusingQuerier reaches its limit of bytes in every sample.
type refusingQuerier struct{ *querier.Querier }

func (refusingQuerier) SampleCalls(context.Context, tenant.ID, *callsample.Request) (*callsample.Answer, error) {
	return nil, &traceql.RequestError{Field: "q", Reason: "would read more than 1MiB"}
}

// watchedQuerier adds up the spans that searches look at.
type watchedQuerier struct {
	*querier.Querier
	spans int64
}

func (w *watchedQuerier) SearchTraceQL(ctx context.Context, id tenant.ID, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	a, err := w.Querier.SearchTraceQL(ctx, id, r)
	if err == nil {
		w.spans += a.Spans
	}
	return a, err
}
