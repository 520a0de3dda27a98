package ruler

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// checkedRules holds the results of promeval.Check for a tenant's rules. They also depend on the tenant's
// limits, which determine the available labels and metric names. It is immutable once check has returned
// it.
type checkedRules struct {
	set      *rulefile.Set
	metrics  limits.Metrics
	byName   map[string][]*rulefile.Rule // the recording rules
	shapes   map[*rulefile.Rule]promeval.Shape
	warnings map[*rulefile.Rule][]string
	// formerNames says how to change each *rulefile.Rule and *rulefile.Objective of a file that has a name of an earlier release.
	formerNames map[any]string
}

// check returns the result for some limits. The last one is cached, since every query asks for it.
func (t *tenantRules) check(m *limits.Metrics) *checkedRules {
	if c := t.checked.Load(); c != nil && c.metrics.Equal(m) {
		return c
	}
	c := &checkedRules{set: t.Set, metrics: *m, byName: map[string][]*rulefile.Rule{}, shapes: map[*rulefile.Rule]promeval.Shape{}, warnings: map[*rulefile.Rule][]string{}}
	for rule := range t.Rules {
		if !rule.Alerting {
			c.byName[rule.Name] = append(c.byName[rule.Name], rule)
		}
	}
	for rule := range t.Rules {
		c.shapeOf(rule)
	}
	c.formerNames = map[any]string{}
	for rule := range t.Rules {
		c.formerNames[rule] = formerNamesOfRule(rule)
	}
	for _, o := range t.Objectives {
		c.formerNames[o] = formerNameOfObjective(o)
	}
	for _, s := range t.stored { // it is migrated, or newer than that: localhost and graphql.execute can be present names too
		delete(c.formerNames, s.rule)
		delete(c.formerNames, s.objective)
	}
	t.checked.Store(c)
	return c
}

// shapeOf checks a rule, once. The recursion through Describe ends, because rulefile refuses rules that use themselves.
func (c *checkedRules) shapeOf(rule *rulefile.Rule) promeval.Shape {
	shape, done := c.shapes[rule]
	if done {
		return shape
	}
	if shape = promeval.AnyShape(); rule.PromQL != nil {
		shape, c.warnings[rule] = promeval.Check(rule.PromQL, &c.metrics, c)
	}
	if shape.Native() {
		c.warnings[rule] = append(c.warnings[rule], errHistogram.Error())
	}
	if !rule.Alerting && promeval.IsAlias(&c.metrics, rule.Name) {
		c.warnings[rule] = append(c.warnings[rule], "queries for this name get Clew's own metric instead, because limits.metrics.collector_names is true: remove or rename the rule")
	}
	c.shapes[rule] = asRecorded(shape, rule)
	return c.shapes[rule]
}

func asRecorded(s promeval.Shape, rule *rulefile.Rule) promeval.Shape {
	return s.With(rule.Labels).Named(rule.Name)
}

// Describe implements promeval.Describer.
func (c *checkedRules) Describe(matchers []*labels.Matcher) (shapes []promeval.Shape) {
	named := c.named(matchers)
	for _, rule := range named {
		if rule.MayMatch(matchers) {
			shapes = append(shapes, c.shapeOf(rule))
		}
	}
	if len(shapes) == 0 && len(named) > 0 {
		// The name exists, with other labels. That rule is not checked here, as it may be the one that asks.
		shapes = append(shapes, asRecorded(promeval.AnyShape(), named[0]))
	}
	for _, name := range []string{rulefile.MetricAlerts, rulefile.MetricBudgetLeft, rulefile.MetricBurnRate} {
		if rulefile.Named(matchers, name) {
			shapes = append(shapes, promeval.AnyShape().Named(name))
		}
	}
	return shapes
}

// named returns the recording rules whose name a selector asks for.
func (c *checkedRules) named(matchers []*labels.Matcher) (rules []*rulefile.Rule) {
	candidates := c.set.Rules
	if i := slices.IndexFunc(matchers, func(m *labels.Matcher) bool { return m.Name == model.MetricNameLabel && m.Type == labels.MatchEqual }); i >= 0 {
		candidates = slices.Values(c.byName[matchers[i].Value])
	}
	for rule := range candidates {
		if !rule.Alerting && rulefile.Named(matchers, rule.Name) {
			rules = append(rules, rule)
		}
	}
	return rules
}

// lines returns the warnings of all rules and objectives, each with its file and line.
func (c *checkedRules) lines() (lines []string) {
	for rule := range c.set.Rules {
		for _, w := range c.warnings[rule] {
			lines = append(lines, fmt.Sprintf("%s: rule %.80q: %s", rule.Place, rule.Name, w))
		}
		if problem := c.formerNames[rule]; problem != "" {
			lines = append(lines, fmt.Sprintf("%s: rule %.80q: %s", rule.Place, rule.Name, problem))
		}
	}
	for _, o := range c.set.Objectives {
		if problem := c.formerNames[o]; problem != "" {
			lines = append(lines, fmt.Sprintf("%s: SLO %.80q: %s", o.Place, o.Name, problem))
		}
	}
	return lines
}

// noSpans is a rollups.Source without spans.
type noSpans struct{}

func (noSpans) Rollups(context.Context, tenant.ID, *rollups.Request) (*rollups.Answer, error) {
	return &rollups.Answer{}, nil
}

// dryRun evaluates the PromQL rules without any series, and returns a line for each that fails even so, such as
// one whose range is beyond a limit. A running ruler reports the same as the rule's health.
func dryRun(set *rulefile.Set, id tenant.ID, o *Options) (lines []string) {
	for rule := range set.Rules {
		if err := failsWithoutSpans(context.Background(), rule, id, o); err != nil {
			lines = append(lines, fmt.Sprintf("%s: rule %.80q: every evaluation fails: %v", rule.Place, rule.Name, err))
		}
	}
	return lines
}

func failsWithoutSpans(ctx context.Context, rule *rulefile.Rule, id tenant.ID, o *Options) error {
	if rule.PromQL == nil {
		return nil
	}
	e := promeval.New(o.PromQL, promeval.Options{Source: noSpans{}, Limits: o.Limits, MaxMetricsRange: o.MaxMetricsRange, SkipCheck: true})
	_, err := e.Instant(ctx, id, rule.Expr, time.Now())
	return err
}
