package querier_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/rollupstest"
	"github.com/clewtrace/clew/storage/storagetest/copiestest"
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
// Every other round has blocks of 0.6.0.
func TestLinkedParentsOracle(t *testing.T) {
	seed := testseed.New(t)
	for round := range effort.Rounds(t, 3, 10, 500) {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		pushes := withParentsInLinks(t, rng, rollupstest.RandomSpans(rng, minutesBegin, 20))
		place := mix
		if round%2 == 1 {
			place = mixWithEarlier
		}
		live, blocks := place(t, rng, pushes, nil)
		for range 2 {
			checkAssembly(t, newQuerier(live, blocks), pushes...)
			blocks.merge(t, rng)
		}
	}
}

// checkAssembly compares the answers that depend on copies and parents with brute force.
func checkAssembly(t *testing.T, q *querier.Querier, pushes ...[]byte) {
	t.Helper()
	merged := copiestest.Merged(t, pushes...)
	sent, err := trace.AssembleAll(merged...)
	if err != nil {
		t.Fatal(err)
	}
	truth, err := traceqltest.Read(merged...)
	if err != nil {
		t.Fatal(err)
	}
	for _, query := range []string{`{ }`, `{ name = "get" }`, `{ nestedSetParent < 0 }`, `{ span:parentID != nil }`, `{ kind = client } >> { } | select(span:parentID)`} {
		req := &traceql.SearchRequest{Query: parse(t, query), Limit: 100}
		found, err := q.SearchTraceQL(t.Context(), tenant.Single, req)
		if err != nil || !found.Complete() {
			t.Fatal(found, err)
		}
		if how := traceqltest.DiffSearch(found, truth.Search(req)); how != "" {
			t.Fatalf("%s: %s", query, how)
		}
		compareEnumerated(t, q, truth, query, storage.TimeRange{})
		for _, function := range []string{"count_over_time() by (name, status)", "count_over_time() by (trace:rootName)"} {
			req := &traceql.MetricsRequest{Query: parse(t, query+" | "+function), Start: base - uint64(time.Hour), End: base + uint64(time.Hour), Instant: true}
			counted, err := q.QueryMetrics(t.Context(), tenant.Single, req)
			if err != nil || !counted.Complete() {
				t.Fatal(counted, err)
			}
			if how := traceqltest.DiffMetrics(counted, truth.Metrics(req)); how != "" {
				t.Fatalf("%v: %s", req.Query, how)
			}
		}
	}
	for subject := range rollups.Subject(rollups.Subjects) {
		req := &rollups.Request{Subject: subject, To: 1 << 25, Step: 1, By: rollups.ByAll | rollups.ByNoParent, Weighted: true}
		got, err := q.Rollups(t.Context(), tenant.Single, req)
		if err != nil || !got.Completeness.Complete() {
			t.Fatal(got, err)
		}
		if how := (&fleet{t: t}).differs(t.Context(), req, got, sent); how != "" {
			t.Fatal(how)
		}
	}
	whole, err := trace.AssembleAll(pushes...)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range whole {
		got, _, err := q.Trace(t.Context(), tenant.Single, want.ID, storage.TimeRange{})
		if err != nil {
			t.Fatal(err)
		}
		if string(marshal(t, trace.Decode(got))) != string(marshal(t, trace.Decode(want))) {
			t.Fatalf("trace %s is not as it was sent", want.ID)
		}
	}
}
