package ruler

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"

	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/internal/mask"
	"github.com/clewtrace/clew/storage/rollups/promnames"
)

// tracesAnnotation repeats the link of an alert. Prometheus's API has no generatorURL, and many receivers show
// only annotations.
const tracesAnnotation = "traces"

// runGroup evaluates the rules of a group in order, until ctx ends.
func (w *worker) runGroup(ctx context.Context, rules *tenantRules, g *rulefile.Group, watched map[string]*watchedRule) {
	done := make([]bool, len(g.Rules))
	w.every(ctx, g.Interval, g.Offset, func(at time.Time, again bool) bool {
		all := true
		for i, rule := range g.Rules {
			if !again || !done[i] {
				done[i] = w.evaluate(ctx, rules, rule, watched[rule.Key], at)
			}
			all = all && done[i]
		}
		return all
	})
}

// evaluate evaluates a rule for a time, and reports whether it succeeded. watched may be nil.
func (w *worker) evaluate(ctx context.Context, rules *tenantRules, rule *rulefile.Rule, watched *watchedRule, at time.Time) bool {
	g := rule.Group
	out := outcome{key: rule.Key, group: g.Name, name: rule.Name, timing: timing{g.Interval, rule.For, rule.KeepFiringFor}, at: at, offset: g.Offset}
	var v promql.Vector
	var ok bool
	if out.took, ok = w.withSlot(ctx, func(ctx context.Context) {
		ctx, out.err = w.own.contextOf(ctx, rule)
		if out.err != nil {
			return
		}
		ctx, missing := withGaps(withRenameReport(ctx))
		v, out.err = w.own.of(rule).at(ctx, w.id, rule, at)
		if omitted := missing.omitted(); omitted != "" {
			out.omission = errorText(errors.New(omitted))
		}
		switch tooMany := w.checkSeries(rule, len(v)); {
		case out.err != nil:
		case missing.String() != "":
			out.err = fmt.Errorf("%w: %s", errIncomplete, missing)
		case tooMany != nil:
			out.err = tooMany
		case rule.Alerting:
			out.found, out.doubts, out.err = w.judge(ctx, rules, rule, watched, v, at)
		default:
			out.err = rename(rule, len(v), func(i int) *labels.Labels { return &v[i].Metric })
		}
	}); !ok {
		return true
	}
	good := w.enter(out)
	if good {
		w.enterFound(watched, at, v)
	}
	if rule.Alerting || w.o.Record == nil {
		return good
	}
	defer w.recorder.endRemoved(ctx)
	src := w.sourceOf(rule)
	src.asked = hintsOf(rules.Set, rule, &w.o.Limits.Of(w.id).Metrics, false).asked()
	return good && w.recorder.record(ctx, src, at, v)
}

// checkSeries refuses a result with too many series.
func (w *worker) checkSeries(rule *rulefile.Rule, n int) error {
	switch limit := rule.Group.Limit; {
	case limit > 0 && n > limit:
		return fmt.Errorf("it has %d series, and the limit of its group is %d", n, limit)
	case n > w.cfg.MaxSeries:
		return fmt.Errorf("it has %d series, and at most %d are allowed (ruler.max_series): aggregate them with sum by (…)", n, w.cfg.MaxSeries)
	}
	return nil
}

// judge returns outcome.found and outcome.doubts for the result of an alerting rule.
func (w *worker) judge(ctx context.Context, rules *tenantRules, rule *rulefile.Rule, watched *watchedRule, v promql.Vector, at time.Time) ([]alert, map[string]doubt, error) {
	kept, hushed := w.withoutRefuted(rule.Key, v)
	found, err := w.alertsOf(ctx, rules, rule, kept, at)
	if err != nil {
		return nil, nil, err
	}
	w.setHeld(watched, found, kept, at)
	doubts := w.checkCalls(ctx, rules, rule, found, at)
	if len(doubts) == 0 {
		return found, nil, nil
	}
	refuted, err := w.alertsOf(ctx, rules, rule, hushed, at)
	for i := range refuted {
		delete(doubts, refuted[i].id())
	}
	return found, doubts, err
}

func (w *worker) sourceOf(rule *rulefile.Rule) source {
	return source{key: rule.Key, name: rule.Name, interval: rule.Group.Interval, history: func(ctx context.Context, first, last time.Time) (m promql.Matrix, err error) {
		w.withLimits(ctx, func(ctx context.Context) {
			ctx, missing := withGaps(ctx)
			if m, err = w.own.over(ctx, w.id, rule, first, last); err == nil && missing.String() != "" {
				err = fmt.Errorf("%w: %s", errIncomplete, missing)
			}
		})
		if err != nil {
			return nil, err
		}
		return m, rename(rule, len(m), func(i int) *labels.Labels { return &m[i].Metric })
	}}
}

