package search

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/view"
)

// The copies of a span may differ, and lie in several sources. The span that counts has each of its values from one of
// them. So a condition on one field finds a copy, which is then verified. Only a span that must meet conditions on
// several fields can match although no copy does. Such a search compares its sources to find the copies.

// varyingFields returns how many fields a span may need to match a part of a query, of those in which its copies can differ.
func varyingFields(part any) (n int) {
	switch e := part.(type) {
	case *traceql.Pipeline:
		for _, s := range e.Stages {
			n += varyingFields(s)
		}
	case *traceql.SpansetOp:
		return max(varyingFields(e.L), varyingFields(e.R))
	case *traceql.Filter:
		return varyingFields(e.Expr)
	case *traceql.Unary:
		if n = varyingFields(e.X); n > 0 && !isLeaf(e.X) { // a negation turns || into &&
			return n + 1
		}
	case *traceql.Binary:
		if e.Op == traceql.OpOr {
			return max(varyingFields(e.L), varyingFields(e.R))
		}
		n = varyingFields(e.L) + varyingFields(e.R)
		if n == 1 && e.Op != traceql.OpAnd && (!isLeaf(e.L) || !isLeaf(e.R)) { // as in (a || b) = false
			return 2
		}
	case *traceql.Has:
		return 1
	case *traceql.Field:
		return fieldsBehind(e)
	}
	return n
}

func isLeaf(e traceql.FieldExpr) bool {
	switch e.(type) {
	case *traceql.Binary, *traceql.Unary:
		return false
	}
	return true
}

// fieldsBehind is varyingFields for one field.
func fieldsBehind(f *traceql.Field) int {
	info := f.Intrinsic.Info()
	switch {
	case info.Origin == traceql.Derived:
		return 2
	case info.NeedsTrace, f.Intrinsic == traceql.SpanKind, f.Intrinsic == traceql.SpanID, f.Intrinsic == traceql.TraceID:
		return 0
	case f.Scope == traceql.ScopeResource && f.Name == "service.name":
		return 0
	}
	return 1
}

// withCopies returns, for each of some sources, the traces that may match only once their copies are merged, or their
// outdated rows have got the parents that links name.
func (s *search) withCopies(ctx context.Context, sources []int32) ([][]split.Trace, error) {
	if s.varying == 0 {
		return make([][]split.Trace, len(sources)), nil
	}
	var others []int32
	if s.varying > 1 {
		others = s.inRange
	}
	found, err := s.set.FindTracesWithCopies(ctx, sources, others)
	for k := 0; k < len(found) && s.only != nil; k++ {
		found[k] = slices.DeleteFunc(found[k], func(t split.Trace) bool { return !s.only.Has(&t.ID) })
	}
	return found, err
}

// keepBlocksWithCopies has a value filter keep the blocks with a span that may have the other wanted values in a copy
// among some sources. Copies within one block need no such care, because its filter has the values of all. varying is
// the result of varyingFields, and only may be nil.
func keepBlocksWithCopies(filter *snapshot.ValueFilter, set *view.Set, sources []int32, varying int, only *traceql.TraceFilter) {
	if varying < 2 {
		return
	}
	filter.KeepIfNeeded(func(ctx context.Context, blocks []int32) (needed []int32, err error) {
		found, err := set.FindTracesWithCopiesElsewhere(ctx, blocks, sources)
		for k := range found {
			if slices.ContainsFunc(found[k], func(t split.Trace) bool { return only.Has(&t.ID) }) {
				needed = append(needed, blocks[k])
			}
		}
		return needed, err
	})
}
