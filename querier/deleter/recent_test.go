package deleter

import (
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/deletion"
)

// TestScanRecent finds a request whose notification was lost, and keeps its mark while that is needed.
func TestScanRecent(t *testing.T) {
	l := newLab(t)
	l.fill(60)
	p, ctx := l.start(nil), t.Context()
	request, old := l.request(byQuery(aliceQuery)), ulid.MustNew(ulid.Timestamp(time.Now().Add(-dryRunLifetime-time.Hour)), nil)
	l.check(deletion.MarkRecent(ctx, l.store, acme, request))
	l.check(deletion.MarkRecent(ctx, l.store, acme, old))
	l.check(deletion.MarkRecent(ctx, l.store, "team-a", old))
	l.check(p.scanRecent(ctx))
	marks := must(deletion.Recent(ctx, l.store))
	if _, due := p.due[acme]; !due || len(marks) != 1 || len(marks[acme]) != 2 {
		t.Errorf("with a waiting request, %v are due and the marks are %v", p.due, marks)
	}
	l.check(deletion.MarkMatched(ctx, l.store, acme, request))
	l.check(p.scanRecent(ctx))
	if marks := must(deletion.Recent(ctx, l.store))[acme]; len(marks) != 1 || marks[0] != request {
		t.Errorf("the marks %v are left, want only that of the last day", marks)
	}
}
