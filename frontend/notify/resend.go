package notify

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/notify/alertmanager"
	"github.com/clewtrace/clew/frontend/notify/receivers"
	"github.com/clewtrace/clew/internal/loglimit"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/tenant"
)

// resend sends the alerts to one Alertmanager until ctx ends. It has no queue: each attempt sends all firing and
// recently resolved alerts, so nothing piles up while Alertmanager is down.
func (f *Feed) resend(ctx context.Context, url string, wake <-chan struct{}) {
	id := tenant.ID("")
	if f.o.Multitenancy {
		id = f.id
	}
	outcome := loglimit.Streak{Log: f.source.Logger.With("url", url), Level: slog.LevelError,
		Failed: "Alertmanager does not accept " + f.source.Name + "; retrying", Recovered: "Alertmanager accepts " + f.source.Name + " again"}
	backoff := wait.Backoff{First: time.Second, Max: 15 * time.Second}
	pause := f.source.Resend
	for {
		select {
		case <-ctx.Done():
			return
		case <-wake:
		case <-time.After(pause):
		}
		pause = f.source.Resend
		alerts := forAlertmanager(f.latest.Load().Alerts, time.Now())
		if len(alerts) == 0 {
			continue
		}
		err := f.o.Poster.Post(ctx, url, id, alerts)
		if ctx.Err() != nil {
			return
		}
		errs := alertmanager.Errors{err}
		errors.As(err, &errs)
		outcome.Note(errs...)
		f.source.Posted(url, err)
		if err == nil {
			backoff.Reset()
		} else if !errors.Is(err, alertmanager.ErrInvalid) {
			pause = backoff.Next()
		}
	}
}

// successorLead is how long Alertmanager has a successor before the alert that it replaces is resolved. It exceeds
// Alertmanager's default group_wait, after which that notifies of the successor.
const successorLead = 45 * time.Second

// withForms adds an alert for each further service that one of some alerts affects. Alertmanager routes and silences by
// labels alone, and those of an alert cannot change when another service begins to suffer.
func withForms(alerts []Alert) (all []Alert) {
	for _, a := range alerts {
		all = append(all, a)
		if len(a.Affected) == 0 {
			continue
		}
		told := map[[2]string]bool{serviceOf(a.Labels): true}
		for _, o := range alerts {
			if slices.Contains(a.StandIns, o.ID) {
				told[serviceOf(o.Labels)] = true
			}
		}
		for _, form := range a.details().Forms() {
			if !told[serviceOf(form.Labels)] {
				a.Labels = form.Labels
				all = append(all, a)
			}
		}
	}
	return all
}

func serviceOf(labels map[string]string) [2]string {
	return [2]string{labels["service"], labels["service_namespace"]}
}

// forAlertmanager returns the alerts to send now, masked. Among those with the same labels the last one wins, unless it
// is resolved and another one fires.
func forAlertmanager(alerts []Alert, now time.Time) (out []alertmanager.Alert) {
	alerts = withForms(alerts)
	places, fires := map[string]int{}, map[string]bool{}
	for i := range alerts {
		a := &alerts[i]
		masked := a.details().Masked()
		labels := receivers.Fingerprint(masked.Labels)
		if a.Lapsed || a.resolved() && (fires[labels] || now.Sub(a.EndsAt) > Validity) {
			continue
		}
		if a.Successor != "" && now.Sub(a.EndsAt) < successorLead {
			continue
		}
		sent := alertmanager.Alert{Labels: masked.Labels, Annotations: masked.Annotations, StartsAt: a.StartsAt, EndsAt: a.EndsAt, GeneratorURL: masked.Link}
		if !a.resolved() {
			sent.EndsAt, fires[labels] = now.Add(Validity), true
		}
		if sent.StartsAt.After(sent.EndsAt) { // the previous owner's clock was ahead; Alertmanager would reject this
			sent.StartsAt = sent.EndsAt
		}
		if at, seen := places[labels]; seen {
			out[at] = sent
			continue
		}
		places[labels] = len(out)
		out = append(out, sent)
	}
	return out
}
