package traceql

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"

	"github.com/clewtrace/clew/internal/shorten"
	"github.com/clewtrace/clew/internal/validtext"
)

// anyType is the static type of attributes, whose real type can differ from span to span.
const anyType Type = 255

func (t Type) number() bool { return t == Int || t == Float || t == Duration }

// article returns the name of a type with its article, for error messages.
func (t Type) article() string {
	switch t {
	case Int, Float:
		return "a number"
	case String:
		return "a string"
	case Bool:
		return "a condition"
	case Duration:
		return "a duration"
	case Status:
		return "a status"
	case Kind:
		return "a kind"
	case Nil:
		return "nil"
	}
	return "an attribute"
}

// typeOf returns the static type of an expression.
func typeOf(e FieldExpr) Type {
	switch e := e.(type) {
	case *Literal:
		return e.Value.Type
	case *Field:
		return e.Intrinsic.Info().Type
	case *Has:
		return Bool
	case *Unary:
		if e.Op == OpNot {
			return Bool
		}
		return Float
	case *Binary:
		if e.Joins() {
			return String
		}
		if e.Op.calculates() {
			return Float
		}
		return Bool
	}
	return anyType
}

// maxJoins limits the operators of a query that join texts. Each keeps a copy of the text so far.
const maxJoins = 32

// binary checks and returns an operation on two expressions.
func (p *parser) binary(pos int, o Op, l, r FieldExpr) *Binary {
	e := &Binary{Op: o, L: l, R: r, joins: o == OpAdd && areJoined(l, r)}
	if !e.joins {
		p.checkBinary(pos, o, l, r)
		return e
	}
	p.joins++
	if p.joins > maxJoins {
		p.fail(pos, "the query joins texts more than %d times", maxJoins)
	}
	return e
}

// areJoined reports whether the sum of two expressions is a text: that of an attribute and a string. The sum of two
// attributes is always a number.
func areJoined(l, r FieldExpr) bool {
	isAttribute := func(x FieldExpr) bool {
		f, ok := x.(*Field)
		return ok && f.Intrinsic == NotIntrinsic
	}
	if isAttribute(l) {
		return isText(r)
	}
	_, isConstant := l.(*Literal)
	return isText(l) && (isAttribute(r) || !isConstant && isText(r))
}

// isText reports whether an expression is a string literal, or joins texts.
func isText(e FieldExpr) bool {
	_, isField := e.(*Field)
	return !isField && typeOf(e) == String
}

// takes reports whether an operator is defined for a type.
func (o Op) takes(t Type) bool {
	switch {
	case t == anyType, o == OpEqual, o == OpNotEqual:
		return true
	case t == Bool:
		return o == OpAnd || o == OpOr
	case t.number():
		return o.calculates() || o.compares() && o != OpRegex && o != OpNotRegex
	case t == String:
		return o.compares()
	}
	return false
}

func (p *parser) checkBinary(pos int, o Op, l, r FieldExpr) {
	if p.err != nil {
		return
	}
	lt, rt := typeOf(l), typeOf(r)
	for _, side := range []struct {
		e FieldExpr
		t Type
	}{{l, lt}, {r, rt}} {
		if !o.takes(side.t) {
			p.fail(pos, "`%s` cannot be used with `%s`, which is %s", o, shorten.Runes(side.e.String(), maxShown), side.t.article())
			return
		}
	}
	if o == OpRegex || o == OpNotRegex {
		p.checkRegex(pos, o, r)
		return
	}
	if lt == Nil && rt != Nil {
		l, r, lt, rt = r, l, rt, lt
	}
	if f, ok := l.(*Field); ok && rt == Nil && o == OpEqual && !f.Parent && f.Intrinsic.Info().always {
		p.fail(pos, "every span has a `%s`: it is never nil", f)
		return
	}
	if lt != anyType && rt != anyType && lt != rt && rt != Nil && (!lt.number() || !rt.number()) {
		p.fail(pos, "`%s` is %s and `%s` is %s: `%s` needs operands of the same type", shorten.Runes(l.String(), maxShown), lt.article(), shorten.Runes(r.String(), maxShown), rt.article(), o)
	}
	if o == OpEqual || o == OpNotEqual {
		completeID(l, r)
		completeID(r, l)
		p.checkOutcome(pos, l, r)
		p.checkOutcome(pos, r, l)
	}
}

