package promeval

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups/promnames"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// Describer knows which extra series there can be. The Queryable of Options.Extra may implement it; if it
// does not, no warning is given about a selector that may select extra series.
type Describer interface {
	// Describe returns a Shape, with its metric name, for each source of series whose name the matchers accept.
	Describe(matchers []*labels.Matcher) []Shape
}

// Check finds mistakes in an expression that do not depend on the stored spans: a metric, label or bucket
// that does not exist, or an operator whose sides never match. It returns the Shape of the result and a
// warning for each mistake, up to maxNotes. extra may be nil.
func Check(expr parser.Expr, m *limits.Metrics, extra Describer) (Shape, []string) {
	c := &checker{catalog: catalogOf(m), extra: extra}
	c.nameLabelsOf(expr)
	return c.check(expr), c.warnings
}

type checker struct {
	catalog
	extra    Describer
	warnings []string
}

func (c *checker) warn(format string, args ...any) string {
	text := fmt.Sprintf(format, args...)
	addNote(&c.warnings, text)
	return text
}

// never warns, and returns the Shape of an expression without series. It is open, so that the expressions
// around it do not report the same mistake in other words.
func (c *checker) never(format string, args ...any) Shape {
	return Shape{open: true, empty: c.warn(format, args...)}
}

func (c *checker) check(e parser.Expr) Shape {
	switch e := bare(e).(type) {
	case *parser.VectorSelector:
		return c.selector(e.LabelMatchers)
	case *parser.MatrixSelector:
		return c.check(e.VectorSelector)
	case *parser.SubqueryExpr:
		return c.check(e.Expr)
	case *parser.UnaryExpr:
		return c.check(e.Expr).without()
	case *parser.AggregateExpr:
		return c.aggregation(e)
	case *parser.Call:
		return c.call(e)
	case *parser.BinaryExpr:
		return c.binary(e)
	}
	return Shape{}
}

func (c *checker) aggregation(e *parser.AggregateExpr) Shape {
	in := c.check(e.Expr)
	if e.Param != nil {
		c.check(e.Param)
	}
	var valueLabel []string
	if text, ok := bare(e.Param).(*parser.StringLiteral); ok { // of count_values
		valueLabel = []string{text.Val}
	}
	for _, label := range e.Grouping {
		if !e.Without && !in.mayHave(label) && !slices.Contains(valueLabel, label) {
			c.warn("%s by (%.80s) groups by a label that its series do not have: %s", e.Op, label, labelAdvice(in, label))
		}
	}
	out := in.exactly(e.Grouping)
	switch {
	case e.Op == parser.TOPK || e.Op == parser.BOTTOMK:
		return in
	case e.Without:
		out = in.without(e.Grouping...)
	}
	if e.Op == parser.MIN || e.Op == parser.MAX || e.Op == parser.AVG {
		out.limit = in.limit
	}
	for _, label := range valueLabel {
		out.labels[label] = labelShape{always: true}
	}
	out.subject, out.native = in.subject, in.native && (e.Op == parser.SUM || e.Op == parser.AVG)
	return out
}

// keepNatives are the functions, other than those that keep all values, that give native histograms for
// native histograms.
var keepNatives = []string{"rate", "irate", "increase", "delta", "idelta", "sum_over_time", "avg_over_time"}

func (c *checker) call(e *parser.Call) Shape {
	var in Shape
	for _, arg := range e.Args {
		if s := c.check(arg); arg.Type() == parser.ValueTypeVector || arg.Type() == parser.ValueTypeMatrix {
			in = s
		}
	}
	out := in.without()
	out.subject, out.native = in.subject, in.native && slices.Contains(keepNatives, e.Func.Name)
	switch name := e.Func.Name; name {
	case "absent", "absent_over_time":
		return AnyShape()
	case "scalar":
		return Shape{}
	case "label_replace", "label_join":
		text, ok := bare(e.Args[1]).(*parser.StringLiteral)
		if !ok {
			return AnyShape()
		}
		out = in.only(everyLabel)
		out.labels[text.Val], out.subject = labelShape{}, in.subject
	case "histogram_quantile", "histogram_fraction":
		if !in.mayHave(boundLabel) && !in.native {
			return c.never("%s returns nothing, because its series have no label le: pass it a metric that ends in _bucket, and keep le with sum by (le, …)", name)
		}
		delete(out.labels, boundLabel)
		fine, _ := c.hasWholeHistograms(e.Args[len(e.Args)-1], c.extra)
		if l := in.labels[boundLabel]; name == "histogram_quantile" && !fine && !in.native && len(l.defined) == numBuckets && isSubset(l.values, l.defined) {
			out.limit, _ = strconv.ParseFloat(l.defined[numBuckets-2], 64)
		}
	case "histogram_count", "histogram_sum", "histogram_avg", "histogram_stddev", "histogram_stdvar":
		if !in.native && !in.open {
			return c.never("%s returns nothing, because its series are not native histograms: use the name of the histogram without _bucket, _sum or _count", name)
		}
	case "last_over_time", "first_over_time", "sort", "sort_desc":
		return in
	case "min_over_time", "max_over_time", "avg_over_time":
		out.limit = in.limit
	}
	return out
}

