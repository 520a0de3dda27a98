package ruler

import (
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/tenant"
)

// changeAlerts changes the saved alerts as a frontend of another release does while it owns the tenant.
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

// savedBy030 drops the fields that 0.3.0 does not know.
func savedBy030(a *alert) {
	a.Nonce = 0
	a.URLs = nil
}

// firedIn030 gives an alert of alwaysRule the form that it has if 0.3.0 has fired it.
func firedIn030(a *alert) {
	a.FiredAt = a.ActiveAt
	a.Nonce = 0
}

// evaluatedBy040 repeats the first evaluation of an alert of alwaysRule as 0.4.0 does.
func evaluatedBy040(a *alert) {
	if a.Nonce == 0 && a.FiredAt.Equal(a.ActiveAt) {
		a.Nonce = 4
	}
}

// firedIn040 gives an alert of alwaysRule the form that it has if 0.4.0 has fired it.
func firedIn040(a *alert) {
	firedIn030(a)
	evaluatedBy040(a)
}

// A new owner repeats the last evaluation, so that the alert seems to fire at that very time.
func TestAlertOfAnOlderFrontendOpensOnce(t *testing.T) {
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

func TestReceiversHearNothingOfAnOlderOwner(t *testing.T) {
	for release, owned := range map[string]func(*alert){"0.3.0": savedBy030, "0.4.0": evaluatedBy040} {
		t.Run(release, func(t *testing.T) {
			withWebhook(t, "", func(l *lab) {
				l.until(1)
				l.write("a.yaml", alwaysRule)
				_, stop := l.start(nil)
				lend := func() {
					stop()
					l.changeAlerts(owned)
					_, stop = l.start(nil)
				}
				l.wantMessages(time.Minute, "firing Always")
				lend()
				l.wantMessages(time.Hour, "")
				lend()
				l.wantMessages(5*time.Minute, "")
				l.write("a.yaml", "groups: [{name: g, rules: [{alert: Never, expr: vector(1) > 1}]}]")
				l.wantMessages(time.Minute, "resolved Always")
				lend()
				l.wantMessages(5*time.Minute, "")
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
