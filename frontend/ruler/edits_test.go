package ruler

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	editedRule = `groups: [{name: g, rules: [{record: level, expr: vector(5)}, {alert: High, expr: level > 1, for: 5m, labels: {severity: warning}}]}]`
	editedSLO  = `objectives: [{name: shop, service: shop, target: 99%, window: 1h}]`
)

// fileEdits has the messages that follow a change of a file whose alert fires, and goes on doing so by its old form.
var fileEdits = map[string]struct {
	file    string
	changes []string
	want    string
}{
	"name":               {editedRule, []string{"High", "Tall"}, "resolved High edited, firing Tall"},
	"name and threshold": {editedRule, []string{"High", "Tall", "> 1", "> 2"}, "resolved High edited, firing Tall"},
	"severity":           {editedRule, []string{"warning", "critical"}, "resolved High edited, firing High"},
	"template":           {editedRule, []string{"warning", `warning, level: "{{ $value }}"`}, "resolved High edited, firing High"},
	"threshold":          {editedRule, []string{"> 1", "> 9"}, "resolved High edited"},
	"recording rule":     {editedRule, []string{"vector(5)", "vector(0)"}, "resolved High edited"},
	"lower threshold":    {editedRule, []string{"> 1", "> 0"}, ""},
	"group":              {editedRule, []string{"name: g", "name: h"}, ""},
	"deleted rule":       {editedRule, []string{editedRule, "groups: []"}, "resolved High removed"},
	"name of an SLO":     {editedSLO, []string{"name: shop", "name: store"}, "resolved ErrorBudgetBurningFast edited, firing ErrorBudgetBurningFast"},
	"labels of an SLO":   {editedSLO, []string{"1h", "1h, labels: {severity: page}"}, "resolved ErrorBudgetBurningFast edited, firing ErrorBudgetBurningFast"},
	"target":             {editedSLO, []string{"99%", "50%"}, "resolved ErrorBudgetBurningFast edited"},
	"indicator":          {editedSLO, []string{"1h", "1h, ignore_errors: true, faster_than: 1s"}, "resolved ErrorBudgetBurningFast edited"},
	"alerts of an SLO":   {editedSLO, []string{"1h", "1h, alerts: false"}, "resolved ErrorBudgetBurningFast removed"},
	"deleted SLO":        {editedSLO, []string{editedSLO, "groups: []"}, "resolved ErrorBudgetBurningFast removed"},
}

func (l *lab) mute(r *Ruler, conditions string) string {
	l.Helper()
	m, err := r.o.Notifier.Mute(l.Context(), tenant.Single, "ann", []byte(`{"for": "20m", `+conditions+`}`))
	must(l, err)
	return m.(notify.Mute).ID
}

func TestEditOfAFileIsNoRecovery(t *testing.T) {
	for name, c := range fileEdits {
		for _, when := range []string{"running", "down"} {
			t.Run(name+"/"+when, func(t *testing.T) {
				withWebhook(t, "", func(l *lab) {
					l.calls(tenant.Single, -5, 15, 10, failed)
					l.write("a.yaml", c.file)
					_, stop := l.start(nil)
					l.until(7)
					l.wantMessages(0, map[string]string{editedRule: "firing High", editedSLO: "firing ErrorBudgetBurningFast"}[c.file])
					if when == "down" {
						stop()
					}
					l.write("a.yaml", strings.NewReplacer(c.changes...).Replace(c.file))
					if when == "down" {
						l.start(nil)
					}
					l.wantMessages(2*time.Minute, c.want) // which is shorter than its for
					if strings.Contains(c.want, "resolved") && !strings.Contains(c.want, "firing") {
						for _, a := range l.receiver.alerts {
							if a.Annotations["outcome"] == "" || a.EndsAt.After(time.Now()) {
								t.Errorf("Alertmanager has %+v", a)
							}
						}
					}
				})
			})
		}
	}
}

func TestAlertIsNotOlderThanItsRule(t *testing.T) {
	const rule = `groups: [{name: g, rules: [{alert: High, expr: vector(5)}]}]`
	for name, before := range map[string]string{"added": "groups: []", "renamed": strings.Replace(rule, "High", "Tall", 1)} {
		t.Run(name, func(t *testing.T) {
			withWebhook(t, "", func(l *lab) {
				l.write("a.yaml", before)
				l.start(nil)
				l.until(3)
				time.Sleep(5 * time.Second)
				edited := time.Now()
				l.write("a.yaml", rule)
				for _, a := range l.wantFiring(6, "High") {
					if a.StartsAt.Before(edited) {
						t.Errorf("the alert starts at %v, and its rule at %v", a.StartsAt, edited)
					}
				}
			})
		})
	}
}

