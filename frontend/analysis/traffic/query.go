package traffic

import (
	"slices"

	"github.com/clewtrace/clew/storage/derived"
)

// Query returns an expression of spansets for the spans of a role that also meet some conditions. It is one filter,
// unless only some spans of a layer are requests. It then finds in the traces what countOnce has found by count.
func (p *Profile) Query(role derived.Role, conditions ...string) string {
	isDivided := func(c cell) bool {
		spans := p.spans[c]
		isMixed := spans[derived.RoleRequest] > 0 && spans[derived.RoleRepeat]+spans[derived.RoleNone] > 0
		return spans[role] > 0 && (isMixed || p.usualRole(c) != role)
	}
	divided := slices.DeleteFunc(slices.Clone(p.cells), func(c cell) bool { return !isDivided(c) })
	narrowed := And(conditions...)
	if len(divided) == 0 {
		return p.filter(p.Condition(role), narrowed)
	}
	var terms []string
	isWhole := func(c cell) bool {
		return p.usualRole(c) == role && !isDivided(c) && (p.spans[c] == nil || p.spans[c][role] > 0)
	}
	if whole := p.selecting(p.cells, isWhole); whole != "false" {
		terms = append(terms, p.filter(whole, narrowed))
	}
	for _, layer := range groupBy(divided, func(c cell) derived.Class { return c.class }) {
		own := And(p.selecting(p.cells, func(c cell) bool { return slices.Contains(layer, c) }), narrowed)
		requests, others := p.divide(layer[0], own)
		if role == derived.RoleRequest {
			terms = append(terms, requests...)
		} else {
			terms = append(terms, others...)
		}
	}
	return anyOf(terms)
}

// DividedQuery is Query, but is empty where Condition selects the same spans.
func (p *Profile) DividedQuery(role derived.Role, conditions ...string) string {
	if query := p.Query(role, conditions...); query != p.filter(p.Condition(role), And(conditions...)) {
		return query
	}
	return ""
}

// filter returns the filter for those spans of the service that meet some conditions.
func (p *Profile) filter(conditions ...string) string {
	return "{ " + And(p.Spans(), And(conditions...)) + " }"
}

// divide returns the alternatives for the requests among the spans that own selects, and those for the rest. They are in
// the layer of a cell.
func (p *Profile) divide(c cell, own string) (requests, others []string) {
	all := p.filter(own)
	hasFailed := p.Failed()
	failed := p.filter(own, hasFailed)
	succeeded := p.filter(own, "!("+hasFailed+")")
	switch {
	case slices.Contains(p.standIns, c):
		above := p.filter("kind = server", "!("+p.Outcome(derived.OutcomeOK)+")")
		return []string{related(above, "!>>", failed)}, []string{related(above, ">>", failed), succeeded}
	case c.class == derived.ClassResolver:
		return []string{failed}, []string{succeeded}
	case c.class == derived.ClassMessage || c.class == derived.ClassDelivery:
		return p.divideMessages(c.class, all, failed, succeeded)
	case slices.Contains(p.replaced, c):
		return p.divideReplaced(c, own)
	case c.class == derived.ClassFramework:
		server := p.filter("kind = server")
		return []string{related(server, "!>>", all)}, []string{related(server, ">>", all)}
	}
	return p.divideOuter(c, own)
}

// unserved returns the condition for the spans that are refused or cancelled, and that for those which such an outer
// span replaces. See yielding.
func (p *Profile) unserved() (unserved, yields string) {
	unserved = Or(p.Outcome(derived.OutcomeRefused), p.Outcome(derived.OutcomeCancelled))
	return unserved, Or(p.Outcome(derived.OutcomeOK), And(p.Failed(), not("span:code > 0")))
}

// divideReplaced is divide for a layer that stands for the requests, unless another shows better how they have ended.
func (p *Profile) divideReplaced(c cell, own string) (requests, others []string) {
	succeeded := p.filter(own, not(p.Failed()))
	above := p.filter(AnyIncoming, p.Failed())
	standing := related(above, "!>>", p.filter(own))
	others = []string{related(above, ">>", succeeded)}
	if c.class == derived.ClassGraphQL || len(p.standIns) > 0 {
		below := p.filter(OfClasses(derived.ClassResolver, derived.ClassNested, derived.ClassFramework), p.Failed())
		standing = related(below, "!<<", standing)
		others = append(others, related(below, "<<", succeeded))
	}
	requests = []string{standing, p.filter(own, p.Failed())}
	if !p.hasUnserved {
		return requests, others
	}
	unserved, yields := p.unserved()
	above = p.filter(AnyIncoming, unserved)
	others = append(others, related(above, ">>", p.filter(own, yields)))
	return []string{related(above, "!>>", anyOf(requests)), related(anyOf(requests), "|", p.filter(not(yields)))}, others
}

// divideOuter is divide for a layer that counts only what the spans within it do not show.
func (p *Profile) divideOuter(c cell, own string) (requests, others []string) {
	all := p.filter(own)
	inner := p.filter(p.within(c))
	requests = []string{related(inner, "!<<", all)}
	if len(p.replaced) == 0 {
		return requests, []string{related(inner, "<<", all)}
	}
	failedInner := p.filter(p.within(c), p.Failed())
	failed := p.filter(own, p.Failed())
	requests = append(requests, related(failedInner, "!<<", failed))
	if !p.hasUnserved {
		return requests, []string{related(inner, "<<", p.filter(own, not(p.Failed()))), related(failedInner, "<<", all)}
	}
	unserved, yields := p.unserved()
	firmInner := p.filter(p.within(c), not(yields))
	others = []string{related(inner, "<<", p.filter(own, p.Outcome(derived.OutcomeOK))), related(failedInner, "<<", failed)}
	return append(requests, related(firmInner, "!<<", p.filter(own, unserved))), append(others, related(firmInner, "<<", p.filter(own, unserved)))
}

// divideMessages is divide for consumers. The two spans of a message may be siblings, or may have the same class.
func (p *Profile) divideMessages(class derived.Class, all, failed, succeeded string) (requests, others []string) {
	processed := p.filter(OfClasses(derived.ClassMessage))
	badlyProcessed := p.filter(OfClasses(derived.ClassMessage), p.Failed())
	above := p.filter("kind = consumer", p.Failed())
	good := related(above, "!>>", related(processed, "!<<", succeeded))
	bad := related(badlyProcessed, "!<<", failed)
	others = []string{related(above, ">>", succeeded), related(processed, "<<", succeeded), related(badlyProcessed, "<<", all)}
	if class == derived.ClassDelivery {
		requests = []string{related(processed, "!~", good), related(badlyProcessed, "!~", bad)}
		return requests, append(others, related(processed, "~", succeeded), related(badlyProcessed, "~", all))
	}
	beside := p.filter(OfClasses(derived.ClassDelivery), p.Failed())
	return []string{related(beside, "!~", good), bad}, append(others, related(beside, "~", succeeded))
}

// within returns the condition for the spans that stand for those of an outer layer.
func (p *Profile) within(outer cell) string {
	if outer.class == derived.ClassProxy || outer.node.Name != p.Service.Name {
		return "kind = server"
	}
	if outer.class == derived.ClassCall && !slices.ContainsFunc(p.cells, func(c cell) bool { return c.class == derived.ClassGraphQL }) {
		return OfClasses(derived.ClassNested, derived.ClassFramework)
	}
	return OfClasses(derived.ClassGraphQL, derived.ClassResolver)
}

func related(left, operator, right string) string {
	return "(" + left + " " + operator + " " + right + ")"
}
