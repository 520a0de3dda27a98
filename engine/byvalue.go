package engine

import (
	"math"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// byValue is a condition on one field that stands in columns. It is evaluated once
// for each value that the field has, not for each span.
type byValue struct {
	*fieldColumns
	scope scope
	x     expr
	null  bool // whether it holds for spans without a value
	// fits is a faster form of x, if there is one; text is that for strings.
	fits func(*traceql.Value) bool
	text func(string) bool
	// pattern is x if that is all.
	pattern *patternExpr
	// equal is the string that values must be equal to, if that is all.
	equal *string
	// If ranged, the condition holds for integers in [lo, hi], and for no others.
	ranged      bool
	lo, hi      int64
	unitCost    int
	selectivity float64 // a guess for how many spans it holds
}

func newByValue(f *fieldColumns, s scope, x expr) *byValue {
	c := &byValue{fieldColumns: f, scope: s, x: x, unitCost: 10 * len(f.columns), selectivity: 0.3}
	switch x := x.(type) {
	case *comparisonExpr:
		c.compares(x)
	case *patternExpr:
		c.unitCost *= 3
		c.selectivity = 0.05
		if x.not {
			c.selectivity = 0.9
		}
		if _, ok := x.x.(fieldExpr); ok {
			c.pattern = x
		}
	default:
		c.unitCost *= 2
	}
	c.null = c.test(nil)(none)
	return c
}

// test returns a function that says whether the condition holds for a value, for one
// goroutine.
func (c *byValue) test(check *storage.CancelCheck) func(*traceql.Value) bool {
	if c.fits != nil {
		return c.fits
	}
	if p := c.pattern; p != nil {
		return func(v *traceql.Value) bool { return p.fits(check, v) }
	}
	frame := c.scope.frame()
	frame.check = check
	return func(v *traceql.Value) bool {
		frame.fields[0] = v
		return truth(c.x.eval(frame))
	}
}

// testColumn is test for values of columns.
func (c *byValue) testColumn(check *storage.CancelCheck) func(*storage.Value) bool {
	test, x := c.test(check), new(traceql.Value)
	text := c.text
	if p := c.pattern; p != nil {
		text = func(s string) bool { return p.match.match(check, s) != p.not }
	}
	return func(v *storage.Value) bool {
		switch {
		case text != nil && v.Type == storage.Text:
			return text(v.Text)
		case c.ranged && v.Type == storage.Int:
			return int64(v.Num) >= c.lo && int64(v.Num) <= c.hi
		}
		*x = c.convert(v)
		return test(x)
	}
}

// compares sets the faster forms of a comparison with a constant.
func (c *byValue) compares(x *comparisonExpr) {
	op := x.op
	literal, ok := x.r.(*constantExpr)
	_, plain := x.l.(fieldExpr)
	if !ok {
		if literal, ok = x.l.(*constantExpr); !ok {
			return
		}
		_, plain = x.r.(fieldExpr)
		op = mirrored(op)
	}
	if !plain {
		return
	}
	want := literal.v
	c.fits = func(v *traceql.Value) bool { return compare(op, v, &want) }
	if want.Type == traceql.String && op == traceql.OpEqual {
		c.text, c.equal = func(s string) bool { return s == want.S }, &want.S
	}
	integer := c.convert(&storage.Value{Type: storage.Int})
	if numeric(integer.Type) && (want.Type == traceql.Int || want.Type == traceql.Duration) {
		c.lo, c.hi, c.ranged = rangeOf(op, want.N)
	}
	switch op {
	case traceql.OpEqual:
		c.selectivity = 0.01
	case traceql.OpNotEqual:
		c.unitCost, c.selectivity = c.unitCost+5, 0.9
	default:
		c.unitCost += 5
	}
}

// mirrored returns the operator for which `b op a` says what `a op b` said.
func mirrored(op traceql.Op) traceql.Op {
	switch op {
	case traceql.OpLess:
		return traceql.OpGreater
	case traceql.OpLessEqual:
		return traceql.OpGreaterEqual
	case traceql.OpGreater:
		return traceql.OpLess
	case traceql.OpGreaterEqual:
		return traceql.OpLessEqual
	}
	return op
}

// rangeOf returns the integers for which `x op n` holds: [lo, hi], empty if lo > hi.
func rangeOf(op traceql.Op, n int64) (lo, hi int64, ok bool) {
	lo, hi = math.MinInt64, math.MaxInt64
	switch op {
	case traceql.OpEqual:
		return n, n, true
	case traceql.OpLess:
		if n == lo {
			return 1, 0, true
		}
		return lo, n - 1, true
	case traceql.OpLessEqual:
		return lo, n, true
	case traceql.OpGreater:
		if n == hi {
			return 1, 0, true
		}
		return n + 1, hi, true
	case traceql.OpGreaterEqual:
		return n, hi, true
	}
	return 0, 0, false
}

func (c *byValue) cost() int { return c.unitCost }

func (c *byValue) prune(r *run) (verdict, error) {
	if c.columns[0].Of == storage.OfDuration && c.ranged {
		t := r.batch.Times()
		switch {
		case c.lo > c.hi || t.MaxDuration < c.lo || t.MinDuration > c.hi:
			return never, nil
		case t.MinDuration >= c.lo && t.MaxDuration <= c.hi:
			return always, nil
		}
		return undecided, nil
	}
	holds := c.testColumn(&r.check)
	yes, no := false, false // whether there may be such rows
	for _, f := range c.columns {
		d := r.domain(f)
		if !d.ok {
			return undecided, nil
		}
		null := d.null
		for i := range d.values {
			if d.values[i].Type == storage.None {
				null = true
			} else if holds(&d.values[i]) {
				yes = true
			} else {
				no = true
			}
			if yes && no {
				return undecided, nil
			}
		}
		if !null && len(d.values) > 0 {
			return verdictOf(yes, no), r.check.Step(0)
		}
	}
	return verdictOf(yes || c.null, no || !c.null), r.check.Step(0)
}

func verdictOf(yes, no bool) verdict {
	switch {
	case yes && no:
		return undecided
	case yes:
		return always
	}
	return never
}
