package ruler

import (
	"context"
	"fmt"
	"slices"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/frontend/ruler/vanished"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/promnames"
	"github.com/clewtrace/clew/storage/tenant"
)

// maxRenamedConditions bounds the conditions that one comparison in TraceQL gets for renamed operations.
const maxRenamedConditions = 2000

var (
	operationField = traceql.Field{Intrinsic: traceql.SpanOperation}
	spanNameField  = traceql.Field{Intrinsic: traceql.SpanName}
)

// comparison is a comparison of span:operation with a text, and its place in a query. Its test also excludes if it
// stands within a negation.
type comparison struct {
	*traceql.Binary
	nameTest
}

// matchTypes has the operators of such comparisons. Both languages anchor a regular expression.
var matchTypes = map[traceql.Op]labels.MatchType{
	traceql.OpEqual: labels.MatchEqual, traceql.OpNotEqual: labels.MatchNotEqual,
	traceql.OpRegex: labels.MatchRegexp, traceql.OpNotRegex: labels.MatchNotRegexp,
}

// comparisonsOf returns those in the filters of a metrics query.
func comparisonsOf(q *traceql.Query) (all []comparison) {
	for _, p := range rulefile.Pipelines(q) {
		all = appendComparisons(all, p.Pipeline)
	}
	return all
}

func appendComparisons(all []comparison, node traceql.Node) []comparison {
	switch n := node.(type) {
	case *traceql.Pipeline:
		for _, stage := range n.Stages {
			all = appendComparisons(all, stage)
		}
	case *traceql.SpansetOp:
		return appendComparisons(appendComparisons(all, n.L), n.R)
	case *traceql.Filter:
		return appendComparisons(all, n.Expr)
	case *traceql.Unary:
		for _, c := range appendComparisons(nil, n.X) {
			c.excludes = c.excludes != (n.Op == traceql.OpNot)
			all = append(all, c)
		}
	case *traceql.Binary:
		if test, ok := testOfComparison(n); ok {
			return append(all, comparison{n, test})
		}
		return appendComparisons(appendComparisons(all, n.L), n.R)
	}
	return all
}

func testOfComparison(b *traceql.Binary) (_ nameTest, ok bool) {
	left := b.L
	right := b.R
	if _, isLiteral := left.(*traceql.Literal); isLiteral {
		left, right = right, left
	}
	field, isField := left.(*traceql.Field)
	text, isLiteral := right.(*traceql.Literal)
	if !isField || !isLiteral || *field != operationField {
		return nameTest{}, false
	}
	matchType, compares := matchTypes[b.Op]
	m, err := labels.NewMatcher(matchType, promnames.LabelOperation, text.Value.S)
	if !compares || err != nil {
		return nameTest{}, false
	}
	return testOf(m), true
}

// QueryMetrics implements Querier. It looks up the operations of the query's time range, and adds the renamed ones to
// the comparisons.
func (q following) QueryMetrics(ctx context.Context, id tenant.ID, req *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	query, err := q.evaluator.withRenamed(ctx, id, req)
	if err != nil {
		return nil, err
	}
	if query != req.Query {
		req = new(*req)
		req.Query = query
	}
	return q.source.QueryMetrics(ctx, id, req)
}

// withRenamed returns the query of a request, or a copy that also selects its renamed operations.
func (e *evaluator) withRenamed(ctx context.Context, id tenant.ID, req *traceql.MetricsRequest) (*traceql.Query, error) {
	if len(comparisonsOf(req.Query)) == 0 || e.ruler.renamesOf(id).IsEmpty() {
		return req.Query, nil
	}
	query, err := traceql.ParseSent(req.Query.String()) // a copy, since the query of a rule is shared
	if err != nil {
		return nil, err
	}
	comparisons := comparisonsOf(query)
	lookup := rollups.Request{By: rollups.ByService | rollups.ByOperation, Services: servicesOf(query, comparisons)}
	lookup.From = rollups.OfNanos(req.Start - min(req.Start, req.Step))
	lookup.To = rollups.OfNanos(req.End+req.Step) + 1
	lookup.Step = uint32(lookup.To - lookup.From)
	a, err := e.querier.Rollups(ctx, id, &lookup)
	if err != nil {
		return nil, err
	}
	recordGap(ctx, describeGap(&a.Completeness))
	for _, c := range comparisons {
		f := e.newFollower(ctx, id, []nameTest{c.nameTest}, nil)
		if c.excludes {
			f.asked = selecting(testsOfRule(&rulefile.Rule{TraceQL: req.Query}))
		}
		if err := f.AddSpanNames(ctx, &lookup, a); err != nil {
			return nil, err
		}
		if err := c.addRenamed(f, a.Series); err != nil {
			return nil, err
		}
	}
	return query, nil
}

// servicesOf returns the services to which a query ties all its comparisons, or nil.
func servicesOf(q *traceql.Query, comparisons []comparison) (services []string) {
	for _, n := range vanished.OfRule(&rulefile.Rule{TraceQL: q}, nil) {
		if n.Kind == vanished.Operation && n.Service != "" {
			services = append(services, n.Service)
		}
	}
	if len(services) != len(comparisons) {
		return nil
	}
	return slices.Compact(slices.Sorted(slices.Values(services)))
}

// addRenamed changes the comparison in place, so that it takes the renamed ones among some series by their former names.
func (c comparison) addRenamed(f *follower, series []rollups.Series) error {
	var renamed []traceql.FieldExpr
	for i := range series {
		k := &series[i].Key
		if f.Rename(*k).Operation == k.Operation {
			continue
		}
		var spans traceql.FieldExpr = equals(operationField, k.Operation)
		if k.Name != "" {
			spans = &traceql.Binary{Op: traceql.OpAnd, L: spans, R: equals(spanNameField, k.Name)}
		}
		renamed = append(renamed, spans)
	}
	written := *c.Binary
	switch {
	case len(renamed) > maxRenamedConditions:
		return fmt.Errorf("%.200s stands for more than %d operations and span names since they were renamed: write their present names", &written, maxRenamedConditions)
	case len(renamed) == 0:
	case c.Op == traceql.OpNotEqual, c.Op == traceql.OpNotRegex:
		*c.Binary = traceql.Binary{Op: traceql.OpAnd, L: &written, R: &traceql.Unary{Op: traceql.OpNot, X: anyOf(renamed)}}
	default:
		*c.Binary = traceql.Binary{Op: traceql.OpOr, L: &written, R: anyOf(renamed)}
	}
	return nil
}

func equals(field traceql.Field, text string) *traceql.Binary {
	return &traceql.Binary{Op: traceql.OpEqual, L: &field, R: &traceql.Literal{Value: traceql.Value{Type: traceql.String, S: text}}}
}

// anyOf returns a balanced tree, because the depth of a query is limited.
func anyOf(conditions []traceql.FieldExpr) traceql.FieldExpr {
	if len(conditions) == 1 {
		return conditions[0]
	}
	half := len(conditions) / 2
	return &traceql.Binary{Op: traceql.OpOr, L: anyOf(conditions[:half]), R: anyOf(conditions[half:])}
}
