package traffic

import (
	"slices"
	"strconv"
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// All conditions of this file are TraceQL, and can be operands of &&. People read them, so they name only what the
// spans of the time range make necessary.

// AnyIncoming is the condition for the requests of a service whose SERVER and CONSUMER spans are all requests.
const AnyIncoming = "(kind = server || kind = consumer)"

// AnyChild is the condition for the spans whose parent, if they have one, is in the same process. AnyOrphan selects those of
// them whose parent is not stored.
const (
	AnyChild  = "kind != server && kind != consumer"
	AnyOrphan = AnyChild + " && nestedSetParent = 0"
)

// Spans returns the condition for all spans of the service, including those of its sidecars.
func (p *Profile) Spans() string {
	terms := []string{p.Service.Condition()}
	for _, n := range p.nodes {
		if n.Name == p.Service.Name && p.Service.Ambiguous && n.Namespace != p.Service.Namespace {
			terms = append(terms, Service{n.Name, n.Namespace, true}.Condition())
		}
	}
	for _, name := range p.Sidecars {
		terms = append(terms, OfService(name))
	}
	return anyOf(terms)
}

// Condition selects the spans of a role among Spans. It can be "true" or "false". Where only some spans of a layer are
// requests, it takes all for what most are. Query does not.
func (p *Profile) Condition(role derived.Role) string {
	wanted := func(c cell) bool { return p.usualRole(c) == role }
	if role == derived.RoleRequest && !slices.ContainsFunc(p.cells, func(c cell) bool { return wanted(c) != IsIncoming(c.kind) }) {
		return AnyIncoming
	}
	return p.selecting(p.cells, wanted)
}

// OfClasses returns the condition for the spans of some classes. It needs rules that have facts.
func OfClasses(classes ...derived.Class) string {
	names := make([]string, len(classes))
	for i, c := range classes {
		names[i] = string(c)
	}
	if len(names) == 1 {
		return "span:class = " + strconv.Quote(names[0])
	}
	slices.Sort(names)
	return "span:class =~ " + strconv.Quote(strings.Join(names, "|"))
}

// ExceptProbes is the condition for the spans whose facts do not make them probes.
const ExceptProbes = `span:class != "` + string(derived.ClassProbe) + `"`

// Except selects the spans among Spans that do not have a role. It can be "true".
func (p *Profile) Except(role derived.Role) string {
	if condition := p.Condition(role); condition != "false" {
		return "!(" + condition + ")"
	}
	return "true"
}

// ReceivedProbes selects those of the service's probes that it does not send itself. It can be "true".
func (p *Profile) ReceivedProbes() string {
	if p.sendsProbes {
		return "kind != client && kind != producer"
	}
	return "true"
}

// Unanswered returns the spansets of those calls that no service has answered, and that no sidecar has passed on. The
// others are edges between services, or the sidecar's calls.
func Unanswered(calls string) string {
	return "({ kind = server || resource.service.name != parent.resource.service.name } !<< " + calls + ")"
}

// Or returns the condition that any of some conditions holds.
func Or(conditions ...string) string { return anyOf(conditions) }

// And joins conditions, and leaves out those that are empty or "true".
func And(conditions ...string) string { return allOf(slices.Clone(conditions)) }

// OfServices returns the condition for the spans with some service names, in as few comparisons as TraceQL allows.
func OfServices(names []string) string {
	var terms []string
	for _, pattern := range patternsOf(names) {
		terms = append(terms, "resource.service.name =~ "+strconv.Quote(pattern))
	}
	return anyOf(terms)
}

// OfRevision returns the condition for the spans of proxies whose workload has a revision.
func OfRevision(revision string) string {
	return "span." + derived.RevisionKey() + " = " + strconv.Quote(revision)
}

// selecting returns the condition that selects the wanted cells, and none of the others.
func (p *Profile) selecting(cells []cell, wanted func(cell) bool) string {
	var whole []derived.Class
	var terms []string
	groups := groupBy(cells, func(c cell) derived.Class { return c.class })
	for _, group := range groups {
		switch within := separate(group, wanted, cellFields); within {
		case "false":
		case "true":
			whole = append(whole, group[0].class)
		default:
			terms = append(terms, OfClasses(group[0].class)+" && "+within)
		}
	}
	switch len(whole) {
	case 0:
	case len(groups):
		return "true"
	default:
		terms = slices.Insert(terms, 0, OfClasses(whole...))
	}
	return anyOf(terms)
}

// cellFields give the conditions for the fields of a cell beside its class.
var cellFields = []func(cell) string{
	func(c cell) string { return Service{Name: c.node.Name}.Condition() },
	func(c cell) string { return InNamespace(c.node.Namespace) },
	func(c cell) string { return "kind = " + KindName(c.kind) },
	func(c cell) string {
		if c.operation == rollups.OtherOperations {
			return "false" // they are selected by excluding the rest
		}
		return OfOperation(c.operation)
	},
}

// separate returns the condition that selects the wanted ones among some cells, which differ only in some fields.
func separate(cells []cell, wanted func(cell) bool, fields []func(cell) string) string {
	switch {
	case !slices.ContainsFunc(cells, wanted):
		return "false"
	case len(fields) == 0 || !slices.ContainsFunc(cells, func(c cell) bool { return !wanted(c) }):
		return "true"
	}
	groups := groupBy(cells, fields[0])
	if len(groups) == 1 {
		return separate(cells, wanted, fields[1:])
	}
	var included, excluded []string
	isPartial := false
	for _, group := range groups {
		is := fields[0](group[0])
		within := separate(group, wanted, fields[1:])
		if within == "false" {
			excluded = append(excluded, is)
			continue
		}
		included = append(included, allOf([]string{is, within}))
		isPartial = isPartial || within != "true"
	}
	// A list of the exceptions also holds for operations that have not occurred yet.
	if isPartial || len(fields) > 1 || !wanted(cell{class: cells[0].class}) {
		return anyOf(included)
	}
	return "!(" + strings.Join(excluded, " || ") + ")"
}

// KindName returns a span kind in TraceQL syntax.
func KindName(kind int32) string {
	if kind < 0 || kind > int32(ptrace.SpanKindConsumer) {
		kind = 0
	}
	return strings.ToLower(ptrace.SpanKind(kind).String())
}

func anyOf(terms []string) string {
	switch len(terms) {
	case 0:
		return "false"
	case 1:
		return terms[0]
	}
	operands := slices.Clone(terms)
	for i, term := range terms {
		if strings.Contains(term, "&&") { // it binds no more tightly than ||
			operands[i] = "(" + term + ")"
		}
	}
	return "(" + strings.Join(operands, " || ") + ")"
}

func allOf(terms []string) string {
	return strings.Join(slices.DeleteFunc(terms, func(term string) bool { return term == "true" || term == "" }), " && ")
}
