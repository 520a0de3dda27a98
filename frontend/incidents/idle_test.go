package incidents

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	analysisspans "github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// lastSpan is a lab whose tenant had its last span at a time.
type lastSpan struct {
	*lab
	at time.Time
}

func (s *lastSpan) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (a *rollups.Answer, err error) {
	if r.Step != idleStep {
		return s.lab.Rollups(ctx, id, r)
	}
	a = &rollups.Answer{}
	s.set(func() {
		if m := rollups.Of(s.at); m >= r.From {
			a.Series = []rollups.Series{{Points: []rollups.Point{{Minute: m - (m-r.From)%idleStep, Calls: 1}}}}
		}
	})
	return a, nil
}

// TestIdleTenant follows a tenant that stops sending, whose daily job is then missed, and which returns in the end.
func TestIdleTenant(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		const day = 24 * time.Hour
		l.limits.Notify, l.limits.Retention = false, 3*day
		began := time.Now()
		spans, k, rounds := &lastSpan{l, began}, l.keeper(), 0
		k.o.Querier, k.o.Notifier = spans, l.notifier()
		k.find = func(context.Context, analysisspans.Counter, tenant.ID, findings.Request) (*findings.Answer, error) {
			l.set(func() { rounds++ })
			if idle := time.Since(began); idle < day || idle > 2*day {
				return &findings.Answer{}, nil
			}
			missed := outage("pay")
			missed.Kind, missed.Since = findings.Silent, began.Add(day).UnixMilli()
			return &findings.Answer{Findings: []*findings.Finding{&missed}}, nil
		}
		duties := duty.New(duty.Options{Store: l.store, HearsAll: func() bool { return true }})
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		defer wg.Wait()
		defer cancel()
		wg.Go(func() { k.Run(ctx, duties) })
		roundsIn := func(d time.Duration) (n int) {
			time.Sleep(d)
			synctest.Wait()
			l.set(func() { n, rounds = rounds, 0 })
			return n
		}
		if n := roundsIn(time.Hour); n < 3 || n > 6 {
			t.Errorf("%d rounds in the first idle hour", n)
		}
		// The only idle tenant is also the one that package duty checks every hour.
		if n := roundsIn(dormantAfter - time.Hour); n > int(dormantAfter/time.Hour)+10 {
			t.Errorf("%d rounds until the tenant is dormant", n)
		}
		if h := l.list(t.Context(), Query{}); !slices.Equal(titles(h), []string{"pay fails"}) || h.Incidents[0].Until == 0 {
			t.Errorf("the missed job is stored as %+v", h.Incidents)
		}
		roundsIn(time.Hour)
		if n := roundsIn(day); n > 0 || strings.Contains(l.stored(), "pay fails") {
			t.Errorf("a dormant tenant has %d rounds, and after the retention the state %s", n, l.stored())
		}
		l.set(func() { spans.at = time.Now() })
		duties.Wake(acme)
		if n := roundsIn(2 * time.Second); n != 1 {
			t.Errorf("%d rounds after new spans", n)
		}
	})
}

func TestPauseOfIdleTenant(t *testing.T) {
	now := time.Now()
	const none, forever = -1, 0
	file := filepath.Join(t.TempDir(), "receivers.yaml")
	os.WriteFile(file, []byte("receivers: []"), 0o600)
	withFile, err := notify.New(notify.Options{File: file})
	if err != nil {
		t.Fatal(err)
	}
	unread := withFile.Feed(acme, notify.Source{})
	for name, c := range map[string]struct {
		worker
		notify bool
		want   time.Duration
	}{
		"active":                      {want: none},
		"idle":                        {worker: worker{idle: 20 * time.Minute}, want: 20 * time.Minute},
		"idle for days":               {worker: worker{idle: 50 * time.Hour}, want: maxPause},
		"open incident":               {worker: worker{idle: 20 * time.Minute, opened: 1}, want: none},
		"long silence":                {worker: worker{idle: 2 * time.Hour, opened: 1}, want: 2 * time.Hour},
		"notifications":               {worker: worker{idle: time.Hour}, notify: true, want: none},
		"notifications, idle for 16h": {worker: worker{idle: 16 * time.Hour}, notify: true, want: time.Hour},
		"firing alert":                {worker: worker{idle: 16 * time.Hour, alerts: []Alert{{}}}, notify: true, want: none},
		"outbox not read yet":         {worker: worker{idle: dormantAfter, feed: unread}, want: none},
		"dormant":                     {worker: worker{idle: dormantAfter}, want: forever},
		"dormant, with history":       {worker: worker{idle: dormantAfter, expiry: now.Add(3 * time.Hour)}, want: 3 * time.Hour},
	} {
		c.Keeper = &Keeper{cfg: DefaultConfig()}
		c.feed = cmp.Or(c.feed, &notify.Feed{})
		got := time.Duration(none)
		if until, ok := c.pauseUntil(now, c.notify); ok {
			got = max(until.Sub(now), forever)
		}
		if got != c.want {
			t.Errorf("%s: the pause is %v, want %v", name, got, c.want)
		}
	}
}
