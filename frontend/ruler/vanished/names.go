// Package vanished finds the rules and objectives that name an operation, a peer or an environment without calls.
// Such a rule is valid and evaluates without an error, but it no longer watches anything.
//
//	rule ─► Names ─► Watch: the last hour, and further back only for the names that it lacks ─► warning
package vanished

import (
	"fmt"
	"slices"

	"github.com/prometheus/prometheus/promql/parser"

	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/promnames"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// Kind says what a Name names. It is part of Name.Key.
type Kind string

// The kinds. Clew derives all of them from spans, so they can change although the spans do not.
const (
	Operation   Kind = "operation"
	Peer        Kind = "peer"   // the server of an edge
	Caller      Kind = "caller" // the client of an edge
	Environment Kind = "environment"
	// The Value of these is a regular expression.
	PeerPattern   Kind = "peer pattern"
	CallerPattern Kind = "caller pattern"
)

// Name is something that a rule requires of its calls.
type Name struct {
	Kind Kind
	// Service has the operation or the environment, or is the other end of the edge. It is empty if any service will do.
	Service string
	Value   string
}

// Key identifies a name. It is stored.
func (n Name) Key() string { return fmt.Sprintf("%s %q %q", n.Kind, n.Service, n.Value) }

type names []Name

// add adds the values that are not yet in the list. With several services, one of them is enough.
func (list *names) add(kind Kind, services []string, values ...string) {
	for _, value := range values {
		n := Name{kind, onlyService(services), value}
		if value != "" && !standsForOthers(kind, value) && !slices.Contains(*list, n) {
			*list = append(*list, n)
		}
	}
}

// onlyService returns the value for Name.Service.
func onlyService(services []string) string {
	if len(services) == 1 {
		return services[0]
	}
	return ""
}

func (list *names) addEnvironment(services []string, environment string) {
	if environment != derived.NoEnvironment {
		list.add(Environment, services, environment)
	}
}

// standsForOthers reports whether rollups count several values under this one.
func standsForOthers(kind Kind, value string) bool {
	switch kind {
	case Operation:
		return value == rollups.OtherOperations
	case Peer, Caller, PeerPattern, CallerPattern:
		return value == rollups.OtherPeers
	}
	return !rollups.IsOneEnvironment(value)
}

// OfObjective returns the names of an objective.
func OfObjective(o *rulefile.Objective) []Name {
	var list names
	list.add(Operation, []string{o.Service}, o.Operation)
	list.addEnvironment([]string{o.Service}, o.Environment)
	return list
}

// OfRule returns the names that a rule spells out. It leaves out those of the recording rules that it reads.
func OfRule(rule *rulefile.Rule, metrics *limits.Metrics) []Name {
	var list names
	list.addEnvironment(nil, rule.Environment)
	if rule.TraceQL != nil {
		list.addTraceQL(rule.TraceQL)
		return list
	}
	for _, selector := range parser.ExtractSelectors(rule.PromQL) {
		required := promeval.RequiredValues(selector, metrics)
		list.add(Operation, required["service"], required[promnames.LabelOperation]...)
		list.addNodes(selector, required)
		list.add(Environment, required["service"], required[promnames.LabelEnvironment]...)
	}
	return list
}

func (list *names) addTraceQL(q *traceql.Query) {
	for _, p := range rulefile.Pipelines(q) {
		for _, alternative := range alternativesOf(p.Pipeline) {
			required := map[traceql.Field][]string{}
			addFilters(required, alternative)
			services := slices.Compact(slices.Concat(required[serviceField], required[unscopedServiceField]))
			list.add(Operation, services, required[operationField]...)
			list.add(Environment, services, required[environmentField]...)
		}
	}
}

// alternativesOf divides a pipeline at each outermost || of its first filter.
func alternativesOf(p *traceql.Pipeline) []*traceql.Pipeline {
	first, isFilter := p.Stages[0].(*traceql.Filter)
	if !isFilter {
		return []*traceql.Pipeline{p}
	}
	either, isBinary := first.Expr.(*traceql.Binary)
	if !isBinary || either.Op != traceql.OpOr {
		return []*traceql.Pipeline{p}
	}
	var all []*traceql.Pipeline
	for _, side := range []traceql.FieldExpr{either.L, either.R} {
		stages := slices.Clone(p.Stages)
		stages[0] = &traceql.Filter{Expr: side}
		all = append(all, alternativesOf(&traceql.Pipeline{Stages: stages})...)
	}
	return all
}

var (
	operationField       = traceql.Field{Intrinsic: traceql.SpanOperation}
	environmentField     = traceql.Field{Intrinsic: traceql.SpanEnvironment}
	serviceField         = traceql.Field{Scope: traceql.ScopeResource, Name: "service.name"}
	unscopedServiceField = traceql.Field{Name: "service.name"}
)

// addFilters adds the values that the filters of a pipeline require. It skips operators between spansets, whose
// sides are about different spans.
func addFilters(required map[traceql.Field][]string, p *traceql.Pipeline) {
	for _, stage := range p.Stages {
		if f, ok := stage.(*traceql.Filter); ok {
			addEqualities(required, f.Expr)
		}
	}
}

func addEqualities(required map[traceql.Field][]string, e traceql.FieldExpr) {
	b, ok := e.(*traceql.Binary)
	if !ok {
		return
	}
	if b.Op == traceql.OpAnd {
		addEqualities(required, b.L)
		addEqualities(required, b.R)
	}
	f, isField := b.L.(*traceql.Field)
	v, isValue := b.R.(*traceql.Literal)
	if b.Op == traceql.OpEqual && isField && isValue && v.Value.Type == traceql.String {
		required[*f] = append(required[*f], v.Value.S)
	}
}
