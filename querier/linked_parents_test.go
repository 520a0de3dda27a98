package querier_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/rollupstest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// withParentsInLinks gives each span with a parent a child_of link to it. Most spans then lose their parent_span_id.
func withParentsInLinks(t *testing.T, rng *rand.Rand, pushes [][]byte) (out [][]byte) {
	for _, push := range pushes {
		td, err := new(ptrace.ProtoUnmarshaler).UnmarshalTraces(push)
		if err != nil {
			t.Fatal(err)
		}
		for _, rs := range td.ResourceSpans().All() {
			for _, s := range rs.ScopeSpans().At(0).Spans().All() {
				if s.ParentSpanID().IsEmpty() {
					continue
				}
				spans.ChildOf(s, s.ParentSpanID())
				if rng.IntN(4) > 0 {
					s.SetParentSpanID(pcommon.SpanID{})
				}
			}
		}
		out = append(out, marshal(t, td))
	}
	return out
}

// TestLinkedParentIsNoRoot has a child on a host whose clock is behind.
func TestLinkedParentIsNoRoot(t *testing.T) {
	root, child := spans.New(), spans.New()
	root.Add(spans.Span{Trace: spans.TraceID(1), ID: spans.ID(1), Service: "web", Name: "cart", Start: minutesBegin})
	spans.ChildOf(child.Add(spans.Span{Trace: spans.TraceID(1), ID: spans.ID(2), Service: "stock", Start: minutesBegin.Add(-time.Millisecond)}), spans.ID(1))
	rng, pushes := rand.New(rand.NewPCG(1, 2)), [][]byte{root.OTLP(), child.OTLP()}
	checkGraph(t, pushes, "web>stock=1")
	for range 8 {
		q := newQuerier(mix(t, rng, pushes, nil))
		a, err := q.SearchTraceQL(t.Context(), tenant.Single, &traceql.SearchRequest{Query: parse(t, `{ name = "cart" } > { }`), Limit: 10})
		if err != nil || len(a.Traces) != 1 || a.Traces[0].RootName != "cart" {
			t.Fatalf("found %+v, %v; want one trace with the root cart", a, err)
		}
	}
}

// TestLinkedParentsOracle compares searches, the service graph and whole traces with brute force, before and after a merge.
func TestLinkedParentsOracle(t *testing.T) {
	seed := testseed.New(t)
	for round := range effort.Rounds(t, 3, 10, 500) {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		pushes := withParentsInLinks(t, rng, rollupstest.RandomSpans(rng, minutesBegin, 20))
		sent, err := trace.AssembleAll(pushes...)
		if err != nil {
			t.Fatal(err)
		}
		truth, err := traceqltest.Read(pushes...)
		if err != nil {
			t.Fatal(err)
		}
		live, blocks := mix(t, rng, pushes, nil)
		for range 2 {
			q := newQuerier(live, blocks)
			for _, query := range []string{`{ nestedSetParent < 0 }`, `{ kind = client } >> { } | select(span:parentID)`} {
				req := &traceql.SearchRequest{Query: parse(t, query), Limit: 100}
				found, err := q.SearchTraceQL(t.Context(), tenant.Single, req)
				if err != nil {
					t.Fatal(err)
				}
				if how := traceqltest.DiffSearch(found, truth.Search(req)); how != "" {
					t.Fatalf("round %d: %s: %s", round, query, how)
				}
			}
			graph := &rollups.Request{Subject: rollups.Edges, To: 1 << 25, Step: 1, By: rollups.ByAll, Weighted: true}
			edges, err := q.Rollups(t.Context(), tenant.Single, graph)
			if err != nil {
				t.Fatal(err)
			}
			if how := (&fleet{t: t}).differs(t.Context(), graph, edges, sent); how != "" {
				t.Fatalf("round %d: %s", round, how)
			}
			for _, want := range sent {
				got, _, err := q.Trace(t.Context(), tenant.Single, want.ID, storage.TimeRange{})
				if err != nil {
					t.Fatal(err)
				}
				if string(marshal(t, trace.Decode(got))) != string(marshal(t, trace.Decode(want))) {
					t.Fatalf("round %d: trace %s is not as it was sent", round, want.ID)
				}
			}
			blocks.merge(t, rng)
		}
	}
}
