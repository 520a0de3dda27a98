package ruler

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/clewtrace/clew/internal/loglimit"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/ruler/alertmanager"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// resendDelay is how often alerts are resent. Alertmanager loses its alerts when it restarts.
	resendDelay = time.Minute
	// validity is how long Alertmanager keeps an alert firing without an update. It outlasts a restart of
	// Clew, which must not resolve alerts.
	validity = 15 * time.Minute
	// tenantLabel separates the alerts of tenants in an Alertmanager without multitenancy.
	tenantLabel = "tenant"
)

// sender sends a tenant's alerts to one Alertmanager. It has no queue: each attempt sends all firing and
// recently resolved alerts, so nothing piles up or is lost while Alertmanager is down.
type sender struct {
	worker *worker
	url    string
	state  atomic.Pointer[state]
	wake   chan struct{}
}

func (s *sender) run(ctx context.Context) {
	w, id := s.worker, tenant.ID("")
	if w.o.Multitenancy {
		id = w.id
	}
	outcome := loglimit.Streak{Log: w.log.With("url", s.url), Level: slog.LevelError, Failed: "Alertmanager does not accept alerts; retrying", Recovered: "Alertmanager accepts alerts again"}
	backoff := wait.Backoff{First: firstRetry, Max: resendDelay / 4}
	pause := resendDelay
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
		case <-time.After(pause):
		}
		pause = resendDelay
		alerts := w.toSend(s.state.Load(), time.Now())
		if len(alerts) == 0 {
			continue
		}
		err := w.client.Post(ctx, s.url, id, alerts)
		if ctx.Err() != nil {
			return
		}
		errs := alertmanager.Errors{err}
		errors.As(err, &errs)
		outcome.Note(errs...)
		if err == nil {
			w.m.posts.WithLabelValues(setting.HideURL(s.url), "ok").Inc()
			backoff.Reset()
			continue
		}
		w.m.posts.WithLabelValues(setting.HideURL(s.url), "failed").Inc()
		if !errors.Is(err, alertmanager.ErrInvalid) {
			pause = backoff.Next()
		}
	}
}

// toSend returns the alerts of a state, which may be nil. Among alerts with the same labels, a firing one
// wins.
func (w *worker) toSend(s *state, now time.Time) (out []alertmanager.Alert) {
	if s == nil {
		return nil
	}
	places := map[string]int{}
	add := func(a alert, ends time.Time, stale string) {
		own := a.Labels
		a.Labels = map[string]string{}
		maps.Copy(a.Labels, w.cfg.ExternalLabels)
		maps.Copy(a.Labels, own)
		if w.o.Multitenancy {
			a.Labels[tenantLabel] = string(w.id)
		}
		sent := alertmanager.Alert{Labels: a.Labels, Annotations: a.Annotations, StartsAt: a.FiredAt, EndsAt: ends, GeneratorURL: a.Link}
		if sent.StartsAt.After(ends) { // the previous owner's clock was ahead; Alertmanager would reject this
			sent.StartsAt = ends
		}
		if stale != "" {
			sent.Annotations = map[string]string{"not_evaluated": stale}
			maps.Copy(sent.Annotations, a.Annotations)
		}
		id := a.id()
		if i, ok := places[id]; ok {
			out[i] = sent
			return
		}
		places[id], out = len(out), append(out, sent)
	}
	for _, a := range s.Resolved {
		if now.Sub(a.ResolvedAt) <= validity {
			add(a, a.ResolvedAt, "")
		}
	}
	for _, key := range slices.Sorted(maps.Keys(s.Rules)) {
		rs := s.Rules[key]
		for _, a := range rs.Alerts {
			if a.firing() && !rs.Lapsed {
				add(a, now.Add(validity), rs.Error)
			}
		}
		for _, a := range rs.Failing {
			if a.firing() {
				add(a, now.Add(validity), "")
			}
		}
	}
	return out
}
