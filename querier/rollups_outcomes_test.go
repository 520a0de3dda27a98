package querier_test

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestOutcomesOfCalls wants a graph, and the span:callOutcome of each span, wherever the spans of a trace are stored.
func TestOutcomesOfCalls(t *testing.T) {
	for _, c := range []struct{ name, spans, graph, outcomes string }{
		{"refusal", "a client! HTTP=404; b server <1 HTTP=404", "a>b=1", "refused refused"},
		{"failure without a status", "a client AT=pay HTTP=503", "a>pay=1!1", "failed"},
		{"deadline", "a client! GRPC=4; b server <1 GRPC=1", "a>b=1!1", "failed failed"},
		{"server without a code", "a client HTTP=502; b server <1 http.request.method=GET", "a>b=1!1", "failed failed"},
		{"own timeout", "a server HTTP=500; a client <1 AT=pay HTTP=499", "a>pay=1!1 user>a=1!1", "failed failed"},
		{"cancelled for another failure", "a server HTTP=500; a client <1 AT=pay HTTP=499; a client! <1 AT=tax",
			"a>pay=1 a>tax=1!1 user>a=1!1", "failed cancelled failed"},
		{"RPC that is timed out", "a server HTTP=504; a client <1 AT=pay GRPC=1", "a>pay=1!1 user>a=1!1", "failed failed"},
		{"RPC of a client that has left", "a server HTTP=500; a client <1 AT=pay GRPC=1", "a>pay=1 user>a=1!1", "failed cancelled"},
		{"failure in a layer", "a client; b server <1 HTTP=200; b internal! <2 rpc.system=trpc", "a>b=1!1", "ok failed failed"},
		{"exception behind a 404", "a client; b server <1 HTTP=404; b internal! <2 rpc.system=trpc", "a>b=1", "ok refused failed"},
		{"request of another kind", "a internal http.request.method=GET http.route=/x HTTP=500", "user>a=1!1", "failed"},

		{"retry of a proxy", "a client HTTP=200; b server <1 HTTP=503; b server <1 HTTP=200", "a>b=1", "ok repeat ok"},
		{"retries in vain", "a client HTTP=503; b server <1 HTTP=503; b server <1 HTTP=503", "a>b=1!1", "failed repeat failed"},
		{"RPC beside its HTTP request", "a client; b server <1 http.request.method=POST user_agent.original=grpc-java/1 HTTP=200; b server <1 rpc.system=grpc GRPC=13",
			"a>b=1!1", "ok repeat failed"},
		{"RPC to the own process", "a server HTTP=200; a client <1 rpc.system=grpc AT=127.0.0.1; a server <2 rpc.system=grpc GRPC=13", "user>a=1!1", "failed ok repeat"},
		{"attempts of a model's SDK", "a internal openinference.span.kind=LLM AT=ai; a client <1 AT=ai HTTP=503; a client <1 AT=ai HTTP=200", "a>ai=1", "ok repeat ok"},

		{"mapper and driver", "a internal; a client! <1 DB=mysql @mapper *2000; a client <1 DB=mysql @driver", "a>mysql=1!1", "ok repeat failed"},
		{"concurrent statements", "a internal; a client <1 DB=mysql @driver *2000; a client <1 DB=mysql @driver", "a>mysql=2", "ok ok ok"},
		{"statements in a row", "a internal; a client <1 DB=mysql @mapper; a client <1 DB=mysql @driver", "a>mysql=2", "ok ok ok"},
		{"two systems", "a internal; a client <1 DB=mysql @mapper *2000; a client <1 DB=redis @driver", "a>mysql=1 a>redis=1", "ok ok ok"},
	} {
		t.Run(c.name, func(t *testing.T) {
			pushes := graphSpans(t, c.spans)
			checkGraph(t, pushes, c.graph)
			blocks := newMemoryBlocks(nil)
			for _, push := range pushes {
				blocks.writeGroups(t, rand.New(rand.NewPCG(1, 1)), setOf(t, push), 0, 0)
			}
			for _, q := range []*querier.Querier{newQuerier(sets(nil), blocks), newQuerier(sets{setOf(t, slices.Concat(pushes...))}, newMemoryBlocks(nil))} {
				if got := callOutcomesOf(t, q); got != c.outcomes {
					t.Errorf("span:callOutcome is %q, want %q", got, c.outcomes)
				}
			}
		})
	}
}

func callOutcomesOf(t *testing.T, q *querier.Querier) string {
	t.Helper()
	query, err := traceql.Parse(`{ span:callOutcome =~ ".*" }`)
	if err != nil {
		t.Fatal(err)
	}
	found, err := q.SearchTraceQL(t.Context(), tenant.Single, &traceql.SearchRequest{Query: query, Limit: 1})
	if err != nil || len(found.Traces) != 1 {
		t.Fatal(found, err)
	}
	spans := found.Traces[0].Spansets[0].Spans
	slices.SortFunc(spans, func(a, b traceql.SpanMatch) int { return cmp.Compare(a.Start, b.Start) })
	var outcomes []string
	for _, s := range spans {
		outcomes = append(outcomes, s.Attributes[0].Value.S)
	}
	return strings.Join(outcomes, " ")
}

func TestStreamsAreWaitsOnEdges(t *testing.T) {
	pushes := graphSpans(t, "a client http.request.method=GET HTTP=101; b server <1 http.request.method=GET HTTP=101")
	req := allMinutes(rollups.Edges)
	req.By |= rollups.ByFacts
	a, err := newQuerier(sets{setOf(t, slices.Concat(pushes...))}, newMemoryBlocks(nil)).Rollups(t.Context(), tenant.Single, req)
	if err != nil || len(a.Series) != 1 || a.Series[0].Facts != derived.Blocking {
		t.Errorf("got %+v, %v", a, err)
	}
}
