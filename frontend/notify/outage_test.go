package notify

import (
	"context"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/frontend/notify/alertmanager"
	"github.com/clewtrace/clew/storage/tenant"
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

// restartable is a frontend that speaks of outages, and keeps its data directory.
type restartable struct {
	*lab
	dir  string
	stop func()

	// alert is the last one that its Alertmanager has got.
	alert atomic.Pointer[alertmanager.Alert]
}

func (l *lab) restartable() *restartable {
	r := &restartable{lab: l, dir: filepath.Join(l.TempDir(), "data"), stop: func() {}}
	l.Cleanup(func() { r.stop() })
	r.restart()
	return r
}

// restart starts a process that takes 90 seconds to notice an outage that has begun before.
func (r *restartable) restart() {
	r.stop()
	n, err := New(Options{File: r.file, Store: r.store, Transport: r.lab, DataDir: r.dir,
		Alertmanagers: []string{"alertmanager"}, Poster: r, UIOf: func(tenant.ID) string { return "https://clew" }})
	if err != nil {
		r.Fatal(err)
	}
	ctx, cancel := context.WithCancel(r.Context())
	started := time.Now()
	var running sync.WaitGroup
	running.Go(func() {
		n.WatchStore(ctx, func() (_, _ bool) {
			down := r.storeDown.Load() && time.Since(started) > 90*time.Second
			return down, down
		})
	})
	r.stop = func() { cancel(); running.Wait() }
}

func (r *restartable) Post(_ context.Context, _ string, _ tenant.ID, alerts []alertmanager.Alert) error {
	r.alert.Store(&alerts[0])
	return nil
}

func (r *restartable) wantAlert(fires bool) {
	r.Helper()
	if a := r.alert.Load(); a == nil || a.Labels["kind"] != "stalled" || a.Labels["reason"] != "bucket" || a.EndsAt.After(time.Now()) != fires {
		r.Errorf("Alertmanager has %+v; want it to fire: %t", a, fires)
	}
}

func TestNoticeIsResolvedAfterARestart(t *testing.T) {
	for name, restart := range map[string]func(*restartable){
		"just after the outage": func(r *restartable) {
			r.storeDown.Store(false)
			r.want(30 * time.Second)
			r.restart()
		},
		"just before its end": func(r *restartable) {
			r.restart()
			r.want(100 * time.Second)
		},
		"long before its end": func(r *restartable) {
			r.restart()
			r.wantOfBoth(time.Hour, "firing ClewFinding") // the last run may not have sent it
		},
	} {
		t.Run(name, func(t *testing.T) {
			inLab(t, func(l *lab) {
				l.write(strings.ReplaceAll(twoWebhooks, ", tenants: [acme]", ""))
				l.storeDown.Store(true)
				r := l.restartable()
				l.wantOfBoth(time.Hour, "firing ClewFinding")
				restart(r)
				r.wantAlert(true)
				l.storeDown.Store(false)
				l.wantOfBoth(3*time.Minute, "resolved ClewFinding")
				r.wantAlert(false)
				r.restart()
				l.want(time.Hour)
			})
		})
	}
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