func TestEditOfAFileEscapesNoMute(t *testing.T) {
	for name, c := range fileEdits {
		t.Run(name, func(t *testing.T) {
			withWebhook(t, "", func(l *lab) {
				l.calls(tenant.Single, -5, 30, 10, failed)
				l.write("a.yaml", "groups: []")
				r, stop := l.start(nil)
				l.mute(r, map[string]string{editedRule: `"name": "High", "severity": "warning"`, editedSLO: `"name": "shop", "severity": "critical"`}[c.file])
				l.write("a.yaml", c.file)
				l.until(7)
				l.write("a.yaml", strings.NewReplacer(c.changes...).Replace(c.file))
				l.until(10)
				stop()
				l.start(nil)
				l.wantMessages(8*time.Minute, "")
				_, next, _ := strings.Cut(c.want, ", ")
				if c.want == "" {
					next = "firing High"
				}
				l.wantMessages(3*time.Minute, next)
			})
		})
	}
}

func TestEditsOfAStoredRuleDuringAMute(t *testing.T) {
	withWebhook(t, "", func(l *lab) {
		r, _ := l.start(nil)
		id := l.save(r, tenant.Single, "", alwaysFires).ID
		l.wantMessages(time.Minute, "firing Always")
		mute := l.mute(r, `"name": "Always"`)
		l.save(r, tenant.Single, id, strings.NewReplacer("Always", "Second", "vector(1)", "vector(2)").Replace(alwaysFires))
		l.wantMessages(time.Minute, "resolved Always edited")
		l.save(r, tenant.Single, id, strings.Replace(alwaysFires, "Always", "Third", 1))
		l.wantMessages(time.Minute, "")
		l.mute(r, `"name": "Second"`) // which no rule has any more
		e := l.overview(l.Context(), r, tenant.Single).Rules[0]
		if !slices.Equal(e.Mutes, []string{mute}) || !slices.Equal(e.Alerts[0].Delivery.Muted, []string{"a"}) {
			t.Errorf("the rule is %s", asJSON(e, nil))
		}
		_, err := r.WebAPI(l.spans).Delete(l.Context(), tenant.Single, id, "ann")
		must(t, err)
		l.wantMessages(time.Minute, "")
		var outcomes []string
		for _, past := range l.overview(l.Context(), r, tenant.Single).Removed {
			outcomes = append(outcomes, past.Rule+" "+past.Outcome)
		}
		if want := []string{"Third removed", "Second edited", "Always edited"}; !slices.Equal(outcomes, want) {
			t.Errorf("the history has %q", outcomes)
		}
		l.wantMessages(time.Hour, "")
	})
}

func TestMuteHidesNoOtherProblemAfterAnEdit(t *testing.T) {
	const rule = `groups: [{name: g, rules: [{alert: Down, expr: vector(1), labels: {service: cart}}]}]`
	for _, c := range []struct{ mute, next, want string }{
		{`"service": "cart"`, strings.Replace(rule, "cart", "pay", 1), "firing Down"},
		{`"service": "cart"`, strings.Replace(rule, "service: cart", "", 1), ""},
		{`"name": "Down"`, strings.NewReplacer("Down", "Other", "vector(1)", "vector(2)").Replace(rule), "firing Other"},
	} {
		withWebhook(t, "", func(l *lab) {
			l.write("a.yaml", rule)
			r, _ := l.start(nil)
			l.mute(r, c.mute)
			l.wantMessages(2*time.Minute, "")
			l.write("a.yaml", c.next)
			l.wantMessages(2*time.Minute, c.want)
		})
	}
}

func TestMuteOfAnEnvironmentHidesNoLaterAlertOfAWidenedRule(t *testing.T) {
	const rule = `groups: [{name: g, rules: [{alert: Down, expr: minute() < 6 or minute() > 10, labels: {environment: staging}}]}]`
	withWebhook(t, "", func(l *lab) {
		l.write("a.yaml", "groups: []")
		r, _ := l.start(nil)
		l.mute(r, `"environment": "staging"`)
		l.write("a.yaml", rule)
		l.until(3)
		l.write("a.yaml", strings.Replace(rule, "environment: staging", "", 1))
		l.wantMessages(6*time.Minute, "")
		l.wantMessages(5*time.Minute, "firing Down")
	})
}

func TestRecoveryAfterAnEditHasNoOutcome(t *testing.T) {
	const rule = `groups: [{name: g, rules: [{alert: Early, expr: minute() < 5}]}]`
	withWebhook(t, "", func(l *lab) {
		l.until(1)
		l.write("a.yaml", rule)
		l.start(nil)
		l.wantMessages(time.Minute, "firing Early")
		l.write("a.yaml", strings.Replace(rule, "< 5", "< 6", 1))
		l.wantMessages(10*time.Minute, "resolved Early")
	})
}

func TestEndOfADeletedRuleFollowsItsAlertAndNotTheRoutes(t *testing.T) {
	withWebhook(t, "severities: [warning]", func(l *lab) {
		l.write("a.yaml", editedRule)
		_, stop := l.start(nil)
		l.wantMessages(8*time.Minute, "firing High")
		stop()
		text, err := os.ReadFile(l.cfg.ReceiversFile)
		must(t, err)
		must(t, os.WriteFile(l.cfg.ReceiversFile, []byte(strings.Replace(string(text), "warning", "critical", 1)), 0o600))
		l.write("a.yaml", "groups: []")
		l.start(nil)
		l.wantMessages(time.Minute, "resolved High removed")
	})
}
