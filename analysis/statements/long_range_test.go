package statements

import (
	"context"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/analysis/spans"
	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/ingester/ingestertest"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/recent"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage/rollups"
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

// The statements of a long period come from some of its row groups, unless there are few enough calls to read all.
func TestLongRange(t *testing.T) {
	const blocks, perBlock = 4, 800
	in := ingestertest.Open(t, vfs.NewMemory(), "data", ingester.DefaultConfig())
	t.Cleanup(in.Stop)
	q, rng := querier.New(querier.DefaultConfig(), recent.Alone(in.Identity(), in), in.Blocks, querier.Options{}), rand.New(rand.NewPCG(1, 2))
	start := time.Now().Add(-2 * time.Hour).Truncate(time.Minute)
	for b := range blocks {
		traces := ptrace.NewTraces()
		rs := traces.ResourceSpans().AppendEmpty()
		rs.Resource().Attributes().PutStr("service.name", "cart")
		spans := rs.ScopeSpans().AppendEmpty().Spans()
		for i := range perBlock {
			s := spans.AppendEmpty()
			s.SetTraceID(pcommon.TraceID(binary.BigEndian.AppendUint64(make([]byte, 8), rng.Uint64())))
			s.SetSpanID(pcommon.SpanID(binary.BigEndian.AppendUint64(nil, rng.Uint64())))
			s.SetKind(ptrace.SpanKindClient)
			s.SetName("SELECT items")
			s.SetStartTimestamp(pcommon.NewTimestampFromTime(start.Add(time.Duration(b*perBlock+i) * time.Second)))
			s.SetEndTimestamp(s.StartTimestamp() + 1e6)
			s.Attributes().PutStr("db.system.name", "postgresql")
			s.Attributes().PutStr("server.address", "db")
		}
		ingestertest.AddBlock(t, in.Blocks, "a", traces, 20)
	}
	edges, err := q.Rollups(t.Context(), "a", &rollups.Request{Subject: rollups.Edges, From: rollups.Of(start), To: rollups.Of(start) + 60, Step: 60,
		By: rollups.ByClient | rollups.ByServer, Percentiles: true})
	if err != nil {
		t.Fatal(err)
	}
	for maxSpans, searched := range map[int]int64{400: 400, 700: 640, 1000: blocks * perBlock, 5000: blocks * perBlock} {
		w := &watched{Searcher: q}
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
