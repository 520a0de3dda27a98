package findings

import (
	"fmt"
	"math"
	"slices"

	"github.com/clewtrace/clew/frontend/incidents/findings/parts"
	"github.com/clewtrace/clew/frontend/incidents/findings/words"
	"github.com/clewtrace/clew/storage/rollups"
)

// A figure is true only of the calls that were measured. A sentence therefore names a service or a dependency alone
// only if those are all its calls, and otherwise says which they are.

// naming has the words for the calls that some conditions measure.
type naming struct {
	// who is the blamed service or dependency. It includes the operations, if those are not all.
	who string
	// caller is set if others call who too.
	caller string
	// spans is set if the calls to who cannot be told from others. It names the caller's spans that were measured.
	spans string
}

// share returns a clause about a share of the calls. to names their callee, and verb says what they do.
func (n naming) share(share float64, to string, verb Fact) Clause {
	if n.spans != "" {
		return Clause{fact("shareOfSpans", words.Percent(share), n.spans), verb, fact("onTheWay", to)}
	}
	return Clause{fact("shareOfCalls", words.Percent(share), n.caller, to), verb}
}

// naming returns the words for the calls of a finding.
func (g *group) naming() naming {
	switch lead := g.lead(); {
	case lead.what() == Silent && lead.role == whole:
		return g.fleet.nameOf(lead)
	case lead.isCount():
		return g.fleet.nameOf(g.counted())
	}
	n := g.fleet.nameOf(g.measured()...)
	if g.origin() == Wait && g.lead().what() == Slow && len(g.callers()) > 1 { // a later sentence lists the callers
		n.caller = ""
	}
	return n
}

// newOperation returns the operation without a baseline that has most of the trouble in all calls of a service, or "".
func (g *group) newOperation() string {
	lead := g.lead()
	if lead.role != whole || lead.isStatus() {
		return ""
	}
	return ofMost(lead.origins, func(s *span) string {
		for !s.isOuter() {
			s = s.parent
		}
		if s.service != lead.service || s.operation == rollups.OtherOperations || !g.fleet.isNew(s, lead.condition) {
			return ""
		}
		return s.operation
	})
}

// operationsOfResolvers returns the sorted names of the GraphQL operations that fail with the resolvers of a group.
func (g *group) operationsOfResolvers() (names []string) {
	for _, e := range g.conditions() {
		if e.what() != Errors {
			continue
		}
		for _, resolver := range those(g.sampleOf(e), func(s *span) bool { return s.decides && !s.isGraphQL }) {
			above := resolver
			for above != nil && !above.isGraphQL {
				above = above.parent
			}
			if above != nil && above.service == resolver.service {
				names = append(names, above.operation)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// nameOf returns the words for the calls of some conditions of one service and place.
func (fl *fleet) nameOf(conditions ...*linked) naming {
	lead := conditions[0]
	n := naming{who: words.DependencyLabel(lead.node())}
	switch {
	case isUnnamed(lead.blamed()):
		n.who = fmt.Sprintf("%s (%s of %s)", lead.blamed().Name, words.RoleOf(lead.blamed()), lead.service)
	case lead.role == whole || lead.thrown != "" && lead.operation == "" || lead.blamesCaller() || lead.what() == Calls || lead.what() == Lag:
	case lead.blamed().Name == "":
		if !fl.areAll(conditions, fl.requestsTo(lead.node(), lead.condition)) || !lead.isEntry() && fl.services[lead.service].hasIncoming {
			n.who += " (" + operationsWords(conditions) + ")"
		}
	default:
		n.caller, n.spans = fl.callerOf(conditions)
	}
	return n
}

// callerOf returns the fields of a naming for conditions that blame a dependency or a callee.
func (fl *fleet) callerOf(conditions []*linked) (caller, spans string) {
	lead := conditions[0]
	var all, own float64
	for _, s := range fl.callsTo(lead.blamed(), lead.callStage) {
		// The calls that a service has not answered are a subject that repeats the answered ones.
		if s.role == answered && fl.find(s.identity, plain) != nil {
			continue
		}
		calls := fl.sumOf(s.points, lead.inBaseline).Calls
		all += calls
		if s.service == lead.service {
			own += calls
		}
	}
	requests := fl.requestsTo(lead.blamed(), lead.condition)
	if own == 0 && fl.areAll(conditions, requests) { // the edges lead to a proxy
		own = requests
	}
	switch {
	case lead.dependency.Name == "" && !fl.areAll(conditions, own):
		return lead.service.String(), fmt.Sprintf("spans of %s (%s)", lead.service, operationsWords(conditions))
	case fl.line.services != nil: // the other callers have not been read
		return lead.service.String(), ""
	case own < (1-maxOmittedShare)*max(all, requests):
		return lead.service.String(), ""
	}
	return "", ""
}

// requestsTo returns the requests that a service got in the baseline of a condition. It is 0 for other nodes.
func (fl *fleet) requestsTo(n rollups.Node, e *condition) float64 {
	sv := fl.services[fl.serviceOf(n)]
	if n.Kind != rollups.Service || sv == nil {
		return 0
	}
	calls := sv.received()
	if calls == nil {
		calls = sv.requests.Calls
	}
	return totalAt(calls, e.baselineSteps)
}

// areAll reports whether the operations of some conditions had about the given number of calls in the first one's
// baseline.
func (fl *fleet) areAll(conditions []*linked, all float64) bool {
	var calls float64
	for _, e := range conditions {
		id := e.identity
		id.part = parts.Part{}
		if s := fl.operation(id); s != nil {
			calls += fl.sumOf(s.points, conditions[0].inBaseline).Calls
		}
	}
	return math.Abs(calls-all) <= maxOmittedShare*all
}

func operationsWords(conditions []*linked) string {
	if slices.ContainsFunc(conditions, func(e *linked) bool { return e.operation != conditions[0].operation }) {
		return fmt.Sprintf("%d of its operations", len(conditions))
	}
	return words.OperationWords(conditions[0].operation)
}
