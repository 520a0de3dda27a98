package engine

import (
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// structural describes a structural operator.
type structural struct {
	relation func(t *storage.Tree, r *scan.Scan, left, right, out storage.Bitmap)
	not      bool

	// The rest is for the union operators, which select spans of both operands.

	inverse func(t *storage.Tree, r *scan.Scan, left, right, out storage.Bitmap) // selects the spans of the left operand
	// order returns the group function for nearFirst, given the selected spans of each operand.
	order func(t *storage.Tree, r *scan.Scan, left, right storage.Bitmap) func(row int) (of int, last bool)
	// swapped exchanges the operands: `a &< b` is `b &> a`.
	swapped bool
}

var structurals = map[traceql.Op]structural{
	traceql.OpChild:           {relation: children},
	traceql.OpParent:          {relation: parents},
	traceql.OpDescendant:      {relation: descendants},
	traceql.OpAncestor:        {relation: ancestors},
	traceql.OpSibling:         {relation: siblings},
	traceql.OpNotChild:        {relation: children, not: true},
	traceql.OpNotParent:       {relation: parents, not: true},
	traceql.OpNotDescendant:   {relation: descendants, not: true},
	traceql.OpNotAncestor:     {relation: ancestors, not: true},
	traceql.OpNotSibling:      {relation: siblings, not: true},
	traceql.OpUnionChild:      {relation: children, inverse: parents, order: childrenFirst},
	traceql.OpUnionParent:     {relation: children, inverse: parents, order: childrenFirst, swapped: true},
	traceql.OpUnionDescendant: {relation: descendants, inverse: ancestors, order: descendantsFirst},
	traceql.OpUnionAncestor:   {relation: descendants, inverse: ancestors, order: descendantsFirst, swapped: true},
	traceql.OpUnionSibling:    {relation: siblings, inverse: siblings, order: siblingsFirst},
}

// apply adds to out the spans that the operator selects from left and right.
func (s *structural) apply(r *scan.Scan, left, right, out storage.Bitmap) error {
	t, err := r.Tree()
	if err != nil {
		return err
	}
	if !s.not {
		s.relation(t, r, left, right, out)
		if s.inverse != nil {
			s.inverse(t, r, right, left, out)
		}
		return nil
	}
	defer r.Release(r.Mark())
	related := r.Bitmap()
	s.relation(t, r, left, right, related)
	for i, w := range right {
		out[i] |= w &^ related[i]
	}
	return nil
}

// applyOrdered is like apply, but also tracks the order of spans. It takes the order of the right operand
// and returns the order of out.
func (s *structural) applyOrdered(r *scan.Scan, left, right, out storage.Bitmap, ofRight order) (order, error) {
	if s.inverse == nil {
		return ofRight, s.apply(r, left, right, out)
	}
	t, err := r.Tree()
	if err != nil {
		return nil, err
	}
	ofLeft, of := r.Bitmap(), r.Bitmap()
	s.relation(t, r, left, right, of)
	s.inverse(t, r, right, left, ofLeft)
	scan.Union(out, ofLeft)
	scan.Union(out, of)
	return nearFirst(r, out, s.order(t, r, ofLeft, of))
}

// Each function below adds to out the rows of right that have its relation to a row of left. Each makes
// one pass over the rows.

func children(t *storage.Tree, _ *scan.Scan, left, right, out storage.Bitmap) {
	for row := range right.Each {
		if up := int(t.Parent[row]); up != 0 && left.Has(row-up) {
			out.Set(row)
		}
	}
}

func parents(t *storage.Tree, _ *scan.Scan, left, right, out storage.Bitmap) {
	for row := range left.Each {
		if up := int(t.Parent[row]); up != 0 && right.Has(row-up) {
			out.Set(row - up)
		}
	}
}

func descendants(t *storage.Tree, _ *scan.Scan, left, right, out storage.Bitmap) {
	for row := scan.NextRow(left, 0); row >= 0; {
		end := row + int(t.Subtree[row])
		scan.CopyRange(out, right, row+1, end)
		row = scan.NextRow(left, end)
	}
}

func ancestors(t *storage.Tree, _ *scan.Scan, left, right, out storage.Bitmap) {
	below := scan.NextRow(left, 0) // the first row of left after row
	for row := range right.Each {
		if below >= 0 && below <= row {
			below = scan.NextRow(left, row+1)
		}
		if below < 0 {
			return
		}
		if below < row+int(t.Subtree[row]) {
			out.Set(row)
		}
	}
}

func siblings(t *storage.Tree, r *scan.Scan, left, right, out storage.Bitmap) {
	defer r.Release(r.Mark())
	one, more := r.Bitmap(), r.Bitmap() // parents with at least one, and with more than one, child in left
	for row := range left.Each {
		if up := int(t.Parent[row]); up != 0 {
			if one.Has(row - up) {
				more.Set(row - up)
			}
			one.Set(row - up)
		}
	}
	for row := range right.Each {
		if up := int(t.Parent[row]); up != 0 && (more.Has(row-up) || one.Has(row-up) && !left.Has(row)) {
			out.Set(row)
		}
	}
}
