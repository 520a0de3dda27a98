package ruler

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"time"

	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/notify"
)

const (
	// sourceName is the ruler's name among the sources of alerts.
	sourceName = "alerts"
	validity   = notify.Validity
	// tenantLabel separates the alerts of tenants in an Alertmanager without multitenancy.
	tenantLabel = "tenant"
)

func (w *worker) newFeed() *notify.Feed {
	posted := func(url string, err error) {
		result := "ok"
		if err != nil {
			result = "failed"
		}
		w.m.posts.WithLabelValues(setting.HideURL(url), result).Inc()
	}
	return w.o.Notifier.Feed(w.id, notify.Source{Name: sourceName, Resend: time.Minute, Posted: posted, Logger: w.log})
}

// toOffer returns the resolved and the firing alerts of a state.
func (w *worker) toOffer(s *state) (out []notify.Alert) {
	if !w.o.Notifier.Configured() {
		return nil
	}
	for i := range s.Resolved {
		out = append(out, w.offered(&s.Resolved[i]))
	}
	for _, key := range slices.Sorted(maps.Keys(s.Rules)) {
		rs := s.Rules[key]
		for _, a := range rs.Alerts {
			if !a.firing() {
				continue
			}
			sent := w.offered(&a)
			sent.Lapsed = rs.Lapsed
			if rs.Error != "" {
				sent.Annotations = map[string]string{"not_evaluated": rs.Error}
				maps.Copy(sent.Annotations, a.Annotations)
			}
			out = append(out, sent)
		}
		for _, a := range rs.Failing {
			if a.firing() {
				sent := w.offered(&a)
				sent.Lapsed = rs.Lapsed && rs.Evaluated.Before(w.began) // any attempt confirms it
				out = append(out, sent)
			}
		}
	}
	return out
}

func (w *worker) offered(a *alert) notify.Alert {
	labels := map[string]string{}
	maps.Copy(labels, w.cfg.ExternalLabels)
	maps.Copy(labels, a.Labels)
	if w.o.Multitenancy {
		labels[tenantLabel] = string(w.id)
	}
	search, _ := url.ParseQuery(searchOfLink(a.Link)) // the ruler has encoded it
	return notify.Alert{
		ID: fmt.Sprint(a.id(), a.FiredAt.UnixNano(), " ", a.Nonce), Labels: labels, Annotations: a.Annotations, URLs: a.URLs,
		StartsAt: a.firedAt(), EndsAt: a.ResolvedAt, GeneratorURL: a.Link, Service: search.Get("service"), Environment: search.Get(environmentParam),
		ServiceNamespace: serviceNamespaceOf(search),
	}
}
