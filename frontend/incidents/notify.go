package incidents

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/frontend/incidents/findings/lines"
	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/frontend/notify/receivers"
	"github.com/clewtrace/clew/storage/tenant"
)

// Alert is the alert of an incident.
type Alert = notify.Alert

func (w *worker) newFeed() *notify.Feed {
	// Each round offers the alerts again. They are sent without a round only once one is overdue, as it is while the
	// store is down: another owner may have resolved them meanwhile.
	resend := w.cfg.Interval + w.cfg.Timeout
	posted := func(_ string, err error) { w.posts.WithLabelValues(outcomeOf(err)).Inc() }
	return w.o.Notifier.Feed(w.id, notify.Source{Name: dutyName, Resend: resend, Posted: posted, Logger: w.log})
}

// alertsOf returns the alerts to send for a state.
func (w *worker) alertsOf(s *state, now time.Time) (alerts []Alert) {
	if !w.o.Notifier.Configured() {
		return nil
	}
	for _, r := range s.Incidents {
		for _, earlier := range r.Earlier { // of alerts with the same labels, Alertmanager gets the last
			alerts = append(alerts, w.alertOf(s, r, earlier))
		}
		if r.hasAlert(now) {
			alerts = append(alerts, w.latestAlertOf(s, r))
		}
	}
	return append(alerts, w.withdrawn(alerts, now)...)
}

// deliveriesOf returns a function that reads the outbox of a tenant once.
func (k *Keeper) deliveriesOf(ctx context.Context, id tenant.ID) func() *notify.Deliveries {
	return sync.OnceValue(func() *notify.Deliveries { return k.o.Notifier.Deliveries(ctx, id) })
}

func (k *Keeper) firingAlert(id tenant.ID, r *incident, standIns []string) *Alert {
	a := k.routed(id, r, r.alert())
	a.StandIns = standIns
	return &a
}

// routed returns what routes and mutes see of one of an incident's alerts.
func (k *Keeper) routed(id tenant.ID, r *incident, stored storedAlert) Alert {
	a := Alert{ID: stored.ID, Labels: k.withTenant(id, r.withOwner(stored.Labels))}
	a.ServiceNamespace, a.DependencyNamespace = serviceNamespaces(r.Finding, stored.Labels)
	if stored.Shared {
		a.Affected = r.affected()
	}
	return a
}

// verbatimOf leaves the labels unmasked that the operator has configured, and Clew's own.
func verbatimOf(a *Alert) (v receivers.Verbatim) {
	names := slices.Collect(maps.Keys(a.Labels))
	for _, other := range a.Affected {
		names = slices.AppendSeq(names, maps.Keys(other.Labels))
	}
	slices.Sort(names)
	v.Labels = slices.DeleteFunc(slices.Compact(names), func(name string) bool {
		return slices.Contains(nameLabels, name) || name == findings.Node || name == findings.Zone
	})
	return v
}

// withTenant returns the labels that are sent for some stored ones.
func (k *Keeper) withTenant(id tenant.ID, stored map[string]string) map[string]string {
	labels := map[string]string{}
	maps.Copy(labels, k.o.ExternalLabels)
	for name, value := range stored {
		if name == placeLabel {
			name = value
			value = stored["dependency"]
		}
		if value != erased {
			labels[name] = value
		}
	}
	if k.o.Multitenancy {
		labels["tenant"] = string(id) // for an Alertmanager without multitenancy
	}
	return labels
}

// latestAlertOf returns the present form of an incident's latest alert. A stand-in has the text and the outcome of its host.
func (w *worker) latestAlertOf(s *state, r *incident) Alert {
	a := w.alertOf(s, r, r.alert())
	a.StandIns = s.standInsOf(r)
	if host := s.hostOf(r); r.standsInFor(host) {
		hosts := w.alertOf(s, host, host.alert())
		a.Annotations = hosts.Annotations
		a.GeneratorURL = hosts.GeneratorURL
		a.Successor = hosts.Successor
	}
	return a
}

