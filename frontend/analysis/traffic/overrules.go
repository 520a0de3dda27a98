package traffic

import (
	"context"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/spanfilter"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/trace"
)

// Overrules has the spans to which the tenant's rules give another outcome. Unlike a Profile, it covers several services.
// The zero value has none.
type Overrules struct {
	rules   *derived.Rules
	changes map[site][]change
}

// LacksOverrules is what an answer says if they could not be read.
const LacksOverrules = "the outcomes are not those of limits.metrics.outcomes"

// site is a service name and an operation. An empty one stands for any.
type site struct{ service, operation string }

// Overrules returns those of the reader's time range, for some service names, or for all if none is given. They judge each
// span by itself. It reads nothing for a tenant without such rules.
func (r *Reader) Overrules(ctx context.Context, id tenant.ID, names ...string) (Overrules, error) {
	all := Overrules{r.rules.Derived, map[site][]change{}}
	if len(r.rules.Outcomes) == 0 {
		return all, nil
	}
	services, err := r.surveyOverruled(ctx, id, slices.Clone(names))
	if err != nil {
		return all, err
	}
	for _, name := range services {
		for _, c := range r.Profile(Service{Name: name}).changes {
			isUsual := c.isUnanswered || c.from == derived.OutcomeUnknown && c.to == derived.OutcomeOK
			if r.holdsEverywhere(c) {
				c.node.Name = ""
			}
			if !isUsual {
				all.add(c)
			}
		}
	}
	return all, nil
}

// OverrulesWithin is Reader.Overrules for the spans that start within a time, including its end.
func OverrulesWithin(ctx context.Context, source rollups.Source, id tenant.ID, rules Rules, within storage.TimeRange, names []string) (Overrules, error) {
	minuteOf := func(nanos uint64) rollups.Minute { return rollups.Of(time.Unix(0, int64(min(nanos, math.MaxInt64)))) }
	return NewReader(source, rules, minuteOf(within.Start), minuteOf(within.End)+1).Overrules(ctx, id, names...)
}

// OverrulesOfTrace is Reader.Overrules for the spans of a trace.
func OverrulesOfTrace(ctx context.Context, source rollups.Source, id tenant.ID, rules Rules, t *trace.Trace) (Overrules, error) {
	names := map[string]bool{}
	for i := range t.Resources {
		names[t.Resources[i].Service] = true
	}
	start, end := t.Bounds()
	return OverrulesWithin(ctx, source, id, rules, storage.TimeRange{Start: start, End: end}, slices.Sorted(maps.Keys(names)))
}

// AddUnanswered adds the spans that lack the usual code of their operation, in the services that the reader has read. Their
// callers' spans decide how they have ended: see Overrules.Unanswered.
func (r *Reader) AddUnanswered(to Overrules) {
	for _, name := range r.withoutCodes() {
		for _, c := range r.Profile(Service{Name: name}).changes {
			if c.isUnanswered {
				to.add(c)
			}
		}
	}
}

