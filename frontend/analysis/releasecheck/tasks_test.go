package releasecheck

import (
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/storagetest/spans"
)

func TestFailingBackgroundTasksFailAVersion(t *testing.T) {
	for failEvery, want := range map[int]Verdict{1: Fail, 100: Pass} {
		s := newSite(t)
		s.serveWithTasks("1", 0, 100)
		s.serveWithTasks("2", 15, failEvery)
		if a := s.ask(s.querier(), 30, nil); a.Verdict != want {
			t.Errorf("if one task in %d fails: %+v", failEvery, a.Reasons)
		}
	}
}

// serveWithTasks adds a quarter of an hour of requests, each of which succeeds and starts a task of FastAPI.
func (s *site) serveWithTasks(version string, from, failEvery int) {
	for n := range 15 * 60 {
		s.traces++
		span := spans.Span{
			Trace: spans.TraceID(s.traces), ID: spans.ID(1), Service: "shop", Version: version, Scope: "opentelemetry.instrumentation.fastapi",
			Name: "POST /orders", Kind: ptrace.SpanKindServer, Start: minute(from).Add(time.Duration(n) * time.Second), Duration: 2 * time.Millisecond,
		}
		s.batch.Join(span)
		span.Parent = span.ID
		span.ID = spans.ID(2)
		span.Name = "BackgroundTask send_receipt"
		span.Kind = ptrace.SpanKindInternal
		span.Start = span.Start.Add(span.Duration)
		span.Status = spans.ErrorIf(n%failEvery == 0)
		s.batch.Join(span)
	}
}
