package ruler

import (
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/tenant"
)

// changeAlerts changes the saved alerts as if another release had saved them.
func (l *lab) changeAlerts(change func(*alert)) {
	saved := duty.NewState(l.store, tenant.Single, dutyName)
	s, err := loadState(l.Context(), saved)
	must(l, err)
	for _, rs := range s.Rules {
		for i := range rs.Alerts {
			change(&rs.Alerts[i])
		}
	}
	for i := range s.Resolved {
		change(&s.Resolved[i])
	}
	must(l, s.save(l.Context(), saved, nil))
}

// firedIn030 gives an alert of alwaysRule the form that it has if 0.3.0 has fired it.
func firedIn030(a *alert) {
	a.FiredAt = a.ActiveAt
	a.Nonce = 0
}

// firedIn040 gives an alert of alwaysRule the form that it has if 0.4.0 has fired it.
func firedIn040(a *alert) {
	firedIn030(a)
	a.Nonce = 4
}

// A new owner repeats the last evaluation, so that the alert seems to fire at that very time.
func TestAlertOfAnEarlierReleaseOpensOnce(t *testing.T) {
	for release, fired := range map[string]func(*alert){"0.3.0": firedIn030, "0.4.0": firedIn040} {
		t.Run(release, func(t *testing.T) {
			withWebhook(t, "", func(l *lab) {
				l.until(1)
				l.write("a.yaml", alwaysRule)
				file := l.cfg.ReceiversFile
				l.cfg.ReceiversFile = ""
				_, stop := l.start(nil)
				l.until(2)
				stop()
				l.changeAlerts(fired)
				l.cfg.ReceiversFile = file
				_, stop = l.start(nil)
				l.wantMessages(5*time.Minute, "firing Always")
				stop()
				l.start(nil)
				l.wantMessages(time.Hour, "")
			})
		})
	}
}

// The attempts to evaluate the rule are so far apart that its state has lapsed at the handover.
func TestFailingRuleStaysOpenAtAHandover(t *testing.T) {
	withWebhook(t, "", func(l *lab) {
		l.spans.noSpans = true
		l.write("a.yaml", "groups: [{name: g, interval: 1d, rules: [{alert: Hard, expr: '{ span.a = 1 } | rate() > 0'}]}]")
		l.until(1)
		_, stop := l.start(nil)
		l.wantMessages(time.Hour, "firing "+notEvaluated)
		stop()
		l.start(nil)
		l.wantMessages(time.Hour, "")
	})
}

// The ID decides the key in the outbox and in PagerDuty, which must stay the same in every release.
func TestAlertsKeepTheIDsOf040(t *testing.T) {
	w := &worker{Ruler: &Ruler{}}
	a := alert{Labels: map[string]string{"alertname": "Slow", "span.name": `GET "/"`}, FiredAt: time.Unix(1800000000, 0), Nonce: 7}
	const want = `{alertname="Slow", "span.name"="GET \"/\""}1800000000000000000 7`
	if got := w.offered(&a).ID; got != want {
		t.Errorf("the ID is %s, want %s", got, want)
	}
}
