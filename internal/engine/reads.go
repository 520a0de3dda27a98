package engine

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// readsOf returns the columns that matching may read, each once, for storage.WithFields.
func readsOf(p *traceql.Pipeline) (out []storage.Field) {
	eachLeaf(false, func(e traceql.FieldExpr) {
		var reads []storage.Field
		if f, ok := e.(*traceql.Field); ok {
			reads = scan.Reads(f)
		} else {
			reads = newHas(e.(*traceql.Has)).reads()
		}
		for _, f := range reads {
			if !slices.Contains(out, f) {
				out = append(out, f)
			}
		}
	}, p)
	return out
}

// eachField calls yield for every field in a part of a query, in order. It reports has() and tag() as the
// span ID, because they too need individual spans, and answers contain the ID anyway.
func eachField(part any, yield func(*traceql.Field)) {
	eachLeaf(true, func(e traceql.FieldExpr) {
		f, ok := e.(*traceql.Field)
		if !ok {
			f = &traceql.Field{Intrinsic: traceql.SpanID}
		}
		yield(f)
	}, part)
}

// eachLeaf calls yield for every field, has() and tag() in some parts of a query. It includes the fields
// of select() only if withSelect is true.
func eachLeaf(withSelect bool, yield func(traceql.FieldExpr), parts ...any) {
	walk := func(parts ...any) { eachLeaf(withSelect, yield, parts...) }
	for _, part := range parts {
		switch e := part.(type) {
		case *traceql.Field, *traceql.Has:
			yield(e.(traceql.FieldExpr))
		case *traceql.Unary:
			walk(e.X)
		case *traceql.Binary:
			walk(e.L, e.R)
		case *traceql.Filter:
			walk(e.Expr)
		case *traceql.SpansetOp:
			walk(e.L, e.R)
		case *traceql.Pipeline:
			for _, s := range e.Stages {
				walk(s)
			}
		case *traceql.Select:
			for i := 0; withSelect && i < len(e.Fields); i++ {
				walk(e.Fields[i])
			}
		case *traceql.GroupBy:
			walk(e.Expr)
		case *traceql.ScalarFilter:
			walk(e.L, e.R)
		case *traceql.ScalarOp:
			walk(e.L, e.R)
		case *traceql.Aggregate:
			walk(e.Expr)
		}
	}
}

// answerReads are the columns that every span of an answer needs.
var answerReads = []storage.Field{{Of: storage.OfStart}, {Of: storage.OfDuration}, {Of: storage.OfName}, {Of: storage.OfSpanID}}

// Reads returns the fields that Match may read from a batch. It returns nil if the batch's metadata rules
// out a match.
func (p *Program) Reads(ctx context.Context, b storage.Batch) []storage.Field {
	if p.Excludes(ctx, b) {
		return nil
	}
	return p.ReadsIn(b)
}

// ReadsIn is like Reads, but does not try to rule out the batch. The caller may append to the result.
func (p *Program) ReadsIn(b storage.Batch) []storage.Field {
	out := slices.Concat(p.reads, p.hints)
	if p.cutsTime(b) {
		out = append(out, storage.Field{Of: storage.OfStart})
	}
	if _, seeks := b.(storage.Seeker); !seeks && slices.ContainsFunc(p.has, func(c *hasCondition) bool { return c.sought != nil }) {
		out = slices.Concat(out, scan.AllAttributes, []storage.Field{{Of: storage.OfLink}, {Of: storage.OfName}, {Of: storage.OfStatusMessage}})
	}
	return out
}

// hintsOf returns the pseudo-fields, such as the span tree, that a pipeline reads to relate spans. Only a
// storage.Prefetcher understands them.
func hintsOf(p *traceql.Pipeline) (out []storage.Field) {
	eachField(p, func(f *traceql.Field) { out = append(out, scan.Hints(f, nil)...) })
	if isStructural(p) {
		out = append(out, storage.Field{Of: storage.OfTree})
	}
	return out
}

// isStructural reports whether a part of a query has an operator such as `>>`.
func isStructural(part any) bool {
	switch e := part.(type) {
	case *traceql.SpansetOp:
		return e.Op != traceql.OpAnd && e.Op != traceql.OpOr || isStructural(e.L) || isStructural(e.R)
	case *traceql.Pipeline:
		return slices.ContainsFunc(e.Stages, func(s traceql.Stage) bool { return isStructural(s) })
	}
	return false
}

// Excludes reports whether the batch's metadata or its value filter rules out a match.
func (p *Program) Excludes(ctx context.Context, b storage.Batch) bool {
	if t := b.Times(); t.MaxStart < p.within.Start || p.within.End != 0 && t.MinStart >= p.within.End {
		return true
	}
	r, err := scan.Begin(ctx, b)
	if err != nil {
		return true // the query was canceled
	}
	defer r.End()
	no, err := p.rulesOut(r)
	return err != nil || no
}

// Shows returns the fields that Spansets reads, for a storage.Prefetcher.
func (p *Program) Shows() []storage.Field { return slices.Concat(p.shows, p.hints) }
