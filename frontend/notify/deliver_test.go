package notify

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/deletion"
)

func (l *lab) wantDropped(f *frontend, reason string, want float64) {
	l.Helper()
	if got := testutil.ToFloat64(f.m.dropped.WithLabelValues(reason)); got != want {
		l.Errorf("%v dropped as %s, want %v", got, reason, want)
	}
}

func always(status int) func(arrival) int { return func(arrival) int { return status } }

func TestAlertThatIsNoLongerOfferedIsResolved(t *testing.T) {
	inLab(t, func(l *lab) {
		f, a := l.start(), firing("A")
		f.offer(a)
		l.want(time.Second, "chat firing A")
		a.Lapsed = true
		f.offer(a)
		l.want(time.Hour)
		f.offer()
		l.want(absenceLimit - time.Second)
		l.want(2*time.Second, "chat resolved A withdrawn")
		if f.Busy() {
			l.Error("the feed is still busy")
		}

		// Another period with the same labels ends the first at once.
		f.offer(firing("B"))
		l.want(time.Second, "chat firing B")
		f.offer(firing("B"))
		l.want(time.Second, "chat resolved B withdrawn", "chat firing B")
		l.want(time.Hour)
	})
}

func TestResolutionKeepsItsTextAcrossARestart(t *testing.T) {
	inLab(t, func(l *lab) {
		f, a := l.start(), firing("A")
		a.Annotations = map[string]string{"summary": "calls fail"}
		f.offer(a)
		l.want(time.Second, "chat firing A")
		l.respondWith(always(http.StatusServiceUnavailable))
		a.Annotations = map[string]string{"summary": "calls failed"}
		f.offer(resolved(a))
		l.want(time.Minute)
		f.stop()
		l.respondWith(func(got arrival) int {
			if said := got.Alerts[0].Annotations["summary"]; said != "calls failed" {
				l.Errorf("the resolution says %q", said)
			}
			return 0
		})
		l.start()
		l.want(time.Minute, "chat resolved A")
	})
}

func TestRetriedOpeningHasNoOutcome(t *testing.T) {
	inLab(t, func(l *lab) {
		l.respondWith(always(http.StatusServiceUnavailable))
		f, a := l.start(), firing("A")
		a.Annotations = map[string]string{"summary": "calls fail"}
		f.offer(a)
		l.want(time.Second)
		a.Annotations = map[string]string{"summary": "calls fail. Its rule was deleted.", "outcome": "removed"}
		f.offer(resolved(a))
		l.want(time.Minute)
		f.stop()
		var summaries []string
		l.respondWith(func(got arrival) int {
			summaries = append(summaries, got.Alerts[0].Annotations["summary"])
			return 0
		})
		l.start()
		l.want(time.Minute, "chat firing A", "chat resolved A removed")
		if got := strings.Join(summaries, " | "); got != "calls fail | calls fail. Its rule was deleted." {
			l.Errorf("the summaries are %q", got)
		}
	})
}

func TestNotificationsWaitForTheStore(t *testing.T) {
	inLab(t, func(l *lab) {
		l.storeDown.Store(true)
		f, a := l.start(), firing("A")
		f.Offer(Offer{Alerts: []Alert{resolved(a)}, Unsaved: true})
		l.want(time.Hour)
		f.Offer(Offer{Unsaved: true})
		l.storeDown.Store(false)
		l.want(time.Minute) // another process may own the tenant by now
		f.offer()
		l.want(time.Second, "chat firing A", "chat resolved A")
		if testutil.ToFloat64(f.m.storeFailures) == 0 {
			l.Error("no failure of the store is counted")
		}
	})
}

func TestUnchangedAlertsCostNoRequests(t *testing.T) {
	inLab(t, func(l *lab) {
		var requests atomic.Int32
		f := l.startWith(l.store.Client(func(_, _ string, do func() error) error { requests.Add(1); return do() }), l)
		a := firing("A")
		f.offer(a)
		l.want(time.Second, "chat firing A")
		requests.Store(0)
		for range 60 {
			f.offer(a)
			l.want(time.Minute)
		}
		if n := requests.Load(); n > 0 {
			l.Errorf("%d requests to the store", n)
		}
	})
}

