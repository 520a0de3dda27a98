package filter

import (
	"slices"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/trace"
)

type (
	always      bool
	conjunction []predicate
	disjunction []predicate
	not         struct{ p predicate }
	exists      struct{ l reference }
	// anyElement matches if p matches for at least one event, or at least one link.
	anyElement struct {
		event bool
		p     predicate
	}
	// comparison matches if a value of the reference satisfies op with any of the constants. If negated,
	// it matches if the reference has a value and no constant satisfies op.
	comparison struct {
		op      string
		negated bool
		l       reference
		with    []value
	}
	referenceComparison struct {
		op      string
		negated bool
		l, r    reference
	}
	// textMatch applies test to the string values of a reference. patterns are TraceQL regular
	// expressions, and every string that passes test matches all of them.
	textMatch struct {
		l        reference
		test     func(string) bool
		patterns []string
	}
)

func (p always) matches(*span) bool { return bool(p) }

func (p conjunction) matches(s *span) bool {
	return !slices.ContainsFunc(p, func(p predicate) bool { return !p.matches(s) })
}

func (p disjunction) matches(s *span) bool {
	return slices.ContainsFunc(p, func(p predicate) bool { return p.matches(s) })
}

func (p not) matches(s *span) bool    { return !p.p.matches(s) }
func (p exists) matches(s *span) bool { return len(p.l.values(s)) > 0 }

func (p anyElement) matches(s *span) bool {
	own := *s
	if p.event {
		for _, e := range s.ownEvents() {
			if own.boundEvent = &e; p.p.matches(&own) {
				return true
			}
		}
		return false
	}
	for _, l := range s.Links().All() {
		if own.boundLink = &l; p.p.matches(&own) {
			return true
		}
	}
	return false
}

func (p *comparison) matches(s *span) bool {
	has := p.l.values(s)
	for _, v := range has {
		if slices.ContainsFunc(p.with, func(w value) bool { return satisfies(p.op, v, w) }) {
			return !p.negated
		}
	}
	return p.negated && len(has) > 0 || !p.negated && p.noError(s)
}

// noError reports whether the comparison is error=false and the span has no error. Spans have no such tag,
// but Jaeger matches them.
func (p *comparison) noError(s *span) bool {
	a, ok := p.l.(*attribute)
	return ok && a.key == "error" && a.ofSpan() && p.op == "eq" && s.Status().Code() != 2 &&
		slices.ContainsFunc(p.with, func(w value) bool { return satisfies("eq", boolValue(false), w) })
}

func (p *referenceComparison) matches(s *span) bool {
	ls, rs := p.l.values(s), p.r.values(s)
	for _, l := range ls {
		if slices.ContainsFunc(rs, func(r value) bool { return satisfies(p.op, l, r) }) {
			return !p.negated
		}
	}
	return p.negated && len(ls) > 0 && len(rs) > 0
}

func (p *textMatch) matches(s *span) bool {
	return slices.ContainsFunc(p.l.values(s), func(v value) bool { return v.kind == text && p.test(v.text) })
}

// The methods below translate predicates to TraceQL. There a condition on events is true if any event
// matches, so two conditions inside `some` could match different events. The subset of `some` is therefore
// always empty.

func (p always) superset() traceql.FieldExpr { return boolLiteral(bool(p)) }
func (p always) subset() traceql.FieldExpr   { return boolLiteral(bool(p)) }

func (p conjunction) superset() traceql.FieldExpr {
	return joined(p, true, predicate.superset)
}

func (p conjunction) subset() traceql.FieldExpr   { return joined(p, true, predicate.subset) }
func (p disjunction) superset() traceql.FieldExpr { return joined(p, false, predicate.superset) }
func (p disjunction) subset() traceql.FieldExpr   { return joined(p, false, predicate.subset) }
func (p not) superset() traceql.FieldExpr         { return negated(p.p.subset()) }
func (p not) subset() traceql.FieldExpr           { return negated(p.p.superset()) }
func (p anyElement) subset() traceql.FieldExpr    { return boolLiteral(false) }

func (p anyElement) superset() traceql.FieldExpr {
	f := &traceql.Field{Intrinsic: traceql.LinkSpanID}
	if p.event {
		f.Intrinsic = traceql.EventName
	}
	return and(isSet(f), p.p.superset())
}

func joined(list []predicate, every bool, say func(predicate) traceql.FieldExpr) traceql.FieldExpr {
	e := traceql.FieldExpr(boolLiteral(every))
	for _, p := range list {
		if every {
			e = and(e, say(p))
		} else {
			e = or(e, say(p))
		}
	}
	return e
}

func (p exists) superset() traceql.FieldExpr {
	e, _ := p.l.exists()
	return e
}

func (p exists) subset() traceql.FieldExpr {
	if e, exact := p.l.exists(); exact && !p.l.bound() {
		return e
	}
	return boolLiteral(false)
}

func (p *comparison) superset() traceql.FieldExpr {
	if p.negated {
		_, narrow := p.traceQL()
		return and(exists{p.l}.superset(), negated(narrow))
	}
	wide, _ := p.traceQL()
	return wide
}

func (p *comparison) subset() traceql.FieldExpr {
	if p.negated {
		wide, _ := p.traceQL()
		return and(exists{p.l}.subset(), negated(wide))
	}
	_, narrow := p.traceQL()
	return narrow
}

// traceQL returns the superset and the subset condition of the comparison, ignoring negation.
func (p *comparison) traceQL() (wide, narrow traceql.FieldExpr) {
	wide, narrow = boolLiteral(false), boolLiteral(false)
	in := p.l.fields()
	for _, v := range p.with {
		for _, f := range in {
			w, n := traceQLComparison(f, p.op, v)
			wide, narrow = or(wide, w), or(narrow, n)
		}
		e, exact := p.l.fromSpan(p.op, v)
		if wide = or(wide, e); exact {
			narrow = or(narrow, e)
		}
		if a, ok := p.l.(*attribute); ok && a.key == "error" && a.ofSpan() && p.op == "eq" && satisfies("eq", boolValue(false), v) {
			wide = or(wide, compareStatus(traceql.OpNotEqual, 2, true))
		}
	}
	if len(in) == 0 && len(p.with) > 0 {
		wide = boolLiteral(true)
	}
	if p.l.bound() {
		narrow = boolLiteral(false)
	}
	return wide, narrow
}

func (p *referenceComparison) superset() traceql.FieldExpr {
	return and(exists{p.l}.superset(), exists{p.r}.superset())
}

func (p *referenceComparison) subset() traceql.FieldExpr { return boolLiteral(false) }

func (p *textMatch) superset() traceql.FieldExpr {
	if a, ok := p.l.(*attribute); ok && a.ofSpan() && shownTags[a.key] != nil || len(p.l.fields()) == 0 {
		return boolLiteral(true)
	}
	e := traceql.FieldExpr(boolLiteral(false))
	if f, ok := p.l.(*field); ok && f.isService() && p.test(trace.UnknownService) {
		e = noService
	}
	return or(e, anyOf(p.l.fields(), func(f *traceql.Field) traceql.FieldExpr {
		e := traceql.FieldExpr(boolLiteral(true))
		for _, text := range p.patterns {
			e = and(e, &traceql.Binary{Op: traceql.OpRegex, L: f, R: literal(traceql.Value{Type: traceql.String, S: text})})
		}
		return e
	}))
}

func (p *textMatch) subset() traceql.FieldExpr { return boolLiteral(false) }
