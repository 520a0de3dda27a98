package engine

import (
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// rowByRow is a condition on several fields, or on a field that is not stored as a column. It is evaluated
// for each row.
type rowByRow struct {
	scope scope
	x     expr
}

func (c *rowByRow) cost() int                         { return 100 * len(c.scope.fields) }
func (c *rowByRow) prune(*scan.Scan) (verdict, error) { return undecided, nil }

func (c *rowByRow) eval(r *scan.Scan, in, out storage.Bitmap) error {
	value, err := exprReader(r, &c.scope, c.x)
	if err != nil {
		return err
	}
	for row := range in.Each {
		if err := r.Check.Step(1); err != nil {
			return err
		}
		if truth(value(row)) {
			out.Set(row)
		}
	}
	return r.Check.Step(0)
}

// exprReader returns a Reader for the values of an expression.
func exprReader(r *scan.Scan, s *scope, x expr) (scan.Reader, error) {
	readers := make([]scan.Reader, len(s.fields))
	for i, f := range s.fields {
		var err error
		if readers[i], err = r.Reader(f); err != nil {
			return nil, err
		}
	}
	if _, ok := x.(fieldExpr); ok {
		return readers[0], nil
	}
	frame := s.frame()
	frame.check = &r.Check
	return func(row int) *traceql.Value {
		for i, read := range readers {
			frame.fields[i] = read(row)
		}
		return x.eval(frame)
	}, nil
}

// traceByTrace is a condition on a trace-level field. It is evaluated once per trace.
type traceByTrace struct {
	scope scope
	x     expr
}

func (c *traceByTrace) cost() int                         { return 20 }
func (c *traceByTrace) prune(*scan.Scan) (verdict, error) { return undecided, nil }

func (c *traceByTrace) eval(r *scan.Scan, in, out storage.Bitmap) error {
	of, err := r.TraceField(c.scope.fields[0].Intrinsic)
	if err != nil {
		return err
	}
	frame, v := c.scope.frame(), new(traceql.Value)
	frame.fields[0], frame.check = v, &r.Check
	return r.EachTrace(in, func(t, from, to int) error {
		*v = of(t)
		if truth(c.x.eval(frame)) {
			scan.CopyRange(out, in, from, to)
		}
		return nil
	})
}

// ofParent holds for a span if x holds for its parent.
type ofParent struct {
	x    condition
	null bool // the result for spans without a parent
}

func (c *ofParent) cost() int                           { return c.x.cost() + 10 }
func (c *ofParent) prune(r *scan.Scan) (verdict, error) { return pruneElsewhere(c.x, c.null, r) }

// pruneElsewhere is prune for a condition on a related span, which may not exist. null is the result in
// that case.
func pruneElsewhere(x condition, null bool, r *scan.Scan) (verdict, error) {
	v, err := x.prune(r)
	if v == always && !null || v == never && null {
		return undecided, err
	}
	return v, err
}

func (c *ofParent) eval(r *scan.Scan, in, out storage.Bitmap) error {
	tree, err := r.Tree()
	if err != nil {
		return err
	}
	defer r.Release(r.Mark())
	parents, hit := r.Bitmap(), r.Bitmap()
	for row := range in.Each {
		if up := int(tree.Parent[row]); up != 0 {
			parents.Set(row - up)
		} else if c.null {
			out.Set(row)
		}
	}
	if err := pruneOrEval(c.x, r, parents, hit); err != nil {
		return err
	}
	for row := range in.Each {
		if up := int(tree.Parent[row]); up != 0 && hit.Has(row-up) {
			out.Set(row)
		}
	}
	return nil
}

// ofRoot holds for a span if x holds for the root of its trace.
type ofRoot struct {
	x    condition
	null bool // the result for traces without a root
}

func (c *ofRoot) cost() int                           { return c.x.cost() + 10 }
func (c *ofRoot) prune(r *scan.Scan) (verdict, error) { return pruneElsewhere(c.x, c.null, r) }

func (c *ofRoot) eval(r *scan.Scan, in, out storage.Bitmap) error {
	root, err := r.Roots()
	if err != nil {
		return err
	}
	defer r.Release(r.Mark())
	roots, hit := r.Bitmap(), r.Bitmap()
	err = r.EachTrace(in, func(t, _, _ int) error {
		if row := root(t); row >= 0 {
			roots.Set(row)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := pruneOrEval(c.x, r, roots, hit); err != nil {
		return err
	}
	return r.EachTrace(in, func(_, from, to int) error {
		row := scan.NextRow(roots, from)
		if there := row >= 0 && row < to; there && hit.Has(row) || !there && c.null {
			scan.CopyRange(out, in, from, to)
		}
		return nil
	})
}
