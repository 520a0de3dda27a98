package ruler

import (
	"cmp"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/clewtrace/clew/frontend/ruler/late"
	"github.com/clewtrace/clew/frontend/ruler/objective"
	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/promnames"
)

// burnRule is an alerting rule that is derived from an objective.
type burnRule struct {
	*rulefile.Objective
	fast bool
}

func burnRules(o *rulefile.Objective) (out []burnRule) {
	for _, fast := range []bool{true, false} {
		if o.Alerts && len(o.Burns(fast)) > 0 {
			out = append(out, burnRule{o, fast})
		}
	}
	return out
}

func (b burnRule) key() string   { return fmt.Sprintf("objective %q %t", b.Name, b.fast) }
func (b burnRule) group() string { return "objective " + b.Name }

func (b burnRule) name() string {
	if b.fast {
		return "ErrorBudgetBurningFast"
	}
	return "ErrorBudgetBurningSlowly"
}

// labelsOf returns the labels of an objective's series.
func labelsOf(o *rulefile.Objective) *labels.Builder {
	b := labels.NewBuilder(labels.FromStrings("service", o.Service, "span_name", o.SpanName))
	b.Set(promnames.LabelOperation, o.Operation).Set(promnames.LabelEnvironment, o.Environment)
	o.Labels.Range(func(l labels.Label) { b.Set(l.Name, l.Value) })
	return b.Set("objective", o.Name)
}

// labels returns the labels of the rule's alert, without its name.
func (b burnRule) labels() labels.Labels {
	severity, out := "warning", labelsOf(b.Objective)
	if b.fast {
		severity = "critical"
	}
	if out.Get("severity") == "" {
		out.Set("severity", severity)
	}
	return out.Labels()
}

// query returns the rule as PromQL, for display.
func (b burnRule) query() string {
	var reasons []string
	for _, burn := range b.Burns(b.fast) {
		above := func(window time.Duration) string {
			return fmt.Sprintf("%s{objective=%q,window=%q} > %g", rulefile.MetricBurnRate, b.Name, model.Duration(window), burn.Rate)
		}
		reasons = append(reasons, "("+above(burn.Long)+" and on () "+above(burn.Short)+")")
	}
	return strings.Join(reasons, " or on () ")
}

// evaluate returns the alert if a burn rate is exceeded. Undecided calls are an error only if they could
// change the result.
func (b burnRule) evaluate(l *objective.Ledger, ui searchPage) (found []alert, unsure error) {
	for _, burn := range b.Burns(b.fast) {
		if lacks := l.Lacks(burn.Long); lacks != "" {
			return nil, fmt.Errorf("%w: %s", errIncomplete, lacks)
		}
		long, short := l.Count(l.To, burn.Long), l.Count(l.To, burn.Short)
		burning, sure := b.Burning(burn, long, short)
		if burning {
			return []alert{b.alert(l, l.To, burn, long, short, ui)}, nil
		}
		if !sure {
			unsure = fmt.Errorf("%w: the spans of %.0f calls of about %s have not been read", errIncomplete, long.Undecided, b.FasterThan)
		}
	}
	return nil, unsure
}

// missed returns the alert if calls that an earlier version of the ledger lacks show that it should have fired.
func (b burnRule) missed(old, l *objective.Ledger, ui searchPage) []alert {
	m, found := b.Missed(b.fast, old, l, rollups.Of(l.To.Time().Add(-late.Bound)))
	if !found {
		return nil
	}
	a := b.alert(l, m.At, m.Burn, m.Long, m.Short, ui)
	if _, own := b.Annotations.Map()["description"]; !own {
		a.Annotations["description"] += fmt.Sprintf(" The calls took long or arrived late: the windows end at %s.", m.At.Time().UTC().Format("15:04 UTC"))
	}
	a.Owed = m.Length
	return []alert{a}
}

// isCounted reports whether a ledger has all calls of the rule's windows.
func (b burnRule) isCounted(l *objective.Ledger) bool {
	burns := b.Burns(b.fast)
	return l.To > 0 && l.Lacks(burns[len(burns)-1].Long) == ""
}

// alert returns the alert for windows that end at a minute.
func (b burnRule) alert(l *objective.Ledger, at rollups.Minute, burn objective.Burn, long, short objective.Count, ui searchPage) alert {
	a := alert{Labels: b.labels().Map(), Value: b.BurnRate(long), Masked: true} // all its text is the operator's
	a.Labels[model.AlertNameLabel] = b.name()
	a.Annotations = map[string]string{
		"summary": fmt.Sprintf("%s spends its error budget %.1f times as fast as it may.", b.Name, a.Value),
		"description": fmt.Sprintf("%.0f of %.0f calls in the last %s were bad (%.0f failed, %.0f slow), and %.0f of %.0f in the last %s. The SLO is %.10g%% good calls in %s; %.0f%% of its error budget is left.",
			long.Bad(), long.Calls, model.Duration(burn.Long), long.Errors, long.Slow, short.Bad(), short.Calls, model.Duration(burn.Short),
			b.Target*100, model.Duration(b.Window), 100*max(0, b.BudgetLeft(l.Count(l.To, b.Window)))),
	}
	if long.Calls >= long.Stored+0.5 {
		a.Annotations["description"] += fmt.Sprintf(" The numbers are estimates from %.0f stored spans.", long.Stored)
	}
	failed, slow := badCalls(b.Objective, l, long, at, ui)
	if a.Link = failed; long.Slow > long.Errors {
		a.Link = slow
	}
	if a.Annotations[tracesAnnotation] = a.Link; long.Slow > 0 && long.Errors > 0 {
		a.Annotations["failed_"+tracesAnnotation], a.Annotations["slow_"+tracesAnnotation] = failed, slow
	}
	maps.Copy(a.Annotations, b.Annotations.Map())
	for _, texts := range []labels.Labels{b.Labels, b.Annotations} {
		texts.Range(func(l labels.Label) { a.addURLs(l.Value, l.Value, strings.Clone) }) // they are no templates
	}
	return a
}

// badCalls returns links to the failed and to the slow calls of a count that ends at a minute. The search page
// cannot show both at once.
func badCalls(o *rulefile.Objective, l *objective.Ledger, c objective.Count, to rollups.Minute, ui searchPage) (failed, slow string) {
	s := search{service: o.Service, operation: o.SpanName, tags: map[string]string{}, window: to.Time().Sub(c.From)}
	if !ui.jaeger {
		s.operation, s.environment = cmp.Or(o.SpanName, o.Operation), o.Environment
		s.requests = o.Requests
	}
	if l.Renamed {
		s.operation = ""
	}
	if kinds := l.Kinds.Names(); len(kinds) == 1 && kinds[0] != "unspecified" {
		s.tags["span.kind"] = kinds[0]
	}
	if s.minDuration, s.slowest = o.FasterThan, true; o.FasterThan > 0 {
		slow = s.link(ui.url, to.Time())
	}
	if s.minDuration, s.slowest, s.tags["error"] = 0, false, "true"; !o.IgnoreErrors {
		failed = s.link(ui.url, to.Time())
	}
	return failed, slow
}
