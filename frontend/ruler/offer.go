package ruler

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/frontend/notify/receivers"
	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups/promnames"
	"github.com/clewtrace/clew/storage/tenant"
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
		if !s.Resolved[i].Unsent {
			out = append(out, w.offered(&s.Resolved[i]))
		}
	}
	for _, key := range slices.Sorted(maps.Keys(s.Rules)) {
		rs := s.Rules[key]
		for _, a := range rs.Alerts {
			if !a.firing() || a.Unsent {
				continue
			}
			sent := w.offered(&a)
			sent.Lapsed, sent.Former = rs.Lapsed, rs.Former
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

func (a *alert) offeredID() string { return fmt.Sprint(a.id(), a.FiredAt.UnixNano(), " ", a.Nonce) }

func (w *worker) offered(a *alert) notify.Alert {
	out := w.routed(w.id, a.Labels, searchOfLink(a.Link))
	out.ID = a.offeredID()
	out.Annotations = a.Annotations
	out.URLs = a.URLs
	out.Former = a.Former
	out.StartsAt = a.firedAt()
	out.EndsAt = a.ResolvedAt
	out.GeneratorURL = a.Link
	a.markVerbatim(&out)
	return out
}

// routed returns what routes and mutes see of an alert with some labels and the parameters of its search.
func (r *Ruler) routed(id tenant.ID, own map[string]string, search string) notify.Alert {
	labels := map[string]string{}
	maps.Copy(labels, r.cfg.ExternalLabels)
	maps.Copy(labels, own)
	if r.o.Multitenancy {
		labels[tenantLabel] = string(id)
	}
	link, _ := url.ParseQuery(search) // the ruler has encoded it
	return notify.Alert{Labels: labels, Service: link.Get("service"), Environment: link.Get(environmentParam), ServiceNamespace: serviceNamespaceOf(link)}
}

// addReceivers says of some entries and their alerts who gets them, and which mutes select them.
func (r *Ruler) addReceivers(ctx context.Context, id tenant.ID, entries []*entryJSON) {
	if len(entries) == 0 {
		return
	}
	mutes := r.o.Notifier.Mutes(ctx, id)
	deliveries := sync.OnceValue(func() *notify.Deliveries { return r.o.Notifier.Deliveries(ctx, id) })
	for _, e := range entries {
		var selected []notify.Alert
		for i := range e.Alerts {
			a := &e.Alerts[i]
			routed := r.routed(id, a.Labels, a.Search)
			routed.ID, routed.Former = a.offeredID, a.former
			a.Mutes = routed.MutesAmong(mutes)
			if a.State == "firing" && !a.isUnsent {
				a.Delivery = deliveries().Of(sourceName, &routed)
			}
			selected = append(selected, routed)
		}
		var next []notify.Alert
		e.Routing, next = r.routingOf(ctx, id, e.rule, e.objective)
		for i := range next {
			next[i].Former = e.former[i]
		}
		if len(selected) == 0 {
			selected = next
		}
		e.Mutes = mutesOfAll(selected, mutes)
	}
}

// routingOf returns who gets the alerts of a rule or of an SLO, and the result of nextAlerts. The routing is nil if both
// are, or if the user may not know.
func (r *Ruler) routingOf(ctx context.Context, id tenant.ID, rule *rulefile.Rule, o *rulefile.Objective) (*notify.Routing, []notify.Alert) {
	next, isOpen := r.nextAlerts(id, rule, o)
	if len(next) == 0 {
		return nil, nil
	}
	routing := r.o.Notifier.RoutingOf(ctx, id, next, isOpen)
	if routing != nil && rule != nil && r.repeatsIncidents(id, r.rulesOf(id).Set, rule) {
		routing = &notify.Routing{RepeatsIncidents: true}
	}
	return routing, next
}

// repeatsIncidents reports whether the alerts of a rule would page a second time, and so are not sent.
func (r *Ruler) repeatsIncidents(id tenant.ID, rules *rulefile.Set, rule *rulefile.Rule) bool {
	return r.o.Limits.Of(id).Findings.Notify && rules.RepeatsIncidents(rule)
}

// mutesOfAll returns the IDs of the mutes that select each of some alerts.
func mutesOfAll(alerts []notify.Alert, mutes []notify.Mute) (ids []string) {
	for i := range alerts {
		own := alerts[i].MutesAmong(mutes)
		if i == 0 {
			ids = own
		}
		ids = slices.DeleteFunc(ids, func(id string) bool { return !slices.Contains(own, id) })
	}
	return ids
}

func (r *Ruler) hintsOf(id tenant.ID, rule *rulefile.Rule) *spanHints {
	return hintsOf(r.rulesOf(id).Set, rule, &r.o.Limits.Of(id).Metrics, r.o.JaegerUI)
}

// nextAlerts returns what is known of the future alerts of a rule or of an SLO. Both may be nil. isOpen reports whether a
// series or a template decides about a label.
func (r *Ruler) nextAlerts(id tenant.ID, rule *rulefile.Rule, o *rulefile.Objective) (next []notify.Alert, isOpen func(label string) bool) {
	if o != nil {
		for _, b := range burnRules(o) {
			a := r.routed(id, b.labels().Map(), "")
			a.Labels[model.AlertNameLabel] = b.name()
			a.Service = o.Service
			next = append(next, a)
		}
	}
	if rule == nil {
		return next, func(string) bool { return false }
	}
	own := map[string]string{}
	if rule.Environment != "" {
		own[promnames.LabelEnvironment] = rule.Environment
	}
	maps.Copy(own, rule.Labels.Map())
	isTemplate := func(name string) bool { return strings.Contains(rule.Labels.Get(name), "{{") }
	maps.DeleteFunc(own, func(name, _ string) bool { return isTemplate(name) })
	own[model.AlertNameLabel] = rule.Name
	search := r.hintsOf(id, rule).search(labels.EmptyLabels())
	a := r.routed(id, own, searchOfLink(search.link("", time.Now())))
	hasMore := hasSeriesLabels(rule)
	return []notify.Alert{a}, func(name string) bool {
		isOfSpans := hasMore && name != receivers.SeverityLabel
		return isTemplate(name) || isOfSpans && a.Labels[name] == ""
	}
}

// hasSeriesLabels reports whether the result of a rule may have labels from spans.
func hasSeriesLabels(rule *rulefile.Rule) bool {
	if rule.TraceQL != nil {
		return slices.ContainsFunc(rulefile.Pipelines(rule.TraceQL), func(p *traceql.MetricsPipeline) bool { return len(p.By) > 0 })
	}
	return keepsLabels(rule.PromQL)
}

func keepsLabels(node parser.Node) bool {
	switch n := node.(type) {
	case *parser.VectorSelector:
		return true
	case *parser.Call:
		if strings.HasPrefix(n.Func.Name, "label_") {
			return true
		}
	case *parser.AggregateExpr:
		if !slices.Contains([]parser.ItemType{parser.TOPK, parser.BOTTOMK, parser.COUNT_VALUES}, n.Op) {
			return n.Without || slices.ContainsFunc(n.Grouping, func(name string) bool { return name != model.BucketLabel })
		}
	}
	return slices.ContainsFunc(parser.Children(node), keepsLabels)
}
