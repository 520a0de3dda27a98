package errorgroups

import (
	"cmp"

	"github.com/clewtrace/clew/analysis/spans"
	"github.com/clewtrace/clew/analysis/traffic"
	"github.com/clewtrace/clew/engine/errorkind"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/trace"
)

// Which spans a request groups is decided here, once in TraceQL and once for the spans of a search result.

func (r *Request) outcome() derived.Outcome { return cmp.Or(r.Outcome, derived.OutcomeFailed) }

func (r *Request) wantsErrors() bool { return r.outcome() == derived.OutcomeFailed }

// anyError returns the condition for the spans to group.
func (r *Request) anyError() string {
	if r.wantsErrors() {
		return r.overruled(errorkind.AnyError(r.Rules))
	}
	return r.withOutcome()
}

// withOutcome returns the condition for the spans that count with the outcome of the request.
func (r *Request) withOutcome() string { return r.overruled(r.Rules.OutcomeCondition(r.outcome())) }

// overruled corrects a condition by the tenant's rules. It stays an operand of the outer && unless they add spans, so
// that summaries can answer.
func (r *Request) overruled(condition string) string {
	if gained := r.Overrules.To(r.outcome()); gained != "" {
		condition = "(" + condition + " || (" + gained + "))"
	}
	if lost := r.Overrules.NotTo(r.outcome()); lost != "" {
		condition = traffic.And(condition, "!("+lost+")")
	}
	return condition
}

// queryOf returns the search for the spans of a group.
func (f *finder) queryOf(g *Group) string {
	where := g.Where
	// A refusal may look like a failure in all else, but hardly has the same exception.
	if f.Rules.HasOutcomes() && !(f.wantsErrors() && g.Exception) {
		where = errorkind.And(where, f.withOutcome())
	}
	return "{ " + f.narrowed(where) + " }"
}

// selected returns the fields that judged needs.
func (r *Request) selected() string { return errorFields + ", " + spans.OutcomeFields(r.Rules) }

func (r *Request) outcomeOf(s *spans.Span) derived.Outcome {
	return r.Overrules.Of(cmp.Or(s.Service, trace.UnknownService), s.Operation, s.Outcome(), s.Code())
}

// judged is spanOf, except that a span has errors only if anyError selects it.
func (r *Request) judged(id trace.ID, m *traceql.SpanMatch) span {
	s := spanOf(id, m)
	of := spans.Of(m)
	own := of.Outcome()
	outcome := r.outcomeOf(&of)
	s.failed = outcome == r.outcome()
	hasEndedWell := own == outcome && (own == derived.OutcomeOK || own == derived.OutcomeUnknown)
	if !s.failed && !(hasEndedWell && r.wantsErrors()) {
		s.Exceptions = nil
		s.unpaired = false
	}
	return s
}
