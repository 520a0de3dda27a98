package compactor

import (
	"math"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// TestRetriedSpanWhoseEndWraps stores a span twice that starts just before 2^64 and ends just after 0. The end of
// its trace then says nothing about its start. It must count once, whatever else the two blocks have of the trace.
func TestRetriedSpanWhoseEndWraps(t *testing.T) {
	timed := func(k int, start, end uint64) []byte {
		td, _ := new(ptrace.ProtoUnmarshaler).UnmarshalTraces(spanOf(1, k, "get", unset))
		s := td.ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0)
		s.SetStartTimestamp(pcommon.Timestamp(start))
		s.SetEndTimestamp(pcommon.Timestamp(end))
		b, _ := new(ptrace.ProtoMarshaler).MarshalTraces(td)
		return b
	}
	const last = math.MaxUint64
	retried := timed(1, last-50, 70)
	others := [][]byte{timed(2, last-900, 30), timed(3, 1000, 2000), timed(4, 5000, 6000), timed(5, 1<<63+5, 1<<63+6), timed(6, last-10, last)}
	for a := range others {
		for b := range len(others) + 1 {
			testwait.Bubble(t, func(t *testing.T) {
				l := newRulesLab(t, 1, "rules: [{query: '{}', retention: 1d}]", nil)
				l.push(retried, others[a])
				l.push(append([][]byte{retried}, others[b:min(b+1, len(others))]...)...)
				l.checkRollups(&rollups.Request{From: rollups.OfNanos(last) - 9, To: rollups.OfNanos(last) + 1, Step: 1, By: rollups.ByAll}, l.all())
			})
		}
	}
}
