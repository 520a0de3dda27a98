package incidents

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/frontend/notify/receivers"
)

// alarm tells the receivers of a tenant while its conditions are not judged and saved, so that nothing else can page. It
// has a timer of its own, because the worker may hang. All offers pass through it, and it is safe for concurrent use.
type alarm struct {
	*worker

	mu    sync.Mutex
	timer *time.Timer
	// judged is the last round of any process that could page. It names the alert, so that every owner sends the same.
	judged time.Time
	// expected is since when rounds must page, or zero while they need not. A restart is no stall, so the alert waits
	// for the later of the two times.
	expected time.Time
	// alert fires, or was resolved lately. It may be nil.
	alert *Alert
}

// lastJudged returns when a round last judged all conditions, or the present if none is expected.
func (s *state) lastJudged() time.Time {
	if s.Finished == 0 {
		return time.Now()
	}
	return time.UnixMilli(max(s.Finished, s.Judged))
}

// begin continues from the state that the last owner has left.
func (a *alarm) begin(s *state) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.judged = s.lastJudged()
	if s.Retried != 0 {
		a.expected = time.UnixMilli(s.Retried)
	}
}

// expect says whether the tenant has notifications.
func (a *alarm) expect(notifies bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case !notifies:
		a.expected = time.Time{}
		if a.isFiring() {
			*a.alert = withdraw(*a.alert, time.Now(), "Incident detection may still be stalled: its notifications were turned off")
			a.feed.Add(*a.alert)
		}
	case a.expected.IsZero():
		a.expected = time.Now()
	}
	a.schedule()
}

// isOverdue reports whether a round must page, and none could for too long.
func (a *alarm) isOverdue() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.isOverdueSince(a.judged)
}

func (a *alarm) isOverdueSince(since time.Time) bool {
	return !a.expected.IsZero() && time.Since(since) >= a.stallAfter(true)
}

// offer hands the alerts of a saved state to the feed, together with its own.
func (a *alarm) offer(s *state, alerts []Alert) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !s.isUnjudged && a.alert == nil && a.isOverdueSince(a.judged) { // the last owner may have sent it
		a.alert = a.newAlert()
		a.alert.Lapsed = true
	}
	if !s.isUnjudged && a.isFiring() {
		a.alert.EndsAt = time.Now()
		a.alert.Annotations = map[string]string{"summary": "Incident detection has resumed"}
	}
	if !s.isUnjudged || s.Finished != 0 {
		a.judged = s.lastJudged()
	}
	if a.alert != nil && !a.isFiring() && time.Since(a.alert.EndsAt) > validity {
		a.alert = nil
	}
	alerts = slices.Clip(alerts)
	switch {
	case a.alert != nil:
		alerts = append(alerts, *a.alert)
	case a.isOverdueSince(a.judged): // the last owner may have sent it
		unsure := a.newAlert()
		unsure.Lapsed = true
		alerts = append(alerts, *unsure)
	}
	a.feed.Offer(notify.Offer{Alerts: alerts})
	a.schedule()
}

func (a *alarm) stop() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.expected = time.Time{}
	a.schedule()
}

// The caller of the remaining methods holds mu.

func (a *alarm) isFiring() bool { return a.alert != nil && a.alert.EndsAt.IsZero() }

func (a *alarm) schedule() {
	if a.timer != nil {
		a.timer.Stop()
	}
	if a.expected.IsZero() || a.isFiring() {
		return
	}
	a.timer = time.AfterFunc(a.stallAfter(true)-time.Since(later(a.judged, a.expected)), func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		if !a.isFiring() && a.isOverdueSince(later(a.judged, a.expected)) {
			a.alert = a.newAlert()
			a.feed.Add(*a.alert)
		}
	})
}

// stallLabels have the name of the alerts of incidents, so that the alert takes their routes.
var stallLabels = map[string]string{
	receivers.NameLabel: alertName, receivers.KindLabel: receivers.Stalled, receivers.SeverityLabel: string(findings.Critical),
}

func (a *alarm) newAlert() *Alert {
	since := a.judged.UTC().Format("2006-01-02 15:04 UTC")
	alert := &Alert{
		ID: fmt.Sprint("stalled.", a.judged.UnixMilli()), Labels: a.withTenant(a.id, stallLabels), StartsAt: a.judged,
		Annotations: map[string]string{
			"summary":     "Incident detection has stalled",
			"description": "Clew has not checked all services since " + since + ", so an outage may page nobody. See the log of the frontends.",
		},
	}
	alert.Verbatim = verbatimOf(alert)
	return alert
}
