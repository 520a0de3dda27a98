package engine

import (
	"context"
	"fmt"
	"math"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/trace"
)

// Relatives says how many levels of ancestors and descendants to include with each selected span. A
// negative number includes all levels.
type Relatives struct{ Ancestors, Descendants int }

// Spans reports, for each element of t.Spans, whether the pipeline selects the span or it is among the
// relatives of a selected span.
func (p *Program) Spans(ctx context.Context, t *trace.Trace, with Relatives) ([]bool, error) {
	ctx, done := memory.Step(ctx)
	defer done()
	if err := memory.Of(ctx).Charge(2 * int64(t.WireSize())); err != nil { // once encoded, and once in columns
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
		return nil, fmt.Errorf("trace %s: its %d spans do not form one batch of as many rows", t.ID, len(t.Spans))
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
	const unrelated = math.MaxInt32
	above, below := make([]int, b.Rows()), make([]int, b.Rows()) // distance to the nearest selected ancestor and descendant
	for row := range above {
		above[row], below[row] = unrelated, unrelated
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
	within := func(levels, most int) bool { return levels < unrelated && (most < 0 || levels <= most) }
	var l trace.Linker // rows are in preorder
	nodes := t.Nodes(nil)
	order, _ := l.Preorder(nodes, l.Parents(nodes, t.Less), t.Less)
	keep := make([]bool, len(t.Spans))
	for row, i := range order {
		keep[i] = within(below[row], with.Ancestors) || within(above[row], with.Descendants)
	}
	return keep, nil
}
