package engine

import (
	"reflect"

	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// A pipeline is evaluated on all spans of a trace, and the time range then chooses which of the resulting spans are
// returned. That makes a difference only if the pipeline relates spans, as with >>, && or count().

// relate prepares a program whose pipeline relates spans.
func (p *Program) relate() error {
	p.relates = true
	returned, err := New(returnedByPipeline(p.parsed), p.within)
	if err != nil {
		return err
	}
	// Estimates often tie, and the value that another span must have may be the rare one.
	keepsValues := p.wanted == nil || reflect.DeepEqual(p.wanted, returned.wanted)
	if keepsValues && selectivity(returned.mayMatch) <= selectivity(p.mayMatch) {
		p.mayMatch, p.wanted = returned.mayMatch, returned.wanted
	} else {
		p.returned = returned
	}
	return nil
}

// Returned completes MayMatch and Wanted for a split trace with spans outside the time range. They look for the most
// selective condition, which only such a span may satisfy. Returned is a program whose MayMatch finds the trace by the
// spans that the pipeline returns instead. It is nil if MayMatch does that already.
func (p *Program) Returned() *Program {
	if p.returned == nil {
		return nil
	}
	return p.returned.WithRange(p.within)
}

// returnedByPipeline returns a pipeline that relates no spans, and that selects at least the spans that p returns.
func returnedByPipeline(p *traceql.Pipeline) *traceql.Pipeline {
	out := new(traceql.Pipeline)
	for _, s := range p.Stages {
		if e, ok := s.(traceql.SpansetExpr); ok {
			out.Stages = append(out.Stages, returnedBy(e).(traceql.Stage))
		}
	}
	if len(out.Stages) == 0 {
		out.Stages = append(out.Stages, &traceql.Filter{Expr: &traceql.Literal{Value: traceql.Value{Type: traceql.Bool, N: 1}}})
	}
	return out
}

func returnedBy(e traceql.SpansetExpr) traceql.SpansetExpr {
	switch e := e.(type) {
	case *traceql.Pipeline:
		return returnedByPipeline(e)
	case *traceql.SpansetOp:
		if s, ok := structurals[e.Op]; ok && s.inverse == nil {
			return returnedBy(e.R)
		}
		return &traceql.SpansetOp{Op: traceql.OpOr, L: returnedBy(e.L), R: returnedBy(e.R)}
	}
	return e
}

// withRelatives returns all rows of the traces that have one of some rows in the time range.
func (p *Program) withRelatives(r *scan.Scan, inTime storage.Bitmap) (storage.Bitmap, error) {
	if !p.cutsTime(r.Batch) {
		return inTime, nil
	}
	all := r.Bitmap()
	return all, r.EachTrace(inTime, func(_, from, to int) error {
		all.SetRange(from, to)
		return nil
	})
}

// matchWhole returns the rows that the pipeline selects, at any time, in the traces that have one of some rows in the
// time range.
func (p *Program) matchWhole(r *scan.Scan, inTime storage.Bitmap) (storage.Bitmap, error) {
	all, err := p.withRelatives(r, inTime)
	if err != nil {
		return nil, err
	}
	rows := r.Bitmap()
	return rows, p.match.eval(r, all, rows)
}