func TestFailingReceiverHoldsUpNothingElse(t *testing.T) {
	inLab(t, func(l *lab) {
		l.reload = giveUpAfter
		l.respondWith(func(a arrival) int {
			if a.receiver == "pager" || a.CommonLabels["alertname"] == "A" {
				return http.StatusInternalServerError
			}
			return 0
		})
		f, a, b := l.start(), firing("A"), firing("B", "severity", "critical")
		f.offer(a)
		l.want(time.Second)
		f.offer(a, b)
		l.want(time.Minute, "chat firing B")
		if got := testutil.ToFloat64(f.m.pending); got != 2 {
			l.Errorf("%v pending, want 2", got)
		}
		f.offer(resolved(a), resolved(b))
		l.want(giveUpAfter-time.Minute, "chat resolved B")
		l.wantDropped(f, droppedExpired, 0)
		l.want(time.Hour)
		l.wantDropped(f, droppedExpired, 2)
		f.offer()
		l.want(time.Second)
		if strings.Contains(l.stored(), "entries") || f.Busy() {
			l.Errorf("the outbox is %s", l.stored())
		}
	})
}

func TestOutboxWithWrongClock(t *testing.T) {
	inLab(t, func(l *lab) {
		l.store.Now = func() time.Time { return time.Now().Add(-2 * giveUpAfter) } // the machine's clock is ahead
		a := firing("A")
		a.StartsAt = l.store.Now()
		a.EndsAt = a.StartsAt
		l.start().offer(a)
		l.want(time.Minute, "chat firing A", "chat resolved A")
	})
}

// TestClockWasBehind corrects the machine's clock while a resolution waits for its receiver.
func TestClockWasBehind(t *testing.T) {
	inLab(t, func(l *lab) {
		const behind = 2 * giveUpAfter
		l.store.Now = func() time.Time { return time.Now().Add(behind) }
		f, a := l.start(), firing("A")
		f.offer(a)
		l.want(time.Minute, "chat firing A")
		l.respondWith(always(http.StatusServiceUnavailable))
		f.offer(resolved(a))
		l.want(time.Minute)
		f.stop()

		time.Sleep(behind)
		l.store.Now = time.Now
		l.respondWith(nil)
		l.start().offer()
		l.want(10*time.Minute, "chat resolved A")
	})
}

func TestRetries(t *testing.T) {
	for status, inTenMinutes := range map[int]int{400: 1, 403: 2, 404: 2, 429: 13, 503: 15} {
		inLab(t, func(l *lab) {
			l.respondWith(always(status))
			f, a := l.start(), firing("A")
			f.offer(a)
			l.want(10*time.Minute - time.Second)
			l.wantRequests(inTenMinutes)
			// The operator corrects the file.
			l.respondWith(nil)
			l.write(strings.Replace(twoWebhooks, ":1/chat", ":2/chat", 1))
			l.want(11*time.Second, "chat firing A")
			l.respondWith(always(http.StatusBadRequest))
			f.offer(resolved(a))
			l.want(time.Hour)
			l.wantDropped(f, droppedRefused, 1)
		})
	}
}

func TestRateLimitOfSlack(t *testing.T) {
	inLab(t, func(l *lab) {
		l.write(strings.Replace(twoWebhooks, "webhook", "slack", 1))
		var alerts []Alert
		for i := range 30 {
			alerts = append(alerts, firing(fmt.Sprint(i)))
		}
		l.start().offer(alerts...)
		time.Sleep(9500 * time.Millisecond)
		l.wantRequests(10)
		time.Sleep(time.Minute)
		l.wantRequests(30)
	})
}

