package incidents

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/analysis/findings"
	"github.com/clewtrace/clew/notify"
	"github.com/clewtrace/clew/notify/receivers"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

const alertName, incidentLabel = "ClewFinding", "incident"

// validity is how long a resolved alert is offered, in case Alertmanager was down.
const validity = notify.Validity

// Alert is the alert of an incident.
type Alert = notify.Alert

func (w *worker) newFeed() *notify.Feed {
	// Each round offers the alerts again. They are sent without a round only once one is overdue, as it is while the
	// store is down: another owner may have resolved them meanwhile.
	resend := w.cfg.Interval + w.cfg.Timeout
	posted := func(_ string, err error) { w.posts.WithLabelValues(outcomeOf(err)).Inc() }
	return w.o.Notifier.Feed(w.id, notify.Source{Name: dutyName, Resend: resend, Posted: posted, Logger: w.log})
}

// isSent reports whether an incident has an alert that fires or was recently resolved.
func (r *record) isSent(now time.Time) bool {
	return r.Labels != nil && (r.AlertEnd == 0 || now.Sub(time.UnixMilli(r.AlertEnd)) <= validity)
}

// notify opens and resolves the alerts of incidents. An incident gets at most one, unless a dismissal ends.
func (s *state) notify(now time.Time, l limits.Findings) {
	for _, r := range s.Incidents {
		switch f := r.Finding; {
		case r.Notified == 0 && l.Notify && r.isOpen() && !r.Dismissed && r.Reduced != Deleted && rankOf(f.Severity) >= rankOf(findings.Severity(l.MinSeverity)):
			r.Notified = now.UnixMilli()
			r.Labels = map[string]string{"alertname": alertName, incidentLabel: r.ID, "severity": string(f.Severity), "kind": string(f.Kind),
				"service": shortName(f.Service), "dependency": shortName(f.Dependency), "environment": f.Environment}
			if f.ServiceNamespace != nil {
				r.Labels["service_namespace"] = shortName(*f.ServiceNamespace)
			}
			if namespaces := r.Namespaces[f.Service]; len(namespaces) == 1 {
				r.Labels["namespace"] = shortName(namespaces[0])
			}
			maps.DeleteFunc(r.Labels, func(_, value string) bool { return value == "" })
		case r.Labels != nil && r.AlertEnd == 0 && (!r.isOpen() || !l.Notify):
			r.AlertEnd = now.UnixMilli()
		case !r.isSent(now):
			r.Labels = nil
		}
	}
}

// alertsOf returns the alerts to send for a state.
func (w *worker) alertsOf(s *state, now time.Time) (alerts []Alert) {
	for _, r := range s.Incidents {
		if !r.isSent(now) || !w.o.Notifier.Configured() {
			continue
		}
		a := Alert{ID: r.alertID(), Labels: map[string]string{}, StartsAt: time.UnixMilli(r.Since), GeneratorURL: w.o.Link(w.id, r.ID)}
		maps.Copy(a.Labels, w.o.ExternalLabels)
		maps.Copy(a.Labels, r.Labels)
		if w.o.Multitenancy {
			a.Labels["tenant"] = string(w.id) // for an Alertmanager without multitenancy
		}
		f := r.Finding
		a.Annotations = map[string]string{"summary": f.Title, "description": cmp.Or(f.Summary, f.Title), "link": a.GeneratorURL, "severity": string(f.Severity)}
		if r.AlertEnd != 0 {
			a.EndsAt = time.UnixMilli(max(r.AlertEnd, r.Since))
			s.explainEnd(r, a.Annotations)
		}
		alerts = append(alerts, a)
	}
	// A deletion can remove an incident, or the labels of its alert, from the state.
	for _, old := range w.alerts {
		if slices.ContainsFunc(alerts, func(a Alert) bool { return a.Labels[incidentLabel] == old.Labels[incidentLabel] }) || !old.EndsAt.IsZero() {
			continue
		}
		alerts = append(alerts, Alert{ID: old.ID, Labels: old.Labels, StartsAt: old.StartsAt, EndsAt: now, GeneratorURL: old.GeneratorURL})
	}
	return alerts
}

// explainEnd changes the annotations of a resolved alert whose problem may go on, so that nobody takes it for a recovery.
func (s *state) explainEnd(r *record, annotations map[string]string) {
	next := s.find(func(o *record) bool { return o.ID == r.Next })
	switch {
	case r.Dismissed:
		annotations[receivers.OutcomeAnnotation] = receivers.Dismissed
		annotations["summary"] += ". Somebody has marked it as no problem"
	case next != nil:
		annotations[receivers.OutcomeAnnotation] = receivers.Worsened
		annotations["summary"] += ". It became worse, and continues as: " + next.Finding.Title
	}
}