// withoutCodes returns the services in whose totals some spans lack their usual code.
func (r *Reader) withoutCodes() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	names := map[string]bool{}
	for n, totals := range r.totals {
		owner := r.owner(n)
		for i := range totals {
			p := r.partOf(totals[i])
			if p.Facts.Outcome() == derived.OutcomeUnknown && r.habitsOf(owner).usuallyHasCode(&p) {
				names[owner.Name] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(names))
}

func (o Overrules) add(c change) {
	c.node.Namespace = ""                       // no rule depends on it
	if c.operation == rollups.OtherOperations { // no span shows whether it is among those
		c.operation = ""
	}
	at := site{c.node.Name, c.operation}
	if !slices.Contains(o.changes[at], c) {
		o.changes[at] = append(o.changes[at], c)
	}
}

// generalChange returns the change of a part, for all operations of its service if the first rule that can apply to its code
// is for all.
func (r *Reader) generalChange(p *part) change {
	c := *p.change
	if c.from == derived.OutcomeUnknown {
		return c
	}
	// A rule for an outcome leaves out the codes that have rules before it.
	if slices.ContainsFunc(r.rules.Outcomes, func(rule limits.OutcomeRule) bool { return rule.Was == "" }) {
		c.code = p.Facts.Code()
		c.isByCode = true
	}
	for i := range r.rules.Outcomes {
		rule := &r.rules.Outcomes[i]
		isOfService := rule.Service.Matches(p.Service) || rule.Service.Matches(c.node.Name)
		if !isOfService || !rule.Matches(c.from, c.code) {
			continue
		}
		if rule.Operation == "*" && rule.Outcome == c.to {
			c.operation = ""
		}
		break
	}
	return c
}

// holdsEverywhere reports whether the first rule that can apply to the code of a general change is for all services.
func (r *Reader) holdsEverywhere(c change) bool {
	if c.operation != "" || c.from == derived.OutcomeUnknown {
		return false
	}
	first := slices.IndexFunc(r.rules.Outcomes, func(rule limits.OutcomeRule) bool { return rule.Matches(c.from, c.code) })
	return first >= 0 && r.rules.Outcomes[first].Service == "*"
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
	slices.Sort(names)
	var owners []string
	for n := range r.totals {
		if _, isWanted := slices.BinarySearch(names, n.Name); isWanted {
			owners = append(owners, r.owner(n).Name)
		}
	}
	slices.Sort(owners)
	return slices.Compact(owners), err
}

// IsEmpty reports whether every span counts with its own outcome.
func (o Overrules) IsEmpty() bool { return len(o.changes) == 0 }

// Of returns the outcome of a span, given its own service name, outcome and code. An unanswered one is cancelled.
func (o Overrules) Of(service, operation string, own derived.Outcome, code derived.Code) derived.Outcome {
	for _, at := range [...]site{{service, operation}, {service, ""}, {}} {
		for _, c := range o.changes[at] {
			if c.covers(operation, own, code) {
				return c.to
			}
		}
	}
	return own
}

// HasUnanswered reports whether Reader.AddUnanswered has added the spans of an operation that have no code.
func (o Overrules) HasUnanswered(service, operation string) bool {
	isUnanswered := func(c change) bool { return c.isUnanswered }
	return slices.ContainsFunc(o.changes[site{service, operation}], isUnanswered) || slices.ContainsFunc(o.changes[site{service, ""}], isUnanswered)
}

// InTrace returns a function for the outcome and the code of the i-th span of a trace. s is its decoded form. The function
// is not safe for concurrent use.
func (o Overrules) InTrace(t *trace.Trace) func(i int, s ptrace.Span) (derived.Outcome, derived.Code) {
	endings := derived.EndingsOf(t)
	return func(i int, s ptrace.Span) (derived.Outcome, derived.Code) {
		facts := endings.Of(i, s)
		if o.IsEmpty() {
			return facts.Outcome(), facts.Code()
		}
		return o.Of(t.Service(&t.Spans[i]), derived.SpanOperation(o.rules, s), facts.Outcome(), facts.Code()), facts.Code()
	}
}

// Only returns those that can apply to some operations, and whether they are all. has gets the operation "" to say whether
// any of a service is wanted.
func (o Overrules) Only(has func(service, operation string) bool) (_ Overrules, all bool) {
	some := Overrules{o.rules, map[site][]change{}}
	for at, changes := range o.changes {
		if at.service == "" || has(at.service, at.operation) {
			some.changes[at] = changes
		}
	}
	return some, len(some.changes) == len(o.changes)
}

// To returns the TraceQL condition for the spans that get an outcome by themselves, or "" if there are none.
func (o Overrules) To(outcome derived.Outcome) string {
	return o.spans(func(c *change) bool { return c.to == outcome && !c.isUnanswered })
}

// NotTo returns the same for all other spans that change, including the unanswered ones.
func (o Overrules) NotTo(outcome derived.Outcome) string {
	return o.spans(func(c *change) bool { return c.to != outcome || c.isUnanswered })
}

// Correct adds To to the condition for the spans with an outcome, and takes NotTo away. The condition stays an operand of
// the outer && unless spans are added, so that summaries can answer.
func (o Overrules) Correct(condition string, outcome derived.Outcome) string {
	condition = Either(condition, o.To(outcome))
	if lost := o.NotTo(outcome); lost != "" {
		condition = And(condition, not(lost))
	}
	return condition
}

// Outcome returns the condition for all spans that count with an outcome.
func (o Overrules) Outcome(outcome derived.Outcome) string {
	return Either(o.Correct(derived.OutcomeCondition(outcome), outcome), o.UnansweredTo(outcome))
}

// OfCall returns the outcome of the call that a span makes or answers, given its span:callOutcome and what Of takes. A
// rule changes it only if the span's own outcome has decided it.
func (o Overrules) OfCall(call derived.Outcome, service, operation string, own derived.Outcome, code derived.Code) derived.Outcome {
	if call != own {
		return call
	}
	return o.Of(service, operation, own, code)
}

// CallOutcome returns the condition for the spans for which OfCall returns an outcome.
func (o Overrules) CallOutcome(outcome derived.Outcome) string {
	const decides = spanfilter.CallOutcome + " = span:outcome"
	condition := spanfilter.HasCallOutcome(outcome)
	if gained := o.To(outcome); gained != "" {
		condition = Either(condition, And(decides, gained))
	}
	if lost := o.NotTo(outcome); lost != "" {
		condition = And(condition, not(And(decides, lost)))
	}
	return condition
}

// Either joins two conditions, of which the second may be empty.
func Either(condition, other string) string {
	if other == "" {
		return condition
	}
	return "(" + condition + " || (" + other + "))"
}

// Unanswered returns the condition for the spans of Reader.AddUnanswered, or "".
func (o Overrules) Unanswered() string {
	return o.spans(func(c *change) bool { return c.isUnanswered })
}

// UnansweredTo returns the same for those of them that count with an outcome. It is no condition on single spans.
func (o Overrules) UnansweredTo(outcome derived.Outcome) string {
	switch all := o.Unanswered(); {
	case all != "" && outcome == derived.OutcomeFailed:
		return And(all, droppedCondition)
	case all != "" && outcome == derived.OutcomeCancelled:
		return And(all, not(droppedCondition))
	}
	return ""
}

// spans has one term for the changes that differ only in their operations, because a query cannot have thousands.
func (o Overrules) spans(wanted func(*change) bool) string {
	operations := map[change][]string{}
	for at, changes := range o.changes {
		for _, c := range changes {
			if wanted(&c) {
				c.operation = ""
				operations[c] = append(operations[c], at.operation)
			}
		}
	}
	if len(operations) == 0 {
		return ""
	}
	var conditions []string
	for c, names := range operations {
		conditions = append(conditions, And(c.condition(c.node.Name != ""), ofOperations(names)))
	}
	slices.Sort(conditions)
	return anyOf(conditions)
}

// ofOperations returns the condition for some operations, of which "" stands for any.
func ofOperations(names []string) string {
	if slices.Contains(names, "") {
		return "true"
	}
	slices.Sort(names)
	var terms []string
	for len(names) > 0 {
		pattern, n := patternOfFirst(names)
		if n > 1 {
			terms = append(terms, "span:operation =~ "+strconv.Quote(pattern))
		} else {
			terms = append(terms, OfOperation(names[0]))
		}
		names = names[n:]
	}
	return anyOf(terms)
}

// patternOfFirst returns a regular expression for as many of the first names as TraceQL allows, or for one.
func patternOfFirst(names []string) (pattern string, n int) {
	var text strings.Builder
	for _, name := range names {
		quoted := regexp.QuoteMeta(name)
		if n > 0 && text.Len()+len(quoted) > traceql.DefaultLimits.Regex {
			break
		}
		text.WriteString(quoted + "|")
		n++
	}
	return strings.TrimSuffix(text.String(), "|"), n
}
