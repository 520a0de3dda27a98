package engine

import (
	"slices"

	"github.com/clewtrace/clew/internal/engine/datum"
	"github.com/clewtrace/clew/internal/engine/pattern"
	"github.com/clewtrace/clew/internal/validtext"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// expr is an expression over the fields of one span. The result of eval must not be modified, and is valid
// until the next call with the same frame.
type expr interface {
	eval(f *frame) *traceql.Value
}

// frame holds the inputs and temporaries of an expression, for one goroutine.
type frame struct {
	fields []*traceql.Value     // the span's values, in the order of scope.fields
	temps  []traceql.Value      // results of arithmetic
	check  *storage.CancelCheck // nil during compilation
}

// scope lists the fields and counts the temporaries that an expression needs in its frame.
type scope struct {
	fields []traceql.Field
	temps  int
}

func (s *scope) frame() *frame {
	return &frame{fields: make([]*traceql.Value, len(s.fields)), temps: make([]traceql.Value, s.temps)}
}

// field returns the index of a field, and adds the field if it is new.
func (s *scope) field(f *traceql.Field) fieldExpr {
	for i := range s.fields {
		if s.fields[i] == *f {
			return fieldExpr(i)
		}
	}
	s.fields = append(s.fields, *f)
	return fieldExpr(len(s.fields) - 1)
}

// temp allocates a temporary and returns its index.
func (s *scope) temp() int {
	s.temps++
	return s.temps - 1
}

type (
	fieldExpr      int
	constantExpr   struct{ v traceql.Value }
	arithmeticExpr struct {
		op   traceql.Op
		l, r expr
		to   int
	}
	joinExpr struct {
		l, r expr
		to   int
	}
	negativeExpr struct {
		x  expr
		to int
	}
	notExpr   struct{ x expr }
	logicExpr struct {
		or   bool
		l, r expr
	}
	comparisonExpr struct {
		op   traceql.Op
		l, r expr
	}
	existsExpr struct { // x != nil, or x = nil
		x    expr
		want bool
	}
	patternExpr struct { // x =~ …, or x !~ …
		x     expr
		match *pattern.Pattern
		not   bool
	}
)

var yes, no = &traceql.Value{Type: traceql.Bool, N: 1}, &traceql.Value{Type: traceql.Bool}

func verdictValue(b bool) *traceql.Value {
	if b {
		return yes
	}
	return no
}

// truth reports whether a value is true, or is a list that contains true.
func truth(v *traceql.Value) bool {
	return v.Type == traceql.Bool && v.N != 0 || v.Type == traceql.Array && hasTrue(v)
}

// isFalse reports whether a value is false, or is a list that contains false.
func isFalse(v *traceql.Value) bool {
	return v.Type == traceql.Bool && v.N == 0 || v.Type == traceql.Array && hasBoolean(v, no)
}

// hasTrue is kept out of line, and does not call truth, so that truth can be inlined. truth runs for every
// row.
//
//go:noinline
func hasTrue(v *traceql.Value) bool { return hasBoolean(v, yes) }

// hasBoolean reports whether a list contains the boolean want.
func hasBoolean(list, want *traceql.Value) bool {
	return slices.ContainsFunc(list.A, func(e traceql.Value) bool {
		return e.Type == traceql.Bool && e.N == want.N || e.Type == traceql.Array && hasBoolean(&e, want)
	})
}

func (e fieldExpr) eval(f *frame) *traceql.Value   { return f.fields[e] }
func (e *constantExpr) eval(*frame) *traceql.Value { return &e.v }

func (e *arithmeticExpr) eval(f *frame) *traceql.Value {
	l, r := e.l.eval(f), e.r.eval(f)
	datum.Arithmetic(e.op, l, r, &f.temps[e.to])
	return &f.temps[e.to]
}

func (e *joinExpr) eval(f *frame) *traceql.Value {
	f.temps[e.to] = datum.Join(e.l.eval(f), e.r.eval(f))
	return &f.temps[e.to]
}

func (e *negativeExpr) eval(f *frame) *traceql.Value {
	f.temps[e.to] = datum.Negate(e.x.eval(f))
	return &f.temps[e.to]
}

// eval returns false if x is not a boolean.
func (e *notExpr) eval(f *frame) *traceql.Value { return verdictValue(isFalse(e.x.eval(f))) }

func (e *logicExpr) eval(f *frame) *traceql.Value {
	if truth(e.l.eval(f)) == e.or {
		return verdictValue(e.or)
	}
	return verdictValue(truth(e.r.eval(f)))
}

func (e *comparisonExpr) eval(f *frame) *traceql.Value {
	return verdictValue(datum.Compare(e.op, e.l.eval(f), e.r.eval(f)))
}

func (e *existsExpr) eval(f *frame) *traceql.Value {
	return verdictValue((e.x.eval(f).Type != traceql.Nil) == e.want)
}

func (e *patternExpr) eval(f *frame) *traceql.Value {
	return verdictValue(e.fits(f.check, e.x.eval(f)))
}

func (e *patternExpr) fits(check *storage.CancelCheck, v *traceql.Value) bool {
	switch v.Type {
	case traceql.String:
		return e.match.Match(check, v.S) != e.not
	case traceql.Array:
		return datum.AnyElement(e.not, v.A, func(v *traceql.Value) bool { return e.fits(check, v) })
	}
	return false
}

// compileExpr compiles an expression, and adds what it needs to the scope.
func compileExpr(e traceql.FieldExpr, s *scope) (expr, error) {
	switch e := e.(type) {
	case *traceql.Field:
		return s.field(e), nil
	case *traceql.Literal:
		return &constantExpr{e.Value}, nil
	case *traceql.Unary:
		x, err := compileExpr(e.X, s)
		if err != nil {
			return nil, err
		}
		if e.Op == traceql.OpNot {
			return &notExpr{x}, nil
		}
		return &negativeExpr{x, s.temp()}, nil
	case *traceql.Binary:
		return compileBinary(e, s)
	}
	return nil, unknown(e)
}

func compileBinary(e *traceql.Binary, s *scope) (expr, error) {
	l, err := compileExpr(e.L, s)
	if err != nil {
		return nil, err
	}
	r, err := compileExpr(e.R, s)
	if err != nil {
		return nil, err
	}
	if e.Joins() {
		return &joinExpr{l, r, s.temp()}, nil
	}
	switch e.Op {
	case traceql.OpAnd, traceql.OpOr:
		return &logicExpr{e.Op == traceql.OpOr, l, r}, nil
	case traceql.OpAdd, traceql.OpSub, traceql.OpMul, traceql.OpDiv, traceql.OpMod, traceql.OpPow:
		return &arithmeticExpr{e.Op, l, r, s.temp()}, nil
	case traceql.OpRegex, traceql.OpNotRegex:
		c, ok := r.(*constantExpr)
		if !ok || c.v.Type != traceql.String {
			return nil, unknown(e)
		}
		match, err := pattern.Compile(c.v.S)
		if err != nil {
			return nil, err
		}
		return &patternExpr{l, match, e.Op == traceql.OpNotRegex}, nil
	}
	if e.Op == traceql.OpEqual || e.Op == traceql.OpNotEqual {
		if isNil(r) && !isNil(l) {
			return &existsExpr{l, e.Op == traceql.OpNotEqual}, nil
		}
		if isNil(l) && !isNil(r) {
			return &existsExpr{r, e.Op == traceql.OpNotEqual}, nil
		}
		if isRepaired(l) {
			l, r = r, l
		}
		if isRepaired(r) {
			match, err := pattern.Compile(validtext.Pattern(r.(*constantExpr).v.S))
			return &patternExpr{l, match, e.Op == traceql.OpNotEqual}, err
		}
	}
	return &comparisonExpr{e.Op, l, r}, nil
}

// isRepaired reports whether an expression is a string that may stand for invalid UTF-8.
func isRepaired(e expr) bool {
	c, ok := e.(*constantExpr)
	return ok && c.v.Type == traceql.String && validtext.MayBeRepaired(c.v.S)
}

func isNil(e expr) bool {
	c, ok := e.(*constantExpr)
	return ok && c.v.Type == traceql.Nil
}
