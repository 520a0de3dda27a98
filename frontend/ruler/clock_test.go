package ruler

import (
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/ruler/objective"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestStateWithWrongClock starts with a state that is old by one clock, or by both. Only then may the history, an
// unused ledger and the old counts of an objective be removed. A restore does not change their age.
func TestStateWithWrongClock(t *testing.T) {
	const old = 40 * 24 * time.Hour
	const young = 2 * time.Hour
	for _, c := range []struct {
		byMachine, byStore time.Duration
		restored           bool
	}{{old, young, false}, {young, old, false}, {old, old, false}, {young, young, true}, {old, old, true}} {
		testwait.Bubble(t, func(t *testing.T) {
			l := newLab(t)
			l.cfg.Path = ""
			l.store.Now = func() time.Time { return time.Now().Add(c.byStore - c.byMachine) }
			l.calls(tenant.Single, 0, 1, 3, good)
			r, stop := l.start(nil)
			l.save(r, tenant.Single, "", `{"name": "Budget", "objective": {"service": "shop", "target": 0.99, "window": "30d"}}`)
			l.until(2)
			r.mu.Lock()
			w := r.workers[tenant.Single]
			r.mu.Unlock()
			w.stateMu.Lock()
			w.state.History = []pastAlert{{Owner: "any", ResolvedAt: time.Now()}}
			w.state.Ledgers["unused"] = &objective.Ledger{To: rollups.Of(time.Now())}
			w.stateMu.Unlock()
			signal(w.urgent)
			l.until(3)
			stop()

			restore := l.store.Backup()
			time.Sleep(c.byMachine)
			if c.restored {
				restore()
			}
			l.spans.do(func() { clear(l.spans.of) })
			r, _ = l.start(nil)
			l.until(int(c.byMachine/time.Minute) + 8)
			s, err := r.stateOf(t.Context(), tenant.Single)
			must(t, err)
			slots := 0
			for _, ledger := range s.Ledgers {
				slots += len(ledger.Slots)
			}
			if kept := min(c.byMachine, c.byStore) < old; (len(s.History) > 0) != kept || (s.Ledgers["unused"] != nil) != kept || (slots > 0) != kept {
				t.Errorf("%+v: %d past alerts, %d ledgers and %d slots are left", c, len(s.History), len(s.Ledgers), slots)
			}
		})
	}
}

// TestClockWasBehind resolves an alert while the machine's clock is behind by more than the retention, and corrects it.
func TestClockWasBehind(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		const day = 24 * time.Hour
		const behind = 40 * day
		l := newLab(t)
		l.cfg.History.Retention = 20 * day
		l.store.Now = func() time.Time { return time.Now().Add(behind) }
		l.write("a.yaml", `{groups: [{name: g, rules: [{alert: Once, expr: 'minute() == 2'}]}]}`)
		_, stop := l.start(nil)
		l.until(10)
		stop()

		l.store.Now = time.Now
		l.write("a.yaml", `{groups: [{name: g, rules: [{alert: Never, expr: 'minute() == 60'}]}]}`)
		began := time.Now()
		for _, step := range []struct {
			age  time.Duration
			want int
		}{{0, 1}, {19 * day, 1}, {21 * day, 0}} {
			time.Sleep(time.Until(began.Add(behind + step.age)))
			r, stop := l.start(nil)
			time.Sleep(5 * time.Minute)
			s, err := r.stateOf(t.Context(), tenant.Single)
			must(t, err)
			if shown := l.overview(t.Context(), r, tenant.Single).Removed; len(s.History) != step.want || len(shown) != step.want {
				t.Errorf("after %v, %d past alerts are left, and %d are shown", step.age, len(s.History), len(shown))
			}
			stop()
		}
	})
}

// TestStateWithoutSettings starts without the configuration with which the state was kept, 40 days later.
func TestStateWithoutSettings(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		const later = 40 * 24 * time.Hour
		l := newLab(t)
		l.cfg.History = HistoryConfig{Retention: 90 * 24 * time.Hour, MaxAlerts: 5000}
		l.write("a.yaml", `{objectives: [{name: Budget, service: shop, target: 0.99, window: 30d}], groups: [{name: g, rules: [{alert: Once, expr: 'minute() == 2'}]}]}`)
		l.calls(tenant.Single, 0, 1, 3, good)
		_, stop := l.start(nil)
		l.until(10)
		stop()

		time.Sleep(later)
		l.cfg.History = DefaultConfig().History
		l.cfg.Path = ""
		r, _ := l.start(nil)
		l.save(r, tenant.Single, "", `{"name": "Other", "objective": {"service": "other", "target": 0.99, "window": "30d"}}`)
		l.until(int(later/time.Minute) + 20)
		s, err := r.stateOf(t.Context(), tenant.Single)
		must(t, err)
		if shown := l.overview(t.Context(), r, tenant.Single).Removed; len(s.History) != 1 || len(shown) != 1 || len(s.Ledgers) != 2 || r.maxAlerts(s).Value() != 5000 {
			t.Errorf("%d past alerts and %d ledgers are left, and %d alerts are shown, of at most %+v", len(s.History), len(s.Ledgers), len(shown), s.MaxAlerts)
		}
	})
}
