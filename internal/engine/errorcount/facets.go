package errorcount

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/clewtrace/clew/internal/engine"
	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/internal/engine/packing"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/column"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups/naming"
	"github.com/clewtrace/clew/storage/rollups/spanfilter"
	"github.com/clewtrace/clew/storage/semconv"
)

// facetFields are the fields whose values a summary keeps, beside operations and environments. From firstPeerFacet
// on, it keeps them only for calls: in a server's span, some of them differ for each request. Of a URL, it keeps
// only the origin.
var facetFields = func() []storage.Field {
	list := []storage.Field{{Of: storage.OfKind}}
	for _, key := range []string{semconv.ServiceName, semconv.ServiceNamespace, semconv.ServiceVersion} {
		list = append(list, storage.Field{Of: storage.OfResource, Key: key})
	}
	for a := range naming.NumAttributes {
		list = append(list, naming.FieldsOf(a)...)
	}
	return list
}()

const (
	kindFacet      = 0
	firstPeerFacet = 4
)

// factsFacet follows the facets of facetFields. It has the facts of a span, shifted left by a bit that is set if the
// span has no parent ID. The class is not stored, because its rules may change.
var factsFacet = len(facetFields)

var errNotInSummary = errors.New("a summary does not have this data")

func isURL(key string) bool { return slices.Contains(naming.Attributes[naming.URLHost].Keys, key) }

// facetColumns has a column, or nil, for each of facetFields, and then for factsFacet.
type facetColumns []storage.Column

func readFacets(ctx context.Context, b storage.Batch, c *columns) (out facetColumns, err error) {
	hasCalls := slices.ContainsFunc(c.numbers[kindField].values, isCall)
	out = make(facetColumns, len(facetFields))
	for n := 0; n < len(out) && (n < firstPeerFacet || hasCalls) && err == nil; n++ {
		out[n], err = columnIfAny(ctx, b, facetFields[n])
	}
	if err != nil {
		return out, err
	}
	facts, err := readFactsFacet(ctx, b, c.rows)
	return append(out, facts), err
}

// readFactsFacet returns factsFacet for some ascending rows.
func readFactsFacet(ctx context.Context, b storage.Batch, rows []int32) (storage.Column, error) {
	facts, err := derived.ReadFacts(storage.WithFields(ctx, derived.FactFields()), b)
	if err != nil {
		return nil, err
	}
	parentless, err := storage.ParentlessOf(ctx, b)
	if err != nil {
		return nil, err
	}
	c := column.NewSparse(b.Rows())
	for _, row := range rows {
		v := storage.Value{Type: storage.Int}
		if facts != nil {
			v.Num = uint64(facts[row]) << 1
		}
		if parentless.All.Has(int(row)) {
			v.Num |= 1
		}
		c.Add(int(row), v)
	}
	return c, nil
}

// classIn returns the class of the spans that have some encoded facets.
func classIn(facets string) derived.Class {
	kind, _ := facetIn(facets, kindFacet)
	facts, _ := facetIn(facets, factsFacet)
	return derived.ClassOf(derived.Facts(facts.Num>>1), int32(kind.Num), facts.Num&1 == 0)
}

// of encodes the facets that a row has. Each is the index of its field, and then its value.
func (f facetColumns) of(row int, isCall bool) string {
	b := make([]byte, 0, 128)
	for n, c := range f {
		if c == nil || n >= firstPeerFacet && n != factsFacet && !isCall || c.Number(row) < 0 {
			continue
		}
		v := storage.ValueAt(c, row)
		if v.Type == storage.Text && isURL(facetFields[n].Key) {
			v.Text = spanfilter.Origin(v.Text)
		}
		b = appendValue(append(b, byte(n)), v)
	}
	return string(b)
}

func appendValue(b []byte, v storage.Value) []byte {
	b = binary.AppendUvarint(append(b, byte(v.Type)), v.Num)
	b = append(binary.AppendUvarint(b, uint64(len(v.Text))), v.Text...)
	b = binary.AppendUvarint(b, uint64(len(v.List)))
	for _, item := range v.List {
		b = appendValue(b, item)
	}
	return b
}

// facetIn returns one of some encoded facets.
func facetIn(facets string, field int) (v storage.Value, ok bool) {
	in := packing.Sequence(facets)
	for in.More() {
		n := int(in.Uint())
		v = readValue(&in, 0)
		if n >= field {
			return v, n == field
		}
	}
	return v, false
}

// maxDepth is more than the nesting of any stored attribute.
const maxDepth = 200

func readValue(in *packing.Reader, depth int) (v storage.Value) {
	v.Type, v.Num = storage.ValueType(in.Uint()), in.Uint()
	v.Text = in.Fixed(in.Count(1))
	for n := in.Count(1); n > 0 && depth < maxDepth && in.More(); n-- {
		v.List = append(v.List, readValue(in, depth+1))
	}
	return v
}