// checkOutcome refuses a word that would match no span, such as "error" or "canceled".
func (p *parser) checkOutcome(pos int, field, word FieldExpr) {
	f, isField := field.(*Field)
	l, isLiteral := word.(*Literal)
	if !isField || !isLiteral || l.Value.Type != String {
		return
	}
	known := f.Intrinsic.Info().words
	if known != nil && !slices.Contains(known, l.Value.S) {
		p.fail(pos, "`%s` is never %s: it is one of %s", f, shorten.Runes(l.String(), maxShown), strings.Join(known, ", "))
	}
}

// completeID normalizes an ID literal that is compared with an ID field: it pads the literal with zeros
// and converts it to lower case. Clients omit leading zeros, and some use upper case.
func completeID(field, id FieldExpr) {
	f, isField := field.(*Field)
	l, isLiteral := id.(*Literal)
	if !isField || !isLiteral || l.Value.Type != String || strings.Trim(l.Value.S, "0123456789abcdefABCDEF") != "" {
		return
	}
	if missing := f.Intrinsic.Info().IDDigits - len(l.Value.S); missing >= 0 && l.Value.S != "" {
		l.Value.S = strings.Repeat("0", missing) + strings.ToLower(l.Value.S)
	}
}

func (p *parser) checkRegex(pos int, o Op, r FieldExpr) {
	l, ok := r.(*Literal)
	if !ok || l.Value.Type != String {
		p.fail(pos, "a regular expression must follow `%s`, in quotes", o)
		return
	}
	if len(l.Value.S) > p.limits.Regex {
		p.fail(pos, "the regular expression has %d bytes, more than the %d that are allowed", len(l.Value.S), p.limits.Regex)
		return
	}
	if _, err := Regexp(l.Value.S); err != nil {
		p.fail(pos, "%v", err)
	}
}

// Regexp compiles a pattern with the semantics of `=~`: RE2 syntax, anchored at both ends, and with a dot
// that also matches newlines.
func Regexp(pattern string) (*regexp.Regexp, error) {
	pattern = validtext.Regexp(pattern)
	// Parse the pattern on its own first, so that an unbalanced parenthesis cannot close the anchoring
	// group.
	re, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return nil, fmt.Errorf("regular expression %q: %w", shorten.Runes(pattern, maxShown), err)
	}
	if RegexpSize(re) > maxRegexpSize {
		return nil, fmt.Errorf("regular expression %q: is too large once its {…} repetitions are expanded", shorten.Runes(pattern, maxShown))
	}
	return regexp.Compile(`\A(?s:` + pattern + `)\z`)
}

// maxRegexpSize limits the number of instructions in a compiled regular expression. Matching may execute
// every instruction for each input character, and `{1000}` turns a few bytes into a thousand instructions.
const maxRegexpSize = 5_000

// RegexpSize estimates the number of instructions that an expression compiles to, without compiling it.
func RegexpSize(re *syntax.Regexp) int {
	n := 1
	if re.Op == syntax.OpLiteral {
		n = len(re.Rune)
	}
	for _, sub := range re.Sub {
		n += RegexpSize(sub)
	}
	if re.Op == syntax.OpRepeat {
		n *= max(re.Min+1, re.Max)
	}
	return n
}

// refersToSpan reports whether an expression contains a field, that is, whether it is not constant.
func refersToSpan(e FieldExpr) bool {
	switch e := e.(type) {
	case *Field:
		return true
	case *Unary:
		return refersToSpan(e.X)
	case *Binary:
		return refersToSpan(e.L) || refersToSpan(e.R)
	}
	return false
}
