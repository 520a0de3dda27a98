package promeval

import (
	"math"
	"strconv"

	"github.com/prometheus/prometheus/promql/parser"
)

// statistic is a call of a histogram function that is pushed down, so that the engine gets one number for
// each time instead of a histogram.
type statistic struct {
	of     func(*distribution) float64
	fine   bool    // it needs fine histograms
	bounds []bound // the durations that it counts up to
}

// statisticOf returns the statistic that a call computes from its last argument, which is in the unit of n.
// It returns nil if the call must be left to the engine.
func statisticOf(c *parser.Call, n *Naming) *statistic {
	switch c.Func.Name {
	case "histogram_quantile":
		if q, ok := constant(c.Args[0]); ok && q >= 0 && q <= 1 {
			return &statistic{of: func(d *distribution) float64 { return d.quantile(q) }, fine: true}
		}
	case "histogram_fraction":
		from, fromOK := constant(c.Args[0])
		to, toOK := constant(c.Args[1])
		if fromOK && toOK && from < to {
			lower, upper := fractionBound(n, from), fractionBound(n, to)
			return &statistic{of: func(d *distribution) float64 { return d.fraction(lower, upper) }, fine: true, bounds: []bound{lower, upper}}
		}
	case "histogram_count":
		return &statistic{of: (*distribution).count}
	case "histogram_sum":
		return &statistic{of: (*distribution).sum}
	case "histogram_avg":
		return &statistic{of: func(d *distribution) float64 { return d.sum() / d.count() }}
	}
	return nil
}

// fractionBound returns a bound of histogram_fraction. As in Prometheus, a fraction from 0 includes the
// duration 0.
func fractionBound(n *Naming, value float64) bound {
	if value == 0 {
		value = -1
	}
	return n.newBound(strconv.FormatFloat(value, 'f', -1, 64), value)
}

// takesBuckets reports whether a function accepts classic histograms as well as native ones.
func takesBuckets(function string) bool {
	return function == "histogram_quantile" || function == "histogram_fraction"
}

// takesOnlyNatives reports whether a function ignores all series but native histograms.
func takesOnlyNatives(function string) bool {
	switch function {
	case "histogram_count", "histogram_sum", "histogram_avg", "histogram_stddev", "histogram_stdvar":
		return true
	}
	return false
}

// constant returns the value of arithmetic on numbers, such as 95 / 100 from a dashboard variable.
func constant(e parser.Expr) (_ float64, ok bool) {
	switch e := bare(e).(type) {
	case *parser.NumberLiteral:
		return e.Val, true
	case *parser.UnaryExpr:
		v, ok := constant(e.Expr)
		if e.Op == parser.SUB {
			v = -v
		}
		return v, ok
	case *parser.BinaryExpr:
		a, ok := constant(e.LHS)
		if !ok {
			return 0, false
		}
		b, ok := constant(e.RHS)
		switch e.Op {
		case parser.ADD:
			return a + b, ok
		case parser.SUB:
			return a - b, ok
		case parser.MUL:
			return a * b, ok
		case parser.DIV:
			return a / b, ok
		}
	}
	return 0, false
}

// scaled returns the operand that an operator multiplies or divides by a positive constant, or nil.
func scaled(e *parser.BinaryExpr) parser.Expr {
	isFactor := func(e parser.Expr) bool {
		v, ok := constant(e)
		return ok && v > 0 && !math.IsInf(v, 1)
	}
	switch {
	case (e.Op == parser.MUL || e.Op == parser.DIV) && isFactor(e.RHS):
		return e.LHS
	case e.Op == parser.MUL && isFactor(e.LHS):
		return e.RHS
	}
	return nil
}

// hasWholeHistograms reports whether an expression gives rates of Clew's histograms with all their buckets,
// and only adds, averages or scales them. Fine histograms can then take their place. classic reports whether
// any of them needs the label le. extra may be nil.
func (c *catalog) hasWholeHistograms(e parser.Expr, extra Describer) (whole, classic bool) {
	switch e := bare(e).(type) {
	case *parser.Call:
		m := rangeOfRate(e)
		if m == nil {
			return false, false
		}
		matchers := m.VectorSelector.(*parser.VectorSelector).LabelMatchers
		selected := c.selectMetrics(matchers, extra)
		for _, one := range selected {
			if bounds, named := one.naming.selectBounds(one.bounds, matchers); one.histogram == nil || !one.isNative() && (named || len(bounds) < len(one.bounds)) {
				return false, false
			}
			classic = classic || !one.isNative()
		}
		return len(selected) > 0 && len(c.describeExtra(matchers, extra)) == 0, classic
	case *parser.AggregateExpr:
		if e.Op == parser.SUM || e.Op == parser.AVG {
			whole, classic = c.hasWholeHistograms(e.Expr, extra)
			return whole && (!classic || keptBy(e)(boundLabel)), classic
		}
	case *parser.BinaryExpr:
		if operand := scaled(e); operand != nil {
			return c.hasWholeHistograms(operand, extra)
		}
		if m := e.VectorMatching; (e.Op == parser.ADD || e.Op == parser.LOR) && m != nil && !m.On && len(m.MatchingLabels) == 0 {
			left, leftClassic := c.hasWholeHistograms(e.LHS, extra)
			right, rightClassic := c.hasWholeHistograms(e.RHS, extra)
			return left && right && (e.Op == parser.LOR || leftClassic == rightClassic), leftClassic || rightClassic
		}
	}
	return false, false
}

// rangeOfRate returns the selector in a call of rate, increase or irate, and nil for other expressions.
func rangeOfRate(e parser.Expr) *parser.MatrixSelector {
	c, ok := e.(*parser.Call)
	if !ok || !functions[c.Func.Name].isCall() {
		return nil
	}
	m, _ := bare(c.Args[0]).(*parser.MatrixSelector)
	return m
}
