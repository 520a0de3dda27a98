package traffic

import (
	"context"
	"maps"
	"slices"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/tenant"
)

// Overrules has the spans to which the tenant's rules give another outcome. Unlike a Profile, it covers several services,
// and judges each span by itself. The zero value has none.
type Overrules struct{ changes []change }

// Overrules returns those of the reader's time range, for some service names, or for all if none is given. It reads
// nothing for a tenant without such rules.
func (r *Reader) Overrules(ctx context.Context, id tenant.ID, names ...string) (all Overrules, err error) {
	if len(r.rules.Outcomes) == 0 || !r.rules.Derived.HasOutcomes() {
		return all, nil
	}
	services, err := r.surveyOverruled(ctx, id, slices.Clone(names))
	if err != nil {
		return all, err
	}
	for _, name := range services {
		for _, c := range r.Profile(Service{Name: name}).changes {
			isUsual := c.isUnanswered() || c.from == derived.OutcomeUnknown && c.to == derived.OutcomeOK
			c.node.Namespace = "" // no rule depends on it
			if !isUsual && !slices.Contains(all.changes, c) {
				all.changes = append(all.changes, c)
			}
		}
	}
	return all, nil
}

// surveyOverruled surveys those of some service names that a rule may apply to, and returns their owners.
func (r *Reader) surveyOverruled(ctx context.Context, id tenant.ID, names []string) ([]string, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	q := &reading{Reader: r, ctx: ctx, tenant: id}
	if err := q.listNames(); err != nil {
		return nil, err
	}
	if len(names) == 0 {
		names = slices.Collect(maps.Keys(r.names))
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !r.mayChangeOutcomes(name) })
	if len(names) == 0 {
		return nil, nil
	}
	err := q.surveyRelatives(names)
	var owners []string
	for n := range r.totals {
		if slices.Contains(names, n.Name) {
			owners = append(owners, r.owner(n).Name)
		}
	}
	slices.Sort(owners)
	return slices.Compact(owners), err
}

// Of returns the outcome of a span, given its own service name, outcome and code.
func (o Overrules) Of(service, operation string, own derived.Outcome, code derived.Code) derived.Outcome {
	for _, c := range o.changes {
		if c.node.Name == service && c.covers(operation, own, code) {
			return c.to
		}
	}
	return own
}

// To returns the TraceQL condition for the spans that get an outcome, or "" if there are none.
func (o Overrules) To(outcome derived.Outcome) string {
	return o.spans(func(c *change) bool { return c.to == outcome })
}

// NotTo returns the same for the spans that get any other outcome.
func (o Overrules) NotTo(outcome derived.Outcome) string {
	return o.spans(func(c *change) bool { return c.to != outcome })
}

func (o Overrules) spans(wanted func(*change) bool) string {
	var conditions []string
	for _, c := range o.changes {
		if wanted(&c) {
			conditions = append(conditions, c.condition(true))
		}
	}
	if len(conditions) == 0 {
		return ""
	}
	slices.Sort(conditions)
	return anyOf(conditions)
}
