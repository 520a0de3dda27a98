package incidents

import (
	"strings"
	"testing"
	"time"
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