// alertOf returns the present form of one of an incident's alerts.
func (w *worker) alertOf(s *state, r *incident, stored storedAlert) Alert {
	a := w.routed(w.id, r, stored)
	a.Verbatim = verbatimOf(&a)
	a.StartsAt = time.UnixMilli(r.AlertSince)
	a.GeneratorURL = w.o.Link(w.id, r.ID)
	f := s.withSpells(r)
	f.Describe(time.Now())
	a.Annotations = map[string]string{"summary": f.Title, "link": a.GeneratorURL, "severity": string(f.Severity)}
	isMinor := stored.Labels[receivers.SeverityLabel] == string(findings.Minor) // a page can go on through a minor return
	if why := f.WhyMinor; isMinor && why != nil {
		a.Annotations[receivers.WhyMinorAnnotation] = why.Text
	}
	isFalseAlarm := r.Retracted && stored.End != 0 && stored.Outcome == Withdrawn
	if !isFalseAlarm {
		three := lines.Of(f)
		a.Annotations[receivers.ImpactAnnotation] = three.Impact
		a.Annotations[receivers.CauseAnnotation] = three.Cause
		a.Annotations[receivers.EvidenceAnnotation] = three.Evidence
		a.Annotations["description"] = receivers.IncidentDescription(a.Annotations)
	}
	if stored.End == 0 {
		return a
	}
	a.EndsAt = time.UnixMilli(max(stored.End, r.AlertSince))
	a.Successor = stored.Next
	outcome := stored.Outcome
	explanation := explanations[outcome]
	if worse := s.find(func(o *incident) bool { return o.ID == r.Next }); worse != nil && outcome == "" {
		outcome = Worsened
		worse.Finding.Describe(time.Now())
		explanation = "It became worse, and continues as: " + worse.Finding.Title
		a.Successor = worse.alertID()
	}
	if place := cmp.Or(s.hostOf(r), s.placeWith(r)); outcome == Merged && place != nil && place.isFiring() {
		a.Successor = place.alertID()
	}
	if isFalseAlarm {
		explanation = falseAlarm
		a.Annotations[receivers.FalseAlarmAnnotation] = "true"
		a.Annotations["description"] = falseAlarm + "."
	}
	if outcome != "" {
		a.Annotations[receivers.OutcomeAnnotation] = string(outcome)
		a.Annotations["summary"] += ". " + explanation
	}
	return a
}

// withdrawn returns the resolutions of the last round's firing alerts that a state no longer has. A deletion can
// remove an incident, or some labels of its alert. In the second case the alert goes on under the same ID, so only
// Alertmanager, which knows alerts by their labels, gets the resolution. So it is when a service leaves a place's list.
func (w *worker) withdrawn(current []Alert, now time.Time) (resolved []Alert) {
	for _, old := range w.alerts {
		isKept := func(a Alert) bool { return a.ID == old.ID && maps.Equal(a.Labels, old.Labels) }
		if !old.EndsAt.IsZero() {
			continue
		}
		if at := slices.IndexFunc(current, isKept); at >= 0 {
			resolved = append(resolved, formsLeft(old, current[at], now)...)
			continue
		}
		resolved = append(resolved, withdraw(old, now, "The data of this alert is gone from Clew. If the problem goes on, another alert says so"))
	}
	return resolved
}

// formsLeft returns the resolutions for the services that an alert affected in the last round, and no longer does.
func formsLeft(old, current Alert, now time.Time) (resolved []Alert) {
	kept := (&receivers.Details{Labels: current.Labels, Affected: current.Affected}).Forms()
	for _, form := range (&receivers.Details{Labels: old.Labels, Affected: old.Affected}).Forms() {
		isKept := func(d *receivers.Details) bool { return maps.Equal(d.Labels, form.Labels) }
		if maps.Equal(form.Labels, old.Labels) || slices.ContainsFunc(kept, isKept) {
			continue
		}
		left := Alert{ID: old.ID, Labels: form.Labels, StartsAt: old.StartsAt, GeneratorURL: old.GeneratorURL, Verbatim: old.Verbatim}
		resolved = append(resolved, withdraw(left, now, "The incident no longer lists this service. If its problem goes on, another alert says so"))
	}
	return resolved
}

// withdraw returns the end of an alert whose problem may go on.
func withdraw(a Alert, now time.Time, summary string) Alert {
	a.EndsAt = now
	a.Annotations = map[string]string{"summary": summary, receivers.OutcomeAnnotation: string(Withdrawn)}
	return a
}
