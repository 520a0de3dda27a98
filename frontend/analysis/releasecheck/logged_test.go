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
	checkLogged(t, func(s spans.Span) recordtest.Record {
		return recordtest.Record{Trace: s.Trace, Span: s.ID, Time: s.Start, Attributes: map[string]any{"exception.type": "Fresh"}}
	})
}

// The record names neither its service nor its version, and has the IDs only in its line.
func TestErrorInAContainerFileCounts(t *testing.T) {
	const line = `{"level":50,"trace_id":"%x","span_id":"%x","msg":"no cart","err":{"type":"Fresh","message":"no stock"}}`
	checkLogged(t, func(s spans.Span) recordtest.Record {
		return recordtest.Record{Time: s.Start, Body: fmt.Sprintf(line, s.Trace[:], s.ID[:])}
	})
}

// checkLogged checks a version whose new failures have their exception only in a record.
func checkLogged(t *testing.T, logged func(spans.Span) recordtest.Record) {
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
				records = append(records, logged(failed))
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
