package promeval

import (
	"fmt"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
)

// grid is a sequence of n evenly spaced times, in milliseconds.
type grid struct {
	first, step int64
	n           int
}

func (g grid) at(i int) int64 { return g.first + int64(i)*g.step }
func (g grid) last() int64    { return g.at(g.n - 1) }

// length returns the duration from the first time to the last.
func (g grid) length() time.Duration { return millis(g.last() - g.first) }

func millis(ms int64) time.Duration {
	return time.Duration(min(ms, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
}

// shifted applies the @ modifier and the offset of a selector or subquery to the grid.
func (g grid) shifted(at *int64, offset time.Duration) grid {
	if at != nil {
		g.first, g.n = min(max(*at, -maxMillis), maxMillis), 1
	}
	g.first -= offset.Milliseconds()
	return g
}

// maxMillis is later than any span, and small enough that arithmetic on it does not overflow.
const maxMillis = 1 << 50

// maxSteps limits the steps of a query or subquery. Each step uses memory even if there are no series.
const maxSteps = 500_000

// within returns the multiples of step that are later than g's first time minus before, and no later than
// g's last time.
func (g grid) within(before time.Duration, step int64) grid {
	return multiples(g.first-before.Milliseconds(), g.last(), step)
}

// multiples returns the multiples of step in (after, last]. It ends after maxSteps+1 times, which checkSteps
// refuses.
func multiples(after, last, step int64) grid {
	first := (floorDiv(after, step) + 1) * step
	return grid{first, step, int(min(max(0, floorDiv(last-first, step)+1), maxSteps+1))}
}

func floorDiv(a, b int64) int64 {
	if a < 0 {
		a -= b - 1
	}
	return a / b
}

func (q *query) checkSteps(g grid) error {
	if g.n > maxSteps {
		return errorf(http.StatusUnprocessableEntity, "a part of the query has more than %d steps: take a longer step or a shorter range", maxSteps)
	}
	return q.charge(int64(g.n) * 64)
}

// plan creates a selection for each part of the statement that reads series derived from spans, and
// rewrites the statement to use their values.
func (q *query) plan(s *parser.EvalStmt) error {
	g := grid{s.Start.UnixMilli(), max(1, s.Interval.Milliseconds()), 1}
	g.n += int(min((s.End.UnixMilli()-g.first)/g.step, maxSteps))
	if err := q.checkSteps(g); err != nil {
		return err
	}
	return q.walk(&s.Expr, g, unscoped)
}

// scope is what the expressions around an expression allow it to do in their place.
type scope struct {
	// keep says which labels the enclosing sums keep. The series may be summed over the others.
	keep func(string) bool
	// refined says that histograms only go into histogram_quantile or histogram_fraction. See
	// selection.refined.
	refined bool
}

var unscoped = scope{keep: everyLabel}

// summed returns the scope of the operand of a sum.
func (s scope) summed(e *parser.AggregateExpr) scope {
	outer, own := s.keep, keptBy(e)
	s.keep = func(name string) bool { return own(name) && outer(name) }
	return s
}

// walk plans an expression that is evaluated at the times of g.
func (q *query) walk(at *parser.Expr, g grid, outer scope) error {
	if g.n == 0 {
		return nil
	}
	if done, err := q.planRate(at, g, outer); done || err != nil {
		return err
	}
	var children []*parser.Expr
	inner := unscoped
	switch e := (*at).(type) {
	case *parser.VectorSelector, *parser.MatrixSelector:
		if outer.keep(spanNameLabel) {
			return q.planSelector(e, g, counter, everyLabel)
		}
		q.sumsOverNames = true
		return q.planSelector(e, g, counter, func(label string) bool { return label != spanNameLabel || !q.mergesNames })
	case *parser.SubqueryExpr:
		step := e.Step
		if step < time.Millisecond {
			step = subqueryStep
		}
		g = g.shifted(e.Timestamp, e.OriginalOffset).within(e.Range, step.Milliseconds())
		if err := q.checkSteps(g); err != nil {
			return err
		}
		children = append(children, &e.Expr)
	case *parser.AggregateExpr:
		switch operand := bare(e.Expr); {
		case e.Op == parser.GROUP && isSelector(operand):
			return q.planSelector(operand, g, present, keptBy(e))
		case e.Op == parser.COUNT && isSelector(operand):
			return q.planSelector(operand, g, present, everyLabel)
		case e.Op == parser.SUM:
			inner = outer.summed(e)
		default:
			inner.refined = outer.refined
		}
		if e.Op == parser.COUNT_VALUES && g.n > 1 {
			q.countedSteps = append(q.countedSteps, g.n)
		}
		children = append(children, &e.Expr, &e.Param)
	case *parser.Call:
		switch e.Func.Name {
		case "absent", "absent_over_time":
			for _, matchers := range parser.ExtractSelectors(e) {
				q.inAbsent[matchers[0]] = true
			}
			if operand := bare(e.Args[0]); isSelector(operand) {
				return q.planSelector(operand, g, present, noLabel)
			}
		case "count_over_time", "present_over_time":
			if operand := bare(e.Args[0]); isSelector(operand) {
				return q.planSelector(operand, g, present, everyLabel)
			}
		case "histogram_quantile", "histogram_fraction":
			inner.refined, _ = q.hasWholeHistograms(e.Args[len(e.Args)-1], q)
		}
		for i := range e.Args {
			children = append(children, &e.Args[i])
		}
	case *parser.BinaryExpr:
		if inner.refined = outer.refined; scaled(e) != nil {
			inner = outer
		}
		children = append(children, &e.LHS, &e.RHS)
	case *parser.ParenExpr:
		children, inner = append(children, &e.Expr), outer
	case *parser.UnaryExpr:
		children = append(children, &e.Expr)
	case *parser.StepInvariantExpr: // every selector below it has an @ modifier
		children, inner = append(children, &e.Expr), outer
	}
	for _, c := range children {
		if err := q.walk(c, g, inner); err != nil {
			return err
		}
	}
	return nil
}

// bare strips the wrappers that do not change an expression's value, such as parentheses.
func bare(e parser.Expr) parser.Expr {
	for {
		switch outer := e.(type) {
		case *parser.ParenExpr:
			e = outer.Expr
		case *parser.StepInvariantExpr:
			e = outer.Expr
		default:
			return e
		}
	}
}

func isSelector(e parser.Expr) bool {
	switch e.(type) {
	case *parser.VectorSelector, *parser.MatrixSelector:
		return true
	}
	return false
}

func everyLabel(string) bool { return true }
func noLabel(string) bool    { return false }

// keptBy returns which labels the result of an aggregation has.
func keptBy(e *parser.AggregateExpr) func(string) bool {
	return func(name string) bool { return slices.Contains(e.Grouping, name) != e.Without }
}

// planSelector plans an expression for which isSelector is true. f is counter, or present if the query
// ignores the values: that saves counting the whole retention.
func (q *query) planSelector(e parser.Expr, g grid, f function, keep func(string) bool) error {
	var over time.Duration
	v, instant := e.(*parser.VectorSelector)
	if !instant {
		m := e.(*parser.MatrixSelector)
		v, over = m.VectorSelector.(*parser.VectorSelector), m.Range
	}
	g = g.shifted(v.Timestamp, v.OriginalOffset)
	if err := q.planEvents(v, g, over); err != nil {
		return err
	}
	asked, read := g, g
	if !instant || v.Smoothed {
		before, after := marginsOf(v)
		asked, read = q.samplesFor(g, over, 0), q.samplesFor(g, over+before, after)
	}
	s := q.newSelection(v.LabelMatchers, keep)
	if len(s.parts) == 0 || read.n == 0 {
		return nil
	}
	s.function, s.times, s.margins = f, read, read.length()-asked.length()
	q.add(s, v.LabelMatchers[0])
	if err := q.checkRange(asked.length()); err != nil {
		return err
	}
	return q.checkSteps(read)
}

// marginsOf returns how far the engine reads beyond the ends of a selector's range.
func marginsOf(v *parser.VectorSelector) (before, after time.Duration) {
	switch {
	case v.Smoothed:
		return lookback, lookback
	case v.Anchored:
		return lookback, 0
	}
	return 0, 0
}

// samplesFor returns the times of a counter's samples around the times of g. A counter has one sample at the
// end of each completed minute.
func (q *query) samplesFor(g grid, before, after time.Duration) grid {
	last := min(g.last()+after.Milliseconds(), q.now.UnixMilli())
	return multiples(g.first-before.Milliseconds(), last, minuteMillis)
}

func (q *query) add(s *selection, key *labels.Matcher) {
	q.selections, q.byMatcher[key] = append(q.selections, s), s
}

// planRate replaces a call of rate, increase or irate with a selector for its values. Enclosing sums, and a
// histogram function around those, are pushed down with it. done is false for other expressions.
func (q *query) planRate(at *parser.Expr, g grid, outer scope) (done bool, err error) {
	e := *at
	around, _ := e.(*parser.Call)
	if around != nil && (takesBuckets(around.Func.Name) || takesOnlyNatives(around.Func.Name)) {
		e, outer = bare(around.Args[len(around.Args)-1]), unscoped
		if whole, classic := q.hasWholeHistograms(e, q); !whole || classic && !takesBuckets(around.Func.Name) {
			return false, nil
		}
	} else {
		around = nil
	}
	for a, ok := e.(*parser.AggregateExpr); ok && a.Op == parser.SUM; a, ok = e.(*parser.AggregateExpr) {
		e, outer = bare(a.Expr), outer.summed(a)
	}
	m := rangeOfRate(e)
	if m == nil {
		return false, nil
	}
	c, v := e.(*parser.Call), m.VectorSelector.(*parser.VectorSelector)
	if v.Anchored || v.Smoothed { // these say how to treat the ends of the range, and the engine does that
		return false, nil
	}
	selectWith := func(keep func(string) bool) *selection {
		return q.newSelection(v.LabelMatchers, func(name string) bool { return name != nameLabel && keep(name) })
	}
	s := selectWith(outer.keep)
	if len(s.parts) == 0 {
		return false, nil
	}
	extra := len(q.Describe(v.LabelMatchers)) > 0
	if extra || len(s.parts) > 1 { // the engine evaluates the enclosing expressions
		if c != *at {
			return false, nil
		}
		s = selectWith(everyLabel)
	}
	if around != nil {
		if s.statistic = statisticOf(around, s.parts[0].naming); s.statistic == nil {
			return false, nil
		}
	}
	s.function, s.over, s.times = functions[c.Func.Name], m.Range, g.shifted(v.Timestamp, v.OriginalOffset)
	s.insideAbsent, s.refined = q.isInsideAbsent(v.LabelMatchers), outer.refined
	if s.function == increase && m.Range%time.Minute != 0 {
		addNote(&q.notes.Infos, fmt.Sprintf("spans are counted by the minute: increase over %s is that over %dm, scaled", m.Range, s.minutes()))
	}
	key := labels.MustNewMatcher(labels.MatchEqual, nameLabel, c.Func.Name)
	q.add(s, key)
	// The parentheses are needed because timestamp and absent inspect a selector that is their direct
	// argument.
	*at = &parser.ParenExpr{PosRange: (*at).PositionRange(), Expr: &parser.VectorSelector{
		LabelMatchers: []*labels.Matcher{key}, Timestamp: v.Timestamp, OriginalOffset: v.OriginalOffset, PosRange: v.PosRange}}
	if extra { // keep the original call for the extra series
		*at = &parser.BinaryExpr{Op: parser.LOR, LHS: *at, RHS: c, VectorMatching: &parser.VectorMatching{Card: parser.CardManyToMany}}
	}
	return true, q.checkRange(max(s.times.length(), m.Range))
}
