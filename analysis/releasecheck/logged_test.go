package releasecheck

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/storage/storagetest/recordtest"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
)

// The query of a logged error also finds the other failures of its operation. They are no evidence.
func TestLoggedErrorCountsOnlyItsOwnTraces(t *testing.T) {
	for traces, want := range map[uint64]Verdict{1: Pass, 40: Fail} {
		lab.At(t, minute(20), func(t *testing.T) {
			l, s := lab.New(t), newSite(t)
			s.batch = l.Next
			s.serve("1", 0, 10, 200, throwing(40, "Known"))
			s.serve("2", 10, 20, 200, throwing(40, "Known"))
			var records []recordtest.Record
			var own []string
			for n := range uint64(40) {
				failed := spans.Span{Trace: spans.TraceID(1<<40 + n%traces), ID: spans.ID(n + 1), Service: "shop", Version: "2", Name: "GET /cart",
					Kind: ptrace.SpanKindInternal, Start: minute(12), Duration: time.Millisecond, Status: ptrace.StatusCodeError}
				s.batch.Join(failed)
				records = append(records, recordtest.Record{Trace: failed.Trace, Span: failed.ID, Time: failed.Start, Attributes: map[string]any{"exception.type": "Fresh"}})
				own = append(own, fmt.Sprintf("%x", failed.Trace))
			}
			l.Push(tenant.Single, false)
			l.PushOTLP(tenant.Single.Logs(), recordtest.Stored(records...), false)

			reasons := s.ask(l.Querier, 20, nil).Reasons
			at := slices.IndexFunc(reasons, func(r Reason) bool { return r.Of == "exceptions" })
			if at < 0 {
				t.Fatalf("%+v", reasons)
			}
			r := reasons[at]
			hasOthers := slices.ContainsFunc(r.Examples, func(id string) bool { return !slices.Contains(own, id) })
			if r.Verdict != want || len(r.Examples) == 0 || hasOthers {
				t.Errorf("in %d traces: %+v, want %s", traces, r, want)
			}
		})
	}
}
