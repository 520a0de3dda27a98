package compactor

import (
	"math/rand/v2"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/trace"
)

// TestThinnedBytes keeps a tenth of the traces. With the rollups of the others, they may take at most 1.2 times
// the bytes of a block that was written from the kept spans alone.
func TestThinnedBytes(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l, rng := newRulesLab(t, 1, exampleRules, nil), rand.New(rand.NewPCG(1, 2))
		all, kept := ptrace.NewTraces(), ptrace.NewTraces()
		allSpans, keptSpans := all.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans(), kept.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans()
		for range 10_000 {
			var id trace.ID
			for i := range id {
				id[i] = byte(rng.Uint32())
			}
			s := allSpans.AppendEmpty()
			s.SetTraceID(pcommon.TraceID(id))
			s.SetSpanID(pcommon.SpanID(id[:8]))
			s.SetName([]string{"get", "put"}[rng.IntN(2)])
			s.Attributes().PutInt("user", rng.Int64N(1e6))
			s.SetStartTimestamp(pcommon.NewTimestampFromTime(time.Now().Add(time.Duration(rng.Int64N(int64(time.Minute))))))
			s.SetEndTimestamp(s.StartTimestamp() + 1e6 + pcommon.Timestamp(rng.IntN(9e6)))
			if retention.Position(&id) < retention.All/10 {
				s.CopyTo(keptSpans.AppendEmpty())
			}
		}
		encode := func(td ptrace.Traces) []byte {
			b, _ := new(ptrace.ProtoMarshaler).MarshalTraces(td) // it cannot fail
			return b
		}
		l.push(encode(all))
		alone, _ := l.buildOf("other", [][]byte{encode(kept)})
		l.at(5 * day)
		bytes := uint64(0)
		for _, e := range l.blocks(thinned) {
			bytes += e.Bytes()
		}
		if l.rows() != keptSpans.Len() || float64(bytes) > 1.2*float64(alone.Block.Bytes()) {
			t.Errorf("%d spans take %d bytes, and %d spans alone take %d", l.rows(), bytes, keptSpans.Len(), alone.Block.Bytes())
		}
	})
}