// sourceNames returns source.name by source.key, for all that rules record.
func sourceNames(rules *tenantRules) map[string]string {
	names := map[string]string{}
	for _, g := range rules.Groups {
		for _, rule := range g.Rules {
			if !rule.Alerting {
				names[rule.Key] = rule.Name
			}
		}
	}
	for _, o := range rules.Objectives {
		src := objectiveSource(o, nil)
		names[src.key] = src.name
	}
	return names
}

var errSameLabels = errors.New("two of its series are the same after the rule's labels are applied")

// rename applies the name and the labels of a recording rule to n series.
func rename(rule *rulefile.Rule, n int, of func(int) *labels.Labels) error {
	seen := make(map[string]bool, n)
	b := labels.NewBuilder(labels.EmptyLabels())
	for i := range n {
		b.Reset(*of(i))
		rule.Labels.Range(func(l labels.Label) { b.Set(l.Name, l.Value) })
		*of(i) = b.Set(model.MetricNameLabel, rule.Name).Labels()
		id := of(i).String()
		if seen[id] {
			return fmt.Errorf("%w: %.200s", errSameLabels, mask.Text(id))
		}
		seen[id] = true
	}
	return nil
}

const whyUnsent = "The rule reads " + promeval.MetricIncident + ", and incidents have alerts of their own. " +
	"To send this one too, give the rule the annotation " + rulefile.PageAgain + `: "true"`

// alertsOf returns an alert for each sample of a rule's result. As in Prometheus, a template that fails is
// replaced by its error, so that the alert is still sent.
func (w *worker) alertsOf(ctx context.Context, rules *tenantRules, rule *rulefile.Rule, v promql.Vector, at time.Time) ([]alert, error) {
	if len(v) == 0 {
		return nil, nil
	}
	ui := w.cfg.UIOf(w.id)
	external, err := url.Parse(ui)
	if err != nil {
		return nil, err
	}
	hints := hintsOf(rules.Set, rule, &w.o.Limits.Of(w.id).Metrics, w.o.JaegerUI)
	asked := hints.asked()
	templates := rulefile.Templates{Time: at, ExternalLabels: w.cfg.ExternalLabels, ExternalURL: external, Query: func(ctx context.Context, text string, at time.Time) (promql.Vector, error) {
		ctx, missing := withGaps(ctx)
		v, err := w.own.of(rule).instant(ctx, w.id, text, at)
		if err == nil && missing.String() != "" {
			return nil, fmt.Errorf("%w: %s", errIncomplete, missing)
		}
		return asked.withQuery(text).maskedSamples(v), err
	}}
	repeats := w.repeatsIncidents(w.id, rules.Set, rule)
	found, seen, size := make([]alert, 0, len(v)), map[string]bool{}, int64(0)
	for _, s := range v {
		shown := s
		var unasked []string
		shown.Metric, unasked = asked.masked(s.Metric)
		search := hints.search(labels.NewBuilder(s.Metric).Del(unasked...).Labels())
		search.dropRenamed(ctx)
		a := alert{Labels: s.Metric.Map(), Value: s.F, Link: search.link(ui, at), Unasked: unasked, Masked: true}
		a.Annotations = map[string]string{tracesAnnotation: a.Link}
		delete(a.Labels, model.MetricNameLabel)
		if rule.Environment != "" {
			a.Labels[promnames.LabelEnvironment] = rule.Environment
		}
		a.addTexts(a.Labels, rule.Labels, expander(ctx, &templates, s)) // the rule asks for these labels
		a.addTexts(a.Annotations, rule.Annotations, expander(ctx, &templates, shown))
		a.Labels[model.AlertNameLabel] = rule.Name
		if repeats {
			a.Unsent = true
			a.Annotations["not_sent"] = whyUnsent
		}
		id := a.id()
		switch size += a.bytes(); {
		case ctx.Err() != nil:
			return nil, context.Cause(ctx)
		case size > int64(w.cfg.MaxAlertBytes):
			return nil, w.tooManyAlerts()
		case seen[id]:
			return nil, fmt.Errorf("%w: %.200s", errSameLabels, mask.Text(id))
		}
		found, seen[id] = append(found, a), true
	}
	return found, nil
}

// expander returns a function that expands templates for a sample.
func expander(ctx context.Context, templates *rulefile.Templates, s promql.Sample) func(template string) string {
	return func(template string) string {
		text, err := templates.Expand(ctx, template, s)
		if err != nil {
			text = fmt.Sprintf("<error expanding template: %s>", mask.Text(err.Error()))
		}
		return strings.ToValidUTF8(text, "\ufffd")
	}
}

// addTexts adds the operator's templates to the alert's labels or annotations. An empty result removes its name.
func (a *alert) addTexts(to map[string]string, templates labels.Labels, expand func(template string) string) {
	templates.Range(func(l labels.Label) {
		text := expand(l.Value)
		if text == "" {
			delete(to, l.Name)
			return
		}
		to[l.Name] = text
		a.addURLs(l.Value, text, expand)
	})
}
