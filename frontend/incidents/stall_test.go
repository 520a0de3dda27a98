package incidents

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/tenant"
)

// stallLab is a lab with receivers for one service, in which pay has paged.
type stallLab struct {
	*lab
	*onCall
	// obstacle is called in each detection, unless it is nil.
	obstacle atomic.Pointer[func(context.Context) error]
	stop     func()
}

func inStallLab(t *testing.T, test func(*stallLab)) {
	inLab(t, func(t *testing.T, l *lab) {
		s := &stallLab{lab: l, onCall: newOnCall(t), stop: func() {}}
		l.finds(outage("pay"))
		s.changeOwner()
		defer func() { s.stop() }()
		s.told(90*time.Second, "firing pay")
		l.after(0, "fired pay")
		test(s)
	})
}

func (s *stallLab) changeOwner() {
	s.stop()
	k := s.keeper()
	o := notify.Options{Alertmanagers: []string{"am"}, Poster: s.lab, Multitenancy: true}
	k.o.Notifier = s.onCall.notifier(o, s.store, "tenants: [acme], services: [pay]")
	find := k.find
	k.find = func(ctx context.Context, q spans.Counter, id tenant.ID, r findings.Request) (*findings.Answer, error) {
		if obstacle := s.obstacle.Load(); obstacle != nil {
			if err := (*obstacle)(ctx); err != nil {
				return nil, err
			}
		}
		return find(ctx, q, id, r)
	}
	ctx, cancel := context.WithCancel(s.lab.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { k.Run(ctx, duty.New(duty.Options{Store: s.store})) })
	s.stop = func() {
		cancel()
		wg.Wait()
	}
}

func (s *stallLab) obstruct(obstacle func(context.Context) error) { s.obstacle.Store(&obstacle) }

// told lets time pass, and checks what the webhook has got meanwhile.
func (s *stallLab) told(d time.Duration, want ...string) {
	s.lab.t.Helper()
	time.Sleep(d)
	s.wantNews(want...)
}

func failAtOnce(context.Context) error { return errNoQuerier }

func failAtTimeout(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestReceiversAreToldOfAStall(t *testing.T) {
	hang := func(context.Context) error {
		time.Sleep(10 * time.Minute)
		return errNoQuerier
	}
	for _, obstacle := range []func(context.Context) error{failAtOnce, failAtTimeout, hang} {
		inStallLab(t, func(s *stallLab) {
			s.obstruct(obstacle)
			s.told(2 * time.Minute)
			s.told(time.Minute, "firing stall")
			s.after(0, "fired stall")
			s.wantLast("slack", "Firing (critical): Incident detection has stalled")
			s.wantLast("pagerduty", `"event_action":"trigger"`, "may page nobody")
			s.told(6 * time.Minute)
			s.obstacle.Store(nil)
			s.told(3*time.Minute, "resolved stall")
			s.wantLast("slack", "Resolved: Incident detection has resumed")
			s.after(time.Hour, "resolved stall")

			s.obstruct(failAtOnce)
			s.told(4*time.Minute, "firing stall")
			s.set(func() { s.limits.Notify = false })
			s.skip(2 * time.Minute)
			s.wantOutcome("stall", Withdrawn)
		})
	}
}

func TestSlowExplanationsAreNoStallOfPaging(t *testing.T) {
	inStallLab(t, func(s *stallLab) {
		s.obstruct(func(ctx context.Context) error {
			<-ctx.Done()
			return nil
		})
		s.told(10 * time.Minute)
		s.changeOwner()
		s.told(10 * time.Minute)
		s.after(0)
	})
}

// The outbox is in the store, so only Alertmanager can be told at once. The receivers get the notice of
// notify.Notifier.WatchStore instead, which does not run here.
func TestStallWhileTheStoreIsDown(t *testing.T) {
	inStallLab(t, func(s *stallLab) {
		s.set(func() { s.storeDown = true })
		s.after(20*time.Minute, "fired stall")
		s.set(func() { s.storeDown = false })
		s.told(2*time.Minute, "firing stall", "resolved stall")
		s.after(0, "resolved stall")
	})
}

func TestStallIsToldOnceAcrossOwners(t *testing.T) {
	// No round of the first owner saves anything. Those of the next save, but cannot page.
	inStallLab(t, func(s *stallLab) {
		s.set(func() { s.storeDown = true })
		s.obstruct(failAtOnce)
		time.Sleep(4 * time.Minute)
		s.set(func() { s.storeDown = false })
		s.told(15*time.Second, "firing stall")
		for range 2 {
			s.changeOwner()
			s.told(10 * time.Minute)
		}
		s.obstacle.Store(nil)
		s.changeOwner()
		s.told(5*time.Minute, "resolved stall")
	})
}

func TestRestartIsNoStallButACrashInEachRoundIs(t *testing.T) {
	inStallLab(t, func(s *stallLab) {
		s.stop()
		time.Sleep(10 * time.Minute)
		s.obstruct(failAtOnce) // the queriers are not ready yet
		s.changeOwner()
		s.told(30 * time.Second)
		s.obstacle.Store(nil)
		s.changeOwner()
		s.told(10 * time.Minute)

		s.obstruct(failAtTimeout)
		for range 16 {
			s.changeOwner()
			time.Sleep(30 * time.Second)
		}
		s.wantNews("firing stall")
	})
}

// A new owner that has only the stall to tell knows nothing of the other alerts.
func TestStallOfANewOwnerResolvesNothing(t *testing.T) {
	inStallLab(t, func(s *stallLab) {
		s.obstruct(func(context.Context) error {
			time.Sleep(10 * time.Minute)
			return errNoQuerier
		})
		s.changeOwner()
		s.told(9*time.Minute, "firing stall")
	})
}
