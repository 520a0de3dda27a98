package deleter

import (
	"errors"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend/backendtest"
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

// TestScanWithWrongClock has a dry run that is old by one clock, or by both.
func TestScanWithWrongClock(t *testing.T) {
	const old = 30 * 24 * time.Hour
	for _, c := range []struct{ byMachine, byStore time.Duration }{{0, 0}, {old, 0}, {0, old}, {old, old}} {
		l := labOn(t, &backendtest.Memory{Now: func() time.Time { return time.Now().Add(c.byStore - c.byMachine) }})
		p, ctx := l.start(nil), t.Context()
		kept := min(c.byMachine, c.byStore) < old
		r := &deletion.Record{ID: ulid.MustNewDefault(time.Now().Add(-c.byMachine)), Tenant: acme, Kind: deletion.ByQuery, Query: aliceQuery, DryRun: true}
		l.check(deletion.MarkRecent(ctx, l.store, acme, r.ID))
		l.check(deletion.Create(ctx, l.store, r))
		l.check(deletion.MarkMatched(ctx, l.store, acme, r.ID))
		restore := l.store.Backup() // it has no manifest
		for _, restored := range []bool{false, true} {
			if restored {
				restore()
			}
			l.check(p.scanRecent(ctx))
			_, err := deletion.Get(ctx, l.store, acme, r.ID)
			marks := must(deletion.Recent(ctx, l.store))
			if (err == nil) != kept || (len(marks) > 0) != kept {
				t.Errorf("%+v, restored %t: the marks are %v, and the dry run gives %v", c, restored, marks, err)
			}
		}
	}
}

// TestRequestWithoutRecord stops between the two writes of a request. Only one that is old by the clocks of both its frontend
// and the store is forgotten.
func TestRequestWithoutRecord(t *testing.T) {
	const old = 2 * abandonedAfter
	for _, c := range []struct{ byFrontend, byStore time.Duration }{{0, 0}, {old, 0}, {0, old}, {old, old}} {
		age := c.byStore
		l := labOn(t, &backendtest.Memory{Now: func() time.Time { return time.Now().Add(-age) }})
		ctx := t.Context()
		r := &deletion.Record{ID: ulid.MustNewDefault(time.Now().Add(-c.byFrontend)), Tenant: acme, Kind: deletion.ByQuery, Query: aliceQuery}
		writes := 0
		_ = deletion.Create(ctx, l.store.Client(func(_, _ string, do func() error) error {
			if writes++; writes > 1 {
				return errors.New("not written yet")
			}
			return do()
		}), r)
		age = 0
		l.check(l.start(nil).job(r.ID).attempt(ctx))
		if waiting := must(deletion.Unmatched(ctx, l.store, acme)); (len(waiting) > 0) != (min(c.byFrontend, c.byStore) < old) {
			t.Errorf("%+v: %v wait for their records", c, waiting)
		}
	}
}
