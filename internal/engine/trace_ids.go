package engine

import (
	"maps"

	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// inTraces is `trace:id = "…"`, or several of them joined by `||`. Its cost does not depend on the number of
// IDs, and it does not turn the ID of each trace into text.
type inTraces map[trace.ID]bool

// traceIDCondition returns an inTraces or its negation, or nil if an expression on trace:id needs the text.
func traceIDCondition(x expr) condition {
	c, ok := x.(*comparisonExpr)
	if !ok || c.op != traceql.OpEqual && c.op != traceql.OpNotEqual {
		return nil
	}
	literal, ok := c.r.(*constantExpr)
	if _, plain := c.l.(fieldExpr); !ok || !plain || literal.v.Type != traceql.String {
		return nil
	}
	id, err := trace.ParseID(literal.v.S)
	if err != nil || id.String() != literal.v.S {
		return nil
	}
	if c.op == traceql.OpNotEqual {
		return negation{inTraces{id: true}}
	}
	return inTraces{id: true}
}

// either returns the condition `l || r`. It may modify l.
func either(l, r condition) condition {
	ids, isSet := l.(inTraces)
	if more, ok := r.(inTraces); isSet && ok {
		maps.Copy(ids, more)
		return ids
	}
	return joined[disjunction](l, r)
}

// cost puts it first, because it leaves the fewest rows.
func (c inTraces) cost() int                         { return 5 }
func (c inTraces) prune(*scan.Scan) (verdict, error) { return undecided, nil }

func (c inTraces) eval(r *scan.Scan, in, out storage.Bitmap) error {
	return r.EachTrace(in, func(t, from, to int) error {
		if c[r.Traces.IDs[t]] {
			scan.CopyRange(out, in, from, to)
		}
		return nil
	})
}
