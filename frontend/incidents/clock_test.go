package incidents

import (
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/tenant/limits"
)

// TestRetentionWithWrongClock restarts when an incident is past its retention by one clock, or by both. A
// restore does not change its age.
func TestRetentionWithWrongClock(t *testing.T) {
	const old = 30 * 24 * time.Hour
	for _, c := range []struct {
		byMachine, byStore time.Duration
		restored           bool
	}{{old, 0, false}, {0, old, false}, {old, old, false}, {time.Hour, time.Hour, true}, {old, 0, true}, {old, old, true}} {
		inLab(t, func(t *testing.T, l *lab) {
			l.limits.Notify, l.cfg.HistoryInterval = false, 10*time.Minute
			l.store.Now = func() time.Time { return time.Now().Add(c.byStore - c.byMachine) }
			stop := l.start()
			f := outage("pay", "web")
			l.finds(f)
			l.after(20 * time.Minute)
			l.finds(ended(f))
			l.after(time.Hour)
			stop()
			l.finds()
			restore := l.store.Backup()
			time.Sleep(c.byMachine)
			if c.restored {
				restore()
			}
			l.start()
			l.after(time.Hour)
			if kept := strings.Contains(l.stored(), "pay"); kept != (min(c.byMachine, c.byStore) < old) {
				t.Errorf("%+v: the incident is kept: %t", c, kept)
			}
		})
	}
}

// TestClockWasBehind corrects the machine's clock after an incident was resolved, or while it is open.
func TestClockWasBehind(t *testing.T) {
	const behind, day = 30 * 24 * time.Hour, 24 * time.Hour
	for _, isResolved := range []bool{true, false} {
		inLab(t, func(t *testing.T, l *lab) {
			l.limits.Notify, l.cfg.HistoryInterval = false, 10*time.Minute
			l.limits.Retention = 6 * day
			l.store.Now = func() time.Time { return time.Now().Add(behind) }
			stop := l.start()
			f := outage("pay", "web")
			l.finds(f)
			l.after(20 * time.Minute)
			if isResolved {
				l.finds(ended(f))
				l.after(time.Hour)
			}
			stop()
			l.finds()
			time.Sleep(behind)
			l.store.Now = time.Now
			for _, wantKept := range []bool{true, true, false} {
				stop := l.start()
				l.after(day + time.Hour) // the rounds of an idle tenant are rare
				if kept := strings.Contains(l.stored(), "pay"); kept != wantKept {
					t.Errorf("resolved: %t, at %v: the incident is kept: %t", isResolved, time.Now(), kept)
				}
				stop()
				time.Sleep(3 * day)
			}
		})
	}
}

// TestRetentionAfterSlip loses the retention with which an incident was stored, and then sets a shorter one.
func TestRetentionAfterSlip(t *testing.T) {
	const day = 24 * time.Hour
	inLab(t, func(t *testing.T, l *lab) {
		l.limits.Notify = false
		l.limits.Retention = 90 * day
		l.retentionDelay = 3 * time.Hour
		l.cfg.HistoryInterval = 10 * time.Minute
		stop := l.start()
		f := outage("pay", "web")
		l.finds(f)
		l.after(20 * time.Minute)
		l.finds(ended(f))
		l.after(time.Hour)
		stop()
		l.finds()
		time.Sleep(30 * day)
		for _, step := range []struct{ configured, runs, applies time.Duration }{
			{limits.DefaultFindings().Retention, 4 * time.Hour, 90 * day},
			{7 * day, 2 * time.Hour, 90 * day},
			{7 * day, 2 * time.Hour, 7 * day},
		} {
			l.set(func() { l.limits.Retention = step.configured })
			stop := l.start()
			l.after(step.runs)
			h := l.list(t.Context(), Query{Start: time.Now().Add(-40 * day)})
			isKept := step.applies > 30*day
			if strings.Contains(l.stored(), "pay") != isKept || (len(h.Incidents) == 1) != isKept || h.Retention != step.applies.Seconds() {
				t.Errorf("%+v: %+v", step, h)
			}
			stop()
		}
	})
}
