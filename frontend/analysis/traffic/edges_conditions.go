package traffic

import (
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups/spanfilter"
)

// CallOutcome returns the condition for the called span of a call to the service with an outcome, by the tenant's outcomes.
// A failure at either end fails a call. Otherwise the caller's span decides, unless it is ok.
func (p *Profile) CallOutcome(o derived.Outcome) string {
	own := spanfilter.HasCallOutcome(o)
	var gained []string
	for _, c := range p.changes {
		spans := c.condition(len(p.nodes) > 1)
		switch {
		case c.from == derived.OutcomeUnknown:
		case c.to == o:
			gained = append(gained, And(spans, spanfilter.HasCallOutcome(c.from)))
		case c.from == o:
			own = And(own, not(spans))
		}
	}
	return anyOf(append([]string{own}, gained...))
}

func not(condition string) string { return "!(" + condition + ")" }
