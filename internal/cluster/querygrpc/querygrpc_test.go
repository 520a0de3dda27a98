package querygrpc_test

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/clewtrace/clew/internal/cluster/querygrpc"
	"github.com/clewtrace/clew/internal/cluster/querygrpc/querygrpctest"
	"github.com/clewtrace/clew/internal/engine/metrics"
	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// echo is a querier that answers with what do returns.
type echo struct {
	querygrpc.Querier
	search func(context.Context, tenant.ID, *traceql.SearchRequest) (*traceql.SearchAnswer, error)
	count  func(context.Context, tenant.ID, *traceql.MetricsRequest, func(*wire.MetricsCount)) (*wire.MetricsCount, error)
	names  func(*traceql.TagNamesRequest) (*traceql.TagNamesAnswer, error)
}

func (e *echo) SearchTraceQL(ctx context.Context, id tenant.ID, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	return e.search(ctx, id, r)
}

func (e *echo) CountMetrics(ctx context.Context, id tenant.ID, r *traceql.MetricsRequest, p func(*wire.MetricsCount)) (*wire.MetricsCount, error) {
	return e.count(ctx, id, r, p)
}

func (e *echo) TagNames(_ context.Context, _ tenant.ID, r *traceql.TagNamesRequest) (*traceql.TagNamesAnswer, error) {
	return e.names(r)
}

func dial(t testing.TB, q querygrpc.Querier, most int) (*querygrpc.Client, *grpc.Server, *grpc.ClientConn) {
	t.Helper()
	conn, s := querygrpctest.Serve(t, q)
	return querygrpc.NewClient("x", conn, most), s, conn
}

// TestRequests takes requests over the wire and back without a change.
func TestRequests(t *testing.T) {
	query, err := traceql.Parse(`{ resource.service.name = "a" && span.x > 1.5 } | by(name) | count() > 2`)
	if err != nil {
		t.Fatal(err)
	}
	want := &traceql.SearchRequest{Query: query, Start: 1, End: math.MaxUint64, Limit: 7, SpansPerSpanset: 3,
		After: &traceql.Key{Start: 5, ID: trace.ID{1, 15: 2}, By: 3, Nth: 4}, Shard: storage.Shard{N: 1, Of: 3}, Explain: true}
	answer := &traceql.SearchAnswer{
		Traces: []traceql.TraceMatch{{
			ID: trace.ID{3}, Start: 1, End: 2, HasRoot: true, RootName: "\xff not UTF-8", Services: []storage.ServiceCount{{Name: "a", Spans: 1}},
			Spansets: []traceql.Spanset{{Matched: 1, Spans: []traceql.SpanMatch{{ID: trace.SpanID{9}, Attributes: []traceql.Attribute{
				{Name: "f", Value: traceql.Value{Type: traceql.Float, F: math.Inf(1)}},
				{Name: "l", Value: traceql.Value{Type: traceql.Array, A: []traceql.Value{{Type: traceql.Int, N: math.MinInt64}}}},
			}}}}},
		}},
		Next:         &traceql.Key{Start: 1, ID: trace.ID{3}},
		Completeness: traceql.Completeness{Completeness: storage.Completeness{Ahead: time.Hour, Failed: []storage.FailedSource{{Name: "block 1", Reason: "gone", Kind: storage.FailureLimit, Block: [16]byte{1}, Offer: time.Hour}}}, Spans: 5, Oldest: 1},
		Plan:         []traceql.PlanStep{{Step: "match", Bytes: 5}},
	}
	e := &echo{search: func(_ context.Context, id tenant.ID, got *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
		if got.Progress == nil || id != "shop" {
			t.Errorf("progress %t, tenant %s", got.Progress != nil, id)
		} else {
			got.Progress(&traceql.SearchAnswer{Traces: answer.Traces})
		}
		got.Progress = nil
		if got.Query.String() != query.String() {
			t.Errorf("query %s", got.Query)
		}
		got.Query = query
		if !reflect.DeepEqual(got, want) {
			t.Errorf("got  %+v\nwant %+v", got, want)
		}
		return answer, nil
	}}
	c, _, _ := dial(t, e, 1<<20)
	asked, interim := *want, 0
	asked.Progress = func(a *traceql.SearchAnswer) {
		if interim++; !reflect.DeepEqual(a.Traces, answer.Traces) {
			t.Errorf("before the end: %+v", a)
		}
	}
	got, err := c.SearchTraceQL(t.Context(), "shop", &asked)
	if err != nil || !reflect.DeepEqual(got, answer) || interim != 1 {
		t.Errorf("%v, %d before the end\ngot  %+v\nwant %+v", err, interim, got, answer)
	}
}

