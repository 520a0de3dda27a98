package errorgroups

import (
	"cmp"
	"net/http"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/trace"
)

// Which spans a request groups is decided here, once in TraceQL and once for the spans of a search result.

func (r *Request) outcome() derived.Outcome { return cmp.Or(r.Outcome, derived.OutcomeFailed) }

func (r *Request) wantsErrors() bool { return r.outcome() == derived.OutcomeFailed }

// anyError returns the condition for the spans to group.
func (r *Request) anyError() string { return traffic.Either(r.ownErrors(), r.unanswered()) }

// ownErrors is anyError for the spans that show by themselves how they have ended. Only those can be counted by a querier.
func (r *Request) ownErrors() string {
	errors := errorkind.AnyError()
	switch {
	case r.wantsRefusals():
		return r.Overrules.Correct(traffic.Either(errorkind.Refused, errorkind.And(errorkind.Inner, errors)), derived.OutcomeRefused)
	case !r.wantsErrors():
		return r.withOutcome()
	}
	return r.Overrules.Correct(errors, derived.OutcomeFailed)
}

// unanswered is anyError for the other spans, or "".
func (r *Request) unanswered() string { return r.Overrules.UnansweredTo(r.outcome()) }

// withOutcome returns the condition for the spans that have the outcome of the request by themselves.
func (r *Request) withOutcome() string {
	return r.Overrules.Correct(derived.OutcomeCondition(r.outcome()), r.outcome())
}

// endedLike is withOutcome, and also selects the spans of a group that count with that outcome without having it.
func (r *Request) endedLike(g *Group) string {
	if r.wantsRefusals() && g.Code == "" {
		return traffic.Either(r.withOutcome(), errorkind.Inner)
	}
	return r.withOutcome()
}

// addLogged widens the condition of a group to the spans that may have its exceptions from log records.
func (r *Request) addLogged(g *Group) {
	own, _ := r.ofGroup(g)
	g.Logged = true
	g.Where = alternatives([]string{g.Where, errorkind.And(traffic.Either(own.endedLike(g), own.Overrules.Unanswered()), atSitesOf(g))})
}

// queryOf returns the search for the spans of a group.
func (f *finder) queryOf(g *Group) string {
	where := g.Where
	// A refusal may look like a failure in all else, but hardly has the same exception.
	if !f.wantsErrors() || !g.Exception {
		own, isWhole := f.ofGroup(g)
		where = errorkind.And(where, traffic.Either(own.endedLike(g), own.unanswered()))
		if !isWhole {
			where = errorkind.And(where, atSitesOf(g))
		}
	}
	return "{ " + f.narrowed(where) + " }"
}

// ofGroup returns the request with only those overrules that can apply to a group, and whether they are all.
func (r *Request) ofGroup(g *Group) (_ *Request, isWhole bool) {
	hasService := sharesOf(g.Services, g.Count)
	hasOperation := sharesOf(g.Operations, g.Count)
	own := *r
	own.Overrules, isWhole = r.Overrules.Only(func(service, operation string) bool {
		return hasService(service, "") && (operation == "" || hasOperation(service, operation))
	})
	return &own, isWhole
}

// sharesOf returns a test for the shares of a list. If they add up to less than count, it holds for any.
func sharesOf(shares []errorcount.Share, count int) func(service, name string) bool {
	listed := map[[2]string]bool{}
	for _, s := range shares {
		listed[[2]string{cmp.Or(s.Service, trace.UnknownService), s.Name}] = true
		count -= s.Count
	}
	return func(service, name string) bool { return count > 0 || listed[[2]string{service, name}] }
}

// callerCode decides how an unanswered request has ended.
const callerCode = "parent.span:code"

// selected returns the fields that judged needs.
func (r *Request) selected() string {
	fields := errorFields + ", " + spans.OutcomeFields
	if r.Overrules.Unanswered() != "" {
		fields += ", " + callerCode
	}
	return fields
}

func (r *Request) outcomeOf(s *spans.Span) derived.Outcome {
	service := cmp.Or(s.Service, trace.UnknownService)
	isUnanswered := s.Outcome() == derived.OutcomeUnknown && r.Overrules.HasUnanswered(service, s.Operation)
	if isUnanswered && s.Value(callerCode).N >= http.StatusInternalServerError {
		return derived.OutcomeFailed
	}
	return r.Overrules.Of(service, s.Operation, s.Outcome(), s.Code())
}

// judged is spanOf, except that a span has errors only if anyError selects it.
func (r *Request) judged(id trace.ID, m *traceql.SpanMatch) span {
	s := spanOf(id, m)
	of := spans.Of(m)
	own := of.Outcome()
	outcome := r.outcomeOf(&of)
	s.isRefused = outcome == derived.OutcomeRefused
	s.isInner = errorkind.IsInner(of.Kind, own, of.Code())
	switch {
	case outcome == r.outcome():
		s.failed = true
	case own != outcome:
		s.clearErrors()
	case r.wantsRefusals() && s.isInner:
		s.failed = own == derived.OutcomeFailed
	case !r.wantsErrors() || own != derived.OutcomeOK && own != derived.OutcomeUnknown:
		s.clearErrors()
	}
	return s
}