func TestFileChanges(t *testing.T) {
	inLab(t, func(l *lab) {
		f, a := l.start(), firing("A", "severity", "warning")
		f.offer(a)
		l.want(time.Second, "chat firing A")
		l.write("receivers: [")
		l.want(time.Minute)
		if testutil.ToFloat64(f.m.stale) != 1 || !f.Notifies(acme) || f.Notifies("other") {
			l.Error("the previous receivers are not in use")
		}
		l.write(strings.Replace(twoWebhooks, "critical", "warning", 1))
		l.want(time.Minute, "pager firing A")
		// Whoever has had the opening gets the resolution.
		l.write(twoWebhooks)
		l.respondWith(func(a arrival) int { return map[string]int{"chat": 503}[a.receiver] })
		l.want(time.Minute)
		f.offer(resolved(a))
		l.want(time.Minute, "pager resolved A")
	})
}

func TestOutboxIsBounded(t *testing.T) {
	inLab(t, func(l *lab) {
		l.respondWith(always(http.StatusNotFound))
		var alerts []Alert
		for i := range 700 {
			alerts = append(alerts, resolved(firing(fmt.Sprint(i), "text", strings.Repeat("x<", 5000))))
		}
		f := l.start()
		f.offer(alerts...)
		l.want(time.Second)
		size, entries := len(l.stored()), strings.Count(l.stored(), `"key"`)
		if size > maxSourceBytes || size < maxSourceBytes*3/4 {
			l.Errorf("the outbox has %d bytes", size)
		}
		f.offer()
		l.want(time.Second)
		l.wantDropped(f, droppedFull, float64(len(alerts)-entries))
	})
}

func TestDeletionReachesTheOutbox(t *testing.T) {
	inLab(t, func(l *lab) {
		const marker = "Quagga"
		f := l.start()
		gone := firing(marker, "user", marker)
		gone.Annotations, gone.GeneratorURL, gone.Service, gone.Environment = map[string]string{"summary": marker}, marker, marker, marker
		kept, muted := firing("Kept"), firing("Muted")
		l.mute(f, `{"for": "1h", "name": "Muted"}`)
		f.offer(gone)
		l.want(time.Second, "chat firing "+marker)
		l.respondWith(always(http.StatusServiceUnavailable))
		f.offer(resolved(gone), kept, muted)
		l.want(time.Second)
		done, _, err := f.Purge(l.Context(), acme, &deletion.Record{})
		if must(l, err); !done {
			l.Error("the deletion waits")
		}
		l.respondWith(nil)
		l.want(time.Minute, "chat resolved ClewDetailsDeleted")
		if strings.Contains(l.stored(), marker) {
			l.Errorf("the outbox is %s", l.stored())
		}
		f.offer(kept, muted)
		l.want(time.Minute, "chat firing Kept")
	})
}

// version1 must stay readable.
const version1 = `{"entries":[{"key":"k","source":"alerts","fingerprint":"f","details":{"labels":{"alertname":"Old"},"annotations":{"summary":"s"},` +
	`"link":"l","service":"s","environment":"e"},"start":946684700000,"end":946684750000,"muted":true,"to":{"chat":{"opened":true,"attempts":1,"claim":"c"}}}],` +
	`"mutes":[{"id":"m","name":"n","service":"s","environment":"e","severity":"v","comment":"c","by":"b","at":1,"until":946699999000}],` +
	`"attempts":{"chat":{"at":2,"error":"e"}}}`

func TestStoredVersions(t *testing.T) {
	inLab(t, func(l *lab) {
		object := duty.NewState(l.store, acme, Object)
		must(l, object.Save(l.Context(), 1, []byte(version1)))
		if got := l.stored(); got != version1 {
			l.Errorf("version 1 is read as %s", got)
		}
		f := l.start()
		l.want(claimLimit - time.Second)
		l.want(5*time.Second, "chat resolved Old")

		object.Load(l.Context(), 1)
		must(l, object.Save(l.Context(), 1, []byte(`{"entries":[null]}`)))
		f.offer(firing("A"))
		l.want(time.Second, "chat firing A")

		object.Load(l.Context(), 1)
		must(l, object.Save(l.Context(), version+1, []byte("{}")))
		f.offer(firing("B"))
		l.want(time.Minute)
		if _, err := read(l.Context(), l.store, acme); !errors.Is(err, duty.ErrLaterVersion) {
			l.Errorf("the outbox of a later release was replaced: %v", err)
		}
		f.offer()
	})
}
