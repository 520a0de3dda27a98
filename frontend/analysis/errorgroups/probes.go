package errorgroups

import (
	"cmp"
	"maps"
	"slices"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/trace"
)

// maxProbeOperations is the number of operations that OfFailedProbes names.
const maxProbeOperations = 30

// Probes selects some probes. The zero value selects none.
type Probes struct {
	// Condition is in TraceQL, in parentheses. It is empty for none.
	Condition string
	terms     []probeTerm
}

// probeTerm is one alternative of Probes.Condition.
type probeTerm struct {
	service   *traffic.Profile // nil: any service, operation and kind
	operation string
	kind      ptrace.SpanKind
	byClass   bool
}

// needsClasses reports whether has needs span:class.
func (p *Probes) needsClasses() bool {
	return slices.ContainsFunc(p.terms, func(t probeTerm) bool { return t.byClass })
}

// has reports whether a span meets the condition.
func (p *Probes) has(s *spans.Span) bool {
	return slices.ContainsFunc(p.terms, func(t probeTerm) bool {
		hasOperation := t.kind == s.Kind && (t.operation == s.Operation || t.operation == rollups.OtherOperations)
		isNamed := t.service == nil || hasOperation && isOf(t.service, s)
		return isNamed && (!t.byClass || s.AsText("span:class") == string(derived.ClassProbe))
	})
}

// isOf reports whether Profile.Spans selects a span. Profile.Has knows only the nodes whose totals were read.
func isOf(p *traffic.Profile, s *spans.Span) bool {
	node := rollups.Node{Name: cmp.Or(s.Service, trace.UnknownService), Namespace: s.Namespace}
	inNamespace := !p.Service.Ambiguous || node.Namespace == p.Service.Namespace || p.Has(node)
	return node.Name == p.Service.Name && inNamespace || slices.Contains(p.Sidecars, node.Name)
}

// OfFailedProbes selects all failed probes, and nothing but probes.
// The series are the reader's, by service, operation, kind and traffic.ByReason.
//
// It names operations where that is enough, because classes know neither the rules of the tenant nor repeats.
func OfFailedProbes(reader *traffic.Reader, series []rollups.Series) Probes {
	operationOf := func(s *rollups.Series) rollups.Key {
		return rollups.Key{Service: s.Service, Operation: s.Operation, Kind: s.Kind}
	}
	hasProbes := map[rollups.Key]bool{}
	for i := range series {
		if s := &series[i]; s.Role == derived.RoleProbe {
			hasProbes[operationOf(s)] = true
		}
	}
	isProbe := func(s *rollups.Series) bool {
		isNamedAlike := traffic.ClassOf(&s.Key) == derived.ClassNested && hasProbes[operationOf(s)]
		return s.Role == derived.RoleProbe || s.Role == derived.RoleRepeat && (s.Facts.Has(derived.ProbeFacts) || isNamedAlike)
	}
	hasOthers := map[rollups.Key]bool{}
	for i := range series {
		if s := &series[i]; !isProbe(s) || s.Operation == rollups.OtherOperations {
			hasOthers[operationOf(s)] = true
		}
	}
	byClass := traffic.OfClasses(derived.ClassProbe)
	terms := map[string]probeTerm{}
	for i := range series {
		s := &series[i]
		if !isProbe(s) || s.Total().Errors == 0 {
			continue
		}
		service := reader.Profile(traffic.Service{Name: s.Service})
		term := traffic.And(service.Spans(), traffic.OfOperation(s.Operation), "kind = "+traffic.KindName(s.Kind))
		hasFacts := s.Facts.Has(derived.ProbeFacts)
		switch {
		case len(terms) < maxProbeOperations && !hasOthers[operationOf(s)]:
			terms[term] = probeTerm{service, s.Operation, ptrace.SpanKind(s.Kind), false}
		case len(terms) < maxProbeOperations && hasFacts:
			terms[traffic.And(term, byClass)] = probeTerm{service, s.Operation, ptrace.SpanKind(s.Kind), true}
		case hasFacts:
			terms[byClass] = probeTerm{byClass: true}
		}
	}
	if len(terms) == 0 {
		return Probes{}
	}
	return Probes{"(" + traffic.Or(slices.Sorted(maps.Keys(terms))...) + ")", slices.Collect(maps.Values(terms))}
}
