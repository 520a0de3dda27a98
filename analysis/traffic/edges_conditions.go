package traffic

import (
	"strconv"

	"github.com/clewtrace/clew/storage/derived"
)

// CallOutcome returns the condition for the called span of a call with an outcome. A failure at either end fails a call.
// Otherwise the caller's span decides, unless it is ok.
func CallOutcome(rules *derived.Rules, o derived.Outcome) string {
	const parentCalls = "(parent.span:kind = client || parent.span:kind = producer)"
	atCaller := func(o derived.Outcome) string {
		return And("parent.span:outcome = "+strconv.Quote(string(o)), parentCalls)
	}
	own := rules.OutcomeCondition
	failed := Or(own(derived.OutcomeFailed), And("parent.span:status = error", parentCalls))
	if rules.HasOutcomes() {
		failed = Or(own(derived.OutcomeFailed), atCaller(derived.OutcomeFailed), And(own(derived.OutcomeUnknown), droppedCondition))
	}
	switch {
	case o == derived.OutcomeFailed:
		return failed
	case !rules.HasOutcomes():
		return And(not(failed), own(o))
	case o == derived.OutcomeOK:
		refused := derived.OutcomeRefused
		cancelled := derived.OutcomeCancelled
		return not(Or(failed, own(refused), own(cancelled), atCaller(refused), atCaller(cancelled)))
	}
	other := derived.OutcomeRefused
	if o == other {
		other = derived.OutcomeCancelled
	}
	return And(not(failed), Or(atCaller(o), And(own(o), not(atCaller(other)))))
}

// CallOutcome is the function of that name for the calls to the service, with the tenant's outcomes.
func (p *Profile) CallOutcome(o derived.Outcome) string {
	rules := p.reader.rules.Derived
	own := CallOutcome(rules, o)
	var gained []string
	for _, c := range p.changes {
		spans := c.condition(len(p.nodes) > 1)
		switch {
		case c.from == derived.OutcomeUnknown:
		case c.to == o:
			gained = append(gained, And(spans, CallOutcome(rules, c.from)))
		case c.from == o:
			own = And(own, not(spans))
		}
	}
	return anyOf(append([]string{own}, gained...))
}

func not(condition string) string { return "!(" + condition + ")" }