func textValue(s string) storage.Value { return storage.Value{Type: storage.Text, Text: s} }

func columnOf(rows int, valueOf func(row int) (_ storage.Value, ok bool)) storage.Column {
	numbers := make([]int32, rows)
	var values []storage.Value
	for row := range numbers {
		numbers[row] = -1
		v, ok := valueOf(row)
		if ok {
			numbers[row], values = int32(len(values)), append(values, v)
		}
	}
	return column.NewColumn(numbers, values)
}

// anyErrorTerm is errorkind.AnyError as the parser prints it.
var anyErrorTerm = termsOf(errorkind.AnyError())[0].String()

// summaryProgram returns the program that selects the cells of a request, or nil if its condition tests more than
// summaries have.
func summaryProgram(req *Request) *engine.Program {
	terms := termsOf(req.Where)
	onlyCalls := slices.ContainsFunc(terms, selectsOnlyCalls)
	optional := map[string]int{}
	for _, t := range termsOf(req.Hint) {
		optional[t.String()]++
	}
	var rest []traceql.FieldExpr
	onlyErrors := false
	for _, t := range terms {
		switch text := t.String(); {
		case !onlyErrors && text == anyErrorTerm:
			onlyErrors = true
		case testsFacets(t, onlyCalls):
			rest = append(rest, t)
		case optional[text] > 0:
			optional[text]--
		default:
			return nil
		}
	}
	p, err := programOf(rest)
	if err != nil || !onlyErrors {
		return nil
	}
	return p
}

// termsOf returns the operands of the outer && of a condition. It returns none if that is invalid.
func termsOf(condition string) []traceql.FieldExpr {
	q, err := traceql.Parse("{ " + condition + " }")
	if err != nil || len(q.Pipeline.Stages) != 1 {
		return nil
	}
	f, ok := q.Pipeline.Stages[0].(*traceql.Filter)
	if !ok {
		return nil
	}
	return appendTerms(nil, f.Expr)
}

func appendTerms(terms []traceql.FieldExpr, e traceql.FieldExpr) []traceql.FieldExpr {
	and, ok := e.(*traceql.Binary)
	if ok && and.Op == traceql.OpAnd {
		return appendTerms(appendTerms(terms, and.L), and.R)
	}
	return append(terms, e)
}

var callTerms = []string{termsOf("kind = client")[0].String(), termsOf("kind = producer")[0].String()}

// selectsOnlyCalls reports whether a condition is evidently false for all spans but those of calls.
func selectsOnlyCalls(e traceql.FieldExpr) bool {
	b, ok := e.(*traceql.Binary)
	switch {
	case ok && b.Op == traceql.OpAnd:
		return selectsOnlyCalls(b.L) || selectsOnlyCalls(b.R)
	case ok && b.Op == traceql.OpOr:
		return selectsOnlyCalls(b.L) && selectsOnlyCalls(b.R)
	}
	return slices.Contains(callTerms, e.String())
}

// testsFacets reports whether an expression has the same value for a cell as for its spans.
func testsFacets(e traceql.FieldExpr, onlyCalls bool) bool {
	switch e := e.(type) {
	case *traceql.Literal:
		return true
	case *traceql.Unary:
		return testsFacets(e.X, onlyCalls)
	case *traceql.Binary:
		return onlyCalls && testsOrigin(e) || testsFacets(e.L, onlyCalls) && testsFacets(e.R, onlyCalls)
	case *traceql.Field:
		return !e.Parent && isFacet(e, onlyCalls)
	}
	return false
}

var facetIntrinsics = []traceql.Intrinsic{
	traceql.SpanKind, traceql.SpanOperation, traceql.SpanEnvironment, traceql.SpanClass, traceql.SpanOutcome, traceql.SpanCode,
}

func isFacet(f *traceql.Field, onlyCalls bool) bool {
	switch {
	case f.Intrinsic != traceql.NotIntrinsic:
		return slices.Contains(facetIntrinsics, f.Intrinsic)
	case f.Scope == traceql.ScopeResource:
		return slices.Contains(facetFields, storage.Field{Of: storage.OfResource, Key: f.Name})
	}
	return f.Scope == traceql.ScopeSpan && onlyCalls && !isURL(f.Name) && slices.Contains(facetFields, storage.Field{Of: storage.OfSpan, Key: f.Name})
}

// testsOrigin reports whether a comparison matches the origin of a URL.
func testsOrigin(e *traceql.Binary) bool {
	f, isField := e.L.(*traceql.Field)
	pattern, isLiteral := e.R.(*traceql.Literal)
	return isField && isLiteral && e.Op == traceql.OpRegex && !f.Parent && f.Scope == traceql.ScopeSpan && isURL(f.Name) && spanfilter.MatchesOrigin(pattern.Value.S)
}
