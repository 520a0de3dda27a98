package errorcount

import (
	"context"
	"fmt"
	"slices"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/engine"
	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
)

// refusals applies Request.Refusals and Request.OfRefusals. It sees only the spans that are in the same batch.
type refusals struct {
	program *engine.Program // nil without Request.Refusals
	wanted  bool
}

// setRefusals needs the other fields of the Reader.
func (r *Reader) setRefusals(req *Request) (err error) {
	r.refusals.wanted = req.OfRefusals
	if req.Refusals != "" {
		r.refusals.program, _, err = Compile(req.Refusals)
	} else if !req.OfRefusals {
		return nil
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
		return errorkind.IsInner(ptrace.SpanKind(kind), c.ends.At(row).Outcome(), c.ends.At(row).Code())
	}
	var inner []int32
	for i, row := range c.rows {
		if isInner(int(row), c.numbers[kindField].at(i)) {
			inner = append(inner, row)
		}
	}
	if inner == nil {
		return nil, nil
	}
	refused, err := r.rowsIn(ctx, b, c)
	if err != nil {
		return nil, err
	}
	if shares, err := sharesTrace(ctx, b, inner, refused); err != nil || !shares && !r.wanted {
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

// rowsIn returns the refused spans of a batch.
func (r refusals) rowsIn(ctx context.Context, b storage.Batch, c *columns) (storage.Bitmap, error) {
	if r.program != nil {
		return r.program.SelectRows(ctx, b, nil)
	}
	return c.ends.Having(derived.Refused, b.Rows()), nil
}

// sharesTrace reports whether one of some rows follows one of the others in its trace. That is rare, and saves reading the tree.
func sharesTrace(ctx context.Context, b storage.Batch, rows []int32, others storage.Bitmap) (bool, error) {
	traces, err := storage.TraceIDsOf(ctx, b)
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(rows, func(row int32) bool {
		next, _ := slices.BinarySearch(traces.First, uint32(row)+1)
		return others.CountRange(int(traces.First[next-1]), int(row)) > 0
	}), nil
}
