package engine

import (
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// treeReader returns fields that follow from the places of spans in the tree.
func (r *run) treeReader(i traceql.Intrinsic) (reader, error) {
	tree, err := r.tree()
	if err == nil {
		err = r.findTraces()
	}
	if err != nil {
		return nil, err
	}
	integer := func(number func(row int) int) reader {
		v := &traceql.Value{Type: traceql.Int}
		return func(row int) *traceql.Value { v.N = int64(number(row)); return v }
	}
	if i == traceql.SpanChildCount {
		return integer(func(row int) (n int) {
			for child := row + 1; child < row+int(tree.Subtree[row]); child += int(tree.Subtree[child]) {
				n++
			}
			return n
		}), nil
	}
	// Each span counts when it is entered and when it is left, from 1 on.
	depth := make([]uint32, len(tree.Parent))
	for row, up := range tree.Parent {
		if up != 0 {
			depth[row] = depth[row-int(up)] + 1
		}
	}
	left := func(row int) int {
		return 2*(row-int(r.traces.First[r.traceOf(row)])) - int(depth[row]) + 1
	}
	switch i {
	case traceql.NestedSetLeft:
		return integer(left), nil
	case traceql.NestedSetRight:
		return integer(func(row int) int { return left(row) + 2*int(tree.Subtree[row]) - 1 }), nil
	}
	parentless, err := r.parentlessRows()
	return integer(func(row int) int {
		if up := int(tree.Parent[row]); up != 0 {
			return left(row - up)
		}
		if parentless.All.Has(row) {
			return -1
		}
		return 0
	}), err
}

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
	holds := func(n int64) bool { return compare(c.op, &traceql.Value{Type: traceql.Int, N: n}, &literal.v) }
	return &byParent{holds(-1), holds(0), holds(1), part}
}

func (c *byParent) cost() int                   { return 10 }
func (c *byParent) prune(*run) (verdict, error) { return undecided, nil }

func (c *byParent) eval(r *run, in, out storage.Bitmap) error {
	if c.part && c.child { // any span may have its parent elsewhere
		union(out, in)
		return nil
	}
	if !c.part && c.first == c.orphan { // the tree tells, and IDs take most of a block
		tree, err := r.tree()
		if err != nil {
			return err
		}
		for row := range in.Each {
			if holds := tree.Parent[row] != 0; holds && c.child || !holds && c.orphan {
				out.Set(row)
			}
		}
		return r.check.Step(passes(r.rows))
	}
	parentless, err := r.parentlessRows()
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
	tree, err := r.tree()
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
