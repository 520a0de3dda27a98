package traceqltest

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/columns"
)

// ManySpans returns live columns with n spans of ordinary kinds, for benchmarks: traces of
// 1 to 30 spans that start in the minute from epoch on, in the namespaces team-0 to team-3.
func ManySpans(t testing.TB, n int, epoch uint64) *columns.Set {
	t.Helper()
	rng := rand.New(rand.NewPCG(1, 2))
	set := columns.New("bench", columns.DefaultOptions())
	for made := 0; made < n; {
		all := ptrace.NewTraces()
		for range 500 {
			id := pcommon.TraceID{}
			for i := range id {
				id[i] = byte(rng.Uint32())
			}
			start := epoch + uint64(rng.IntN(int(time.Minute)))
			size := 1 + rng.IntN(30)
			for i := range size {
				r := all.ResourceSpans().AppendEmpty()
				service := rng.IntN(20)
				r.Resource().Attributes().PutStr("service.name", fmt.Sprintf("service-%d", service))
				r.Resource().Attributes().PutStr(namespaceKey, fmt.Sprintf("team-%d", service%4))
				s := r.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
				s.SetTraceID(id)
				s.SetSpanID(pcommon.SpanID{7: byte(i + 1), 0: id[0]})
				if i > 0 {
					s.SetParentSpanID(pcommon.SpanID{7: byte(1 + rng.IntN(i)), 0: id[0]})
				}
				s.SetName(fmt.Sprintf("op-%d", rng.IntN(50)))
				s.SetStartTimestamp(pcommon.Timestamp(start + uint64(i)*1e6))
				s.SetEndTimestamp(s.StartTimestamp() + pcommon.Timestamp(rng.ExpFloat64()*2e8))
				if rng.IntN(50) == 0 {
					s.Status().SetCode(ptrace.StatusCodeError)
				}
				a := s.Attributes()
				switch rng.IntN(3) {
				case 0:
					a.PutInt("http.status_code", int64(200+rng.IntN(304)))
					a.PutInt("http.size", int64(rng.IntN(1e5)))
				case 1:
					a.PutStr("db.statement", fmt.Sprintf("SELECT * FROM table_%d WHERE id = %d", rng.IntN(30), rng.IntN(1000)))
				}
				if rng.IntN(4) == 0 {
					a.PutStr("user.id", fmt.Sprintf("u%d", rng.IntN(100_000)))
				}
			}
			made += size
		}
		wire, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(all)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := set.Append(wire, 0); err != nil {
			t.Fatal(err)
		}
	}
	return set
}
