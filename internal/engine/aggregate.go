package engine

import (
	"math"
	"math/bits"

	"github.com/clewtrace/clew/internal/engine/datum"
	"github.com/clewtrace/clew/internal/engine/exactsum"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// scalarFilter is a stage like `avg(duration) > 1s`.
type scalarFilter struct {
	aggregates []aggregate // their results are the fields of the frame in which l and r are evaluated
	scope      scope
	op         traceql.Op
	l, r       expr
}

// aggregate is a function over the spans of a spanset.
type aggregate struct {
	name        string // as written in the query
	of          traceql.AggregateFunc
	scope       scope
	x           expr // nil for Count
	elementwise bool // see countsElements
}

func compileScalarFilter(f *traceql.ScalarFilter) (*scalarFilter, error) {
	out := &scalarFilter{op: f.Op}
	var err error
	if out.l, err = out.compile(f.L); err != nil {
		return nil, err
	}
	out.r, err = out.compile(f.R)
	return out, err
}

func (f *scalarFilter) compile(e traceql.ScalarExpr) (expr, error) {
	switch e := e.(type) {
	case *traceql.Literal:
		return &constantExpr{e.Value}, nil
	case *traceql.ScalarOp:
		l, err := f.compile(e.L)
		if err != nil {
			return nil, err
		}
		r, err := f.compile(e.R)
		return &arithmeticExpr{e.Op, l, r, f.scope.temp()}, err
	case *traceql.Aggregate:
		a := aggregate{name: e.String(), of: e.Func}
		for i := range f.aggregates {
			if f.aggregates[i].name == a.name {
				return fieldExpr(i), nil
			}
		}
		if e.Func != traceql.Count {
			a.elementwise = countsElements(e.Expr)
			var err error
			if a.x, err = compileExpr(e.Expr, &a.scope); err != nil {
				return nil, err
			}
		}
		f.aggregates = append(f.aggregates, a)
		return fieldExpr(len(f.aggregates) - 1), nil
	}
	return nil, unknown(e)
}

func (f *scalarFilter) apply(r *scan.Scan, s *spansets) error {
	if s.attributes {
		if err := s.toList(r); err != nil {
			return err
		}
	}
	functions := make([]func(members) traceql.Value, len(f.aggregates))
	for i := range f.aggregates {
		var err error
		if functions[i], err = f.aggregates[i].prepare(r); err != nil {
			return err
		}
	}
	values := make([]traceql.Value, len(functions))
	frame := &frame{fields: make([]*traceql.Value, len(functions)), temps: make([]traceql.Value, f.scope.temps), check: &r.Check}
	for i := range values {
		frame.fields[i] = &values[i]
	}
	holds := func(m members) bool {
		for i, function := range functions {
			if values[i] = function(m); values[i].Type == traceql.Nil {
				return false
			}
		}
		return datum.Compare(f.op, f.l.eval(frame), f.r.eval(frame))
	}
	if s.rows != nil {
		out := r.Bitmap()
		look := func(_, from, to int) error {
			if holds(members{set: s.rows, from: from, to: to}) {
				scan.CopyRange(out, s.rows, from, to)
			}
			return nil
		}
		var err error
		if least := f.least(); least > 1 {
			err = r.EachLongTrace(s.rows, least, look)
		} else {
			err = r.EachTrace(s.rows, look)
		}
		s.rows = out
		return err
	}
	var err error
	s.keep(func(x *spanset) bool {
		if err == nil {
			err = r.Check.Step(1)
		}
		if err != nil || !holds(members{rows: x.rows}) {
			return false
		}
		for i := range values {
			x.attributes = withAttribute(x.attributes, f.aggregates[i].name, values[i])
		}
		return true
	})
	return err
}

// least returns the number of spans that a spanset needs for the filter to hold, as in `count() > 100`. It
// returns 0 if no such bound is known.
func (f *scalarFilter) least() int {
	n, constant := f.r.(*constantExpr)
	if l, ok := f.l.(fieldExpr); !ok || !constant || f.aggregates[l].of != traceql.Count || n.v.Type != traceql.Int {
		return 0
	}
	most := int64(math.MaxInt32) // no batch has this many rows
	switch least := min(max(n.v.N, 0), most); f.op {
	case traceql.OpGreater:
		return int(least) + 1
	case traceql.OpGreaterEqual, traceql.OpEqual:
		return int(least)
	}
	return 0
}

// members are the spans of one spanset: either the list rows, or the bits of set in [from, to).
type members struct {
	rows     []uint32
	set      storage.Bitmap
	from, to int
}

func (m *members) count() int {
	if m.set == nil {
		return len(m.rows)
	}
	return m.set.CountRange(m.from, m.to)
}

func (m *members) each(yield func(row int) bool) {
	if m.set == nil {
		for _, row := range m.rows {
			if !yield(int(row)) {
				return
			}
		}
		return
	}
	for row := scan.NextRow(m.set, m.from); row >= 0 && row < m.to; row = scan.NextRow(m.set, row+1) {
		if !yield(row) {
			return
		}
	}
}

// prepare returns the aggregate function for one batch. The function returns nil if no span has a value.
func (a *aggregate) prepare(r *scan.Scan) (func(members) traceql.Value, error) {
	if a.of == traceql.Count {
		return func(m members) traceql.Value { return traceql.Value{Type: traceql.Int, N: int64(m.count())} }, nil
	}
	value, err := exprReader(r, &a.scope, a.x)
	if err != nil {
		return nil, err
	}
	if a.of == traceql.CountDistinct {
		return func(m members) traceql.Value { return countDistinct(m, value, a.elementwise) }, nil
	}
	return func(m members) traceql.Value {
		t := total{of: a.of}
		for row := range m.each {
			if v := value(row); datum.IsNumeric(v.Type) {
				t.add(v)
			} else if v.Type == traceql.Array {
				datum.EachNumber(v, t.add)
			}
		}
		return t.result()
	}, nil
}

// countDistinct counts the distinct values of the spans. If elementwise is true, each element of a list
// counts separately; see countsElements.
func countDistinct(m members, value scan.Reader, spread bool) traceql.Value {
	seen := map[string]struct{}{}
	var key []byte
	count := func(v *traceql.Value) {
		if datum.IsMissing(v) {
			return
		}
		key = datum.AppendKey(key[:0], v)
		if _, ok := seen[string(key)]; !ok {
			seen[string(key)] = struct{}{}
		}
	}
	for row := range m.each {
		v := value(row)
		if !spread || v.Type != traceql.Array {
			count(v)
			continue
		}
		for i := range v.A {
			count(&v.A[i])
		}
	}
	return traceql.Value{Type: traceql.Int, N: int64(len(seen))}
}

// total aggregates finite numbers. Sums are exact, so the order of the spans does not affect the result.
type total struct {
	of       traceql.AggregateFunc
	n        int64
	kind     traceql.Type // the type of all numbers, or Float if their types differ
	integers integerSum
	floats   exactsum.Sum
	extreme  traceql.Value // the minimum or maximum so far
}

func (t *total) add(v *traceql.Value) {
	if v.Type == traceql.Float && (math.IsNaN(v.F) || math.IsInf(v.F, 0)) {
		return
	}
	if t.n++; t.n == 1 {
		t.kind = v.Type
	} else if v.Type != t.kind {
		t.kind = traceql.Float
	}
	switch {
	case t.of == traceql.Min || t.of == traceql.Max:
		if t.n == 1 || t.of == traceql.Min && datum.Compare(traceql.OpLess, v, &t.extreme) || t.of == traceql.Max && datum.Compare(traceql.OpGreater, v, &t.extreme) {
			t.extreme = *v
		}
	case v.Type == traceql.Float:
		t.floats.Add(v.F)
	default:
		t.integers.add(v.N)
	}
}

// result returns an integer or a duration if all numbers had that type and the result fits into it.
// Otherwise it returns a float.
func (t *total) result() traceql.Value {
	switch {
	case t.n == 0:
		return traceql.Value{}
	case t.of == traceql.Min || t.of == traceql.Max:
		if t.kind == traceql.Float {
			return traceql.Value{Type: traceql.Float, F: datum.Float(&t.extreme) + 0} // adding 0 turns -0 into 0
		}
		return t.extreme
	case t.of == traceql.Avg && t.kind == traceql.Duration:
		return traceql.Value{Type: t.kind, N: t.integers.divided(t.n)}
	}
	if n, ok := t.integers.int64(); ok && t.of == traceql.Sum && t.kind != traceql.Float {
		return traceql.Value{Type: t.kind, N: n}
	}
	t.integers.addTo(&t.floats)
	f := t.floats.DividedBy(1)
	if t.of == traceql.Avg {
		f /= float64(t.n)
	}
	return traceql.Value{Type: traceql.Float, F: f}
}

// integerSum is a 128-bit sum.
type integerSum struct {
	high int64
	low  uint64
}

func (s *integerSum) add(n int64) {
	var carry uint64
	s.low, carry = bits.Add64(s.low, uint64(n), 0)
	s.high += n>>63 + int64(carry)
}

func (s *integerSum) int64() (n int64, ok bool) { return int64(s.low), s.high == int64(s.low)>>63 }

// divided returns the sum divided by n, truncated to an integer. n is the number of terms.
func (s *integerSum) divided(n int64) int64 {
	high, low := uint64(s.high), s.low
	if s.high < 0 {
		var borrow uint64
		low, borrow = bits.Sub64(0, low, 0)
		high, _ = bits.Sub64(0, high, borrow)
	}
	q, _ := bits.Div64(high, low, uint64(n))
	if s.high < 0 {
		return -int64(q)
	}
	return int64(q)
}

// addTo adds the sum to o, in three terms that each convert to a float without rounding.
func (s *integerSum) addTo(o *exactsum.Sum) {
	o.Add(float64(s.high) * (1 << 64))
	o.Add(float64(s.low>>32) * (1 << 32))
	o.Add(float64(s.low & (1<<32 - 1)))
}
