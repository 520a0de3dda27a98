package engine

import (
	"slices"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// readsOf returns the columns that parts of a query may read, for storage.WithFields.
func readsOf(parts ...any) (out []storage.Field) {
	for _, part := range parts {
		switch e := part.(type) {
		case *traceql.Field:
			if from := columnsOf(e); from != nil {
				out = append(out, from.columns...)
			}
		case *traceql.Has:
			out = append(out, newHas(e).reads()...)
		case *traceql.Unary:
			out = append(out, readsOf(e.X)...)
		case *traceql.Binary:
			out = append(out, readsOf(e.L, e.R)...)
		case *traceql.Filter:
			out = append(out, readsOf(e.Expr)...)
		case *traceql.SpansetOp:
			out = append(out, readsOf(e.L, e.R)...)
		case *traceql.GroupBy:
			out = append(out, readsOf(e.Expr)...)
		case *traceql.ScalarFilter:
			out = append(out, readsOf(e.L, e.R)...)
		case *traceql.ScalarOp:
			out = append(out, readsOf(e.L, e.R)...)
		case *traceql.Aggregate:
			out = append(out, readsOf(e.Expr)...)
		case *traceql.Pipeline:
			for _, s := range e.Stages {
				out = append(out, readsOf(s)...)
			}
		}
	}
	var each []storage.Field
	for _, f := range out {
		if !slices.Contains(each, f) {
			each = append(each, f)
		}
	}
	return each
}

// answerReads are the columns that spans of answers take anyway.
var answerReads = []storage.Field{{Of: storage.OfStart}, {Of: storage.OfDuration}, {Of: storage.OfName}, {Of: storage.OfSpanID}}
