package columns

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// TestRunsGrow checks that runs built incrementally have the same traces and rows as runs built at once.
func TestRunsGrow(t *testing.T) {
	seed := testseed.New(t)
	rng := rand.New(rand.NewPCG(seed, 1))
	ctx := context.Background()
	s := New("grows", Options{})
	kept := 0
	for step := range 8 {
		var before []*run
		if last := s.latest(); last != nil {
			before = last.runs
		}
		// Most spans are of new traces, some of one before.
		appendSpans(t, s, rng, 20_000, step*1000)
		now, err := s.snapshot(ctx)
		if err != nil {
			t.Fatal(err)
		}
		fresh := &snapshot{Set: s.freeze()}
		grown, _ := fresh.grown(0)
		m := runBuilder{ctx: t.Context(), s: fresh.Set, grown: grown}
		next, rows := uint32(0), 0
		for i, r := range now.runs {
			if slices.Contains(before, r) {
				kept++
			}
			if r.traces.Ordinal != next || len(r.rows) < runRows && i+1 < len(now.runs) || len(r.rows) > 3*runRows {
				t.Fatalf("run %d of %d: %d rows from trace %d, want %d", i, len(now.runs), len(r.rows), r.traces.Ordinal, next)
			}
			want := m.start(next, 0)
			for t := next; t < r.end(); t++ {
				m.order(want, t, m.grown[t].last)
			}
			if !slices.Equal(r.durations, want.durations) || !slices.Equal(r.resources, want.resources) || !slices.Equal(r.flags, want.flags) || !slices.Equal(r.last, want.last) ||
				!slices.Equal(r.traces.IDs, want.traces.IDs) || !slices.Equal(r.rows, want.rows) || !slices.Equal(r.starts, want.starts) || !slices.Equal(r.ops, want.ops) || !slices.Equal(r.shapes, want.shapes) || !slices.Equal(r.tree.Parent, want.tree.Parent) || !slices.Equal(r.tree.Subtree, want.tree.Subtree) ||
				!slices.Equal(r.traces.First, append(want.traces.First, uint32(len(want.rows)))) {
				t.Fatalf("step %d: run %d differs from one that is made at once", step, i)
			}
			m.finish(want)
			sorted := func(list []uint32) []uint32 { return slices.Sorted(slices.Values(list)) }
			if r.times != want.times || r.statusesIn != want.statusesIn || !slices.Equal(sorted(r.opsIn), sorted(want.opsIn)) ||
				!slices.Equal(sorted(r.shapesIn), sorted(want.shapesIn)) || !slices.Equal(sorted(r.resourcesIn), sorted(want.resourcesIn)) {
				t.Fatalf("step %d: run %d says other things of its rows than one that is made at once", step, i)
			}
			next, rows = r.end(), rows+len(r.rows)
		}
		if int(next) != s.NumTraces() || rows != s.Len() {
			t.Fatalf("runs of %d traces and %d rows, want %d and %d", next, rows, s.NumTraces(), s.Len())
		}
	}
	if kept == 0 {
		t.Error("no run was kept")
	}
}

// TestOrderFromRuns checks that the block order is the same whether or not it reuses the runs of earlier
// queries.
func TestOrderFromRuns(t *testing.T) {
	seed := testseed.New(t)
	var orders [2]*Order
	for asked := range orders {
		s, rng := New("ordered", Options{}), rand.New(rand.NewPCG(seed, 1))
		for step := range 4 {
			if appendSpans(t, s, rng, 14_000, step*1000); asked == 1 && step < 3 {
				if _, err := s.snapshot(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
		}
		s.Seal()
		orders[asked] = s.Order()
	}
	if !reflect.DeepEqual(orders[0], orders[1]) {
		t.Error("the orders differ")
	}
}

// appendSpans appends spans of traces from number first on, with IDs that never repeat.
func appendSpans(t testing.TB, s *Set, rng *rand.Rand, n, first int) {
	t.Helper()
	td := ptrace.NewTraces()
	resource := td.ResourceSpans().AppendEmpty()
	resource.Resource().Attributes().PutInt("first", int64(first))
	spans := resource.ScopeSpans().AppendEmpty().Spans()
	for range n {
		sp := spans.AppendEmpty()
		var id [16]byte
		var own, parent [8]byte
		binary.BigEndian.PutUint64(id[:], uint64(1+first+rng.IntN(1100)))
		binary.BigEndian.PutUint64(own[:], rng.Uint64()|1)
		sp.SetTraceID(id)
		sp.SetSpanID(own)
		if k := s.Len(); k > 0 && rng.IntN(2) == 0 {
			parent = s.Row(uint32(rng.IntN(k))).SpanID
		}
		sp.SetParentSpanID(parent)
		sp.SetStartTimestamp(1)
		if rng.IntN(200) == 0 { // unlike all others
			sp.SetName(strconv.Itoa(first))
			sp.Attributes().PutBool(sp.Name(), true)
			sp.SetStartTimestamp(pcommon.Timestamp(2 + rng.IntN(1<<30)))
			sp.SetEndTimestamp(3 * sp.StartTimestamp())
			sp.Status().SetCode(ptrace.StatusCode(first / 3000))
		}
	}
	b, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Append(b, 0); err != nil {
		t.Fatal(err)
	}
}
