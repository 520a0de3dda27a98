package traffic

import (
	"slices"
	"strconv"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// A span has an outcome of its own. The Reader changes it where the span has no code, and where the tenant says so.

// Outcomes returns how many calls of a point of a Reader were refused, and how many cancelled. Point.Errors has those that
// failed. The series must be grouped by ByReason.
func Outcomes(k *rollups.Key, p *rollups.Point) (refused, cancelled float64) {
	a := amountOf(k.Facts.Outcome(), p)
	return a[refusedSlot], a[cancelledSlot]
}

// change is a set of spans whose outcome the Reader has changed.
type change struct {
	node      rollups.Node
	operation string
	from, to  derived.Outcome
	// code is that of the spans, if isByCode is set.
	code     derived.Code
	isByCode bool
	// isUnanswered is set if the spans lack their usual code. Those whose callers got a server's error then count as failed.
	isUnanswered bool
}

// decideOutcome gives a part the outcome that it counts with, and returns the tenant's rule for it, if any.
func (r *Reader) decideOutcome(p *part, h *habits) *limits.OutcomeRule {
	own := p.Facts.Outcome()
	outcome := own
	if own == derived.OutcomeUnknown {
		outcome = derived.OutcomeOK
		p.isUnanswered = h.usuallyHasCode(p)
	}
	if p.isUnanswered {
		outcome = derived.OutcomeCancelled
	}
	rule := r.outcomeRule(p, own)
	if rule != nil {
		outcome = rule.Outcome
		p.isUnanswered = false
	}
	if outcome == own {
		return rule
	}
	p.change = &change{node: p.stored.node, operation: p.Operation, from: own, to: outcome, isUnanswered: p.isUnanswered}
	if rule != nil && rule.Was == "" {
		p.change.code = p.Facts.Code()
		p.change.isByCode = true
	}
	p.setOutcome(outcome)
	return rule
}

func (r *Reader) outcomeRule(p *part, outcome derived.Outcome) *limits.OutcomeRule {
	if p.Facts.Has(derived.Guessed | derived.Outdated) {
		outcome = p.earlierOutcome()
	}
	for i := range r.rules.Outcomes {
		rule := &r.rules.Outcomes[i]
		isOfService := rule.Service.Matches(p.Service) || rule.Service.Matches(p.stored.node.Name)
		if isOfService && rule.Matches(outcome, p.Facts.Code()) && r.isNamed(p.Operation, rule.Operation) {
			return rule
		}
	}
	return nil
}

// earlierOutcome returns "" if the counts have errors that their facts do not show, as those of earlier formats do.
func (p *part) earlierOutcome() derived.Outcome {
	hasErrors := slices.ContainsFunc(p.Points, func(point rollups.Point) bool { return point.Errors > 0 })
	if hasErrors && !p.Facts.Has(derived.Failed) {
		return ""
	}
	return p.Facts.Outcome()
}

func (r *Reader) isNamed(operation string, name limits.Glob) bool {
	return name.Matches(operation) || slices.ContainsFunc(r.rules.Derived.Renames().OfAll(operation), name.Matches)
}

// mayChangeOutcomes reports whether the tenant has a rule that may apply to spans with a service name.
func (r *Reader) mayChangeOutcomes(name string) bool {
	base, _, _ := splitMeshName(name)
	return slices.ContainsFunc(r.rules.Outcomes, func(rule limits.OutcomeRule) bool { return rule.Service.Matches(name) || rule.Service.Matches(base) })
}

func (p *part) setOutcome(o derived.Outcome) {
	p.Facts = p.Facts.WithOutcome(o)
	p.Points = slices.Clone(p.Points)
	for i := range p.Points {
		point := &p.Points[i]
		point.Errors = 0
		point.ExtrapolatedErrors = 0
		if o == derived.OutcomeFailed {
			point.Errors = point.Calls
			point.ExtrapolatedErrors = point.Extrapolated
		}
	}
}

// failDropped turns as many unanswered requests into failures as their callers have seen fail with a code from 500 on.
// req is the request for the parts.
func (q *reading) failDropped(req rollups.Request, parts []*part) ([]*part, error) {
	unanswered := selectParts(parts, func(p *part) bool { return p.isUnanswered && p.Role == derived.RoleRequest && hasParent(p) })
	if len(unanswered) == 0 {
		return parts, nil
	}
	edges := Request(rollups.Request{Subject: rollups.Edges, From: req.From, To: req.To, Step: req.Step, Environment: req.Environment})
	edges.Weighted = req.Weighted
	edges.By = byEnds | rollups.ByFacts
	for _, p := range unanswered {
		edges.Services = append(edges.Services, p.stored.node.Name)
	}
	slices.Sort(edges.Services)
	edges.Services = slices.Compact(edges.Services)
	a, err := q.read(edges)
	if err != nil {
		return nil, err
	}
	dropped := q.droppedCalls(a.Series)
	for _, group := range groupBy(unanswered, func(p *part) rollups.Node { return p.stored.node }) {
		for _, p := range take(group, dropped[group[0].stored.node], derived.RoleRequest) {
			p.setOutcome(derived.OutcomeFailed)
			parts = append(parts, p)
		}
	}
	return parts, nil
}

func hasParent(p *part) bool { return p.State&rollups.NoParent == 0 }

// droppedCalls returns the calls with derived.Dropped by their servers, as cancelled ones. It leaves out those from a
// service's own proxy, whose failure counts already.
func (r *Reader) droppedCalls(edges []rollups.Series) map[rollups.Node]amounts {
	dropped := map[rollups.Node]amounts{}
	for i := range edges {
		e := &edges[i]
		if !e.Facts.Has(derived.Dropped) || r.isWithinService(&e.Key) {
			continue
		}
		if dropped[e.Server] == nil {
			dropped[e.Server] = amounts{}
		}
		for _, point := range e.Points {
			dropped[e.Server].add(point.Minute, amount{cancelledSlot: point.Calls}, 1)
		}
	}
	return dropped
}

// Outcome returns the condition for the spans among Spans that count with an outcome. Under rules without outcomes, none
// is refused or cancelled.
func (p *Profile) Outcome(o derived.Outcome) string {
	own := derived.OutcomeCondition(o)
	var gained, lost []string
	for _, c := range p.changes {
		spans := c.condition(len(p.nodes) > 1)
		switch {
		case c.to == o && c.isUnanswered:
			gained = append(gained, And(spans, "!("+droppedCondition+")"))
		case c.to == o:
			gained = append(gained, spans)
		case o == derived.OutcomeFailed && c.isUnanswered:
			gained = append(gained, And(spans, droppedCondition))
		case c.from == o:
			lost = append(lost, spans)
		}
	}
	if len(lost) > 0 {
		own = And(own, "!("+anyOf(lost)+")")
	}
	return anyOf(append([]string{own}, gained...))
}

// Failed is Outcome for the spans that have failed.
func (p *Profile) Failed() string { return p.Outcome(derived.OutcomeFailed) }

// OutcomeOf returns the outcome that a span counts with, unless it has no code and its caller's span decides. n is the
// span's own service name and namespace, and own and code are its span:outcome and span:code.
func (p *Profile) OutcomeOf(n rollups.Node, operation string, own derived.Outcome, code derived.Code) derived.Outcome {
	for _, c := range p.changes {
		if c.node == n && c.covers(operation, own, code) {
			return c.to
		}
	}
	if own == derived.OutcomeUnknown {
		return derived.OutcomeOK
	}
	return own
}

// OfCode returns the condition for the spans with a code, or without one for 0. It needs rules that have outcomes.
func OfCode(code derived.Code) string {
	if code == 0 {
		return "span:code = nil"
	}
	return "span:code = " + strconv.Itoa(int(code))
}

const droppedCondition = "parent.span:code >= 500"

// covers reports whether the change applies to a span of its service.
func (c *change) covers(operation string, own derived.Outcome, code derived.Code) bool {
	isOfOperation := c.operation == operation || c.operation == ""
	return isOfOperation && c.from == own && (!c.isByCode || c.code == code)
}

func (c *change) condition(withService bool) string {
	var terms []string
	if withService {
		terms = append(terms, Service{Name: c.node.Name}.Condition())
	}
	if c.operation != "" {
		terms = append(terms, OfOperation(c.operation))
	}
	terms = append(terms, "span:outcome = "+strconv.Quote(string(c.from)))
	if c.isByCode {
		terms = append(terms, OfCode(c.code))
	}
	return And(terms...)
}
