// Package filter implements the structured filter of Jaeger's API, version 3: a tree of operators over the
// attributes and fields of a span, its events and its links (jaeger-idl, proto/expression/v1). Packages
// jaegerapi and zipkinapi use it.
//
// Stored blocks are searched by TraceQL, which cannot express every filter. So a search has two steps, see
// frontend.SearchFiltered:
//
//	Superset  a TraceQL query that selects all matching traces, and maybe others
//	Matches   decides on the whole trace
//
// compile.go turns the calls of a client into predicates, predicate.go evaluates them on a span, and
// traceql.go translates comparisons.
package filter

import (
	"encoding/json"
	"errors"
	"fmt"
	"iter"

	"github.com/jaegertracing/jaeger-idl/query/expression/v1"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// Filter is a condition on spans. It is safe for concurrent use.
type Filter struct {
	root   predicate
	source *call // nil if no client sent the filter
}

// All returns the filter that every span matches.
func All() *Filter { return &Filter{root: always(true)} }

// String returns the filter as the client sent it, in a canonical form. It is empty for other filters, and
// for nil.
func (f *Filter) String() string {
	if f == nil || f.source == nil {
		return ""
	}
	b, _ := json.Marshal(f.source) // cannot fail: a call has only strings
	return string(b)
}

// call is an operator with its arguments, as in the JSON of clients.
type call struct {
	Op   string `json:"op"`
	Args []term `json:"args"`
}

// term is an argument. Exactly one member is set.
type term struct {
	Attr   *attributeTerm `json:"attr"`
	Field  *fieldTerm     `json:"field"`
	Nested *nestedTerm    `json:"nested"`
	Scalar *scalarTerm    `json:"scalar"`
	List   *listTerm      `json:"list"`
	Call   *call          `json:"call"`
}

type (
	attributeTerm struct {
		Key   string `json:"key"`
		Level string `json:"level"`
	}
	fieldTerm struct {
		Name  string `json:"name"`
		Level string `json:"level"`
	}
	nestedTerm struct {
		Level string `json:"level"`
	}
	scalarTerm struct {
		Value string `json:"value"`
		Type  string `json:"type"`
	}
	listTerm struct {
		Values []string `json:"values"`
		Type   string   `json:"type"`
	}
)

// predicate is a condition on a span.
type predicate interface {
	matches(s *span) bool
	// superset returns a TraceQL condition that is true for every matching span, and possibly for others.
	// subset returns a condition that is true only for matching spans, but possibly not for all of them.
	superset() traceql.FieldExpr
	subset() traceql.FieldExpr
}

// Superset returns a query that selects every matching span, and maybe others.
func (f *Filter) Superset() *traceql.Query {
	q := &traceql.Query{Pipeline: &traceql.Pipeline{Stages: []traceql.Stage{&traceql.Filter{Expr: f.root.superset()}}}}
	if said, err := traceql.Parse(q.String()); err == nil {
		return said
	}
	return &traceql.Query{Pipeline: &traceql.Pipeline{Stages: []traceql.Stage{&traceql.Filter{Expr: boolLiteral(true)}}}} // the query exceeds TraceQL's limits
}

// Matches reports whether the trace has a matching span that starts within a time range.
func (f *Filter) Matches(t *trace.Trace, within storage.TimeRange) bool {
	for range f.MatchingSpans(t, within) {
		return true
	}
	return false
}

// MatchingSpans yields the indexes in t.Spans of the matching spans that start within a time range.
func (f *Filter) MatchingSpans(t *trace.Trace, within storage.TimeRange) iter.Seq[int] {
	return func(yield func(int) bool) {
		i := -1
		for r := range t.Resources {
			rs := trace.DecodeResource(t, r)
			for ss, spans := range trace.DecodeScopes(t, r) {
				for s := range spans {
					i++
					start := uint64(s.StartTimestamp())
					if start < within.Start || within.End != 0 && start >= within.End {
						continue
					}
					if f.root.matches(&span{Span: s, scope: ss, resource: rs, service: t.Resources[r].Service}) && !yield(i) {
						return
					}
				}
			}
		}
	}
}

// maxDepth is how deeply calls may be nested, as in Jaeger.
const maxDepth = 20

var errTooDeep = fmt.Errorf("its calls are nested more than %d deep", maxDepth)

var errTerm = errors.New("an argument wants exactly one of attr, field, nested, scalar, list and call")

// HasAnyTag returns a filter for spans that have any of the tags as an attribute of the span, its resource
// or its scope. If service is not empty, only its spans match.
func HasAnyTag(service string, tags []storage.Tag) *Filter {
	var any disjunction
	for _, t := range tags {
		for _, level := range []expression.Level{"", expression.LevelScope} {
			any = append(any, &comparison{op: "eq", l: &attribute{key: t.Key, level: level}, with: []value{{text: t.Value}}})
		}
	}
	if service == "" {
		return &Filter{root: any}
	}
	f, err := builtin(string(expression.LevelResource), expression.ResourceFieldService)
	if err != nil {
		panic(err) // a constant
	}
	return &Filter{root: conjunction{&comparison{op: "eq", l: f, with: []value{{kind: text, text: service}}}, any}}
}