// isSubset reports whether some values are known, and all among others.
func isSubset(values, of []string) bool {
	return values != nil && !slices.ContainsFunc(values, func(v string) bool { return !slices.Contains(of, v) })
}

func (c *checker) binary(e *parser.BinaryExpr) Shape {
	left, right := c.check(e.LHS), c.check(e.RHS)
	filters := e.Op.IsComparisonOperator() && !e.ReturnBool
	if e.LHS.Type() == parser.ValueTypeVector && e.RHS.Type() == parser.ValueTypeVector {
		return c.matching(e, left, right, filters)
	}
	in, other, above := left, e.RHS, e.Op == parser.GTR || e.Op == parser.GTE
	if e.LHS.Type() != parser.ValueTypeVector {
		in, other, above = right, e.LHS, e.Op == parser.LSS || e.Op == parser.LTE
	}
	if !filters {
		out := in.without()
		out.subject = in.subject
		return out
	}
	if n, ok := bare(other).(*parser.NumberLiteral); ok && above && in.limit > 0 && n.Val > in.limit {
		return c.never("the quantile is never above %v, because the largest finite bucket is le=\"%v\": check the unit of the threshold", n.Val, in.limit)
	}
	return in
}

// matching checks an operator between two vectors.
func (c *checker) matching(e *parser.BinaryExpr, left, right Shape, filters bool) Shape {
	m := cmp.Or(e.VectorMatching, &parser.VectorMatching{})
	for _, label := range m.MatchingLabels {
		if m.On && !left.mayHave(label) && !right.mayHave(label) {
			c.warn("on (%.80s) names a label that neither side of %s has: %s", label, e.Op, labelAdvice(left, label))
		}
	}
	if e.Op == parser.LOR {
		return union(left, right)
	}
	if e.Op != parser.LUNLESS && cmp.Or(left.empty, right.empty) != "" {
		return Shape{open: true, empty: cmp.Or(left.empty, right.empty)}
	}
	if why := mismatch(left, right, m); why != "" {
		never := c.never("the two sides of %s never match, because %s: aggregate both by the same labels, or add on (…) or ignoring (…)", e.Op, why)
		if e.Op != parser.LUNLESS {
			return never
		}
	}
	if e.Op.IsSetOperator() {
		return left
	}
	many, one := left, right
	if m.Card == parser.CardOneToMany {
		many, one = right, left
	}
	out := many.only(func(name string) bool { return filters || name != nameLabel })
	switch {
	case m.Card == parser.CardOneToOne && m.On:
		out = out.exactly(m.MatchingLabels)
	case m.Card == parser.CardOneToOne:
		out = out.only(func(name string) bool { return !slices.Contains(m.MatchingLabels, name) })
	}
	for _, label := range m.Include {
		if delete(out.labels, label); one.mayHave(label) {
			out.labels[label] = one.labels[label]
		} else {
			c.warn("group_left or group_right copies the label %.80s from series that do not have it: %s", label, labelAdvice(one, label))
		}
	}
	out.subject, out.native = many.subject, left.native || right.native
	return out
}

