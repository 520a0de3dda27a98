package engine

import (
	"context"
	"fmt"
	"math"

	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/memory"
	"github.com/clewtrace/clew/storage/trace"
)

// Relatives says how many levels of the tree come with each span that is selected; a
// negative number is all of them.
type Relatives struct{ Ancestors, Descendants int }

// Spans returns which spans of a whole trace the pipeline leaves, with their relatives, by
// their places in t.Spans.
func (p *Program) Spans(ctx context.Context, t *trace.Trace, with Relatives) ([]bool, error) {
	ctx, done := memory.Step(ctx)
	defer done()
	if err := memory.Of(ctx).Charge(2 * int64(t.WireSize())); err != nil { // on the wire, and by column
		return nil, err
	}
	set, err := columns.Assemble(t.Wire())
	if err != nil {
		return nil, err
	}
	batches, err := set.Batches(ctx)
	if err != nil {
		return nil, err
	}
	if len(batches) != 1 || batches[0].Rows() != len(t.Spans) {
		return nil, fmt.Errorf("trace %s: %d spans are others by column", t.ID, len(t.Spans))
	}
	b := batches[0]
	selected, err := p.SelectRows(ctx, b, nil)
	if err != nil {
		return nil, err
	}
	tree, err := b.Tree(ctx)
	if err != nil {
		return nil, err
	}
	const far = math.MaxInt32
	above, below := make([]int, b.Rows()), make([]int, b.Rows()) // levels to the next span that is selected
	for row := range above {
		above[row], below[row] = far, far
		if selected.Has(row) {
			above[row], below[row] = 0, 0
		} else if up := int(tree.Parent[row]); up > 0 {
			above[row] = above[row-up] + 1
		}
	}
	for row := len(below) - 1; row >= 0; row-- {
		if up := int(tree.Parent[row]); up > 0 {
			below[row-up] = min(below[row-up], below[row]+1)
		}
	}
	within := func(levels, most int) bool { return levels < far && (most < 0 || levels <= most) }
	var l trace.Linker // rows are in preorder
	nodes := t.Nodes(nil)
	order, _ := l.Preorder(nodes, l.Parents(nodes, t.Less), t.Less)
	keep := make([]bool, len(t.Spans))
	for row, i := range order {
		keep[i] = within(below[row], with.Ancestors) || within(above[row], with.Descendants)
	}
	return keep, nil
}
