package errorcount

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/engine"
	"github.com/clewtrace/clew/engine/errorkind"
	"github.com/clewtrace/clew/storage"
)

// refusals applies Request.Refusals and Request.OfRefusals. It sees only the spans that are in the same batch.
type refusals struct {
	program *engine.Program
	wanted  bool
}

// setRefusals needs the other fields of the Reader.
func (r *Reader) setRefusals(req *Request) (err error) {
	r.refusals.wanted = req.OfRefusals
	r.refusals.program, _, err = Compile(cmp.Or(req.Refusals, errorkind.Refused))
	if req.Refusals == "" && !req.OfRefusals {
		return err
	}
	r.ofSummaries = nil
	for _, key := range []*string{&r.Key, &r.KeyApart, &r.KeyWithoutHint} {
		if *key != "" {
			*key += fmt.Sprintf(" %q %t", req.Refusals, req.OfRefusals)
		}
	}
	return err
}

// misplaced returns which of c.rows do not count, or nil if all do.
func (r refusals) misplaced(ctx context.Context, b storage.Batch, c *columns) ([]bool, error) {
	isInner := func(row int, kind uint64) bool {
		return errorkind.IsInner(ptrace.SpanKind(kind), c.facts[row].Outcome(), c.facts[row].Code())
	}
	hasInner := false
	for i := 0; i < len(c.rows) && c.facts != nil && !hasInner; i++ {
		hasInner = isInner(int(c.rows[i]), c.numbers[kindField].at(i))
	}
	if !hasInner {
		return nil, nil
	}
	refused, err := r.program.SelectRows(ctx, b, nil)
	if err != nil || !refused.Any() && !r.wanted {
		return nil, err
	}
	tree, err := b.Tree(ctx)
	if err != nil {
		return nil, err
	}
	kinds, err := b.Column(ctx, fields[kindField])
	if err != nil {
		return nil, err
	}
	within := storage.NewBitmap(b.Rows())
	for top := range refused.Each {
		for row := top + 1; row < top+int(tree.Subtree[top]); row++ {
			if !refused.Has(row) && isInner(row, storage.ValueAt(kinds, row).Num) {
				within.Set(row)
			} else {
				row += int(tree.Subtree[row]) - 1
			}
		}
	}
	out := make([]bool, len(c.rows))
	for i, row := range c.rows {
		out[i] = !refused.Has(int(row)) && within.Has(int(row)) != r.wanted
	}
	return out, nil
}

// withoutMisplaced removes those of some indexes for which the result of misplaced is true.
func withoutMisplaced(list []int, misplaced []bool) []int {
	if misplaced == nil {
		return list
	}
	return slices.DeleteFunc(list, func(i int) bool { return misplaced[i] })
}
