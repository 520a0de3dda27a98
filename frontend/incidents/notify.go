package incidents

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/analysis/findings"
	"github.com/clewtrace/clew/internal/loglimit"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

const (
	alertName, incidentLabel = "ClewFinding", "incident"
	// validity is how long Alertmanager keeps an alert firing without an update. It outlasts a restart of Clew,
	// which must not resolve alerts. A resolved alert is sent for as long, in case Alertmanager was down.
	validity = 15 * time.Minute
	// A failed request is retried after firstRetry, and then after twice as long each time, up to lastRetry.
	firstRetry, lastRetry = time.Second, 15 * time.Second
)

// Alert is an alert in Alertmanager's format. It is resolved once EndsAt has passed, and fires while EndsAt is
// zero: the sender then sets it.
type Alert struct {
	Labels       map[string]string
	Annotations  map[string]string
	StartsAt     time.Time
	EndsAt       time.Time
	GeneratorURL string
}

// isSent reports whether an incident has an alert that fires or was recently resolved.
func (r *record) isSent(now time.Time) bool {
	return r.Labels != nil && (r.AlertEnd == 0 || now.Sub(time.UnixMilli(r.AlertEnd)) <= validity)
}

// notify opens and resolves the alerts of incidents. An incident gets at most one.
func (s *state) notify(now time.Time, l limits.Findings) {
	for _, r := range s.Incidents {
		switch f := r.Finding; {
		case r.Notified == 0 && l.Notify && r.isOpen() && r.Reduced != Deleted && rankOf(f.Severity) >= rankOf(findings.Severity(l.MinSeverity)):
			r.Notified = now.UnixMilli()
			r.Labels = map[string]string{"alertname": alertName, incidentLabel: r.ID, "severity": string(f.Severity), "kind": string(f.Kind),
				"service": shortName(f.Service), "dependency": shortName(f.Dependency)}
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
		if !r.isSent(now) || len(w.senders) == 0 {
			continue
		}
		a := Alert{Labels: map[string]string{}, StartsAt: time.UnixMilli(r.Since), GeneratorURL: w.o.Link(w.id, r.ID)}
		maps.Copy(a.Labels, w.o.ExternalLabels)
		maps.Copy(a.Labels, r.Labels)
		if w.o.Multitenancy {
			a.Labels["tenant"] = string(w.id) // for an Alertmanager without multitenancy
		}
		f := r.Finding
		a.Annotations = map[string]string{"summary": f.Title, "description": cmp.Or(f.Summary, f.Title), "link": a.GeneratorURL, "severity": string(f.Severity)}
		if r.AlertEnd != 0 {
			a.EndsAt = time.UnixMilli(max(r.AlertEnd, r.Since))
		}
		alerts = append(alerts, a)
	}
	// A deletion can remove an incident, or the labels of its alert, from the state.
	for _, old := range w.alerts {
		if slices.ContainsFunc(alerts, func(a Alert) bool { return a.Labels[incidentLabel] == old.Labels[incidentLabel] }) || !old.EndsAt.IsZero() {
			continue
		}
		alerts = append(alerts, Alert{Labels: old.Labels, StartsAt: old.StartsAt, EndsAt: now, GeneratorURL: old.GeneratorURL})
	}
	return alerts
}

// sender sends a tenant's alerts to one Alertmanager. It has no queue: each attempt sends all firing and recently
// resolved alerts, so nothing piles up while Alertmanager is down.
type sender struct {
	worker *worker
	url    string
	next   chan []Alert
}

// offer replaces the alerts to send. Only the worker calls it, and nobody may modify alerts afterwards.
func (s *sender) offer(alerts []Alert) {
	select {
	case <-s.next:
	default:
	}
	s.next <- alerts
}

func (s *sender) run(ctx context.Context) {
	w, id := s.worker, tenant.ID("")
	if w.o.Multitenancy {
		id = w.id
	}
	failures := loglimit.Streak{Log: w.log.With("url", s.url), Level: slog.LevelError, Failed: "Alertmanager does not accept findings; retrying", Recovered: "Alertmanager accepts findings again"}
	var alerts []Alert
	var again <-chan time.Time
	backoff := wait.Backoff{First: firstRetry, Max: lastRetry}
	for {
		select {
		case <-ctx.Done():
			return
		case alerts = <-s.next:
		case <-again:
		}
		again = nil
		if len(alerts) == 0 {
			continue
		}
		dated := slices.Clone(alerts)
		for i := range dated {
			if dated[i].EndsAt.IsZero() {
				dated[i].EndsAt = time.Now().Add(validity)
			}
		}
		retry, err := w.o.Post(ctx, s.url, id, dated)
		if ctx.Err() != nil {
			return
		}
		failures.Note(err)
		w.posts.WithLabelValues(outcomeOf(err)).Inc()
		if err != nil && retry {
			again = time.After(backoff.Next())
		} else {
			// Each round offers the alerts again. They are sent without a round only once one is overdue, as it is
			// while the store is down: another owner may have resolved them meanwhile.
			again = time.After(w.cfg.Interval + w.cfg.Timeout)
			backoff.Reset()
		}
	}
}
