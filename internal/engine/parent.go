package engine

import (
	"github.com/clewtrace/clew/internal/engine/datum"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// byParent is a condition on nestedSetParent that depends only on whether the span has a parent. An
// example is `nestedSetParent < 0`, which finds roots.
type byParent struct {
	first, orphan, child bool // the results for spans with no parent ID, with a missing parent, and with a parent
	part                 bool // the batch may lack some spans of a trace
}

// parentCondition returns a byParent, or nil if the expression needs the actual number.
func parentCondition(x expr, part bool) condition {
	c, ok := x.(*comparisonExpr)
	if !ok {
		return nil
	}
	literal, ok := c.r.(*constantExpr)
	if _, plain := c.l.(fieldExpr); !ok || !plain || literal.v.Type != traceql.Int || literal.v.N > 0 {
		return nil
	}
	holds := func(n int64) bool { return datum.Compare(c.op, &traceql.Value{Type: traceql.Int, N: n}, &literal.v) }
	return &byParent{holds(-1), holds(0), holds(1), part}
}

func (c *byParent) cost() int                         { return 10 }
func (c *byParent) prune(*scan.Scan) (verdict, error) { return undecided, nil }

func (c *byParent) eval(r *scan.Scan, in, out storage.Bitmap) error {
	if c.part && c.child { // any span's parent may be in another source
		scan.Union(out, in)
		return nil
	}
	if !c.part && c.first == c.orphan { // the tree is enough, and IDs are the largest part of a block
		tree, err := r.Tree()
		if err != nil {
			return err
		}
		for row := range in.Each {
			if holds := tree.Parent[row] != 0; holds && c.child || !holds && c.orphan {
				out.Set(row)
			}
		}
		return r.Check.Step(scan.CheckSteps(r.Rows))
	}
	parentless, err := r.ParentlessRows()
	if err != nil {
		return err
	}
	first := parentless.All
	if !c.part { // the other spans without a parent ID have a parent in the tree
		first = parentless.Roots
	}
	if c.part || c.orphan == c.child {
		for i, w := range in {
			if c.first {
				out[i] |= w & first[i]
			}
			if c.orphan {
				out[i] |= w &^ first[i]
			}
		}
		return nil
	}
	tree, err := r.Tree()
	if err != nil {
		return err
	}
	for row := range in.Each {
		holds := c.child
		if tree.Parent[row] == 0 {
			if holds = c.orphan; first.Has(row) {
				holds = c.first
			}
		}
		if holds {
			out.Set(row)
		}
	}
	return nil
}
