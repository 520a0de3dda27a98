package notify

import (
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// watch lets a frontend tell of the lab's outages, if it speaks, until the test ends.
func (l *lab) watch(f *frontend, speaks bool) {
	f.ended.Go(func() { f.WatchStore(l.Context(), func() (_, _ bool) { return l.storeDown.Load(), speaks }) })
}

// wantOfBoth is want for a message to both receivers, which get it in any order.
func (l *lab) wantOfBoth(after time.Duration, message string) {
	l.Helper()
	time.Sleep(after)
	synctest.Wait()
	l.mu.Lock()
	slices.Sort(l.accepted)
	l.mu.Unlock()
	l.want(0, "chat "+message, "pager "+message)
}

func TestReceiversAreToldOfAnOutage(t *testing.T) {
	inLab(t, func(l *lab) {
		l.storeDown.Store(true)
		l.watch(l.start(), true)
		l.watch(l.start(), false)
		l.want(110 * time.Second)
		l.storeDown.Store(false)
		l.want(5 * time.Second)

		for range 2 {
			l.storeDown.Store(true)
			l.want(110 * time.Second)
			l.wantOfBoth(15*time.Second, "firing ClewFinding")
			for range 5 { // it flaps
				l.storeDown.Store(false)
				l.want(30 * time.Second)
				l.storeDown.Store(true)
				l.want(3 * time.Minute)
			}
			l.storeDown.Store(false)
			l.wantOfBoth(65*time.Second, "resolved ClewFinding")
		}
	})
}

func TestAnotherFrontendTellsOnlyOfAnOutageThatGoesOn(t *testing.T) {
	inLab(t, func(l *lab) {
		var speaks atomic.Bool
		f := l.start()
		f.ended.Go(func() { f.WatchStore(l.Context(), func() (_, _ bool) { return l.storeDown.Load(), speaks.Load() }) })
		takeOver := func() {
			speaks.Store(false)
			l.storeDown.Store(true)
			l.want(10 * time.Minute)
			speaks.Store(true)
		}
		takeOver() // the first frontend has the store back a little earlier
		l.want(5 * time.Second)
		l.storeDown.Store(false)
		l.want(5 * time.Minute)

		takeOver() // it has died
		l.wantOfBoth(time.Minute, "firing ClewFinding")
	})
}

func TestNoticeOfAnOutageIsRetried(t *testing.T) {
	inLab(t, func(l *lab) {
		var works atomic.Bool
		l.respondWith(func(a arrival) int {
			if a.receiver == "chat" && !works.Load() {
				return http.StatusServiceUnavailable
			}
			return 0
		})
		l.watch(l.start(), true)
		l.storeDown.Store(true)
		l.want(3*time.Minute, "pager firing ClewFinding")
		l.storeDown.Store(false)
		l.want(2*time.Minute, "pager resolved ClewFinding")
		works.Store(true)
		l.want(2*time.Minute, "chat firing ClewFinding", "chat resolved ClewFinding")
	})
}

func TestStallOfAnOutagePagesOnlyIfItLasts(t *testing.T) {
	for _, lasts := range []bool{false, true} {
		inLab(t, func(l *lab) {
			f, stall := l.start(), firing("ClewFinding", "kind", "stalled", "severity", "critical")
			l.watch(f, false) // another frontend has told the receivers
			l.storeDown.Store(true)
			time.Sleep(3 * time.Minute)
			f.offer(stall)
			time.Sleep(time.Hour)
			l.storeDown.Store(false)
			l.want(2 * time.Minute)
			if lasts {
				l.wantOfBoth(4*time.Minute, "firing ClewFinding")
				return
			}
			f.offer(resolved(stall))
			l.want(time.Hour)
		})
	}
}