// TestErrors checks that query errors, which the client caused, are distinguished from an unavailable
// querier.
func TestErrors(t *testing.T) {
	var fail func(context.Context) error
	e := &echo{search: func(ctx context.Context, _ tenant.ID, _ *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
		return &traceql.SearchAnswer{Traces: make([]traceql.TraceMatch, 10_000)}, fail(ctx)
	}}
	c, server, _ := dial(t, e, 1<<20)
	query, err := traceql.Parse(`{}`)
	if err != nil {
		t.Fatal(err)
	}
	ask := func(ctx context.Context) error {
		_, err := c.SearchTraceQL(ctx, "a", &traceql.SearchRequest{Query: query})
		return err
	}

	fail = func(context.Context) error {
		return &traceql.RequestError{Field: "q", Reason: "is too much", Offer: time.Hour}
	}
	var bad *traceql.RequestError
	if err := ask(t.Context()); !errors.As(err, &bad) || bad.Field != "q" || bad.Reason != "is too much" || bad.Offer != time.Hour {
		t.Errorf("a bad request: %v", err)
	}
	fail = func(context.Context) error { panic("oh") }
	if err := ask(t.Context()); err == nil || !strings.Contains(err.Error(), "oh") || errors.As(err, new(*querygrpc.Unavailable)) {
		t.Errorf("a bug: %v", err)
	}
	fail = func(context.Context) error { return nil }
	if err := ask(t.Context()); err == nil || !strings.Contains(err.Error(), "max_answer_bytes") {
		t.Errorf("a large answer: %v", err)
	}

	began, ended := make(chan bool), make(chan bool)
	fail = func(ctx context.Context) error { close(began); <-ctx.Done(); close(ended); return ctx.Err() }
	ctx, cancel := context.WithCancelCause(t.Context())
	why := errors.New("the client has left")
	go func() { <-began; cancel(why) }()
	if err := ask(ctx); !errors.Is(err, why) {
		t.Errorf("a canceled query: %v", err)
	}
	<-ended // the querier has stopped too

	server.Stop()
	if err := ask(t.Context()); !errors.As(err, new(*querygrpc.Unavailable)) {
		t.Errorf("a querier that is away: %v", err)
	}
}

// TestLargeAnswer receives an answer that spans many messages.
func TestLargeAnswer(t *testing.T) {
	e := &echo{names: func(*traceql.TagNamesRequest) (*traceql.TagNamesAnswer, error) {
		names := make([]string, 200_000)
		for i := range names {
			names[i] = strings.Repeat("x", 40)
		}
		return &traceql.TagNamesAnswer{Scopes: []traceql.ScopeNames{{Names: names}}}, nil
	}}
	c, _, _ := dial(t, e, 64<<20)
	got, err := c.TagNames(t.Context(), "a", &traceql.TagNamesRequest{})
	if err != nil || len(got.Scopes) != 1 || len(got.Scopes[0].Names) != 200_000 {
		t.Errorf("%v", err)
	}
}

// FuzzServer sends arbitrary bytes to every method. The worst allowed outcome is an error.
func FuzzServer(f *testing.F) {
	e := &echo{
		search: func(context.Context, tenant.ID, *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
			return &traceql.SearchAnswer{}, nil
		},
		count: func(context.Context, tenant.ID, *traceql.MetricsRequest, func(*wire.MetricsCount)) (*wire.MetricsCount, error) {
			return &wire.MetricsCount{}, nil
		},
		names: func(*traceql.TagNamesRequest) (*traceql.TagNamesAnswer, error) { return &traceql.TagNamesAnswer{}, nil },
	}
	_, _, conn := dial(f, e, 1<<20)
	f.Add([]byte("\xa3gRequest\xa0dText\x62{}hProgress\xf5"), uint8(0))
	f.Add([]byte{0x9b, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff}, uint8(1))
	f.Fuzz(func(t *testing.T, b []byte, which uint8) {
		method := []string{"SearchTraceQL", "CountMetrics", "TagNames"}[which%3]
		if err := querygrpc.Raw(t.Context(), conn, method, b); err != nil && strings.Contains(err.Error(), "bug") {
			t.Fatal(err)
		}
	})
}

// FuzzMetricsPart adds anything that decodes to a count.
func FuzzMetricsPart(f *testing.F) {
	rng := rand.New(rand.NewPCG(1, 2))
	var queries []*traceql.Query
	for _, q := range []string{`{} | rate() by (name)`, `{} | quantile_over_time(duration, .5)`, `{} | avg_over_time(duration)`, `{} | min_over_time(duration)`, `{} | compare({status=error})`} {
		p, err := traceql.Parse(q)
		if err != nil {
			f.Fatal(err)
		}
		queries = append(queries, p)
		f.Add([]byte("\x81\xa1\x61s\x81\xa0"), uint8(rng.IntN(5)))
	}
	f.Fuzz(func(t *testing.T, b []byte, which uint8) {
		m, err := metrics.New(&traceql.MetricsRequest{Query: queries[int(which)%len(queries)], Start: 1e9, End: 5e9, Step: 1e9, Exemplars: 3}, metrics.Options{})
		if err != nil {
			t.Fatal(err)
		}
		var p wire.MetricsPart
		if querygrpc.Decode(b, &p) == nil && m.Add(t.Context(), p) == nil {
			if _, err := m.Answer(t.Context()); err != nil {
				t.Log(err)
			}
		}
	})
}
