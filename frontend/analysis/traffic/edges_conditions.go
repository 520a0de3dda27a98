package traffic

import (
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups/spanfilter"
)

// CallOutcome returns the condition for the called span of a call with an outcome. A failure at either end fails a call.
// Otherwise the caller's span decides, unless it is ok.
func CallOutcome(rules *derived.Rules, o derived.Outcome) string {
	if rules.HasOutcomes() {
		return spanfilter.HasCallOutcome(o)
	}
	const callerFailed = "parent.span:status = error && (parent.span:kind = client || parent.span:kind = producer)"
	failed := Or(rules.OutcomeCondition(derived.OutcomeFailed), "("+callerFailed+")")
	if o == derived.OutcomeFailed {
		return failed
	}
	return And(not(failed), rules.OutcomeCondition(o))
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
