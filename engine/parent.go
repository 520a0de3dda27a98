package engine

import (
	"github.com/clewtrace/clew/engine/datum"
	"github.com/clewtrace/clew/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// byParent is a condition on nestedSetParent that only asks whether there is a parent:
// `nestedSetParent < 0` finds roots.
type byParent struct {
	first, orphan, child bool // spans that name no parent, whose parent is missing, and others
	part                 bool // the parent may be elsewhere
}

// parentCondition returns nil if the expression asks for more.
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
	if c.part && c.child { // any span may have its parent elsewhere
		scan.Union(out, in)
		return nil
	}
	if !c.part && c.first == c.orphan { // the tree tells, and IDs take most of a block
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
	if !c.part { // then the others have a parent in the tree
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