// mismatch returns why no series of one side can match one of the other, or "".
func mismatch(left, right Shape, m *parser.VectorMatching) string {
	all := slices.Concat(slices.Collect(maps.Keys(left.labels)), slices.Collect(maps.Keys(right.labels)))
	slices.Sort(all)
	for _, label := range slices.Compact(all) {
		if slices.Contains(m.MatchingLabels, label) != m.On || label == nameLabel && !m.On {
			continue
		}
		x, y := left.valuesOf(label), right.valuesOf(label)
		switch {
		case left.labels[label].always && !right.mayHave(label):
			return fmt.Sprintf("only the left has the label %.80s", label)
		case right.labels[label].always && !left.mayHave(label):
			return fmt.Sprintf("only the right has the label %.80s", label)
		case x != nil && y != nil && !slices.ContainsFunc(x, func(v string) bool { return slices.Contains(y, v) }):
			return fmt.Sprintf("%.80s is %.80q on the left and %.80q on the right", label, strings.Join(x, "|"), strings.Join(y, "|"))
		}
	}
	return ""
}

// selector returns the Shape of the series that some matchers select.
func (c *checker) selector(matchers []*labels.Matcher) Shape {
	var named []Shape
	for _, m := range c.selectMetrics(matchers, c.extra) {
		named = append(named, c.shapeOf(m, matchers))
		if c.hasEnvironments(m) && slices.ContainsFunc(matchers, spellsNoEnvironment) {
			c.warn(`no series has environment=%q: in PromQL, the spans without an environment match environment=""`, derived.NoEnvironment)
		}
	}
	for _, name := range c.selectEvents(matchers, c.extra) {
		named = append(named, AnyShape().Named(name))
	}
	named = append(named, c.describeExtra(matchers, c.extra)...)
	if len(named) == 0 {
		return c.never("%s", unknownMetric(matchers))
	}
	var fitting []Shape
	var why string
	for _, s := range named {
		narrowed, label := s.narrow(matchers)
		switch {
		case label == "":
			fitting = append(fitting, narrowed)
		case why == "" || s.mayHave(label): // a wrong value says more than a label that another metric lacks
			why = noSeriesWith(s, matchers, label)
		}
	}
	if len(fitting) == 0 {
		return c.never("%s", why)
	}
	out := fitting[0]
	for _, s := range fitting[1:] {
		out = union(out, s)
	}
	if out.empty != "" {
		c.warn("the recording rule %.80s never has a series: %s", out.name(), out.empty)
		return Shape{open: true, empty: out.empty} // the first cause, so that the text does not grow along a chain
	}
	for _, m := range matchers {
		c.checkExclusion(m, out)
	}
	return out
}

// spellsNoEnvironment reports whether a matcher has the name that parameters and rules use for no environment.
func spellsNoEnvironment(m *labels.Matcher) bool {
	return m.Name == promnames.LabelEnvironment && slices.Contains(strings.Split(m.Value, "|"), derived.NoEnvironment) && m.Matches(derived.NoEnvironment) != m.Matches("")
}

// narrow returns the Shape of the series that match. If none can, it returns the label that rules them out.
func (s Shape) narrow(matchers []*labels.Matcher) (out Shape, impossible string) {
	out = s.only(everyLabel)
	out.subject, out.limit = s.subject, s.limit
	for _, m := range matchers {
		l, values := out.labels[m.Name], out.valuesOf(m.Name)
		if values == nil && m.Type == labels.MatchEqual {
			values = []string{m.Value}
		}
		if values != nil {
			if l.values = slices.DeleteFunc(slices.Clone(values), func(v string) bool { return !accepts(matchers, m.Name, v) }); len(l.values) == 0 {
				return out, m.Name
			}
			l.always = !slices.Contains(l.values, "")
		}
		if l.always = l.always || !m.Matches(""); out.mayHave(m.Name) {
			out.labels[m.Name] = l
		}
	}
	return out, ""
}

// checkExclusion warns of a negative matcher that cannot exclude anything from the series of a selector.
func (c *checker) checkExclusion(m *labels.Matcher, s Shape) {
	if m.Type != labels.MatchNotEqual && m.Type != labels.MatchNotRegexp || m.Name == nameLabel {
		return
	}
	switch defined := s.labels[m.Name].defined; {
	case !s.mayHave(m.Name):
		c.warn("%.200s excludes nothing, because the series have no label %.80s: %s", m, m.Name, labelAdvice(s, m.Name))
	case defined != nil && m.Value != "" && !slices.ContainsFunc(defined, func(v string) bool { return !m.Matches(v) }):
		c.warn("%.200s excludes nothing: %s", m, valueAdvice(m.Name, defined))
	}
}
