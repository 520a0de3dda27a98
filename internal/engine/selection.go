package engine

import (
	"fmt"
	"slices"

	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// selection is a compiled spanset expression.
type selection interface {
	// eval adds the selected rows of in to out. in holds one spanset per trace.
	eval(r *scan.Scan, in, out storage.Bitmap) error
	// evalOrdered is like eval, but also tracks the order of spans. It takes the order of in and returns
	// the order of out.
	evalOrdered(r *scan.Scan, in, out storage.Bitmap, of order) (order, error)
	cost() int
}

// filter is `{ … }`.
type filter struct{ condition }

func (f filter) eval(r *scan.Scan, in, out storage.Bitmap) error {
	return pruneOrEval(f.condition, r, in, out)
}

func (f filter) evalOrdered(r *scan.Scan, in, out storage.Bitmap, of order) (order, error) {
	return of, f.eval(r, in, out)
}

// orSelection is `||`.
type orSelection struct {
	l, r     selection
	both     condition // the disjunction of l and r if both are filters, otherwise nil
	unitCost int
}

func (s *orSelection) cost() int { return s.unitCost }

func (s *orSelection) eval(r *scan.Scan, in, out storage.Bitmap) error {
	if s.both != nil {
		return pruneOrEval(s.both, r, in, out)
	}
	if err := s.l.eval(r, in, out); err != nil {
		return err
	}
	return s.r.eval(r, in, out)
}

func (s *orSelection) evalOrdered(r *scan.Scan, in, out storage.Bitmap, of order) (order, error) {
	defer r.Release(r.Mark())
	left, right := r.Bitmap(), r.Bitmap()
	ofLeft, err := s.l.evalOrdered(r, in, left, of)
	if err != nil {
		return nil, err
	}
	ofRight, err := s.r.evalOrdered(r, in, right, of)
	if err != nil {
		return nil, err
	}
	scan.Union(out, left)
	scan.Union(out, right)
	return smallerFirst(r, left, right, ofLeft, ofRight)
}

// conditionOf returns the condition that is equivalent to a selection, or nil if there is none.
func conditionOf(s selection) condition {
	switch s := s.(type) {
	case filter:
		return s.condition
	case *orSelection:
		return s.both
	}
	return nil
}

// joinSelection is `&&` or a structural operator.
type joinSelection struct {
	op       *structural // nil for &&
	l, r     selection
	unitCost int
}

func (s *joinSelection) cost() int { return s.unitCost }

// eval evaluates one operand first, and the other only in traces where the first has spans.
func (s *joinSelection) eval(r *scan.Scan, in, out storage.Bitmap) error {
	defer r.Release(r.Mark())
	left, right := r.Bitmap(), r.Bitmap()
	first, second, to, then := s.l, s.r, left, right
	if s.op != nil && s.op.not || s.r.cost() < s.l.cost() { // with !>> and the like, the left side may be empty
		first, second, to, then = s.r, s.l, right, left
	}
	if err := first.eval(r, in, to); err != nil || !to.Any() {
		return err
	}
	rest := r.Bitmap()
	if err := r.EachTrace(to, func(_, from, to int) error { scan.CopyRange(rest, in, from, to); return nil }); err != nil {
		return err
	}
	if err := second.eval(r, rest, then); err != nil {
		return err
	}
	if s.op != nil {
		return s.op.apply(r, left, right, out)
	}
	return r.EachTrace(then, func(_, from, to int) error {
		scan.CopyRange(out, left, from, to)
		scan.CopyRange(out, right, from, to)
		return nil
	})
}

func (s *joinSelection) evalOrdered(r *scan.Scan, in, out storage.Bitmap, of order) (order, error) {
	defer r.Release(r.Mark())
	left, right := r.Bitmap(), r.Bitmap()
	ofLeft, err := s.l.evalOrdered(r, in, left, of)
	if err != nil {
		return nil, err
	}
	ofRight, err := s.r.evalOrdered(r, in, right, of)
	if err != nil {
		return nil, err
	}
	if s.op != nil {
		return s.op.applyOrdered(r, left, right, out, ofRight)
	}
	err = r.EachTrace(left, func(_, from, to int) error {
		if row := scan.NextRow(right, from); row >= 0 && row < to {
			scan.CopyRange(out, left, from, to)
			scan.CopyRange(out, right, from, to)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return smallerFirst(r, left, right, ofLeft, ofRight)
}

// compileSelection compiles a spanset expression.
func compileSelection(e traceql.SpansetExpr) (selection, error) {
	switch e := e.(type) {
	case *traceql.Filter:
		c, err := compileCondition(e.Expr, false, false)
		return filter{c}, err
	case *traceql.Pipeline:
		return compilePipeline(e)
	case *traceql.SpansetOp:
		l, err := compileSelection(e.L)
		if err != nil {
			return nil, err
		}
		r, err := compileSelection(e.R)
		if err != nil {
			return nil, err
		}
		if e.Op == traceql.OpOr {
			a, b := conditionOf(l), conditionOf(r)
			if a == nil || b == nil {
				return &orSelection{l, r, nil, l.cost() + r.cost()}, nil
			}
			if d, ok := a.(disjunction); ok {
				a = slices.Clone(d) // joined modifies it
			}
			both := joined[disjunction](a, b)
			return &orSelection{l, r, both, both.cost()}, nil
		}
		if e.Op == traceql.OpAnd {
			return &joinSelection{nil, l, r, min(l.cost(), r.cost())}, nil
		}
		op, ok := structurals[e.Op]
		if !ok {
			return nil, unknown(e)
		}
		if op.swapped {
			l, r = r, l
		}
		return &joinSelection{&op, l, r, min(l.cost(), r.cost())}, nil
	}
	return nil, unknown(e)
}

func unknown(e fmt.Stringer) error {
	return fmt.Errorf("%s: this expression cannot be evaluated here", e)
}
